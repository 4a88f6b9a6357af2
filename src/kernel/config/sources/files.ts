import { readFileSync, statSync } from 'node:fs'
import { join, relative } from 'node:path'
import { ConfigurationError } from '../configuration-error.js'
import type { PropertyIndex } from '../property-index.js'
import { parseProperties, parseYaml } from './document.js'
import { type ConfigurationLocation, profileFilePath } from './locations.js'
import { type ConfigurationSource, matchFileEntries } from './source.js'

/** Within one directory, later extensions take precedence. */
const EXTENSIONS = ['.yaml', '.yml', '.properties']
const FILE_BYTES_MAX = 4 * 1024 * 1024

export interface ConfigFileReader {
  /** Reads the files that have no profile suffix. */
  base(): FileSource[]
  /** Reads the profile-specific variants of those files. */
  forProfile(profile: string): FileSource[]
}

/** A file, or one of the documents in it. */
export interface FileSource extends ConfigurationSource {
  /** The absolute path of the file. */
  readonly path: string
  readonly profiles: readonly string[] | undefined
}

export function createConfigFileReader(
  locations: readonly ConfigurationLocation[],
  baseName: string,
  cwd: string,
  index: PropertyIndex
): ConfigFileReader {
  const read = (file: File) => readConfigurationFile(file, cwd, index)
  const files = locations.flatMap((location): File[] => {
    const { kind, path } = location
    return kind === 'file'
      ? [location]
      : EXTENSIONS.map(extension => ({ path: join(path, baseName + extension) }))
  })
  return {
    base: () => files.flatMap(read),
    forProfile: profile => files.flatMap(file => read({ ...file, path: profileFilePath(file.path, profile) }))
  }
}

type File = Omit<ConfigurationLocation, 'kind'>

function readConfigurationFile({ path, format }: File, cwd: string, index: PropertyIndex): FileSource[] {
  const label = labelOf(path, cwd)
  const text = readText(path, label)
  if (text === undefined) return []
  const parse = /\.ya?ml$/.test(format ?? path) ? parseYaml : parseProperties
  return parse(text, label).map(({ entries, profiles }) => ({
    ...matchFileEntries(entries, index),
    path,
    profiles
  }))
}

function labelOf(file: string, cwd: string): string {
  const path = relative(cwd, file)
  return path.startsWith('..') ? file : path
}

/** Reads a file, or returns undefined if it does not exist. Follows symbolic links, because files in mounted volumes are often links. */
function readText(file: string, label: string): string | undefined {
  try {
    const stat = statSync(file, { throwIfNoEntry: false })
    if (stat === undefined) return undefined
    if (!stat.isFile()) throw new ConfigurationError([`${label}: not a regular file.`])
    if (stat.size > FILE_BYTES_MAX)
      throw new ConfigurationError([`${label}: the file is larger than ${FILE_BYTES_MAX} bytes.`])
    return decode(readFileSync(file))
  } catch (error) {
    if (error instanceof ConfigurationError) throw error
    const code = (error as NodeJS.ErrnoException).code
    throw new ConfigurationError([
      `${label}: cannot read the file (${code}). Check its owner and permissions.`
    ])
  }
}

/** Decodes as UTF-8, falling back to Latin-1, the traditional encoding of Java properties files. */
function decode(bytes: Buffer): string {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes)
  } catch {
    // Some editors add a UTF-8 byte order mark even to Latin-1 files.
    return bytes.toString('latin1').replace(/^\u00ef\u00bb\u00bf/, '')
  }
}
