import type { KeyRange } from '../../src/storage/index.js'

export type Entry = readonly [key: Buffer, value: Buffer]

/**
 * A promise-based adapter for the binding methods that the store uses. An engine validates nothing, and calling a closed engine can crash
 * the process. EngineStore therefore makes all calls through an EngineSession, which tracks whether the engine is open.
 */
export interface Engine {
  open(options: EngineOpenOptions): Promise<void>
  close(): Promise<void>
  getMany(keys: readonly Buffer[]): Promise<(Buffer | undefined)[]>
  batch(): EngineBatch
  /** Returns an iterator over a snapshot taken at the time of the call. */
  iterator(range: KeyRange): EngineIterator
  approximateSize(range: KeyRange): Promise<number>
  compact(range: KeyRange): Promise<void>
  /** See `KeyValueStore.eraseValueTraces`. Only an engine that keeps values outside its tables has it. */
  eraseValueTraces?(freeBytes: number): Promise<void>
}

export interface EngineOpenOptions {
  readonly createIfMissing: boolean
}

export interface EngineBatch {
  /** The batch may retain `value`, but must copy `key`. */
  put(key: Buffer, value: Buffer): void
  delete(key: Buffer): void
  write(sync: boolean): Promise<void>
  discard(): void
}

export interface EngineIterator {
  /** Returns the next page, or an empty array at the end. A page has at most `entriesMax` entries and about PAGE_BYTES of data. */
  next(entriesMax: number): Promise<readonly Entry[]>
  close(): Promise<void>
}

/** Memtable size. It can be small because the store is written only at checkpoints. Engines keep up to two or three memtables. */
export const WRITE_BUFFER_BYTES = 8 * 1024 * 1024
export const BLOCK_CACHE_BYTES = 16 * 1024 * 1024
/** Approximate maximum size of the entries that an iterator returns at a time. */
export const ITERATOR_PAGE_BYTES = 64 * 1024
