import { FRAME_HEADER_BYTES } from '../../../storage/index.js'
import { EventScanner } from '../../../wire/index.js'
import { isClassic, scanDcbStoredEvent } from './stored-event.js'

/** A range of sequence numbers, inclusive at both ends. */
export interface SequenceRange {
  readonly first: number
  last: number
}

/** The event fields that are needed to validate and index a transaction. They are derived from the event bytes alone. */
export interface TransactionScan {
  readonly count: number
  /** The aggregate id of each event, or undefined if the event has no aggregate type. Such events are neither validated nor indexed. */
  readonly aggregateIds: readonly (string | undefined)[]
  readonly sequenceNumbers: readonly number[]
  readonly timestampsMs: readonly number[]
  /** Byte offset of each event's frame, relative to the first frame. */
  readonly frameOffsets: readonly number[]
  /** First and last sequence number of each aggregate. */
  readonly ranges: ReadonlyMap<string, SequenceRange>
  /** Set if an aggregate's sequence numbers are not consecutive within the transaction. */
  readonly conflict: SequenceConflict | undefined
}

export interface SequenceConflict {
  readonly aggregateId: string
  readonly expected: number
  readonly actual: number
}

/** Scans the `count` event frames (`u32 length, u32 crc, bytes`) of a transaction. */
export function scanFrames(frames: Buffer, count: number): TransactionScan {
  const aggregateIds: (string | undefined)[] = []
  const sequenceNumbers: number[] = []
  const timestampsMs: number[] = []
  const frameOffsets: number[] = []
  const ranges = new Map<string, SequenceRange>()
  let conflict: SequenceConflict | undefined
  const events = new EventScanner(frames)
  let offset = 0
  for (let i = 0; i < count; i++) {
    const start = offset + FRAME_HEADER_BYTES
    const end = start + frames.readUInt32BE(offset)
    const head = isClassic(frames, start, end)
      ? events.read(start, end)
      : scanDcbStoredEvent(frames, start, end)
    const { sequenceNumber } = head
    const aggregateId = head.isDomainEvent ? head.aggregateIdentifier : undefined
    aggregateIds.push(aggregateId)
    sequenceNumbers.push(sequenceNumber)
    timestampsMs.push(head.timestampMs)
    frameOffsets.push(offset)
    offset = end
    if (aggregateId === undefined) continue
    const range = ranges.get(aggregateId)
    if (range === undefined) ranges.set(aggregateId, { first: sequenceNumber, last: sequenceNumber })
    else if (sequenceNumber !== ++range.last)
      conflict ??= { aggregateId, expected: range.last, actual: sequenceNumber }
  }
  return { count, aggregateIds, sequenceNumbers, timestampsMs, frameOffsets, ranges, conflict }
}

/** Returns whether the frames hold classic events. Checks only the first frame, since all events of a transaction have the same form. */
export function hasClassicEvents(frames: Buffer): boolean {
  return isClassic(frames, FRAME_HEADER_BYTES, FRAME_HEADER_BYTES + frames.readUInt32BE(0))
}
