import { readdirSync, type Stats, statSync } from 'node:fs'
import { basename, dirname, extname, join, resolve } from 'node:path'
import { ConfigurationError } from '../configuration-error.js'

/** Where configuration files may lie: directories, or single files. Later ones win. */
export interface Location {
  readonly kind: 'directory' | 'file'
  readonly path: string
  /** The extension that decides how a file is parsed, if its own does not: `.yaml` from `secrets[.yaml]`. */
  readonly format?: string
}

/** `optional:file:secrets[.yaml]`. A scheme has two letters or more, because one letter is a drive of Windows. */
const PLACE = /^(?:optional:)?(?:([a-z][a-z0-9-]+):(?:\/\/)?)?(.*?)(?:\[(\.\w+)\])?$/s
/** Places in Axon Server's own archive, which hold only its defaults. */
const PACKAGED_DEFAULTS = /^\/?(config\/)?((axonserver|application)\.(properties|ya?ml))?$/

export interface LocationOptions {
  readonly cwd: string
  /** The file that `myelin config check` is asked to read, instead of all others. */
  readonly file?: string | undefined
  /** `spring.config.location`: instead of the usual places. */
  readonly location: readonly string[]
  /** `spring.config.additional-location`: after them. */
  readonly additional: readonly string[]
}

export function findLocations({ cwd, file, location, additional }: LocationOptions): Location[] {
  if (file !== undefined) return readPath(resolve(cwd, file), file, `There is no file ${file}.`)
  const usual = location.length > 0 ? location : ['optional:./', 'optional:./config/', 'optional:./config/*/']
  return [
    ...locationsOf(usual, 'spring.config.location', cwd),
    ...locationsOf(additional, 'spring.config.additional-location', cwd)
  ]
}

/**
 * The places that a property names, in Spring's notation. Throws for a place that is missing and not `optional:`, and for one that this
 * server cannot read: it may hold security settings. `origin`: the property, for messages. `base`: where a path without `file:` starts.
 */
export function locationsOf(values: readonly string[], origin: string, cwd: string, base = cwd): Location[] {
  return values
    .flatMap(group => group.split(';'))
    .flatMap(item => {
      const written = item.trim()
      const isOptional = written.startsWith('optional:')
      const [, scheme, place = '', hint] = PLACE.exec(written)!
      if (place.includes('${'))
        throw new ConfigurationError([
          `${origin} has a placeholder without a value. Set it, or give it a default.`
        ])
      if (scheme === 'classpath' && (isOptional || PACKAGED_DEFAULTS.test(place))) return []
      if (scheme === 'configtree' && isOptional && !isDirectory(resolve(cwd, place))) return []
      if (scheme !== undefined && scheme !== 'file')
        throw new ConfigurationError([
          `${origin} names a location of the kind ${scheme}:, which this server cannot read, and which may hold security settings. Put its properties into a file or into environment variables, and remove the location.`
        ])
      const missing = `${origin} names ${written}, which does not exist. Write optional:${written} if that is intended.`
      const path = resolve(scheme === undefined ? base : cwd, place)
      return readPath(path, written, isOptional ? undefined : missing).map(found => ({
        ...found,
        ...(hint && { format: hint })
      }))
    })
}

/** The variant of a file for a profile: `x.properties`, `x-prod.properties`. */
export function profileVariant(file: string, profile: string): string {
  const extension = extname(file)
  return join(dirname(file), `${basename(file, extension)}-${profile}${extension}`)
}

/** `missing`: the error if nothing is there; undefined: that is no error. */
function readPath(path: string, written: string, missing: string | undefined): Location[] {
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
    throw new ConfigurationError([`${written}: this path cannot be read (${code}). Check who may read it.`])
  }
}

/**
 * In alphabetical order. Leaves out directories that begin with a dot, which Kubernetes keeps beside mounted files, and lost+found,
 * which only root can read.
 */
function subdirectories(parent: string): Location[] {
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

/** False for a broken or circular link. Throws if this user may not look into the directory, or cannot tell whether it is one. */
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
    `${directory}: this directory cannot be read (${(error as NodeJS.ErrnoException).code}), and may hold security settings. Let this user read it, move it away, or name the places to read in spring.config.location.`
  ])
}
