import { KEY_BYTES_MAX } from '../../../src/storage/index.js'
import { BLOCK_CACHE_BYTES, WRITE_BUFFER_BYTES } from '../engine.js'

/** The subset of `@harperfast/rocksdb-js` that the store uses. Declared here because that package is optional. */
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
  /** Returns synchronously if the values are in memory, and otherwise reads them in the thread pool. */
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
  /** Whether iterators may pass values in a buffer that they reuse, with the length in `end`. */
  decoderCopies: boolean
  decodeValue(value: Buffer & { readonly end?: number }): Buffer
  readonly db: { setDefaultKeyBuffer(buffer: Buffer): void }
}

/** Size of the library's built-in key buffers. */
export const SHORT_KEY_BYTES_MAX = 4096
/** Longer values, such as snapshots, may be cached, and would then pin a whole pool of small buffers. */
const POOLED_BYTES_MAX = 96
const REUSED_VIEW_BYTES_MAX = 256
const OPEN_FILES_MAX = 1000
/**
 * RocksDB keeps the Bloom filters of all files in memory, although most keys are read only by iterators, which ignore them. The default of
 * 10 takes up to 140 MB for 100 million classic events. With 4, a lookup still skips five in six of the files that lack its key.
 */
const FILTER_BITS_PER_KEY = 4
const INFO_LOG_BYTES_MAX = 1024 * 1024

/** Opens or creates a database with binary keys and values, using the same memory limits as the other engines. */
export function openDatabase({ RocksDatabase }: HarperfastLibrary, location: string): HarperfastDatabase {
  RocksDatabase.config({ blockCacheSize: BLOCK_CACHE_BYTES })
  const database = RocksDatabase.open(location, {
    keyEncoding: 'binary',
    encoding: 'binary',
    // Optimistic transactions fail if a memtable is flushed while they are being built, unless old memtables are retained in memory.
    pessimistic: true,
    maxWriteBufferSizeToMaintain: 1,
    writeBufferSize: WRITE_BUFFER_BYTES,
    maxWriteBufferNumber: 3,
    bloomFilterBitsPerKey: FILTER_BITS_PER_KEY,
    parallelismThreads: 2,
    maxOpenFiles: OPEN_FILES_MAX,
    maxLogFileSize: INFO_LOG_BYTES_MAX
  })
  allowLongKeys(database.store)
  copyIteratedValues(database.store)
  return database
}

/**
 * The library passes keys to and from native code in a single 4 KiB buffer, but an aggregate id can be up to 64 KiB long. This function
 * installs a buffer that is large enough for both bounds of a range. It relies on the library's internals, so `package.json` pins the
 * version.
 */
function allowLongKeys(store: HarperfastStore): void {
  const small = store.keyBuffer
  const large = Buffer.allocUnsafeSlow(2 * (KEY_BYTES_MAX + 1))
  store.keyBuffer = large
  store.db.setDefaultKeyBuffer(large)
  // Native reads use the whole view as the key; native writes use `start` and `end`.
  const viewOf = (length: number) => Object.assign(large.subarray(0, length), { start: 0, end: length })
  // A new view for each key would cost more than writing the key does.
  const views = Array.from({ length: REUSED_VIEW_BYTES_MAX + 1 }, (_, length) => viewOf(length))
  store.encodeKey = key => {
    large.set(key)
    return views[key.length] ?? viewOf(key.length)
  }
  store.readKey = (source, start, end) => copyOf(source === small ? large : source, start, end)
}

/** By default, native code allocates two buffers for each entry of an iterator, which makes a scan of an index five times as slow. */
function copyIteratedValues(store: HarperfastStore): void {
  store.decoderCopies = true
  store.decodeValue = value => (value.end === undefined ? value : copyOf(value, 0, value.end))
}

function copyOf(source: Buffer, start: number, end: number): Buffer {
  const length = end - start
  if (length > POOLED_BYTES_MAX) return Buffer.allocUnsafeSlow(length).fill(source.subarray(start, end))
  const copy = Buffer.allocUnsafe(length)
  // For so few bytes, a loop is faster than a native call.
  for (let i = 0; i < length; i++) copy[i] = source[start + i]!
  return copy
}
