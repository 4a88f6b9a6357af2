import type { PropertyDeclaration } from '../plugin.js'
import type { Settings } from '../settings.js'
import { ConfigurationError } from './configuration-error.js'
import { type ConfigurationReport, effectiveProperties } from './effective.js'
import { mistypedValues } from './mistyped-values.js'
import { oddPaths } from './odd-paths.js'
import type { Property } from './property.js'
import { PropertyIndex } from './property-index.js'
import { PROPERTY_TABLE } from './property-table.js'
import { type ResolvedValues, resolveValues } from './resolved-values.js'
import { validate } from './schema.js'
import { reviewSecurity, type SecurityReview } from './security/review.js'
import { SettingsView } from './settings-view.js'
import { gatherSources, type Surroundings } from './sources/gather.js'
import { matchFileEntries, type Source } from './sources/source.js'
import { unknownKeys } from './unknown-keys.js'

export interface LoadOptions extends Surroundings {
  /** Properties that third-party plugins declare. */
  readonly declarations?: readonly PropertyDeclaration[]
}

export interface Configuration extends ConfigurationReport {
  readonly settings: Settings
  /** For the log at WARN: probable mistakes that do not stop the start. */
  readonly warnings: readonly string[]
  /** For the log at INFO: properties that are set and have no effect here. */
  readonly notes: readonly string[]
  /** For the log at DEBUG: keys of other programs in the same files. */
  readonly otherKeys: readonly string[]
}

/** A configuration that may be wrong. */
export interface Reading extends Configuration {
  readonly problems: readonly string[]
  /** Security settings that would be ignored. They stop the start, unless a plugin turns out to declare them. */
  readonly refusals: readonly string[]
  /** Those of the warnings that are errors in `myelin config check`. */
  readonly exposures: readonly string[]
}

export function loadConfiguration(options: LoadOptions): Configuration {
  return requireUsable(readConfiguration(options))
}

/** Throws a `ConfigurationError` if a node must not start with this configuration. */
export function requireUsable(reading: Reading): Configuration {
  const errors = [...reading.problems, ...reading.refusals]
  const strict = errors.length === 0 && reading.settings.boolean('myelin.config.strict')
  const problems = strict ? reading.warnings : errors
  if (problems.length > 0) throw new ConfigurationError(problems)
  return reading
}

/** Settings with these values, and defaults for all others. Reads neither files nor environment. */
export function settingsFrom(
  values: Readonly<Record<string, string | number | boolean>>,
  cwd = process.cwd()
): Settings {
  const index = builtInIndex()
  const entries = Object.entries(values).map(([key, value]) => ({
    key,
    value: String(value),
    where: 'settingsFrom'
  }))
  const source = matchFileEntries(entries, index)
  const problems = source.unknown.map(({ key }) => `no property is declared as ${key}`)
  const reading = interpret([source], index, {}, cwd)
  if (problems.length + reading.problems.length > 0)
    throw new ConfigurationError([...problems, ...reading.problems])
  return reading.settings
}

/** As `loadConfiguration`, without throwing for values that are wrong. */
export function readConfiguration(options: LoadOptions): Reading {
  const index = indexWith(options.declarations ?? [])
  const sources = gatherSources(options, index)
  return interpret(sources, index, options.env, options.cwd)
}

const NOT_REVIEWED: SecurityReview = { refusals: [], warnings: [], exposures: [] }

function interpret(
  sources: readonly Source[],
  index: PropertyIndex,
  env: NodeJS.ProcessEnv,
  cwd: string
): Reading {
  const resolved = resolveValues(sources, index, env)
  const validation = validate(index.properties, resolved.set.values())
  const unknown = unknownKeys(sources, index)
  const { values } = validation
  const settings = new SettingsView({ index, values, set: resolved.set, cwd })
  const security = validation.problems.length > 0 ? NOT_REVIEWED : reviewSecurity(settings, resolved, sources)
  return {
    settings,
    refusals: security.refusals,
    exposures: security.exposures,
    problems: [
      ...sources.flatMap(source => source.problems),
      ...resolved.problems,
      ...mistypedValues(resolved.set.values(), index),
      ...validation.problems
    ],
    warnings: [
      ...sources.flatMap(({ warnings = [] }) => warnings),
      ...resolved.warnings,
      ...oddPaths(resolved.set.values()),
      ...unknown.warnings,
      ...security.warnings,
      ...security.exposures
    ],
    notes: notesOf(resolved, env),
    otherKeys: unknown.others,
    effective: () => effectiveProperties(index.properties, resolved.set)
  }
}

function notesOf({ set }: ResolvedValues, env: NodeJS.ProcessEnv): string[] {
  const notes: string[] = []
  if (env.AXONIQ_LICENSE !== undefined) notes.push('AXONIQ_LICENSE has no effect. No license is needed.')
  for (const { match, where } of set.values()) {
    if (match.property.accepted !== undefined) {
      notes.push(`${match.name} (${where}) has no effect. ${match.property.accepted}`)
    }
  }
  return notes
}

let builtIn: PropertyIndex | undefined

function builtInIndex(): PropertyIndex {
  builtIn ??= new PropertyIndex(PROPERTY_TABLE)
  return builtIn
}

function indexWith(declarations: readonly PropertyDeclaration[]): PropertyIndex {
  if (declarations.length === 0) return builtInIndex()
  const names = new PropertyIndex(declarations.map(fromDeclaration))
  const problems = declarations
    .filter(
      ({ name }, i) =>
        builtInIndex().has(name) || declarations.some((other, j) => j < i && other.name === name)
    )
    .map(({ name }) => `The property ${name} is declared twice; a plugin must use names of its own.`)
  if (problems.length > 0) throw new ConfigurationError(problems)
  return new PropertyIndex([...PROPERTY_TABLE, ...names.properties])
}

function fromDeclaration({ name, type, default: value, doc, sensitive }: PropertyDeclaration): Property {
  return {
    name,
    group: 'Plugins',
    type,
    default: value === null ? null : String(value),
    doc,
    ...(sensitive !== undefined && { sensitive })
  }
}
