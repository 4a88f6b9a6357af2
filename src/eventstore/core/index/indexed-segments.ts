import {
  EventSegments,
  type EventSegmentsOptions,
  EXTENT_BYTES,
  type KeyValueStore,
  type SegmentCheckpoint,
  type SegmentExtent,
  StorageCorruptionError
} from '../../../storage/index.js'
import { scanFrames } from '../append/transaction-scan.js'
import { AggregateIndex } from './aggregate-index.js'
import { ExtentIndex, type ExtentMarker, NO_TIMESTAMP } from './extent-index.js'
import {
  addTransaction,
  type IndexedSegments,
  readExtents,
  readMarkers,
  rebuildMissingIndexes
} from './index-loading.js'
import type { IndexMemory } from './index-memory.js'
import { TimeIndex } from './time-index.js'

/** Maximum number of aggregates in each per-context cache. */
export const CACHED_AGGREGATES_MAX = 100_000

interface Options extends EventSegmentsOptions {
  readonly name: string
  readonly store: KeyValueStore
  readonly indexMemory: IndexMemory
}

interface StoredIndexes {
  readonly keySpace: number
  readonly markers: readonly ExtentMarker[]
  readonly extents: readonly SegmentExtent[]
}

/**
 * Opens a context's event segments and their indexes. The stored extents of the active segment avoid a scan of its whole file. If they do
 * not match the file, the whole file is scanned.
 */
export async function openIndexedSegments(
  options: Options,
  checkpoint: SegmentCheckpoint | undefined,
  keySpace: number
): Promise<IndexedSegments> {
  const { store, log, name } = options
  const { segment, length } = checkpoint ?? { segment: 0, length: 0 }
  const isIndexed = segment > 0 || length > (options.extentBytes ?? EXTENT_BYTES)
  const markers = isIndexed ? await readMarkers(store, keySpace) : []
  const extents = isIndexed ? await readExtents(store, keySpace, segment) : []
  try {
    return await open(options, checkpoint, { keySpace, markers, extents })
  } catch (error) {
    if (!(error instanceof StorageCorruptionError) || extents.length === 0) throw error
    log.warn(
      { context: name, error },
      'active event segment does not match its stored extents; rescanning it from the start'
    )
    return open(options, checkpoint, { keySpace, markers, extents: [] })
  }
}

async function open(
  options: Options,
  checkpoint: SegmentCheckpoint | undefined,
  stored: StoredIndexes
): Promise<IndexedSegments> {
  const { keySpace, extents } = stored
  const segment = checkpoint?.segment ?? 0
  const extent = extents.at(-1)?.nextToken ?? segment
  const markers = stored.markers.filter(marker => marker.extent < extent)
  const times = new TimeIndex(markers)
  const index = new AggregateIndex(
    { keySpace, ...options, cachedAggregatesMax: CACHED_AGGREGATES_MAX },
    new ExtentIndex(extent, times.timestampMaxMs ?? NO_TIMESTAMP, segment),
    markers.length > 0
  )
  const segments = await EventSegments.open({ extents, ...options }, checkpoint, (record, at) =>
    addTransaction(index, scanFrames(record.events, record.count), at)
  )
  await requireLeadingSegments(segments, markers, options.deletedBefore)
  const indexed = { segments, index, times }
  await rebuildMissingIndexes(indexed, options.store, keySpace).catch(async (error: unknown) => {
    await segments.close()
    throw error
  })
  return indexed
}

/** Detects missing leading segments. They leave no gap between files, but the index markers prove that they existed. */
async function requireLeadingSegments(
  segments: EventSegments,
  [first]: readonly ExtentMarker[],
  deletedBefore = 0
): Promise<void> {
  const { firstToken } = segments
  if (first === undefined || Math.max(first.extent, deletedBefore) >= firstToken) return
  await segments.close()
  throw new StorageCorruptionError(
    `Event segments are missing: the files start at token ${firstToken}, but events were stored from token ${Math.max(first.extent, deletedBefore)}. Stop this node and restore the files under axoniq.axonserver.event.storage from a backup, or from another node of this context`
  )
}
