import { type Clock, yieldToEventLoop } from '../../../kernel/index.js'
import { FRAME_HEADER_BYTES } from '../../../storage/index.js'
import { EventScanner } from '../../../wire/index.js'
import { APPEND_SLICE_COST, passCost } from '../pacing/time-slicer.js'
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
  /** Total length of the keys of `ranges`. */
  readonly idCharacters: number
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
  const scan = newScan(count)
  continueScan(scan, frames, Number.POSITIVE_INFINITY)
  return scan
}

/** Like `scanFrames`, but spreads the scan of a large transaction over several event loop iterations. */
export function scanFramesInSlices(
  frames: Buffer,
  count: number,
  clock: Clock
): TransactionScan | Promise<TransactionScan> {
  return passCost(count, frames.length) <= APPEND_SLICE_COST
    ? scanFrames(frames, count)
    : scanLarge(frames, count, clock)
}

async function scanLarge(frames: Buffer, count: number, clock: Clock): Promise<TransactionScan> {
  const scan = newScan(count)
  while (scan.frameOffsets.length < count) {
    await yieldToEventLoop(clock)
    continueScan(scan, frames, APPEND_SLICE_COST)
  }
  await yieldToEventLoop(clock)
  return scan
}

function newScan(count: number) {
  return {
    count,
    aggregateIds: [] as (string | undefined)[],
    sequenceNumbers: [] as number[],
    timestampsMs: [] as number[],
    frameOffsets: [] as number[],
    ranges: new Map<string, SequenceRange>(),
    idCharacters: 0,
    conflict: undefined as SequenceConflict | undefined
  }
}

/** Scans further frames, until the transaction ends or `budget` is spent. */
function continueScan(scan: ReturnType<typeof newScan>, frames: Buffer, budget: number): void {
  const { count, aggregateIds, sequenceNumbers, timestampsMs, frameOffsets, ranges } = scan
  const events = new EventScanner(frames)
  const last = frameOffsets.at(-1)
  let offset = last === undefined ? 0 : last + FRAME_HEADER_BYTES + frames.readUInt32BE(last)
  for (let spent = 0; frameOffsets.length < count && spent < budget;) {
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
    spent += passCost(1, end - start)
    if (aggregateId === undefined) continue
    const range = ranges.get(aggregateId)
    if (range === undefined) {
      ranges.set(aggregateId, { first: sequenceNumber, last: sequenceNumber })
      scan.idCharacters += aggregateId.length
    } else if (sequenceNumber !== ++range.last)
      scan.conflict ??= { aggregateId, expected: range.last, actual: sequenceNumber }
  }
}

/** Returns whether the frames hold classic events. Checks only the first frame, since all events of a transaction have the same form. */
export function hasClassicEvents(frames: Buffer): boolean {
  return isClassic(frames, FRAME_HEADER_BYTES, FRAME_HEADER_BYTES + frames.readUInt32BE(0))
}
