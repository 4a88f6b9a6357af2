import type { Logger } from '../../../kernel/index.js'
import { BloomFilter } from './bloom-filter.js'
import type { IndexMemory } from './index-memory.js'

export interface AggregateFilterOptions {
  /** Name of the context. */
  readonly name: string
  readonly indexMemory: IndexMemory
  readonly log: Logger
}

/**
 * Tells from memory that a context has never seen an aggregate. A wrong answer would allow a sequence number twice. So the filter is never
 * stored, where it could differ from the index: it is built from the index in the background, and says nothing until it is complete. It is
 * built only for a context that gets new aggregates, so it costs a start and an idle context nothing.
 */
export class AggregateFilter {
  #state: 'waiting' | 'building' | 'ready' | 'closed' = 'waiting'
  #ids = new BloomFilter()
  #searchesInVain = 0

  constructor(
    private readonly options: AggregateFilterOptions,
    /** Lists at least the aggregates that exist at the time of the call, in short slices. */
    private readonly listIds: () => AsyncIterator<readonly string[]>
  ) {}

  /** False also when the filter does not know. */
  hasNeverSeen(aggregateId: string): boolean {
    return this.#state === 'ready' && !this.#ids.mayHave(aggregateId)
  }

  /** Must be called for every aggregate that gets its first event. */
  add(aggregateId: string): void {
    if (this.#state === 'waiting' || this.#state === 'closed') return
    const { stats, filterBytesMax } = this.options.indexMemory
    const bytesBefore = this.#ids.bytes
    const isAdded = this.#ids.add(aggregateId, filterBytesMax - stats.filterBytes)
    stats.filterBytes += this.#ids.bytes - bytesBefore
    if (isAdded) return
    this.#giveUp(
      { filterBytesMax },
      'new aggregates are stored more slowly, because the memory for filters of aggregates is used up: raise myelin.event.aggregate-filter-size to 4 bytes for each aggregate on this node'
    )
  }

  /** The store was asked for an aggregate that it does not have. */
  searchedInVain(): void {
    const { stats, searchesBeforeFilter, filterBytesMax } = this.options.indexMemory
    stats.searchesInVain++
    if (this.#state !== 'waiting' || filterBytesMax === 0) return
    if (++this.#searchesInVain < searchesBeforeFilter) return
    this.#build().catch((error: unknown) =>
      this.#giveUp(
        { error },
        'new aggregates are stored more slowly, because the state store could not list the existing ones: check its disk, then restart this node'
      )
    )
  }

  /** Ends a build and frees the memory. */
  close(): void {
    const { stats } = this.options.indexMemory
    if (this.#state === 'ready') stats.filtersReady--
    stats.filterBytes -= this.#ids.bytes
    this.#ids = new BloomFilter()
    this.#state = 'closed'
  }

  async #build(): Promise<void> {
    // These two happen at the same moment, so each aggregate is either listed or reaches `add`.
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

  #giveUp(fields: object, message: string): void {
    if (this.#state === 'closed') return
    this.close()
    this.options.log.warn({ context: this.options.name, ...fields }, message)
  }
}
