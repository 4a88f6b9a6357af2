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
import { writeIndexes } from './index-changes.js'
import { decodeMarker, NO_TIMESTAMP, type PartMarker, SegmentIndex } from './segment-index.js'
import type { TimeIndex } from './time-index.js'

/** A context's event segments together with their aggregate and time indexes. */
export interface IndexedSegments {
  readonly segments: EventSegments
  readonly index: AggregateIndex
  readonly times: TimeIndex
}

/** Indexes the next transaction, and starts a new extent index wherever the segment file starts a new extent. */
export function addTransaction(index: AggregateIndex, scan: TransactionScan, at: RecordLocation): void {
  if (at.extent !== index.active.part) index.roll(at.extent, at.segment)
  addEvents(index, scan, at)
}

/**
 * Rebuilds the indexes that are missing from the state store by scanning the sealed segments that have no marker. Each index is written as
 * soon as it is built, because all indexes of a large context would not fit in memory or in one checkpoint.
 */
export async function rebuildMissing(
  { index, segments, times }: IndexedSegments,
  store: KeyValueStore,
  keySpace: number
): Promise<void> {
  const indexed = times.lastPart ?? -1
  for (const { segment } of segments.sealed()) {
    if (segment <= indexed) continue
    const parts = await indexSegment(segments, segment, times.timestampMaxMs).catch((error: unknown) => {
      const expected = segments.summaries().find(summary => summary.segment === segment)
      const isRepairable = expected !== undefined && !segments.retention.isOffloaded(segment)
      throw error instanceof StorageCorruptionError && isRepairable
        ? new UnreadableSegmentError(expected, error)
        : error
    })
    await writeIndexes(store, keySpace, parts)
    index.storeHasOlder()
    for (const { part, timestampMaxMs, timePoints } of parts)
      times.addStored({ part, timestampMaxMs, timePoints })
  }
}

async function indexSegment(
  segments: EventSegments,
  segment: number,
  timestampMaxBeforeMs = NO_TIMESTAMP
): Promise<SegmentIndex[]> {
  const parts: SegmentIndex[] = []
  await segments.scan(segment, (record, at) => {
    if (parts.at(-1)?.part !== at.extent)
      parts.push(
        new SegmentIndex(at.extent, parts.at(-1)?.timestampMaxMs ?? timestampMaxBeforeMs, at.segment)
      )
    addEvents(parts.at(-1)!, scanFrames(record.events, record.count), at)
  })
  return parts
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
export async function readMarkers(store: KeyValueStore, keySpace: number): Promise<PartMarker[]> {
  const bucket = contextBucket(KeyKind.partMarker, keySpace)
  const markers: PartMarker[] = []
  for await (const [key, value] of store.iterate({ gte: bucket, lt: prefixEnd(bucket) })) {
    markers.push(decodeMarker(decodeOrdered(key, bucket.length), value))
  }
  return markers
}

/**
 * Reads the stored extents of the active segment, stopping at the first invalid one. The rest of the segment is rescanned from its file.
 */
export async function readParts(
  store: KeyValueStore,
  keySpace: number,
  segment: number
): Promise<SegmentExtent[]> {
  const bucket = contextBucket(KeyKind.segmentPart, keySpace)
  const parts: SegmentExtent[] = []
  const range = { gte: Buffer.concat([bucket, encodeOrdered(segment)]), lt: prefixEnd(bucket) }
  for await (const [, value] of store.iterate(range)) {
    const part = decodeExtent(value)
    if (part === undefined) break
    parts.push(part)
  }
  return parts
}
