import { randomBytes } from 'node:crypto'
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

type Callback<T> = (error: Error | null | undefined, value: T) => void

/** The subset of the abstract-leveldown 7 API that `rocksdb` 5 implements. */
export interface Leveldown {
  open(options: object, callback: Callback<void>): void
  close(callback: Callback<void>): void
  getMany(keys: readonly Buffer[], callback: Callback<(Buffer | undefined)[]>): void
  batch(): LeveldownBatch
  iterator(options: object): LeveldownIterator
  approximateSize(start: Buffer, end: Buffer, callback: Callback<number>): void
  compactRange(start: Buffer, end: Buffer, callback: Callback<void>): void
}

interface LeveldownBatch {
  put(key: Buffer, value: Buffer): void
  del(key: Buffer): void
  clear(): void
  write(options: object, callback: Callback<void>): void
}

interface LeveldownIterator {
  next(callback: (error: Error | null | undefined, key?: Buffer, value?: Buffer) => void): void
  end(callback: Callback<void>): void
}

/** Adapter for `rocksdb` 5, which uses callbacks and does all its work in the thread pool. */
export class LeveldownEngine implements Engine {
  constructor(private readonly database: Leveldown) {}

  open({ createIfMissing }: EngineOpenOptions): Promise<void> {
    const options = { createIfMissing, cacheSize: BLOCK_CACHE_BYTES, writeBufferSize: WRITE_BUFFER_BYTES }
    return toPromise(done => this.database.open(options, done))
  }

  close(): Promise<void> {
    return toPromise(done => this.database.close(done))
  }

  /** Does not use the binding's `get`, because `get` distinguishes a missing key from a failure only by the error message. */
  getMany(keys: readonly Buffer[]): Promise<(Buffer | undefined)[]> {
    return toPromise(done => this.database.getMany(keys, done))
  }

  batch(): EngineBatch {
    const batch = this.database.batch()
    return {
      put: (key, value) => batch.put(key, value),
      delete: key => batch.del(key),
      write: sync => toPromise(done => batch.write({ sync }, done)),
      discard: () => batch.clear()
    }
  }

  iterator({ gte, lt, reverse = false, limit = -1 }: KeyRange): EngineIterator {
    const iterator = this.database.iterator({ gte, lt, reverse, limit, highWaterMark: ITERATOR_PAGE_BYTES })
    return {
      next: entriesMax => readPage(iterator, entriesMax),
      close: () => toPromise(done => iterator.end(done))
    }
  }

  approximateSize({ gte, lt }: KeyRange): Promise<number> {
    return toPromise(done => this.database.approximateSize(gte, lt, done))
  }

  /**
   * RocksDB only moves two tables that meet in one key, and the older one then keeps its overwritten value. This binding cannot force a
   * rewrite, but deleting an unused key on each side of the range makes a table that overlaps all others.
   */
  async compact({ gte, lt }: KeyRange): Promise<void> {
    const start = Buffer.concat([prefixBelow(gte), randomBytes(16)])
    const end = Buffer.concat([lt, randomBytes(16)])
    const batch = this.batch()
    for (const key of [start, end]) batch.delete(key)
    await batch.write(false)
    return toPromise(done => this.database.compactRange(start, end, done))
  }
}

/** Returns a prefix whose keys sort just before `key`. If it consists of zeros, there is none, and they sort just after it. */
function prefixBelow(key: Buffer): Buffer {
  const at = key.findLastIndex(byte => byte > 0)
  return at < 0
    ? Buffer.concat([key, Buffer.alloc(16)])
    : Buffer.of(...key.subarray(0, at), key[at]! - 1, 0xff)
}

/** Uses one promise per page rather than per entry. The binding reads ahead, so most calls to `next` are served from its cache. */
function readPage(iterator: LeveldownIterator, entriesMax: number): Promise<readonly Entry[]> {
  return new Promise((resolve, reject) => {
    const page: Entry[] = []
    let bytes = 0
    const step = (): void => {
      iterator.next((error, key, value) => {
        if (error) return reject(error)
        if (key === undefined || value === undefined) return resolve(page)
        page.push([key, value])
        bytes += key.length + value.length
        if (page.length >= entriesMax || bytes >= ITERATOR_PAGE_BYTES) resolve(page)
        else step()
      })
    }
    step()
  })
}

function toPromise<T>(call: (done: Callback<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => call((error, value) => (error ? reject(error) : resolve(value))))
}
