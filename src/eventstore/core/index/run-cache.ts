import { LRUCache } from 'lru-cache'
import type { AggregateRun } from './extent-index.js'
import { type MapKey, retainedLength } from './map-key.js'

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
export function createRunCache(bytesMax: number): RunCache {
  // The library requires positive integers. No entry fits into one byte, so 0 still disables the cache.
  const maxSize = Math.max(1, Math.floor(bytesMax))
  return new LRUCache({ maxSize, maxEntrySize: Math.ceil(maxSize / 2), sizeCalculation: sizeInBytes })
}

function sizeInBytes({ runs }: CachedRuns, key: MapKey): number {
  let bytes = ENTRY_BYTES + 2 * retainedLength(key)
  for (const { positions } of runs) bytes += RUN_BYTES + POSITION_BYTES * positions.length
  return bytes
}
