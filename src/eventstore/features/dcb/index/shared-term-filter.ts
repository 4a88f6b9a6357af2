import type { ContextOptions } from '../../../core/event-store-options.js'
import { BloomFilter, bloomHashesOfBytes, type Hashes } from '../../../core/index/bloom-filter.js'
import { type TimeSlicer, WorkCost } from '../../../core/pacing/time-slicer.js'
import type { SSTable } from './sstable.js'
import type { SSTableBlock } from './sstable-block.js'

/** Each layer adds false positives, and a table needs this filter only if it has over a million terms. */
const FIRST_LAYER_BYTES = 4 * 1024 * 1024

/**
 * One Bloom filter for all SSTables of a context that have too many terms for a filter of their own. Without it, each new entity would cost
 * a disk read in each of them. It holds a term once, however many tables have it.
 *
 * Like the `AggregateFilter`, whose memory budget it shares, it is never persisted, and is built only once searches need it. A table uses it
 * only after all its terms have been added, and never changes, so there are no false negatives.
 */
export class SharedTermFilter {
  #terms = new BloomFilter(FIRST_LAYER_BYTES)
  #searches = 0
  #isClosed = false

  constructor(private readonly options: Pick<ContextOptions, 'indexMemory' | 'log' | 'name'>) {}

  /** Whether tables should be added. */
  get isWanted(): boolean {
    const { missesBeforeFilter, filterBytesMax } = this.options.indexMemory
    return this.#searches >= missesBeforeFilter && filterBytesMax > 0 && !this.#isClosed
  }

  /** Rules out nothing once the filter is closed. */
  mayContain(term: Hashes): boolean {
    return this.#isClosed || this.#terms.mayContain(term)
  }

  /** Counts a search of a table without any filter. */
  recordSearch(): void {
    this.#searches++
  }

  /** Reads the whole table, and then lets it use this filter, unless the memory has run out. */
  async add(table: SSTable, slicer: TimeSlicer): Promise<void> {
    for await (const leaf of table.leaves()) {
      if (!this.#addLeaf(leaf)) return this.#disable()
      // Each term misses the processor's cache several times, and so costs about half as much as an event.
      if (slicer.spend(WorkCost.block + (WorkCost.event / 2) * leaf.count)) await slicer.pause()
    }
    table.sharedFilter = this
  }

  /** Returns the filter's memory to the node's budget. Call it only after the last `add` has ended. */
  close(): void {
    this.options.indexMemory.stats.filterBytes -= this.#terms.bytes
    this.#terms = new BloomFilter()
    this.#isClosed = true
  }

  #addLeaf(leaf: SSTableBlock): boolean {
    for (let entry = 0; entry < leaf.count; entry++) {
      const { bytes, start, end } = leaf.termBytes(entry)
      if (!this.options.indexMemory.addToFilter(this.#terms, bloomHashesOfBytes(bytes, start, end)))
        return false
    }
    return true
  }

  /** A filter that kept its memory would leave none for the other contexts. */
  #disable(): void {
    const { indexMemory, log, name } = this.options
    this.close()
    log.warn(
      { context: name, filterBytesMax: indexMemory.filterBytesMax },
      'the Bloom filters have reached their memory limit, which slows down appends to new entities; raise myelin.event.aggregate-filter-size to 4 bytes per aggregate or distinct tag on this node'
    )
  }
}
