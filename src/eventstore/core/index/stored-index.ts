import type { CachePartition, KeyValueStore } from '../../../storage/index.js'
import {
  bucketForAggregate,
  bucketForContext,
  decodeSortable,
  encodeSortable,
  type KeyChange,
  KeyKind,
  prefixEnd,
  tokenKey
} from '../state/keys.js'
import { listKeys } from '../state/purge.js'
import { type AggregateRun, decodeRun, type ExtentIndex, encodeRun, encodeTimeIndex } from './extent-index.js'
import type { IndexMemory } from './index-memory.js'
import { mapKey, retainedLength } from './map-key.js'

export interface StoredIndexOptions {
  readonly keySpace: number
  readonly store: KeyValueStore
  readonly indexMemory: IndexMemory
  readonly cache: CachePartition
}

/** One aggregate's stored runs in the extents before `beforeExtent`. Those extents are immutable. */
interface CachedRuns {
  readonly beforeExtent: number
  /** The cached runs cover all sequence numbers from this one onward. */
  readonly from: number
  readonly runs: readonly AggregateRun[]
  readonly byteLength: number
}

/** Estimated V8 heap usage. */
const ENTRY_BYTES = 300
const RUN_BYTES = 200
const POSITION_BYTES = 8

/** Reads the indexes that checkpoints have written to the state store (see `extentIndexWrites`), and caches the runs that it finds. */
export class StoredIndex {
  readonly #keyPrefix: string

  constructor(private readonly options: StoredIndexOptions) {
    this.#keyPrefix = `${options.cache.shared.newId()}:`
  }

  /** Returns the highest stored sequence number of each aggregate, or -1 for an aggregate that is not in the store. */
  async highestSequences(aggregateIds: readonly string[]): Promise<number[]> {
    const bucket = bucketForContext(KeyKind.highestSequence, this.options.keySpace)
    const keys = aggregateIds.map(id => Buffer.concat([bucket, Buffer.from(id, 'utf8')]))
    const values = await this.options.store.getMany(keys)
    return values.map(value => (value === undefined ? -1 : decodeSortable(value)))
  }

  /**
   * Returns an aggregate's runs in the extents before `beforeExtent`, oldest first. The result includes every run that holds a sequence
   * number of at least `from`, and possibly earlier runs. All extents before `beforeExtent` must be in the store. A cached result is used
   * only for the same `beforeExtent`, so the cache never needs to be invalidated.
   */
  async runs(aggregateId: string, from: number, beforeExtent: number): Promise<readonly AggregateRun[]> {
    const { cache, indexMemory } = this.options
    const { stats, searchSlots } = indexMemory
    const { generation } = cache
    const key = mapKey(this.#keyPrefix + aggregateId)
    const cached = cache.get<CachedRuns>(key)
    if (cached?.beforeExtent === beforeExtent && cached.from <= from) {
      stats.cacheHits++
      return cached.runs
    }
    stats.cacheMisses++
    const runs = await searchSlots.run(() => this.#readRuns(aggregateId, from, beforeExtent), this)
    let byteLength = ENTRY_BYTES + 2 * retainedLength(key)
    for (const { positions } of runs) byteLength += RUN_BYTES + POSITION_BYTES * positions.length
    const found: CachedRuns = { beforeExtent, from, runs, byteLength }
    if (generation === cache.generation) cache.set(key, found)
    return runs
  }

  /** Yields the ids of all aggregates in batches. No iterator stays open between batches. */
  async *aggregateIds(idsPerSlice: number): AsyncGenerator<string[]> {
    const bucket = bucketForContext(KeyKind.highestSequence, this.options.keySpace)
    const lt = prefixEnd(bucket)
    for (let gte = bucket; ;) {
      const keys = await listKeys(this.options.store, { gte, lt, limit: idsPerSlice })
      if (keys.length === 0) return
      gte = Buffer.concat([keys.at(-1)!, Buffer.of(0)])
      yield keys.map(key => key.toString('utf8', bucket.length))
    }
  }

  async #readRuns(aggregateId: string, from: number, beforeExtent: number): Promise<AggregateRun[]> {
    const gte = bucketForAggregate(KeyKind.aggregateRun, this.options.keySpace, aggregateId)
    const lt = Buffer.concat([gte, encodeSortable(beforeExtent)])
    // Forward iteration is faster, but a read that starts after an aggregate snapshot needs only the last runs.
    const reverse = from > 0
    const runs: AggregateRun[] = []
    for await (const [key, value] of this.options.store.iterate({ gte, lt, reverse })) {
      const run = decodeRun(decodeSortable(key, gte.length), value)
      runs.push(run)
      if (reverse && run.firstSequence <= from) break
    }
    // Copy the array to drop its spare capacity, which would take up memory in the cache.
    return reverse ? runs.toReversed() : runs.slice()
  }
}

/** Yields the writes that persist a completed extent's index. The marker comes last, since it shows that the index is complete. */
export function* extentIndexWrites(keySpace: number, complete: ExtentIndex): Iterable<KeyChange> {
  yield* runChanges(keySpace, complete)
  yield markerChange(keySpace, complete)
}

/**
 * Writes the indexes of all extents of a sealed, checkpointed segment. The extent markers are written last. If the node crashes partway
 * through, the next startup finds no markers and rebuilds the indexes.
 */
export async function writeIndexes(
  store: KeyValueStore,
  keySpace: number,
  extents: readonly ExtentIndex[]
): Promise<void> {
  for (const extent of extents) {
    // One batch per extent, because storage engines limit the size of a batch.
    const batch = store.batch()
    for (const change of runChanges(keySpace, extent)) change(batch)
    await batch.write({ sync: false })
  }
  const markers = store.batch()
  for (const extent of extents) markerChange(keySpace, extent)(markers)
  await markers.write({ sync: true })
}

function* runChanges(keySpace: number, complete: ExtentIndex): Iterable<KeyChange> {
  const extent = encodeSortable(complete.extent)
  const highest = bucketForContext(KeyKind.highestSequence, keySpace)
  for (const [aggregateId, run] of complete.runs()) {
    yield batch => {
      const bucket = bucketForAggregate(KeyKind.aggregateRun, keySpace, aggregateId)
      batch.put(Buffer.concat([bucket, extent]), encodeRun(run))
      const last = run.firstSequence + run.positions.length - 1
      batch.put(Buffer.concat([highest, Buffer.from(aggregateId, 'utf8')]), encodeSortable(last))
    }
  }
}

function markerChange(keySpace: number, complete: ExtentIndex): KeyChange {
  const key = tokenKey(KeyKind.extentMarker, keySpace, complete.extent)
  return batch => batch.put(key, encodeTimeIndex(complete))
}
