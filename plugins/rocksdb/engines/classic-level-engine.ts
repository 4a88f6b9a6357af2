import type { KeyRange } from '../../../src/storage/index.js'
import {
  BLOCK_CACHE_BYTES,
  type Engine,
  type EngineBatch,
  type EngineIterator,
  type EngineOpenOptions,
  type Entry,
  ITERATOR_PAGE_BYTES,
  WRITE_BUFFER_BYTES
} from '../engine.js'

export interface ClassicLevelLibrary {
  readonly ClassicLevel: new (location: string, options: object) => Database
}

interface Database {
  open(options: object): Promise<void>
  close(): Promise<void>
  batch(): Batch
  iterator(options: object): { nextv(entriesMax: number): Promise<Entry[]>; close(): Promise<void> }
  getMany(keys: readonly Buffer[]): Promise<(Buffer | undefined)[]>
  approximateSize(start: Buffer, end: Buffer): Promise<number>
  compactRange(start: Buffer, end: Buffer): Promise<void>
}

interface Batch {
  put(key: Buffer, value: Buffer): unknown
  del(key: Buffer): unknown
  clear(): unknown
  write(options: object): Promise<void>
}

/** Sorts before all stored keys, so compacting the range that contains only this key merely flushes the memtable. */
const NO_KEY = Buffer.of(0)

/** Adapter for `classic-level`, which does all its work in the thread pool. LevelDB does not verify block checksums on reads. */
export class ClassicLevelEngine implements Engine {
  readonly #database: Database
  #hasUnsynced = false

  constructor({ ClassicLevel }: ClassicLevelLibrary, location: string) {
    this.#database = new ClassicLevel(location, { keyEncoding: 'buffer', valueEncoding: 'buffer' })
  }

  open({ createIfMissing }: EngineOpenOptions): Promise<void> {
    return this.#database.open({
      createIfMissing,
      cacheSize: BLOCK_CACHE_BYTES,
      writeBufferSize: WRITE_BUFFER_BYTES
    })
  }

  close(): Promise<void> {
    return this.#database.close()
  }

  batch(): EngineBatch {
    const batch = this.#database.batch()
    return {
      put: (key, value) => void batch.put(key, value),
      delete: key => void batch.del(key),
      write: sync => this.#write(batch, sync),
      discard: () => void batch.clear()
    }
  }

  iterator({ gte, lt, reverse = false, limit = -1 }: KeyRange): EngineIterator {
    const iterator = this.#database.iterator({
      gte,
      lt,
      reverse,
      limit,
      highWaterMarkBytes: ITERATOR_PAGE_BYTES
    })
    return { next: entriesMax => iterator.nextv(entriesMax), close: () => iterator.close() }
  }

  getMany(keys: readonly Buffer[]): Promise<(Buffer | undefined)[]> {
    return this.#database.getMany(keys)
  }

  approximateSize({ gte, lt }: KeyRange): Promise<number> {
    return this.#database.approximateSize(gte, lt)
  }

  compact({ gte, lt }: KeyRange): Promise<void> {
    return this.#database.compactRange(gte, lt)
  }

  /**
   * LevelDB fsyncs only its current log file, but the previous log file may hold batches that were never fsynced. A write with `sync`
   * therefore flushes the memtable first. If the flush fails, LevelDB rejects the write.
   */
  async #write(batch: Batch, sync: boolean): Promise<void> {
    if (sync && this.#hasUnsynced) await this.#database.compactRange(NO_KEY, NO_KEY)
    this.#hasUnsynced = !sync
    await batch.write({ sync })
  }
}
