import { readdirSync, type Stats, statSync } from 'node:fs'
import { basename, dirname, extname, join, resolve } from 'node:path'
import { ConfigurationError } from '../configuration-error.js'

/** A configuration file, or a directory to search for such files. Later locations take precedence. */
export interface ConfigurationLocation {
  readonly kind: 'directory' | 'file'
  readonly path: string
  /** The file extension that selects the parser, if it differs from the real extension. For `secrets[.yaml]`, it is `.yaml`. */
  readonly format?: string
}

/** Matches `optional:file:secrets[.yaml]`. A scheme has at least two letters, to distinguish it from a Windows drive letter. */
const LOCATION = /^(?:optional:)?(?:([a-z][a-z0-9-]+):(?:\/\/)?)?(.*?)(?:\[(\.\w+)\])?$/s
/** Matches the classpath locations inside Axon Server's JAR. These contain only Axon Server's default settings. */
const PACKAGED_DEFAULTS = /^\/?(config\/)?((axonserver|application)\.(properties|ya?ml))?$/

export interface LocationOptions {
  readonly cwd: string
  /** The file passed to `myelin config check`, which replaces all other locations. */
  readonly file?: string | undefined
  /** `spring.config.location`, which replaces the default locations. */
  readonly location: readonly string[]
  /** `spring.config.additional-location`, which is read last. */
  readonly additional: readonly string[]
}

export function findLocations({ cwd, file, location, additional }: LocationOptions): ConfigurationLocation[] {
  if (file !== undefined) return readPath(resolve(cwd, file), file, `The file ${file} does not exist.`)
  const usual = location.length > 0 ? location : ['optional:./', 'optional:./config/', 'optional:./config/*/']
  return [
    ...resolveLocations(usual, 'spring.config.location', cwd),
    ...resolveLocations(additional, 'spring.config.additional-location', cwd)
  ]
}

/**
 * Resolves locations written in Spring's notation. Any location may contain security settings, so this throws if one is unreadable or
 * unsupported. It also throws if a location is missing, unless the location is marked `optional:`.
 *
 * @param origin The property that lists the locations, for error messages.
 * @param base The base directory for paths that have no `file:` prefix.
 */
export function resolveLocations(
  values: readonly string[],
  origin: string,
  cwd: string,
  base = cwd
): ConfigurationLocation[] {
  return values
    .flatMap(group => group.split(';'))
    .flatMap(item => {
      const written = item.trim()
      const isOptional = written.startsWith('optional:')
      const [, scheme, target = '', hint] = LOCATION.exec(written)!
      if (target.includes('${'))
        throw new ConfigurationError([
          `${origin} contains an unresolved placeholder. Define the variable, or give the placeholder a default.`
        ])
      if (scheme === 'classpath' && (isOptional || PACKAGED_DEFAULTS.test(target))) return []
      if (scheme === 'configtree' && isOptional && !isDirectory(resolve(cwd, target))) return []
      if (scheme !== undefined && scheme !== 'file')
        throw new ConfigurationError([
          `${origin} refers to a ${scheme}: location, which Myelin cannot read and which may contain security settings. Move its properties to a file or to environment variables, and remove the location.`
        ])
      const missing = `${origin} refers to ${written}, which does not exist. Use optional:${written} if that is intended.`
      const path = resolve(scheme === undefined ? base : cwd, target)
      return readPath(path, written, isOptional ? undefined : missing).map(found => ({
        ...found,
        ...(hint && { format: hint })
      }))
    })
}

/** Returns the profile-specific variant of a file: `x.properties` becomes `x-prod.properties`. */
export function profileFilePath(file: string, profile: string): string {
  const extension = extname(file)
  return join(dirname(file), `${basename(file, extension)}-${profile}${extension}`)
}

/** Expands wildcards in a path. If the path does not exist and `missing` is defined, throws with `missing` as the message. */
function readPath(path: string, written: string, missing: string | undefined): ConfigurationLocation[] {
  if (basename(path) === '*') return subdirectories(dirname(path))
  if (basename(dirname(path)) === '*')
    return subdirectories(dirname(dirname(path))).flatMap(directory =>
      readPath(join(directory.path, basename(path)), written, undefined)
    )
  const stat = statOf(path, written)
  if (stat !== undefined) return [{ kind: stat.isDirectory() ? 'directory' : 'file', path }]
  if (missing === undefined) return []
  throw new ConfigurationError([missing])
}

function statOf(path: string, written: string): Stats | undefined {
  try {
    return statSync(path, { throwIfNoEntry: false })
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    throw new ConfigurationError([`${written}: cannot access the path (${code}). Check its permissions.`])
  }
}

/**
 * Lists subdirectories in alphabetical order. Hidden directories are skipped because Kubernetes creates them next to mounted files.
 * `lost+found` is skipped because only root can read it.
 */
function subdirectories(parent: string): ConfigurationLocation[] {
  if (!isDirectory(parent)) return []
  return namesIn(parent)
    .filter(name => !name.startsWith('.') && name !== 'lost+found')
    .sort()
    .map(name => join(parent, name))
    .filter(isDirectory)
    .map(path => ({ kind: 'directory', path }))
}

function namesIn(directory: string): string[] {
  try {
    return readdirSync(directory)
  } catch (error) {
    throw unreadable(directory, error)
  }
}

/** Returns false for a broken or circular symbolic link. Throws if the current user cannot access the path. */
function isDirectory(path: string): boolean {
  try {
    return statSync(path).isDirectory() && statSync(`${path}/.`).isDirectory()
  } catch (error) {
    if (['ENOENT', 'ENOTDIR', 'ELOOP'].includes((error as NodeJS.ErrnoException).code ?? '')) return false
    throw unreadable(path, error)
  }
}

function unreadable(directory: string, error: unknown): ConfigurationError {
  return new ConfigurationError([
    `${directory}: cannot read the directory (${(error as NodeJS.ErrnoException).code}). It may contain security settings. Make the directory readable by this user, move it elsewhere, or list the locations to read in spring.config.location.`
  ])
}
