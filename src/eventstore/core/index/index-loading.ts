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

export interface IndexedSegments {
  readonly segments: EventSegments
  readonly index: AggregateIndex
  readonly times: TimeIndex
}

/** Adds the next transaction. Begins a new part of the index where the segment file begins a new part. */
export function addTransaction(index: AggregateIndex, scan: TransactionScan, at: RecordLocation): void {
  if (at.extent !== index.active.part) index.roll(at.extent, at.segment)
  addEvents(index, scan, at)
}

/**
 * Builds the indexes that the key-value store has lost, from the files of full segments without a marker. Each is written as soon as it is
 * built: all indexes of a large context together would not fit in memory or in one checkpoint.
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

/** The markers of all complete parts, in order. */
export async function readMarkers(store: KeyValueStore, keySpace: number): Promise<PartMarker[]> {
  const bucket = contextBucket(KeyKind.partMarker, keySpace)
  const markers: PartMarker[] = []
  for await (const [key, value] of store.iterate({ gte: bucket, lt: prefixEnd(bucket) })) {
    markers.push(decodeMarker(decodeOrdered(key, bucket.length), value))
  }
  return markers
}

/** The stored complete parts of a segment that is not full, up to the first invalid one. The rest is read from the file again. */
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
