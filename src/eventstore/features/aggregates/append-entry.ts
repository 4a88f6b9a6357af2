import { encodeEventFrames, type TransactionRecord } from '../../../storage/index.js'
import { ENTRY_HEADER_BYTES, type EntryHeader, writeEntryHeader } from '../../core/entry.js'
import type { RestoredEntry } from '../../core/feature.js'

export const AggregateEntry = {
  /** Body: `u32 count`, then the event frames as a segment stores them. */
  append: 1
} as const

const COUNT_BYTES = 4

/** The entry of a transaction. Its events are copied once; journal and segment file are both written from this copy. */
export function encodeAppendEntry(header: EntryHeader, events: readonly Buffer[]): Buffer {
  const entry = encodeEventFrames(events, ENTRY_HEADER_BYTES + COUNT_BYTES)
  writeEntryHeader(header, entry)
  entry.writeUInt32BE(events.length, ENTRY_HEADER_BYTES)
  return entry
}

/** Kind and body of an entry that stores a transaction from a segment file again. */
export function appendOf({ count, events }: TransactionRecord): RestoredEntry {
  const head = Buffer.allocUnsafe(COUNT_BYTES)
  head.writeUInt32BE(count, 0)
  return { kind: AggregateEntry.append, body: Buffer.concat([head, events]) }
}

export function appendedCount(entry: Buffer): number {
  return entry.readUInt32BE(ENTRY_HEADER_BYTES)
}

export function appendedFrames(entry: Buffer): Buffer {
  return entry.subarray(ENTRY_HEADER_BYTES + COUNT_BYTES)
}
