import { token } from '../kernel/index.js'

export interface KeyRange {
  /** Inclusive lower bound. */
  readonly gte: Buffer
  /** Exclusive upper bound. */
  readonly lt: Buffer
  readonly reverse?: boolean
  readonly limit?: number
}

/** An atomic write batch: `write` applies all of its changes or none. A batch can be written only once. */
export interface KeyValueBatch {
  put(key: Buffer, value: Buffer): void
  delete(key: Buffer): void
  readonly length: number
  /** Applies the changes. With `sync`, resolves once this batch and all earlier ones are durable. */
  write(options: { readonly sync: boolean }): Promise<void>
  /** Discards the batch without writing it. Does nothing if the batch has already been written. */
  discard(): void
}

export interface KeyValueStoreInfo {
  /** Engine name and version for the log and the overview, such as `rocksdb 5.2.1 (RocksDB 6.17.3)`. */
  readonly engine: string
  readonly persistent: boolean
}

/**
 * An ordered map from byte keys to byte values. It holds the state of a node as of the last checkpoint, and never holds the only copy of an
 * acknowledged event. Keys are non-empty and compare as unsigned bytes. Values may be empty. The store copies keys and values.
 */
export interface KeyValueStore {
  readonly info: KeyValueStoreInfo
  /** Opens the store. A closed store can be reopened. */
  open(): Promise<void>
  /** Waits for in-flight calls and closes the store. Later calls fail with StoreClosedError. */
  close(): Promise<void>
  get(key: Buffer): Promise<Buffer | undefined>
  getMany(keys: readonly Buffer[]): Promise<(Buffer | undefined)[]>
  batch(): KeyValueBatch
  /**
   * Returns a single-use iterator over a snapshot taken when the call is made. The iterator closes when the loop exits, even early. If the
   * values may be large, set `limit` and read to the end instead. After an early exit, two of the engines keep a copy of the last page
   * until the next full garbage collection, and V8 does not count that memory when it schedules one.
   */
  iterate(range: KeyRange): AsyncIterable<readonly [key: Buffer, value: Buffer]>
  /** Returns the estimated size of the range on disk, in bytes. */
  approximateSize(range: KeyRange): Promise<number>
  compact(range: KeyRange): Promise<void>
  /**
   * Erases keys from the engine's own metadata after they have been deleted and compacted away. (RocksDB's `MANIFEST` records the first and
   * last key of every table that has ever existed.) Other calls may be delayed in the meantime, but do not fail. Resolves to false if the
   * store is busy or low on disk space; retry later in that case. A store without such metadata omits this method.
   */
  eraseKeyTraces?(): Promise<boolean>
  /**
   * Erases large values that have been overwritten or deleted, and that `compact` leaves behind because the engine keeps them in files
   * that all ranges share. This may rewrite the whole store. Rejects if it has to be repeated later, for example for lack of disk space.
   */
  eraseValueTraces?(): Promise<void>
}

export const KeyValueStore = token<KeyValueStore>('storage/KeyValueStore@1')

/** The store has not been opened yet, or has been closed. */
export class StoreClosedError extends Error {
  override readonly name = 'StoreClosedError'
}

/** Maximum key length. The longest keys that Myelin stores contain an aggregate id of 65,535 bytes, and stay below this limit. */
export const KEY_BYTES_MAX = 128 * 1024

/** Throws a RangeError if the key is empty or longer than `KEY_BYTES_MAX`. */
export function checkKey(key: Buffer): void {
  if (key.length === 0) throw new RangeError('A key in the key-value store must not be empty')
  if (key.length <= KEY_BYTES_MAX) return
  throw new RangeError(
    `A key in the key-value store must not exceed ${KEY_BYTES_MAX} bytes, but this one has ${key.length}`
  )
}

export function isEmptyRange(range: KeyRange): boolean {
  return range.limit === 0 || range.gte.compare(range.lt) >= 0
}
