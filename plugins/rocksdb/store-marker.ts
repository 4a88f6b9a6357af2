import { join } from 'node:path'
import { type FileSystem, writeFileAndSync } from '../../src/storage/index.js'
import { type BindingName, type EngineFamily, findBindingByName } from './bindings.js'
import { corruptStoreError } from './engine-errors.js'

/** The content of `store.json`, which records the engine that owns a directory. It is read before any engine is loaded. */
export interface StoreMarker {
  /** Version of the data format: the key layout and the value checksums. */
  readonly format: number
  readonly family: EngineFamily
  readonly binding: BindingName
  readonly bindingVersion: string
  readonly engineVersion?: string | undefined
  readonly createdBy: string
  /** Whether the engine has opened the directory before. If so, the engine's files must exist. */
  readonly isInitialized: boolean
}

/** The data format version that this release reads and writes. */
export const MARKER_FORMAT = 1

const MARKER_FILE = 'store.json'
const MARKER_BYTES_MAX = 64 * 1024
const ENGINE_DIRECTORY = 'db'

/** Names of the files that RocksDB and LevelDB create. */
const ENGINE_FILES = /^(CURRENT|LOCK|IDENTITY|LOG(\.old.*)?|MANIFEST-\d+|OPTIONS-\d+|\d+\.(log|sst|ldb))$/

export function engineLocation(directory: string): string {
  return join(directory, ENGINE_DIRECTORY)
}

/**
 * Reads and validates the marker. Returns undefined if no engine has used the directory. Throws if there are engine files but no marker:
 * the wrong engine, or an older version, could treat the store as empty and silently delete its write-ahead log.
 */
export async function readMarker(fs: FileSystem, directory: string): Promise<StoreMarker | undefined> {
  const names = await fs.list(directory)
  const engineNames = await fs.list(engineLocation(directory))
  if (names.includes(MARKER_FILE)) return validate(await parse(fs, directory), directory, engineNames)
  const engineFiles = [...names, ...engineNames].filter(name => ENGINE_FILES.test(name))
  if (engineFiles.length === 0) return undefined
  throw new Error(
    `${directory} contains storage engine files (${engineFiles.slice(0, 3).join(', ')}) but no ${MARKER_FILE}, so the engine that owns them is unknown. Restore the files together with ${MARKER_FILE} from a backup, or move them out of the directory to start with an empty store`
  )
}

/** Writes the marker atomically and durably. */
export async function writeMarker(fs: FileSystem, directory: string, marker: StoreMarker): Promise<void> {
  await fs.createDirectory(engineLocation(directory))
  const temporary = join(directory, `${MARKER_FILE}.new`)
  await writeFileAndSync(fs, temporary, [Buffer.from(`${JSON.stringify(marker, undefined, 2)}\n`)])
  await fs.rename(temporary, join(directory, MARKER_FILE))
  await fs.syncDirectory(directory)
}

function validate(
  marker: Partial<StoreMarker>,
  directory: string,
  engineNames: readonly string[]
): StoreMarker {
  const { format, family, binding, bindingVersion, isInitialized } = marker
  if (format !== MARKER_FORMAT) {
    throw new Error(
      `${directory} uses state store format ${format}, but this release supports format ${MARKER_FORMAT}: run the release that wrote the directory`
    )
  }
  const isComplete =
    (family === 'rocksdb' || family === 'leveldb') &&
    findBindingByName(binding ?? '') !== undefined &&
    typeof bindingVersion === 'string' &&
    typeof isInitialized === 'boolean'
  if (!isComplete) throw unreadableError(directory)
  if (isInitialized && !engineNames.includes('CURRENT')) {
    throw corruptStoreError(
      directory,
      `${MARKER_FILE} says that ${binding} created a store here, but its files are missing`
    )
  }
  return marker as StoreMarker
}

async function parse(fs: FileSystem, directory: string): Promise<Partial<StoreMarker>> {
  const file = await fs.open(join(directory, MARKER_FILE), 'read')
  try {
    const bytes = Buffer.alloc(Math.min(await file.size(), MARKER_BYTES_MAX))
    await file.read(bytes, 0)
    const marker: unknown = JSON.parse(bytes.toString('utf8'))
    if (typeof marker === 'object' && marker !== null) return marker
  } catch (error) {
    throw unreadableError(directory, error)
  } finally {
    await file.close()
  }
  throw unreadableError(directory)
}

function unreadableError(directory: string, cause?: unknown): Error {
  return new Error(`${join(directory, MARKER_FILE)} cannot be read: restore it from a backup`, { cause })
}
