import assert from 'node:assert'
import { AggregateFilter, type AggregateFilterOptions } from './aggregate-filter.js'
import { type AggregateRun, ExtentIndex } from './extent-index.js'
import { type MapKey, mapKey, retainedLength } from './map-key.js'
import { StoredIndex, type StoredIndexOptions } from './stored-index.js'

export interface AggregateIndexOptions extends StoredIndexOptions, AggregateFilterOptions {
  /** Capacity of the cache of highest sequence numbers, in aggregates. Those with long ids count several times. */
  readonly cachedAggregatesMax: number
}

const NOTHING: ReadonlyMap<MapKey, number> = new Map()
/** Reading this many ids and adding them to the filter takes about 2 ms. */
const IDS_PER_SLICE = 500
/** An id is written in two keys. RocksDB holds each key in the batch, in two lock tables and in the memtable. */
const KEY_COPIES = 8
/** The most memory for indexes that are in the state store too. It covers a whole segment unless most events start a new aggregate. */
export const WRITTEN_INDEX_BYTES_MAX = 32 * 1024 * 1024

/**
 * Locates the events of each aggregate, with one index per extent. Checkpoints write the index of each completed extent to the state store.
 * Indexes that this process built also stay in memory while their segment is active, up to a limit. Lookups go from newest to oldest: the
 * active extent, older extents in memory, then the state store.
 */
export class AggregateIndex {
  #active: ExtentIndex
  /** Indexes of the completed extents that are in memory, oldest first. The first `#written` of them are also in the state store. */
  #complete: ExtentIndex[] = []
  #written = 0
  /** Holds only aggregates that are absent from the in-memory indexes. */
  readonly #sequenceCache = new SequenceCache()
  /** The highest sequence numbers that the next entry needs. This map protects them from cache eviction until an event is added. */
  #prepared: ReadonlyMap<MapKey, number> = NOTHING
  #evictions = 0
  readonly #stored: StoredIndex
  readonly #filter: AggregateFilter

  constructor(
    private readonly options: AggregateIndexOptions,
    active: ExtentIndex,
    /** Whether some extents are indexed only in the state store. If false, the in-memory indexes cover every aggregate. */
    private storeHasRuns: boolean
  ) {
    this.#active = active
    this.#stored = new StoredIndex(options)
    this.#filter = new AggregateFilter(options, () => this.#listIds([...this.#complete, this.#active]))
  }

  get active(): ExtentIndex {
    return this.#active
  }

  /** Indexes of the completed extents that no checkpoint has written yet. */
  get pending(): readonly ExtentIndex[] {
    return this.#complete.slice(this.#written)
  }

  /** Estimated memory of the `pending` indexes, and of the batch that will write them. */
  get pendingBytes(): number {
    return this.pending.reduce(
      (sum, { memoryBytes, idCharacters }) => sum + memoryBytes + KEY_COPIES * idCharacters,
      0
    )
  }

  /** Returns an aggregate's highest sequence number, -1 if it does not exist, or undefined if `load` must read the number first. */
  highestSequence(aggregateId: string): number | undefined {
    const active = this.#active.highestSequence(aggregateId)
    if (active !== undefined) return active
    if (this.#filter.isDefinitelyAbsent(aggregateId)) return -1
    for (let i = this.#complete.length - 1; i >= 0; i--) {
      const highest = this.#complete[i]!.highestSequence(aggregateId)
      if (highest !== undefined) return highest
    }
    if (!this.storeHasRuns) return -1
    return this.#sequenceCache.get(aggregateId) ?? this.#prepared.get(mapKey(aggregateId))
  }

  /**
   * Loads the sequence numbers that the next entry needs, and pins them until it is applied. Returns undefined if none had to be loaded.
   * Those are pinned too, because the entry may have to wait for something else.
   */
  prepare(aggregateIds: readonly string[]): Promise<void> | undefined {
    return this.#pin(aggregateIds)
      ? undefined
      : this.load(aggregateIds).then(() => this.prepare(aggregateIds))
  }

  /**
   * Loads the highest sequence numbers of these aggregates from the state store, unless they are already in memory. Another load may evict
   * them before the caller continues, so the caller must load again if `highestSequence` still returns undefined.
   */
  async load(aggregateIds: readonly string[]): Promise<void> {
    // Rejected appends load numbers too, and nothing is applied that would trim the cache after them.
    this.trim()
    for (;;) {
      const generation = this.#evictions
      const missing = aggregateIds.filter(id => this.highestSequence(id) === undefined)
      if (missing.length === 0) return
      // Other loads may evict these during the read. Restoring them ensures that a transaction larger than the cache makes progress.
      const cached = aggregateIds.map(id => this.#sequenceCache.get(id))
      const values = await this.#stored.highestSequences(missing)
      // If an extent was evicted from memory during the read, the values may be stale.
      if (generation !== this.#evictions) continue
      aggregateIds.forEach((id, i) => {
        if (cached[i] !== undefined && !this.#inMemory(id)) this.#sequenceCache.set(id, cached[i])
      })
      missing.forEach((id, i) => {
        if (values[i] === -1) this.#filter.recordMiss()
        if (!this.#inMemory(id)) this.#sequenceCache.set(id, values[i]!)
      })
      this.options.indexMemory.aggregateCacheBudget.update(
        this.#sequenceCache.clear,
        this.#sequenceCache.weight
      )
      return
    }
  }

  /** Evicts the oldest cached sequence numbers if the cache is over its limit. */
  trim(): void {
    this.#sequenceCache.trim(this.options.cachedAggregatesMax)
  }

  add(aggregateId: string | undefined, sequenceNumber: number, timestampMs: number, position: number): void {
    this.#prepared = NOTHING
    if (aggregateId !== undefined && !this.#active.has(aggregateId)) {
      this.#sequenceCache.delete(aggregateId)
      this.#filter.add(aggregateId)
    }
    this.#active.add(aggregateId, sequenceNumber, timestampMs, position)
  }

  /** Completes the active extent, and starts the next one at token `extent` in `segment`. */
  roll(extent: number, segment = extent): void {
    assert(extent > this.#active.extent, 'each extent must start after the previous one')
    this.#complete.push(this.#active)
    this.#active = new ExtentIndex(extent, this.#active.timestampMaxMs, segment)
    this.#evictWritten()
  }

  /** Records that the indexes of older extents were written directly to the state store during startup. */
  markOlderStored(): void {
    this.storeHasRuns = true
  }

  /** Records that a checkpoint has written the oldest `count` pending indexes. */
  markWritten(count: number): void {
    this.#written += count
    this.#evictWritten()
  }

  /** Frees the filter and the cache, so that other contexts can use their memory budget. */
  close(): void {
    this.#filter.close()
    this.options.indexMemory.aggregateCacheBudget.remove(this.#sequenceCache.clear)
  }

  /** Evicts the indexes that are already in the state store, except the newest ones of the active segment. */
  #evictWritten(): void {
    const written = this.#complete.slice(0, this.#written)
    let count = written.filter(({ segment }) => segment !== this.#active.segment).length
    while (memoryBytesOf(written.slice(count)) > WRITTEN_INDEX_BYTES_MAX) count++
    if (count === 0) return
    this.#complete = this.#complete.slice(count)
    this.#written -= count
    this.storeHasRuns = true
    this.#evictions++
  }

  /** Returns an aggregate's runs, oldest first. The result covers all sequence numbers from `from` onward, and may include earlier runs. */
  async runs(aggregateId: string, from: number): Promise<AggregateRun[]> {
    const inMemory = this.#memoryRuns(aggregateId)
    const first = inMemory[0]
    if (!this.storeHasRuns || (first !== undefined && first.firstSequence <= from)) return inMemory
    const oldestInMemory = this.#complete[0] ?? this.#active
    const stored = await this.#stored.runs(aggregateId, from, oldestInMemory.extent)
    if (stored.length === 0 && first === undefined) this.#filter.recordMiss()
    return [...stored, ...inMemory]
  }

  /**
   * Yields the ids of all aggregates. The caller captures `inMemory` up front. Otherwise a checkpoint could move an index to the state
   * store during the scan, and its ids could be missed.
   */
  async *#listIds(inMemory: ExtentIndex[]): AsyncGenerator<string[]> {
    const slice: string[] = []
    while (inMemory.length > 0) {
      for (const [id] of inMemory.pop()!.runs()) if (slice.push(id) === IDS_PER_SLICE) yield slice.splice(0)
    }
    yield slice
    yield* this.#stored.aggregateIds(IDS_PER_SLICE)
  }

  /** Pins the sequence numbers for the next entry. Returns false if any of them must be loaded first. */
  #pin(aggregateIds: readonly string[]): boolean {
    let prepared: Map<MapKey, number> | undefined
    for (const id of aggregateIds) {
      if (this.#active.has(id)) continue
      const highest = this.highestSequence(id)
      if (highest === undefined) return false
      prepared ??= new Map()
      prepared.set(mapKey(id), highest)
    }
    this.#prepared = prepared ?? NOTHING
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

function memoryBytesOf(indexes: readonly ExtentIndex[]): number {
  return indexes.reduce((sum, { memoryBytes }) => sum + memoryBytes, 0)
}

/** An entry counts once more for each this many characters of its id, so that a limit on `weight` also bounds memory. */
const ID_LENGTH_PER_ENTRY = 64

/** The highest sequence numbers that an `AggregateIndex` has read from the state store, oldest first. */
export class SequenceCache {
  /** The size of the cache, in entries with an id of ordinary length. */
  weight = 0
  readonly #entries = new Map<MapKey, number>()

  get(aggregateId: string): number | undefined {
    return this.#entries.get(mapKey(aggregateId))
  }

  set(aggregateId: string, sequenceNumber: number): void {
    const key = mapKey(aggregateId)
    if (!this.#entries.has(key)) this.weight += weightOf(key)
    this.#entries.set(key, sequenceNumber)
  }

  delete(aggregateId: string): void {
    this.#delete(mapKey(aggregateId))
  }

  readonly clear = (): void => {
    this.#entries.clear()
    this.weight = 0
  }

  /** Evicts the oldest entries if the cache is over `weightMax`. */
  trim(weightMax: number): void {
    if (this.weight <= weightMax) return
    // Evict in bulk, because each new Map iterator has to skip over previously deleted entries.
    const keep = weightMax - Math.floor(weightMax / 16)
    for (const key of this.#entries.keys()) {
      if (this.weight <= keep) return
      this.#delete(key)
    }
  }

  #delete(key: MapKey): void {
    if (this.#entries.delete(key)) this.weight -= weightOf(key)
  }
}

function weightOf(key: MapKey): number {
  return 1 + Math.floor(retainedLength(key) / ID_LENGTH_PER_ENTRY)
}
