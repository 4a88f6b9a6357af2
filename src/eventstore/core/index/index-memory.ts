import { type Clock, Mutex, Semaphore, systemClock, yieldToEventLoop } from '../../../kernel/index.js'
import { CacheBudget } from '../../../storage/index.js'
import type { BloomFilter, Hashes } from './bloom-filter.js'

const CONCURRENT_SEARCHES_MAX = 128

export interface IndexMemoryOptions {
  /** Total size of the filters of aggregates and of tags, in bytes (myelin.event.aggregate-filter-size). Defaults to 64 MiB. */
  readonly filterBytesMax?: number
  /** Node-wide capacity, in aggregates, of the caches of highest sequence numbers and snapshot status. Defaults to 400,000. */
  readonly cachedAggregatesMax?: number
  /** A context builds its filter after this many lookups on disk that the filter might have saved. Defaults to 256. */
  readonly missesBeforeFilter?: number
}

/** The caches and memory budgets that the aggregate indexes of all contexts on a node share. Memory is allocated on demand. */
export class IndexMemory {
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

  constructor(
    options: IndexMemoryOptions = {},
    private readonly clock: Clock = systemClock
  ) {
    this.aggregateCacheBudget = new CacheBudget(options.cachedAggregatesMax ?? 400_000)
    this.filterBytesMax = options.filterBytesMax ?? 64 * 1024 * 1024
    this.missesBeforeFilter = options.missesBeforeFilter ?? 256
  }

  /** Adds an id to a filter, and charges its growth. Returns false if the budget does not allow that. */
  addToFilter(filter: BloomFilter, id: Hashes): boolean {
    const bytesBefore = filter.bytes
    const isAdded = filter.add(id, this.filterBytesMax - this.stats.filterBytes)
    this.stats.filterBytes += filter.bytes - bytesBefore
    return isAdded
  }

  /** Runs one step of building a filter. Steps of all contexts run one at a time, and client calls are served between them. */
  runFilterStep<T>(step: () => Promise<T>): Promise<T> {
    return this.#filterSteps.run(() => yieldToEventLoop(this.clock).then(step))
  }
}
