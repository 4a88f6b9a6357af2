import { encodeEventFrames, type TransactionRecord } from '../../../storage/index.js'
import { ENTRY_HEADER_BYTES, type EntryHeader, writeEntryHeader } from '../../core/entry.js'
import type { RestoredEntry } from '../../core/feature.js'

/** The log entry kinds of the aggregate feature. */
export const AggregateEntry = {
  /** Body: `u32 count`, followed by the event frames in segment file format. */
  append: 1
} as const

const COUNT_BYTES = 4

/**
 * Encodes a transaction as a log entry. The events are copied only once, because the journal and the segment file are both written from the
 * returned buffer.
 */
export function encodeAppendEntry(header: EntryHeader, events: readonly Buffer[]): Buffer {
  const entry = encodeEventFrames(events, ENTRY_HEADER_BYTES + COUNT_BYTES)
  writeEntryHeader(header, entry)
  entry.writeUInt32BE(events.length, ENTRY_HEADER_BYTES)
  return entry
}

/** Rebuilds the kind and body of an append entry from a transaction in a segment file. */
export function restoreAppendEntry({ count, events }: TransactionRecord): RestoredEntry {
  const head = Buffer.allocUnsafe(COUNT_BYTES)
  head.writeUInt32BE(count, 0)
  return { kind: AggregateEntry.append, body: Buffer.concat([head, events]) }
}

export function readEventCount(entry: Buffer): number {
  return entry.readUInt32BE(ENTRY_HEADER_BYTES)
}

export function readEventFrames(entry: Buffer): Buffer {
  return entry.subarray(ENTRY_HEADER_BYTES + COUNT_BYTES)
}
