import { dirname } from 'node:path'
import { normalizeEnvVarName } from '../key.js'
import type { PropertyIndex } from '../property-index.js'
import { mergeSources, resolveList, resolveValues, toList } from '../resolved-values.js'
import { parseArguments, parseJavaOptions } from './arguments.js'
import { parseApplicationJson, readEnvironment } from './environment.js'
import { createConfigFileReader, type FileSource } from './files.js'
import { type ConfigurationLocation, findLocations, resolveLocations } from './locations.js'
import { type ConfigurationSource, matchFileEntries, type RawEntry } from './source.js'

/** The inputs from which the configuration is read. */
export interface ConfigurationInputs {
  readonly argv: readonly string[]
  readonly env: NodeJS.ProcessEnv
  readonly cwd: string
  /** A file to read instead of searching the default locations. */
  readonly file?: string
  /** Values that replace the built-in defaults. Every other source overrides them. */
  readonly defaults?: readonly RawEntry[]
}

interface DocumentSearchOptions {
  readonly locations: readonly ConfigurationLocation[]
  /** The name of the files to read from a directory, without extension. */
  readonly baseName: string
  /** The sources other than files. */
  readonly nonFileSources: readonly ConfigurationSource[]
  readonly index: PropertyIndex
  readonly env: NodeJS.ProcessEnv
  readonly cwd: string
}

const IMPORT = 'spring.config.import'

const INCLUDE = 'spring.profiles.include'
const GROUP = 'spring.profiles.group.<profile>'

/** Reads all configuration sources, in order of increasing precedence. */
export function readConfigurationSources(
  inputs: ConfigurationInputs,
  index: PropertyIndex
): ConfigurationSource[] {
  const { cwd, env, file } = inputs
  const nonFile = readNonFileSources(inputs, index)
  const setting = (sources: readonly ConfigurationSource[], name: string) =>
    resolveList(sources, name, index, env)
  const locations = findLocations({
    cwd,
    file,
    location: setting(nonFile.all, LOCATION),
    additional: setting(nonFile.all, ADDITIONAL_LOCATION)
  })
  // As in Axon Server, the base name of the files can be changed only on the command line.
  const [baseName = 'axonserver'] = setting([nonFile.options], NAME)
  const search = { locations, baseName, nonFileSources: nonFile.all, index, env, cwd }
  const profiles = activeProfiles([...readDocuments(search, undefined), ...nonFile.all], index, env)
  const files = readDocuments(search, profiles)
  const sources = [matchFileEntries(inputs.defaults ?? [], index), ...files, ...nonFile.all]
  const problems = [
    ...misplacedLocations(files),
    ...unusedNames(sources, search),
    ...lateProfiles(sources, profiles, index, env)
  ]
  return [...sources, { matched: [], unknown: [], problems }]
}

const LOCATION = 'spring.config.location'
const ADDITIONAL_LOCATION = 'spring.config.additional-location'
const NAME = 'spring.config.name'
const UNREAD = 'Files that may contain security settings would not be read.'

function* misplacedLocations(files: readonly ConfigurationSource[]): Generator<string> {
  for (const { match, value, where } of files.flatMap(({ matched }) => matched)) {
    if (value.length > 0 && (match.name === LOCATION || match.name === ADDITIONAL_LOCATION))
      yield `${match.name} (${where}) has no effect inside a file. ${UNREAD} Use spring.config.import instead.`
  }
}

function* unusedNames(
  sources: readonly ConfigurationSource[],
  { locations, baseName, index, env, cwd }: DocumentSearchOptions
): Generator<string> {
  const directories = locations.filter(({ kind }) => kind === 'directory')
  const hasFiles = (name: string) => createConfigFileReader(directories, name, cwd, index).base().length > 0
  if (!resolveList(sources, NAME, index, env).some(name => name !== baseName && hasFiles(name))) return
  const { where } = mergeSources(sources).get(NAME)!
  yield `${NAME} (${where}) works only on the command line, and only with a single name. ${UNREAD} Pass --${NAME}=<name>, or remove the property.`
}

function* lateProfiles(
  sources: readonly ConfigurationSource[],
  profiles: readonly string[],
  index: PropertyIndex,
  env: NodeJS.ProcessEnv
): Generator<string> {
  for (const late of activeProfiles(sources, index, env).filter(profile => !profiles.includes(profile)))
    yield `The profile ${late} cannot be activated from a profile-specific file or document. ${UNREAD} Add the profile to spring.profiles.group.<profile> in the main file.`
}

/** The sources other than files: environment variables, system properties, inline JSON and arguments. */
interface NonFileSources {
  readonly all: readonly ConfigurationSource[]
  readonly options: ConfigurationSource
}

function readNonFileSources({ argv, env }: ConfigurationInputs, index: PropertyIndex): NonFileSources {
  const written = parseArguments(argv)
  const system = [...parseJavaOptions(env), ...written.system]
  const options = matchFileEntries(written.options, index)
  const json = matchFileEntries(jsonEntries([...system, ...written.options], env), index)
  return { all: [readEnvironment(env, index), matchFileEntries(system, index), json, options], options }
}

function jsonEntries(entries: readonly RawEntry[], env: NodeJS.ProcessEnv): RawEntry[] {
  const property = entries.findLast(({ key }) => key === 'spring.application.json')
  if (property !== undefined)
    return parseApplicationJson([property.value ?? ''].flat().join(','), property.where)
  const variable = env.SPRING_APPLICATION_JSON
  return variable === undefined
    ? []
    : parseApplicationJson(variable, 'environment variable SPRING_APPLICATION_JSON')
}

/**
 * Reads the active documents in order of increasing precedence, each followed by its imports. Each location is imported only once, so
 * import cycles are harmless. If `profiles` is undefined (not yet known), documents that have a profile condition are skipped.
 */
function readDocuments(search: DocumentSearchOptions, profiles: readonly string[] | undefined): FileSource[] {
  const { baseName, nonFileSources, index, env, cwd } = search
  const documents: FileSource[] = []
  const seen = new Set<string>()

  const read = (locations: readonly ConfigurationLocation[]): void => {
    const reader = createConfigFileReader(locations, baseName, cwd, index)
    const found = [...reader.base(), ...(profiles ?? []).flatMap(profile => reader.forProfile(profile))]
    for (const document of found.filter(({ profiles: condition }) => matchesProfiles(condition, profiles))) {
      seen.add(document.path)
      documents.push(document)
      readImports(document, dirname(document.path))
    }
  }

  const readImports = ({ matched }: ConfigurationSource, directory: string): void => {
    const entry = matched.find(({ match }) => match.name === IMPORT)
    if (entry === undefined) return
    const written = resolveList([...documents, ...nonFileSources], IMPORT, index, env, entry)
    for (const location of resolveLocations(written, `${IMPORT} (${entry.where})`, cwd, directory)) {
      if (seen.has(location.path)) continue
      seen.add(location.path)
      read([location])
    }
  }

  read(search.locations)
  for (const source of nonFileSources) readImports(source, cwd)
  return documents
}

/**
 * Returns the active profiles in order of increasing precedence: first `spring.profiles.include`, then `spring.profiles.active`. If both
 * are empty, returns the default profiles. Each profile is followed by the members of its group.
 */
function activeProfiles(
  sources: readonly ConfigurationSource[],
  index: PropertyIndex,
  env: NodeJS.ProcessEnv
): string[] {
  const { set } = resolveValues(sources, index, env)
  const groups = [...set.values()].filter(({ match }) => match.property.name === GROUP)
  const profiles = new Set<string>()
  const activate = (profile: string): void => {
    if (profiles.has(profile)) return
    profiles.add(profile)
    const group = groups.find(
      ({ match }) => normalizeEnvVarName(match.mapKey!) === normalizeEnvVarName(profile)
    )
    for (const member of toList(group?.value ?? [])) activate(member)
  }
  // Unlike other properties, `spring.profiles.include` accumulates across sources.
  const included = sources.flatMap(({ matched }) => matched.filter(({ match }) => match.name === INCLUDE))
  const named = [
    ...included.flatMap(entry => resolveList(sources, INCLUDE, index, env, entry)),
    ...toList(set.get('spring.profiles.active')?.value ?? [])
  ]
  const defaults = toList(set.get('spring.profiles.default')?.value ?? 'default')
  for (const profile of named.length > 0 ? named : defaults) activate(profile)
  return [...profiles]
}

/** Returns whether a document with this profile condition applies. While `profiles` is unknown, only unconditional documents apply. */
function matchesProfiles(
  condition: readonly string[] | undefined,
  profiles: readonly string[] | undefined
): boolean {
  if (condition === undefined || profiles === undefined) return condition === undefined
  return condition.some(name =>
    name.startsWith('!') ? !profiles.includes(name.slice(1).trim()) : profiles.includes(name)
  )
}
