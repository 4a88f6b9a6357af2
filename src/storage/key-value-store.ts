import { token } from '../kernel/index.js'

export interface KeyRange {
  /** Inclusive lower bound. */
  readonly gte: Buffer
  /** Exclusive upper bound. */
  readonly lt: Buffer
  readonly reverse?: boolean
  readonly limit?: number
}

/** Collects changes. `write` makes all of them visible at once, or none. A batch can be written only once. */
export interface KeyValueBatch {
  put(key: Buffer, value: Buffer): void
  delete(key: Buffer): void
  readonly length: number
  /** With `sync` it resolves when the batch, and every one before it, survives a power cut. */
  write(options: { readonly sync: boolean }): Promise<void>
  /** Drops the batch without writing it. Does nothing if it was already written. */
  discard(): void
}

export interface KeyValueStoreInfo {
  /** For the log and the overview: `rocksdb 5.2.1 (RocksDB 6.17.3)`. */
  readonly engine: string
  readonly persistent: boolean
}

/**
 * An ordered map of bytes to bytes. It holds the state of a node as of the last checkpoint, and never the only copy of an acknowledged
 * event. Keys have at least one byte and compare as unsigned bytes; values may be empty. The store copies both.
 */
export interface KeyValueStore {
  readonly info: KeyValueStoreInfo
  /** A closed store may be opened again. */
  open(): Promise<void>
  /** Waits for running calls. Later calls fail with StoreClosedError. */
  close(): Promise<void>
  get(key: Buffer): Promise<Buffer | undefined>
  getMany(keys: readonly Buffer[]): Promise<(Buffer | undefined)[]>
  batch(): KeyValueBatch
  /** Shows the data as of this call, and can be iterated once. The iterator is closed when the loop ends, also early. */
  iterate(range: KeyRange): AsyncIterable<readonly [key: Buffer, value: Buffer]>
  /** Estimated bytes on disk in the range. */
  approximateSize(range: KeyRange): Promise<number>
  compact(range: KeyRange): Promise<void>
  /**
   * Erases deleted and compacted keys from the engine's own metadata: RocksDB's `MANIFEST` names the first and last key of every table that
   * it has had. Other calls may have to wait meanwhile, but do not fail. Resolves with false if the store is busy or short of space; call it
   * again later. A store without such metadata omits this method.
   */
  eraseKeyTraces?(): Promise<boolean>
}

export const KeyValueStore = token<KeyValueStore>('storage/KeyValueStore@1')

/** The store was not opened yet, or is closed. */
export class StoreClosedError extends Error {
  override readonly name = 'StoreClosedError'
}

/** Longer than any key that Myelin stores: the longest hold an aggregate id of 65,535 bytes. */
export const KEY_BYTES_MAX = 128 * 1024

export function checkKey(key: Buffer): void {
  if (key.length === 0) throw new RangeError('A key of the key-value store has at least one byte')
  if (key.length <= KEY_BYTES_MAX) return
  throw new RangeError(`A key of the key-value store has at most ${KEY_BYTES_MAX} bytes, not ${key.length}`)
}

export function isEmptyRange(range: KeyRange): boolean {
  return range.limit === 0 || range.gte.compare(range.lt) >= 0
}
