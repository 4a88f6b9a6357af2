import type { KeyRange } from '../../src/storage/index.js'

export type Entry = readonly [key: Buffer, value: Buffer]

/**
 * The functions of a binding that are used, with promises. An engine checks nothing, and a call on a closed one may crash the process. So
 * only EngineStore calls it, through an EngineSession that knows whether it is open.
 */
export interface Engine {
  open(options: EngineOpenOptions): Promise<void>
  close(): Promise<void>
  getMany(keys: readonly Buffer[]): Promise<(Buffer | undefined)[]>
  batch(): EngineBatch
  /** Shows the data as of this call. */
  iterator(range: KeyRange): EngineIterator
  approximateSize(range: KeyRange): Promise<number>
  compact(range: KeyRange): Promise<void>
}

export interface EngineOpenOptions {
  readonly createIfMissing: boolean
}

export interface EngineBatch {
  /** The batch may keep `value`, but must copy `key`. */
  put(key: Buffer, value: Buffer): void
  delete(key: Buffer): void
  write(sync: boolean): Promise<void>
  discard(): void
}

export interface EngineIterator {
  /** At most `entriesMax` entries, and not much more than PAGE_BYTES; none at the end. */
  next(entriesMax: number): Promise<readonly Entry[]>
  close(): Promise<void>
}

/** The store is written only at checkpoints, so a small buffer is enough. Engines keep up to two or three buffers. */
export const WRITE_BUFFER_BYTES = 8 * 1024 * 1024
export const BLOCK_CACHE_BYTES = 16 * 1024 * 1024
export const PAGE_BYTES = 64 * 1024
