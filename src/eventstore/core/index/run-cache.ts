import { LRUCache } from 'lru-cache'
import type { AggregateRun } from './segment-index.js'

/** What the key-value store has about one aggregate in the parts before `beforePart`. These parts never change. */
export interface FoundRuns {
  readonly beforePart: number
  /** Every run with a sequence number of at least `from` is included. */
  readonly from: number
  readonly runs: readonly AggregateRun[]
}

/** Estimates of the memory that V8 needs. */
const ENTRY_BYTES = 260
const RUN_BYTES = 200
const POSITION_BYTES = 8

export type RunCache = LRUCache<string, FoundRuns>

/** Creates the cache of runs that all contexts of a node share. An entry that is larger than half of `bytesMax` is not cached. */
export function createRunCache(bytesMax: number): RunCache {
  // The library requires positive integers. No entry fits into one byte, so 0 still disables the cache.
  const maxSize = Math.max(1, Math.floor(bytesMax))
  return new LRUCache({ maxSize, maxEntrySize: Math.ceil(maxSize / 2), sizeCalculation: sizeInBytes })
}

function sizeInBytes({ runs }: FoundRuns, key: string): number {
  let bytes = ENTRY_BYTES + 2 * key.length
  for (const { positions } of runs) bytes += RUN_BYTES + POSITION_BYTES * positions.length
  return bytes
}
