import {
  decodeExtent,
  EventSegments,
  type EventSegmentsOptions,
  EXTENT_BYTES,
  type KeyValueStore,
  RECORD_HEADER_BYTES,
  type RecordLocation,
  type SegmentCheckpoint,
  type SegmentExtent,
  StorageCorruptionError,
  UnreadableSegmentError
} from '../../../storage/index.js'
import { scanFrames, type TransactionScan } from '../append/transaction-scan.js'
import { BUCKET_BYTES, bucketRange, decodeSortable, KeyKind } from '../state/keys.js'
import { AggregateIndex } from './aggregate-index.js'
import { decodeTimeIndex, ExtentIndex, type ExtentTimeIndex, NO_TIMESTAMP } from './extent-index.js'
import type { IndexMemory } from './index-memory.js'
import { writeIndexes } from './stored-index.js'
import { TimeIndex } from './time-index.js'

/** A context's event segments together with their aggregate and time indexes. */
export interface IndexedSegments {
  readonly segments: EventSegments
  readonly index: AggregateIndex
  readonly times: TimeIndex
}

/** Maximum number of aggregates in each per-context cache. */
export const CACHED_AGGREGATES_MAX = 100_000

interface Options extends EventSegmentsOptions {
  readonly name: string
  readonly store: KeyValueStore
  readonly indexMemory: IndexMemory
}

interface StoredIndexes {
  readonly keySpace: number
  readonly markers: readonly ExtentTimeIndex[]
  readonly extents: readonly SegmentExtent[]
}

/**
 * Opens a context's event segments and their indexes. The state store holds extent metadata for the active segment, which normally avoids a
 * full scan of that file. If the metadata does not match the file, this falls back to a full scan.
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
    indexTransaction(index, scanFrames(record.events, record.count), at)
  )
  await requireLeadingSegments(segments, markers, options.deletedBefore)
  const indexed = { segments, index, times }
  await rebuildMissingIndexes(indexed, options.store, keySpace).catch(async (error: unknown) => {
    await segments.close()
    throw error
  })
  return indexed
}

/** Throws if the oldest segments are missing. The remaining files are still contiguous, so only the extent markers reveal the loss. */
async function requireLeadingSegments(
  segments: EventSegments,
  [first]: readonly ExtentTimeIndex[],
  deletedBefore = 0
): Promise<void> {
  const { firstToken } = segments
  if (first === undefined || Math.max(first.extent, deletedBefore) >= firstToken) return
  await segments.close()
  throw new StorageCorruptionError(
    `Event segments are missing: the files start at token ${firstToken}, but should start at token ${Math.max(first.extent, deletedBefore)}. Stop this node and restore the files under axoniq.axonserver.event.storage from a backup, or from another node of this context`
  )
}

/** Indexes the next transaction, and starts a new extent index wherever the segment file starts a new extent. */
export function indexTransaction(index: AggregateIndex, scan: TransactionScan, at: RecordLocation): void {
  if (at.extent !== index.active.extent) index.roll(at.extent, at.segment)
  addEvents(index, scan, at)
}

/**
 * Scans each sealed segment that has no extent marker in the state store, and rebuilds its index. Each index is written as soon as it is
 * built, because the indexes of a large context would not all fit in memory or in one checkpoint.
 */
async function rebuildMissingIndexes(
  { index, segments, times }: IndexedSegments,
  store: KeyValueStore,
  keySpace: number
): Promise<void> {
  const indexed = times.lastExtent ?? -1
  for (const { segment } of segments.sealed()) {
    if (segment <= indexed) continue
    const extents = await indexSegment(segments, segment, times.timestampMaxMs).catch((error: unknown) => {
      const expected = segments.summaries().find(summary => summary.segment === segment)
      const isRepairable = expected !== undefined && !segments.retention.isOffloaded(segment)
      throw error instanceof StorageCorruptionError && isRepairable
        ? new UnreadableSegmentError(expected, error)
        : error
    })
    await writeIndexes(store, keySpace, extents)
    index.markOlderStored()
    for (const extent of extents) times.addStored(extent)
  }
}

async function indexSegment(
  segments: EventSegments,
  segment: number,
  timestampMaxBeforeMs = NO_TIMESTAMP
): Promise<ExtentIndex[]> {
  const extents: ExtentIndex[] = []
  await segments.scan(segment, (record, at) => {
    if (extents.at(-1)?.extent !== at.extent)
      extents.push(
        new ExtentIndex(at.extent, extents.at(-1)?.timestampMaxMs ?? timestampMaxBeforeMs, at.segment)
      )
    addEvents(extents.at(-1)!, scanFrames(record.events, record.count), at)
  })
  return extents
}

function addEvents(index: AggregateIndex | ExtentIndex, scan: TransactionScan, at: RecordLocation): void {
  for (let i = 0; i < scan.count; i++) {
    const offset = RECORD_HEADER_BYTES + scan.frameOffsets[i]!
    index.add(
      scan.aggregateIds[i],
      scan.sequenceNumbers[i]!,
      scan.timestampsMs[i]!,
      at.positionOf?.(offset) ?? at.position + offset
    )
  }
}

/** Reads the markers of all completed extents, in token order. */
async function readMarkers(store: KeyValueStore, keySpace: number): Promise<ExtentTimeIndex[]> {
  const markers: ExtentTimeIndex[] = []
  for await (const [key, value] of store.iterate(bucketRange(KeyKind.extentMarker, keySpace)))
    markers.push(decodeTimeIndex(decodeSortable(key, BUCKET_BYTES), value))
  return markers
}

/** Reads the stored extents of the active segment, up to the first invalid one. The rest is rescanned from the segment file. */
async function readExtents(
  store: KeyValueStore,
  keySpace: number,
  segment: number
): Promise<SegmentExtent[]> {
  const extents: SegmentExtent[] = []
  for await (const [, value] of store.iterate(bucketRange(KeyKind.extent, keySpace, segment))) {
    const extent = decodeExtent(value)
    if (extent === undefined) break
    extents.push(extent)
  }
  return extents
}
