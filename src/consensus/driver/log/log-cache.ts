import { Semaphore } from '../../../kernel/index.js'
import type { LogStorage } from '../../../storage/index.js'
import type { Entry, Index } from '../../core/index.js'
import type { Limits } from '../options.js'
import { entryMemoryBytes } from './entry-tail.js'

/** A contiguous range of log entries loaded from disk. */
export interface LoadedChunk {
  readonly first: Index
  readonly entries: readonly Entry[]
  readonly bytes: number
}

export interface CachedLog {
  /** Size of the log's in-memory tail, in bytes. */
  readonly bytes: number
  /** Evicts the entries that are both stored and applied. */
  evict(): void
  forget(chunk: LoadedChunk): void
}

/** Chunks loaded from disk may use up to a quarter of the cache. */
const LOADED_SHARE = 4
/** During startup, groups may preload the entries that they are about to apply. Preloading stops when the cache is half full. */
const STARTING_SHARE = 2

/** Limits the memory used by log entries, and the number of concurrent log reads, across all groups of the process. */
export class LogCache {
  evictions = 0
  loads = 0
  #tailBytes = 0
  #chunkBytes = 0
  #startingBytes = 0
  /** Bytes reserved for the preloaded entries of each group that is starting. */
  readonly #starting = new Map<number, number>()
  /** In least recently used order. */
  readonly #logs = new Set<CachedLog>()
  readonly #chunks = new Map<LoadedChunk, CachedLog>()
  readonly #loadPermits: Semaphore

  constructor(
    private readonly log: LogStorage,
    private readonly limits: Limits
  ) {
    this.#loadPermits = new Semaphore(limits.loadsMax)
  }

  get bytes(): number {
    return this.#tailBytes + this.#chunkBytes + this.#startingBytes
  }

  get waitingLoads(): number {
    return this.#loadPermits.waiting
  }

  /** Reserves memory for a starting group. Returns false if the share for starting groups is exhausted. */
  reserve(group: number, bytes: number): boolean {
    if (this.bytes + bytes > this.limits.cacheBytesMax / STARTING_SHARE) return false
    this.#starting.set(group, (this.#starting.get(group) ?? 0) + bytes)
    this.#startingBytes += bytes
    return true
  }

  /** Releases a group's reservation. Call it once the preloaded entries have been added to the group's log or discarded. */
  release(group: number): void {
    this.#startingBytes -= this.#starting.get(group) ?? 0
    this.#starting.delete(group)
  }

  /** Records that a log's tail has grown or shrunk by `bytes`, and evicts entries if the cache is over its limit. */
  changed(log: CachedLog, bytes: number): void {
    this.#tailBytes += bytes
    if (bytes <= 0) return
    if (this.bytes > this.limits.cacheBytesMax) {
      this.#logs.delete(log)
      this.#logs.add(log)
      this.#evictToLimit()
    } else if (!this.#logs.has(log)) this.#logs.add(log)
  }

  remove(log: CachedLog): void {
    this.#logs.delete(log)
    this.#tailBytes -= log.bytes
    for (const [chunk, owner] of this.#chunks) if (owner === log) this.dropChunk(chunk)
  }

  dropChunk(chunk: LoadedChunk): void {
    if (this.#chunks.delete(chunk)) this.#chunkBytes -= chunk.bytes
  }

  /** Loads and caches the entries in [from, to], up to `loadBytesMax`. */
  async load(owner: CachedLog, group: number, range: { from: Index; to: Index }): Promise<LoadedChunk> {
    await this.#loadPermits.acquire()
    try {
      this.loads++
      const entries = await this.log.entries(group, range.from, range.to, this.limits.loadBytesMax)
      let bytes = 0
      for (const entry of entries) bytes += entryMemoryBytes(entry)
      return this.#add(owner, { first: range.from, entries, bytes })
    } finally {
      this.#loadPermits.release()
    }
  }

  #add(owner: CachedLog, chunk: LoadedChunk): LoadedChunk {
    this.#chunks.set(chunk, owner)
    this.#chunkBytes += chunk.bytes
    const bytesMax = Math.max(this.limits.cacheBytesMax / LOADED_SHARE, chunk.bytes)
    for (const [oldest, holder] of this.#chunks) {
      if (this.#chunkBytes <= bytesMax) break
      this.dropChunk(oldest)
      holder.forget(oldest)
    }
    return chunk
  }

  #evictToLimit(): void {
    for (const log of this.#logs) {
      if (this.bytes <= this.limits.cacheBytesMax) return
      this.evictions++
      log.evict()
    }
  }
}
