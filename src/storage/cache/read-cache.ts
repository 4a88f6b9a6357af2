import { type Clock, defaultNumber, Fifo, type Limiter, systemClock } from '../../kernel/index.js'
import type { Cacheable, TaskCache } from '../read-task.js'
import { EventPage, EventPages, PAGE_BYTES_MAX } from './event-pages.js'

type Key = number | string | bigint

interface Entry {
  readonly key: Key
  value: Cacheable
  byteLength: number
  queue: Queue
  /** See `ReadCache.evictedBytes`. */
  queuedAt: number
  /** Whether the entry was used since it joined its queue. */
  isHot: boolean
  /** Whether the entry was prefetched and has not been used yet. */
  isAhead: boolean
}

/** Number of cache keys per segment. Item 0 is its block index, and item n + 1 is block n. */
const ITEMS_PER_FILE = 2 ** 20
/** Keeps the address of an event within 32 bits. */
const BYTES_MAX = 8 * 1024 ** 3
/** Even the smallest default cache must hold a block with an event of 4 MB, or every stream would read it again for each batch. */
const ENTRY_SHARE_MAX = 3 / 4
/** Data that is used only once can take this much of a partition away from hot data. */
const PROBATION_SHARE = 1 / 4
/** The main queue advances at this fraction of the other's pace, so that data that is no longer hot cannot lock out a new working set. */
const AGING_RATE = 1 / 16
/** A context that reads less often than this gains little from hits, so it gives up its share to those that read entities. */
const IDLE_MS = 5000
/** Moving or freeing this much data takes about a millisecond. */
const STEP_BYTES_MAX = 1024 * 1024
/** A full cache grows by this many times the size of each event that was missing, which leaves room for its header and its index entry. */
const GROWTH_FACTOR = 2

/**
 * The node's cache of verified events, index entries and blocks (ADR 67). Each context has a partition, and may use all memory that the
 * others do not need: idle partitions and data that has long been unused make room first, and then the largest partition.
 *
 * Its capacity starts at `initialBytes`, and grows to `bytesMax` only as reads of entities miss. Appends and streams would fill any capacity.
 */
export class ReadCache {
  readonly bytesMax: number
  capacityBytes: number
  readonly pages: EventPages
  readonly stats = { bytes: 0, entries: 0, hits: 0, misses: 0, readsAhead: 0 }
  /** The partitions that have entries. */
  readonly partitions = new Set<CachePartition>()
  /** Total bytes evicted. It is the logical clock for the age of items, so nothing ages until the cache is full. */
  evictedBytes = 0
  #lastId = 0

  constructor(
    bytesMax = defaultNumber('myelin.event.read-cache-size'),
    readonly clock: Pick<Clock, 'defer' | 'monotonicMs'> = systemClock,
    initialBytes = bytesMax
  ) {
    this.bytesMax = Math.min(bytesMax, BYTES_MAX)
    this.capacityBytes = Math.min(initialBytes, this.bytesMax)
    this.pages = new EventPages(this.bytesMax)
  }

  /** Returns a new id for use in keys. Content that changes must get a new id, so that a key never stands for two different values. */
  newId(): number {
    return ++this.#lastId
  }

  /** Makes room for an event that a read has missed. Misses prove nothing until the cache has been full. */
  grow(eventBytes: number): void {
    if (this.evictedBytes > 0)
      this.capacityBytes = Math.min(this.bytesMax, this.capacityBytes + GROWTH_FACTOR * eventBytes)
  }

  /**
   * Evicts entries until the cache is within its capacity, and has room for `neededBytes`. Only reads of entities set `evictsIdle`, because
   * replays and imports gain nothing from a larger share.
   */
  trim(neededBytes = 0, evictsIdle = false): void {
    while (this.stats.bytes + neededBytes > this.capacityBytes) {
      const { bytes } = this.stats
      let largest: CachePartition | undefined
      let hasExpired = false
      const idleBeforeMs = this.clock.monotonicMs() - IDLE_MS
      for (const partition of this.partitions) {
        const isIdle = evictsIdle && partition.readAtMs < idleBeforeMs
        const before = isIdle ? Number.POSITIVE_INFINITY : this.evictedBytes - this.capacityBytes / AGING_RATE
        if (!hasExpired) hasExpired = partition.expire(before)
        if (partition.bytes > (largest?.bytes ?? 0)) largest = partition
      }
      if (this.stats.bytes >= bytes) largest!.shrink()
      this.evictedBytes += bytes - this.stats.bytes
    }
  }
}

class Queue {
  readonly items = new Fifo<Entry | EventPage>()
  bytes = 0
  isDropped = false
  /** The item that new events are added to. */
  openPage: EventPage | undefined
}

/**
 * One context's share of the read cache. New data waits in the probation queue, and moves on to the main queue only if it is used again, so
 * hot data resists scans. This is S3-FIFO with aging instead of a ghost queue (Yang et al., SOSP 2023).
 */
export class CachePartition implements TaskCache {
  /** Counts the calls of `invalidate`. Do not cache the result of a read during which it has changed. */
  generation = 0
  /** Monotonic time of the last lookup. */
  readAtMs: number
  readonly #entries = new Map<Key, Entry>()
  readonly #loading = new Map<number, Promise<Cacheable>>()
  #probation = new Queue()
  #main = new Queue()
  #aheadBytes = 0
  /** How far the main queue is behind `AGING_RATE`. */
  #agingBytes = 0

  constructor(readonly shared: ReadCache) {
    this.readAtMs = shared.clock.monotonicMs()
  }

  get bytes(): number {
    return this.#probation.bytes + this.#main.bytes
  }

  recordLookup(isHit: boolean): void {
    this.shared.stats[isHit ? 'hits' : 'misses']++
    this.readAtMs = this.shared.clock.monotonicMs()
  }

  /** Returns a cached value, or undefined on a miss. The caller must know the type of the value for this key. */
  get<T extends Cacheable>(key: Key): T | undefined {
    const entry = this.#entries.get(key)
    this.recordLookup(entry !== undefined)
    if (entry === undefined) return undefined
    // A segment block (a large entry with a numeric key) never becomes hot, because even one scan looks it up many times.
    entry.isHot = typeof key !== 'number' || entry.byteLength <= PAGE_BYTES_MAX
    this.#endAhead(entry)
    return entry.value as T
  }

  set(key: Key, value: Cacheable, isAhead = false): void {
    const { byteLength } = value
    if (byteLength > ENTRY_SHARE_MAX * this.shared.capacityBytes) return
    const known = this.#entries.get(key)
    if (known === undefined) {
      // Make room first. Otherwise a block that exceeds the probation queue's share would evict itself.
      this.shared.trim(byteLength)
      const entry = { key, value, byteLength, queue: this.#probation, queuedAt: 0, isHot: false, isAhead }
      this.#entries.set(key, entry)
      this.#enqueue(this.#probation, entry)
      if (isAhead) this.#aheadBytes += byteLength
    } else {
      this.#charge(known.queue, byteLength - known.byteLength)
      known.value = value
      known.byteLength = byteLength
      this.shared.trim()
    }
  }

  /** Copies a verified event into the cache, unless it is too large. `uses` is 0 if the read that needs the event is yet to look it up. */
  addEvent(file: number, position: number, event: Uint8Array, uses: 0 | 1, isAppended = false): void {
    const { pages } = this.shared
    if (event.length > pages.eventBytesMax || pages.has(file, position)) return
    pages.add(this.#pageFor(this.#probation, event), file, position, event, uses)
    if (!isAppended) this.shared.grow(event.length)
    this.shared.trim(0, !isAppended)
  }

  has(key: number): boolean {
    return this.#entries.has(key) || this.#loading.has(key)
  }

  /** Loads and caches a value after a miss. Concurrent callers share one load. Failures are not cached. */
  load<T extends Cacheable>(
    key: number,
    load: () => Promise<T>,
    limiter: Limiter,
    isAhead = false
  ): Promise<T> {
    const loading = this.#loading.get(key)
    if (loading !== undefined) return loading as Promise<T>
    const { generation } = this
    const promise = limiter.run(load).then(
      value => {
        this.#loading.delete(key)
        if (generation === this.generation) this.set(key, value, isAhead)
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

  /** Whether further blocks of this total size are likely to stay in the probation queue until they are used. */
  canReadAhead(bytes: number): boolean {
    const { capacityBytes, stats } = this.shared
    return this.#aheadBytes + bytes < PROBATION_SHARE * (this.bytes + capacityBytes - stats.bytes)
  }

  loadAhead<T extends Cacheable>(key: number, load: () => Promise<T>, limiter: Limiter): void {
    this.shared.stats.readsAhead++
    // A reader that needs this block will load it again and get the error.
    this.load(key, load, limiter, true).catch(() => {})
  }

  /** Drops everything. Called whenever a segment of the context is replaced, patched, found corrupt, removed or closed. */
  invalidate(): void {
    this.generation++
    for (const queue of [this.#probation, this.#main]) {
      queue.isDropped = true
      this.shared.stats.entries -= queue.items.length
      this.#charge(queue, -queue.bytes)
      this.#freePages(queue)
    }
    this.#probation = new Queue()
    this.#main = new Queue()
    this.#entries.clear()
    this.#aheadBytes = 0
  }

  /** Evicts some of the data that was queued before `before`, unless it is hot. Returns false if nothing is that old. */
  expire(before: number): boolean {
    let visitedBytes = 0
    for (const queue of [this.#probation, this.#main])
      while ((queue.items.first?.queuedAt ?? before) < before && visitedBytes < STEP_BYTES_MAX)
        visitedBytes += this.#evict(queue, true)
    return visitedBytes > 0
  }

  /** Frees about a page of memory. Once it has spared `STEP_BYTES_MAX` of hot data, it evicts whatever comes next. */
  shrink(): void {
    const targetBytes = Math.max(0, this.bytes - Math.max(1, this.shared.pages.eventBytesMax))
    for (let visitedBytes = 0; this.bytes > targetBytes;) {
      const isAging = this.#agingBytes >= (this.#main.items.first?.byteLength ?? Number.POSITIVE_INFINITY)
      const isMain = isAging || this.#probation.bytes <= PROBATION_SHARE * this.bytes
      const bytes = this.#evict(isMain ? this.#main : this.#probation, visitedBytes < STEP_BYTES_MAX)
      this.#agingBytes = isMain ? 0 : this.#agingBytes + AGING_RATE * bytes
      visitedBytes += bytes
    }
  }

  /** Removes the oldest item of a queue, and returns its size. With `sparesHot`, its hot data moves to the end of the main queue. */
  #evict(queue: Queue, sparesHot: boolean): number {
    const item = queue.items.shift()!
    this.shared.stats.entries--
    this.#charge(queue, -item.byteLength)
    if (item instanceof EventPage) {
      if (item === queue.openPage) queue.openPage = undefined
      this.shared.pages.free(item, sparesHot ? this.#spareEvent : undefined)
    } else if (item.isHot && sparesHot) {
      item.isHot = false
      item.queue = this.#main
      this.#enqueue(this.#main, item)
    } else {
      this.#entries.delete(item.key)
      this.#endAhead(item)
    }
    return item.byteLength
  }

  /** Works in steps, because a gigabyte would block the main thread for a second. */
  #freePages(dropped: Queue): void {
    for (let bytes = 0; dropped.items.length > 0 && bytes < STEP_BYTES_MAX;) {
      const item = dropped.items.shift()!
      if (item instanceof EventPage) this.shared.pages.free(item)
      bytes += item.byteLength
    }
    if (dropped.items.length > 0) this.shared.clock.defer(() => this.#freePages(dropped))
  }

  readonly #spareEvent = (file: number, position: number, event: Uint8Array) =>
    this.shared.pages.add(this.#pageFor(this.#main, event), file, position, event, 1)

  #pageFor(queue: Queue, event: Uint8Array): EventPage {
    if (queue.openPage?.fits(event.length)) return queue.openPage
    queue.openPage = this.shared.pages.allocate(queue)
    this.#enqueue(queue, queue.openPage)
    return queue.openPage
  }

  #enqueue(queue: Queue, item: Entry | EventPage): void {
    item.queuedAt = this.shared.evictedBytes
    queue.items.push(item)
    this.shared.stats.entries++
    this.#charge(queue, item.byteLength)
  }

  #charge(queue: Queue, bytes: number): void {
    queue.bytes += bytes
    this.shared.stats.bytes += bytes
    if (this.bytes > 0) this.shared.partitions.add(this)
    else this.shared.partitions.delete(this)
  }

  #endAhead(entry: Entry): void {
    if (entry.isAhead) this.#aheadBytes -= entry.byteLength
    entry.isAhead = false
  }
}

/** Returns the cache key for an item of a file. `cacheId` comes from `ReadCache.newId`, and `item` must be less than 2^20. */
export function cacheKey(cacheId: number, item: number): number {
  return cacheId * ITEMS_PER_FILE + item
}
