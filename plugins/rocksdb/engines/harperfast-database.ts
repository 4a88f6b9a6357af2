import { KEY_BYTES_MAX } from '../../../src/storage/index.js'
import { BLOCK_CACHE_BYTES, WRITE_BUFFER_BYTES } from '../engine.js'

/** The part of `@harperfast/rocksdb-js` that is used. Its own types are missing on Node 20, where npm does not install it. */
export interface HarperfastLibrary {
  readonly RocksDatabase: {
    config(options: object): void
    open(location: string, options: object): HarperfastDatabase
  }
  readonly Transaction: new (store: HarperfastStore, options: object) => HarperfastTransaction
  shutdown(): void
}

export interface HarperfastDatabase {
  readonly store: HarperfastStore
  close(): void
  /** Answers at once from memory, else reads in the thread pool. */
  getManyBinary(keys: readonly Buffer[]): (Buffer | undefined)[] | Promise<(Buffer | undefined)[]>
  getRange(options: object): Iterable<{ readonly key: Buffer; readonly value: Buffer }>
  syncWal(): Promise<void>
  compact(range: object): Promise<void>
  estimateCount(range: object): { readonly count: number }
  getDBIntProperty(name: string): number | undefined
}

interface HarperfastTransaction {
  putSync(key: Buffer, value: Buffer): void
  removeSync(key: Buffer): void
  commit(): Promise<unknown>
}

interface HarperfastStore {
  keyBuffer: Buffer
  encodeKey(key: Buffer): Buffer
  readKey(source: Buffer, start: number, end: number): Buffer
  readonly db: { setDefaultKeyBuffer(buffer: Buffer): void }
}

/** The size of the library's own buffers for a key. */
export const SHORT_KEY_BYTES_MAX = 4096
const OPEN_FILES_MAX = 1000
const INFO_LOG_BYTES_MAX = 1024 * 1024

/** Opens or creates a database of plain bytes, with the same memory limits as the other engines. */
export function openDatabase({ RocksDatabase }: HarperfastLibrary, location: string): HarperfastDatabase {
  RocksDatabase.config({ blockCacheSize: BLOCK_CACHE_BYTES })
  const database = RocksDatabase.open(location, {
    keyEncoding: 'binary',
    encoding: 'binary',
    // An optimistic transaction fails if a write buffer is flushed while it is filled, unless old buffers are kept in memory.
    pessimistic: true,
    maxWriteBufferSizeToMaintain: 1,
    writeBufferSize: WRITE_BUFFER_BYTES,
    maxWriteBufferNumber: 3,
    parallelismThreads: 2,
    maxOpenFiles: OPEN_FILES_MAX,
    maxLogFileSize: INFO_LOG_BYTES_MAX
  })
  allowLongKeys(database.store)
  return database
}

/**
 * The library passes keys to and from native code in one buffer of 4 KiB, but an aggregate id may have 64 KiB. This replaces the buffer with
 * one for both bounds of a range. The library has no option for it, so `package.json` pins its version.
 */
function allowLongKeys(store: HarperfastStore): void {
  const small = store.keyBuffer
  const large = Buffer.allocUnsafeSlow(2 * (KEY_BYTES_MAX + 1))
  store.keyBuffer = large
  store.db.setDefaultKeyBuffer(large)
  // Native reads take the whole view as the key; native writes use `start` and `end`.
  store.encodeKey = key => Object.assign(large.subarray(0, key.copy(large)), { start: 0, end: key.length })
  store.readKey = (source, start, end) =>
    Buffer.from((source === small ? large : source).subarray(start, end))
}
