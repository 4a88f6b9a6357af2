import { LRUCache } from 'lru-cache'
import { defaultNumber, type Limiter } from '../../../kernel/index.js'
import type { Cacheable, TaskCache } from '../../read-task.js'

interface Entry {
  readonly value: Cacheable
  /** Whether the entry was prefetched and has not been used yet. */
  ahead: boolean
}

/** Number of cache keys per segment. Item 0 is its block index, and item n + 1 is block n. */
const ITEMS_PER_FILE = 2 ** 20

/** A process-wide LRU cache of verified blocks and block indexes. */
export class ReadCache implements TaskCache {
  readonly #entries: LRUCache<number, Entry>
  readonly #loading = new Map<number, Promise<Cacheable>>()
  #lastId = 0
  #aheadBytes = 0
  #hits = 0
  #misses = 0
  #readsAhead = 0

  constructor(readonly bytesMax = defaultNumber('myelin.event.read-cache-size')) {
    this.#entries = new LRUCache({
      maxSize: Math.max(1, Math.floor(this.bytesMax)),
      dispose: entry => this.#markUsed(entry)
    })
  }

  get stats() {
    return {
      bytes: this.#entries.calculatedSize,
      entries: this.#entries.size,
      hits: this.#hits,
      misses: this.#misses,
      readsAhead: this.#readsAhead
    }
  }

  /** Returns a new id under which a file can cache its items. */
  newId(): number {
    return ++this.#lastId
  }

  /** Returns a cached value, or undefined on a miss. The caller must know the type of the value for this key. */
  get<T extends Cacheable>(key: number): T | undefined {
    const entry = this.#entries.get(key)
    if (entry === undefined) return undefined
    this.#hits++
    this.#markUsed(entry)
    return entry.value as T
  }

  set(key: number, value: Cacheable): void {
    this.#insert(key, value, false)
  }

  has(key: number): boolean {
    return this.#entries.has(key) || this.#loading.has(key)
  }

  /** Loads and caches a value after a miss. Concurrent callers share one load. Failures are not cached. */
  load<T extends Cacheable>(key: number, load: () => Promise<T>, limiter: Limiter): Promise<T> {
    this.#misses++
    return this.#load(key, () => limiter.run(load), false)
  }

  /** Whether there is room for read-ahead: only a few prefetched blocks may be waiting to be used. */
  get canReadAhead(): boolean {
    return this.#aheadBytes < this.bytesMax / 4
  }

  loadAhead<T extends Cacheable>(key: number, load: () => Promise<T>, limiter: Limiter): void {
    this.#readsAhead++
    // A reader that needs this block will load it again and get the error.
    this.#load(key, () => limiter.run(load), true).catch(() => {})
  }

  evictFile(cacheId: number): void {
    for (const key of [...this.#entries.keys()])
      if (Math.floor(key / ITEMS_PER_FILE) === cacheId) this.#entries.delete(key)
  }

  #load<T extends Cacheable>(key: number, load: () => Promise<T>, ahead: boolean): Promise<T> {
    const loading = this.#loading.get(key)
    if (loading !== undefined) return loading as Promise<T>
    const promise = load().then(
      value => {
        this.#loading.delete(key)
        this.#insert(key, value, ahead)
        return value
      },
      error => {
        this.#loading.delete(key)
        throw error
      }
    )
    this.#loading.set(key, promise)
    return promise
  }

  #insert(key: number, value: Cacheable, ahead: boolean): void {
    if (value.byteLength > this.bytesMax) return
    this.#entries.set(key, { value, ahead }, { size: Math.max(1, value.byteLength) })
    if (ahead) this.#aheadBytes += value.byteLength
  }

  #markUsed(entry: Entry): void {
    if (!entry.ahead) return
    entry.ahead = false
    this.#aheadBytes -= entry.value.byteLength
  }
}

/** Returns the cache key for an item of a file. `cacheId` comes from `ReadCache.newId`, and `item` must be less than 2^20. */
export function cacheKey(cacheId: number, item: number): number {
  return cacheId * ITEMS_PER_FILE + item
}
