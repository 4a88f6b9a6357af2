import { LRUCache } from 'lru-cache'
import { type Clock, Mutex, Semaphore, systemClock, yieldToEventLoop } from '../../../kernel/index.js'
import { CacheBudget } from '../../../storage/index.js'
import type { AggregateRun } from './extent-index.js'
import { type MapKey, retainedLength } from './map-key.js'

const CONCURRENT_SEARCHES_MAX = 128

export interface IndexMemoryOptions {
  /** Size of the run cache, in bytes (myelin.event.index-cache-size). Defaults to 32 MiB. */
  readonly cacheBytesMax?: number
  /** Total size of all aggregate filters, in bytes (myelin.event.aggregate-filter-size). Defaults to 64 MiB. */
  readonly filterBytesMax?: number
  /** Node-wide capacity, in aggregates, of the caches of highest sequence numbers and snapshot status. Defaults to 400,000. */
  readonly cachedAggregatesMax?: number
  /** A context builds its filter after this many state store lookups for nonexistent aggregates. Defaults to 256. */
  readonly missesBeforeFilter?: number
}

/** The caches and memory budgets that the aggregate indexes of all contexts on a node share. Memory is allocated on demand. */
export class IndexMemory {
  readonly cache: RunCache
  readonly aggregateCacheBudget: CacheBudget
  /** Limits concurrent aggregate reads. The state store caps its open iterators, and some must remain free for applying log entries. */
  readonly searchSlots = new Semaphore(CONCURRENT_SEARCHES_MAX)
  readonly filterBytesMax: number
  readonly missesBeforeFilter: number
  readonly stats = {
    cacheHits: 0,
    cacheMisses: 0,
    filterBytes: 0,
    /** Number of filters that are complete and in use. */
    filtersReady: 0,
    /** Number of state store lookups for aggregates that did not exist. A filter avoids nearly all of them. */
    storeMisses: 0
  }
  readonly #filterSteps = new Mutex()
  #lastIndexId = 0

  constructor(
    options: IndexMemoryOptions = {},
    private readonly clock: Clock = systemClock
  ) {
    this.cache = createRunCache(options.cacheBytesMax ?? 32 * 1024 * 1024)
    this.aggregateCacheBudget = new CacheBudget(options.cachedAggregatesMax ?? 400_000)
    this.filterBytesMax = options.filterBytesMax ?? 64 * 1024 * 1024
    this.missesBeforeFilter = options.missesBeforeFilter ?? 256
  }

  /** Runs one step of building a filter. Steps of all contexts run one at a time, and client calls are served between them. */
  runFilterStep<T>(step: () => Promise<T>): Promise<T> {
    return this.#filterSteps.run(() => yieldToEventLoop(this.clock).then(step))
  }

  /** Returns a unique cache key prefix for one open index. The key space cannot serve as the prefix, because a later state reuses it. */
  newKeyPrefix(): string {
    return `${++this.#lastIndexId}:`
  }
}

/** One aggregate's stored runs in the extents before `beforeExtent`. Those extents are immutable. */
export interface CachedRuns {
  readonly beforeExtent: number
  /** The cached runs cover all sequence numbers from this one onward. */
  readonly from: number
  readonly runs: readonly AggregateRun[]
}

/** Estimated V8 heap usage. */
const ENTRY_BYTES = 260
const RUN_BYTES = 200
const POSITION_BYTES = 8

export type RunCache = LRUCache<MapKey, CachedRuns>

/** Creates the run cache that all contexts on a node share. Entries larger than half of `bytesMax` are not cached. */
function createRunCache(bytesMax: number): RunCache {
  // The library requires positive integers. No entry fits into one byte, so 0 still disables the cache.
  const maxSize = Math.max(1, Math.floor(bytesMax))
  return new LRUCache({ maxSize, maxEntrySize: Math.ceil(maxSize / 2), sizeCalculation: sizeInBytes })
}

function sizeInBytes({ runs }: CachedRuns, key: MapKey): number {
  let bytes = ENTRY_BYTES + 2 * retainedLength(key)
  for (const { positions } of runs) bytes += RUN_BYTES + POSITION_BYTES * positions.length
  return bytes
}
