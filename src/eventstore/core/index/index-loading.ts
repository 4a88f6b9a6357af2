import {
  decodeExtent,
  type EventSegments,
  type KeyValueStore,
  RECORD_HEADER_BYTES,
  type RecordLocation,
  type SegmentExtent,
  StorageCorruptionError,
  UnreadableSegmentError
} from '../../../storage/index.js'
import { scanFrames, type TransactionScan } from '../append/transaction-scan.js'
import { contextBucket, decodeOrdered, encodeOrdered, KeyKind, prefixEnd } from '../state/keys.js'
import type { AggregateIndex } from './aggregate-index.js'
import { decodeMarker, ExtentIndex, type ExtentMarker, NO_TIMESTAMP } from './extent-index.js'
import { writeIndexes } from './index-changes.js'
import type { TimeIndex } from './time-index.js'

/** A context's event segments together with their aggregate and time indexes. */
export interface IndexedSegments {
  readonly segments: EventSegments
  readonly index: AggregateIndex
  readonly times: TimeIndex
}

/** Indexes the next transaction, and starts a new extent index wherever the segment file starts a new extent. */
export function addTransaction(index: AggregateIndex, scan: TransactionScan, at: RecordLocation): void {
  if (at.extent !== index.active.extent) index.roll(at.extent, at.segment)
  addEvents(index, scan, at)
}

/**
 * Rebuilds the indexes that are missing from the state store by scanning the sealed segments that have no marker. Each index is written as
 * soon as it is built, because all indexes of a large context would not fit in memory or in one checkpoint.
 */
export async function rebuildMissingIndexes(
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
    for (const { extent, timestampMaxMs, timePoints } of extents)
      times.addStored({ extent, timestampMaxMs, timePoints })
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

interface EventIndex {
  add(aggregateId: string | undefined, sequenceNumber: number, timestampMs: number, position: number): void
}

function addEvents(index: EventIndex, scan: TransactionScan, at: RecordLocation): void {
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
export async function readMarkers(store: KeyValueStore, keySpace: number): Promise<ExtentMarker[]> {
  const bucket = contextBucket(KeyKind.extentMarker, keySpace)
  const markers: ExtentMarker[] = []
  for await (const [key, value] of store.iterate({ gte: bucket, lt: prefixEnd(bucket) })) {
    markers.push(decodeMarker(decodeOrdered(key, bucket.length), value))
  }
  return markers
}

/**
 * Reads the stored extents of the active segment, stopping at the first invalid one. The rest of the segment is rescanned from its file.
 */
export async function readExtents(
  store: KeyValueStore,
  keySpace: number,
  segment: number
): Promise<SegmentExtent[]> {
  const bucket = contextBucket(KeyKind.extent, keySpace)
  const extents: SegmentExtent[] = []
  const range = { gte: Buffer.concat([bucket, encodeOrdered(segment)]), lt: prefixEnd(bucket) }
  for await (const [, value] of store.iterate(range)) {
    const extent = decodeExtent(value)
    if (extent === undefined) break
    extents.push(extent)
  }
  return extents
}
