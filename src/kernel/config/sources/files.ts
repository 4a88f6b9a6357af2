import { readFileSync, statSync } from 'node:fs'
import { join, relative } from 'node:path'
import { ConfigurationError } from '../configuration-error.js'
import type { PropertyIndex } from '../property-index.js'
import { type Location, profileVariant } from './locations.js'
import { parseProperties } from './properties-file.js'
import { matchFileEntries, type Source } from './source.js'
import { parseYaml } from './yaml-file.js'

/** Of the files in one directory, a later one overrides an earlier one. */
const EXTENSIONS = ['.yaml', '.yml', '.properties']
const FILE_BYTES_MAX = 4 * 1024 * 1024

export interface FileReader {
  /** The files without a profile. */
  base(): FileSource[]
  /** Their variants for one profile. */
  forProfile(profile: string): FileSource[]
}

/** A file, or one of the documents in it. */
export interface FileSource extends Source {
  /** Absolute. */
  readonly path: string
  readonly profiles: readonly string[] | undefined
}

export function fileReader(
  locations: readonly Location[],
  baseName: string,
  cwd: string,
  index: PropertyIndex
): FileReader {
  const read = (file: File) => readConfigurationFile(file, cwd, index)
  const files = locations.flatMap((location): File[] => {
    const { kind, path } = location
    return kind === 'file'
      ? [location]
      : EXTENSIONS.map(extension => ({ path: join(path, baseName + extension) }))
  })
  return {
    base: () => files.flatMap(read),
    forProfile: profile => files.flatMap(file => read({ ...file, path: profileVariant(file.path, profile) }))
  }
}

type File = Omit<Location, 'kind'>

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

/** Follows symbolic links, as mounted configuration needs. Undefined: there is no such file. */
function readText(file: string, label: string): string | undefined {
  try {
    const stat = statSync(file, { throwIfNoEntry: false })
    if (stat === undefined) return undefined
    if (!stat.isFile()) throw new ConfigurationError([`${label}: expected a file; this is something else.`])
    if (stat.size > FILE_BYTES_MAX)
      throw new ConfigurationError([`${label}: larger than ${FILE_BYTES_MAX} bytes.`])
    return decode(readFileSync(file))
  } catch (error) {
    if (error instanceof ConfigurationError) throw error
    const code = (error as NodeJS.ErrnoException).code
    throw new ConfigurationError([
      `${label}: this file cannot be read (${code}). Check its owner and its mode.`
    ])
  }
}

/** Files are UTF-8; older ones are Latin-1, as Java's property files used to be. */
function decode(bytes: Buffer): string {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes)
  } catch {
    // Some editors put the UTF-8 byte order mark in front of Latin-1 files too.
    return bytes.toString('latin1').replace(/^\u00ef\u00bb\u00bf/, '')
  }
}
