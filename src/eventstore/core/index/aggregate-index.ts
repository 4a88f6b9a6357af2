import assert from 'node:assert'
import { AggregateFilter, type AggregateFilterOptions } from './aggregate-filter.js'
import { type AggregateRun, SegmentIndex } from './segment-index.js'
import { StoredIndex, type StoredIndexOptions } from './stored-index.js'

export interface AggregateIndexOptions extends StoredIndexOptions, AggregateFilterOptions {
  /** Maximum number of aggregates whose highest sequence number stays in memory after it was read from the store. */
  readonly knownMax: number
}

const NOTHING: ReadonlyMap<string, number> = new Map()
/** Reading so many ids and adding them to the filter takes about two milliseconds. */
const IDS_PER_SLICE = 500

/**
 * Finds the events of each aggregate, by segment part. Checkpoints write the index of every complete part to the key-value store. Indexes
 * of the active segment also stay in memory, if this process has built them. The newest events of an aggregate are in the first of these
 * places that has any: active part, older parts in memory, key-value store.
 */
export class AggregateIndex {
  #active: SegmentIndex
  /** Complete parts that are in memory, in order. The store already has the first `#written` of them. */
  #complete: SegmentIndex[] = []
  #written = 0
  /** Highest sequence numbers read from the store, for aggregates that are not in memory; oldest first. */
  readonly #known = new Map<string, number>()
  readonly #emptyKnown = () => this.#known.clear()
  /** Highest sequence numbers that the next entry needs. They stay until an event is added, even when other caches drop them. */
  #prepared: ReadonlyMap<string, number> = NOTHING
  #forgotten = 0
  readonly #stored: StoredIndex
  readonly #filter: AggregateFilter

  constructor(
    private readonly options: AggregateIndexOptions,
    active: SegmentIndex,
    /** False while memory has the indexes of all parts: then an aggregate that is not in memory does not exist. */
    private storeHasRuns: boolean
  ) {
    this.#active = active
    this.#stored = new StoredIndex(options)
    this.#filter = new AggregateFilter(options, () => this.#listIds([...this.#complete, this.#active]))
  }

  get active(): SegmentIndex {
    return this.#active
  }

  /** Complete parts that no checkpoint has written yet. */
  get pending(): readonly SegmentIndex[] {
    return this.#complete.slice(this.#written)
  }

  /** −1 for an aggregate that does not exist; undefined when `load` must read the number from the store first. */
  highestSequence(aggregateId: string): number | undefined {
    const active = this.#active.highestSequence(aggregateId)
    if (active !== undefined) return active
    if (this.#filter.hasNeverSeen(aggregateId)) return -1
    for (let i = this.#complete.length - 1; i >= 0; i--) {
      const highest = this.#complete[i]!.highestSequence(aggregateId)
      if (highest !== undefined) return highest
    }
    if (!this.storeHasRuns) return -1
    return this.#known.get(aggregateId) ?? this.#prepared.get(aggregateId)
  }

  /** Loads the sequence numbers that the next entry needs, and keeps them until it is applied. */
  async prepare(aggregateIds: readonly string[]): Promise<void> {
    while (!this.#keep(aggregateIds)) await this.load(aggregateIds)
  }

  /** Reads the highest sequence numbers that are not in memory. */
  async load(aggregateIds: readonly string[]): Promise<void> {
    for (;;) {
      const generation = this.#forgotten
      const missing = aggregateIds.filter(id => this.highestSequence(id) === undefined)
      if (missing.length === 0) return
      const values = await this.#stored.highestSequences(missing)
      // During this read, a part may have moved from memory to the store. Then the values may be out of date.
      if (generation !== this.#forgotten) continue
      missing.forEach((id, i) => {
        if (values[i] === -1) this.#filter.searchedInVain()
        if (!this.#inMemory(id)) this.#known.set(id, values[i]!)
      })
      this.options.indexMemory.known.update(this.#emptyKnown, this.#known.size)
      return
    }
  }

  trim(): void {
    const { knownMax } = this.options
    if (this.#known.size <= knownMax) return
    // Removes many at once, because each new iteration of a Map first steps over the entries that were deleted before.
    const keep = knownMax - Math.floor(knownMax / 16)
    for (const id of this.#known.keys()) {
      if (this.#known.size <= keep) return
      this.#known.delete(id)
    }
  }

  add(aggregateId: string | undefined, sequenceNumber: number, timestampMs: number, position: number): void {
    this.#prepared = NOTHING
    if (aggregateId !== undefined && !this.#active.has(aggregateId)) {
      this.#known.delete(aggregateId)
      this.#filter.add(aggregateId)
    }
    this.#active.add(aggregateId, sequenceNumber, timestampMs, position)
  }

  /** The active part is complete. The next one begins with token `part` and belongs to `segment`. */
  roll(part: number, segment = part): void {
    assert(part > this.#active.part, 'parts follow each other')
    this.#complete.push(this.#active)
    this.#active = new SegmentIndex(part, this.#active.timestampMaxMs, segment)
    this.#forgetWritten()
  }

  /** Called at the start, when the indexes of older parts were written to the store. */
  storeHasOlder(): void {
    this.storeHasRuns = true
  }

  /** A checkpoint has written the oldest `count` pending indexes. */
  written(count: number): void {
    this.#written += count
    this.#forgetWritten()
  }

  /** Frees the memory of filter and cache for other contexts. */
  close(): void {
    this.#filter.close()
    this.options.indexMemory.known.remove(this.#emptyKnown)
  }

  /** Drops the indexes that the store has from memory, except those of the active segment. */
  #forgetWritten(): void {
    const written = this.#complete.slice(0, this.#written)
    const count = written.filter(({ segment }) => segment !== this.#active.segment).length
    if (count === 0) return
    this.#complete = this.#complete.slice(count)
    this.#written -= count
    this.storeHasRuns = true
    this.#forgotten++
  }

  /** All runs that hold a sequence number of at least `from`, and possibly earlier ones, in order. */
  async runs(aggregateId: string, from: number): Promise<AggregateRun[]> {
    const inMemory = this.#memoryRuns(aggregateId)
    const first = inMemory[0]
    if (!this.storeHasRuns || (first !== undefined && first.firstSequence <= from)) return inMemory
    const oldestInMemory = this.#complete[0] ?? this.#active
    const stored = await this.#stored.runs(aggregateId, from, oldestInMemory.part)
    if (stored.length === 0 && first === undefined) this.#filter.searchedInVain()
    return [...stored, ...inMemory]
  }

  /** Holds on to the parts, because a checkpoint may move them to keys that the listing of the store has already passed. */
  async *#listIds(inMemory: SegmentIndex[]): AsyncGenerator<string[]> {
    const slice: string[] = []
    while (inMemory.length > 0) {
      for (const [id] of inMemory.pop()!.runs()) if (slice.push(id) === IDS_PER_SLICE) yield slice.splice(0)
    }
    yield slice
    yield* this.#stored.aggregateIds(IDS_PER_SLICE)
  }

  /** Keeps the sequence numbers for the next entry. Returns false when one of them must be loaded first. */
  #keep(aggregateIds: readonly string[]): boolean {
    const prepared = new Map<string, number>()
    for (const id of aggregateIds) {
      const highest = this.highestSequence(id)
      if (highest === undefined) return false
      prepared.set(id, highest)
    }
    this.#prepared = prepared
    return true
  }

  #memoryRuns(aggregateId: string): AggregateRun[] {
    const runs: AggregateRun[] = []
    for (const index of [...this.#complete, this.#active]) {
      const run = index.run(aggregateId)
      if (run !== undefined) runs.push(run)
    }
    return runs
  }

  #inMemory(aggregateId: string): boolean {
    return this.#active.has(aggregateId) || this.#complete.some(index => index.has(aggregateId))
  }
}
