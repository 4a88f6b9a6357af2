import type { Logger } from '../../../kernel/index.js'
import { BloomFilter, bloomHashes } from './bloom-filter.js'
import type { IndexMemory } from './index-memory.js'

export interface AggregateFilterOptions {
  /** Name of the context. */
  readonly name: string
  readonly indexMemory: IndexMemory
  readonly log: Logger
}

/**
 * A Bloom filter of a context's aggregate ids, which avoids state store lookups for new aggregates. It is never persisted, because a stored
 * filter could diverge from the index, and a false negative would allow a duplicate sequence number. It is built from the index in the
 * background, and is not used until it is complete. The build starts only when the context receives new aggregates, so startup and idle
 * contexts pay nothing.
 */
export class AggregateFilter {
  #state: 'waiting' | 'building' | 'ready' | 'closed' = 'waiting'
  #ids = new BloomFilter()
  #misses = 0

  constructor(
    private readonly options: AggregateFilterOptions,
    /** Yields, in small batches, the id of every aggregate that exists at the time of the call. Newer ids may be included. */
    private readonly listIds: () => AsyncIterator<readonly string[]>
  ) {}

  /** Returns true if the aggregate definitely does not exist. Always returns false until the filter is complete. */
  isDefinitelyAbsent(aggregateId: string): boolean {
    return this.#state === 'ready' && !this.#ids.mayContain(bloomHashes(aggregateId))
  }

  /** Adds an aggregate. Must be called whenever an aggregate gets its first event. */
  add(aggregateId: string): void {
    if (this.#state === 'waiting' || this.#state === 'closed') return
    const { indexMemory } = this.options
    if (indexMemory.addToFilter(this.#ids, bloomHashes(aggregateId))) return
    this.#disable(
      { filterBytesMax: indexMemory.filterBytesMax },
      'the aggregate Bloom filters have reached their memory limit, which slows down appends to new aggregates; raise myelin.event.aggregate-filter-size to 4 bytes per aggregate on this node'
    )
  }

  /** Records a state store lookup for an aggregate that does not exist. After enough such misses, the filter is built. */
  recordMiss(): void {
    const { stats, missesBeforeFilter, filterBytesMax } = this.options.indexMemory
    stats.storeMisses++
    if (this.#state !== 'waiting' || filterBytesMax === 0) return
    if (++this.#misses < missesBeforeFilter) return
    this.#build().catch((error: unknown) =>
      this.#disable(
        { error },
        "failed to list existing aggregates, which slows down appends to new aggregates; check the state store's disk, then restart this node"
      )
    )
  }

  /** Cancels any build in progress, and frees the memory. */
  close(): void {
    const { stats } = this.options.indexMemory
    if (this.#state === 'ready') stats.filtersReady--
    stats.filterBytes -= this.#ids.bytes
    this.#ids = new BloomFilter()
    this.#state = 'closed'
  }

  async #build(): Promise<void> {
    // These two statements run in the same tick, so every aggregate is either listed or passed to `add`.
    this.#state = 'building'
    const slices = this.listIds()
    while (this.#state === 'building')
      await this.options.indexMemory.runFilterStep(() => this.#addNext(slices))
  }

  async #addNext(slices: AsyncIterator<readonly string[]>): Promise<void> {
    if (this.#state !== 'building') return
    const slice = await slices.next()
    if (!slice.done) for (const id of slice.value) this.add(id)
    else if (this.#state === 'building') {
      this.#state = 'ready'
      this.options.indexMemory.stats.filtersReady++
    }
  }

  #disable(fields: object, message: string): void {
    if (this.#state === 'closed') return
    this.close()
    this.options.log.warn({ context: this.options.name, ...fields }, message)
  }
}
