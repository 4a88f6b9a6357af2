import { type Clock, Mutex, Semaphore, systemClock, yieldToEventLoop } from '../../../kernel/index.js'
import { CacheBudget } from '../../../storage/index.js'
import { createRunCache, type RunCache } from './run-cache.js'

const SEARCHES_AT_ONCE_MAX = 128

export interface IndexMemoryOptions {
  /** myelin.event.index-cache-size. Default 32 MiB. */
  readonly cacheBytesMax?: number
  /** myelin.event.aggregate-filter-size. Default 64 MiB. */
  readonly filterBytesMax?: number
  /** Aggregates of all contexts whose highest sequence number, or whether they have a snapshot, is cached. Default 400,000. */
  readonly knownMax?: number
  /** A context builds its filter after it has searched the store in vain for so many aggregates. Default 256. */
  readonly searchesBeforeFilter?: number
}

/** The memory that the aggregate indexes of all contexts of a node share. Nothing is allocated before it is needed. */
export class IndexMemory {
  readonly cache: RunCache
  readonly known: CacheBudget
  /** A store refuses iterations beyond its limit. Readers of aggregates wait here, so that they leave enough for applying entries. */
  readonly searchSlots = new Semaphore(SEARCHES_AT_ONCE_MAX)
  readonly filterBytesMax: number
  readonly searchesBeforeFilter: number
  readonly stats = {
    cacheHits: 0,
    cacheMisses: 0,
    filterBytes: 0,
    /** Filters that are complete and answer. */
    filtersReady: 0,
    /** Aggregates that the store was asked for and did not have. A filter saves nearly all of these searches. */
    searchesInVain: 0
  }
  readonly #filterSteps = new Mutex()
  #lastIndexId = 0

  constructor(
    options: IndexMemoryOptions = {},
    private readonly clock: Clock = systemClock
  ) {
    this.cache = createRunCache(options.cacheBytesMax ?? 32 * 1024 * 1024)
    this.known = new CacheBudget(options.knownMax ?? 400_000)
    this.filterBytesMax = options.filterBytesMax ?? 64 * 1024 * 1024
    this.searchesBeforeFilter = options.searchesBeforeFilter ?? 256
  }

  /** Runs a step of building a filter. The contexts take turns, and client calls are served between any two steps. */
  runFilterStep<T>(step: () => Promise<T>): Promise<T> {
    return this.#filterSteps.run(() => yieldToEventLoop(this.clock).then(step))
  }

  /** Returns a unique prefix for the cache keys of one opened index. The key space is not unique: a later state of the context reuses it. */
  newKeyPrefix(): string {
    return `${++this.#lastIndexId}:`
  }
}
