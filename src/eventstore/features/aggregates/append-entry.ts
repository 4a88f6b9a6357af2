import { encodeEventFrames, type TransactionRecord } from '../../../storage/index.js'
import { ENTRY_HEADER_BYTES, type EntryHeader, writeEntryHeader } from '../../core/entry.js'
import type { RestoredEntry } from '../../core/feature.js'

/** The log entry kinds of the aggregate feature. */
export const AggregateEntry = {
  /** Body: `u32 count`, followed by the event frames in segment file format. */
  append: 1,
  /** Like `append`, with `u48 firstToken` after the count. It is refused unless its first event gets that token. */
  appendAt: 14
} as const

/** The feature version that `appendAt` entries require. */
export const APPEND_AT_FEATURE_VERSION = 6

const COUNT_BYTES = 4
const TOKEN_BYTES = 6
const COUNT_END = ENTRY_HEADER_BYTES + COUNT_BYTES

/**
 * Encodes a transaction as a log entry. The events are copied only once, because the journal and the segment file are both written from the
 * returned buffer.
 */
export function encodeAppendEntry(header: EntryHeader, events: readonly Buffer[]): Buffer {
  const entry = encodeEventFrames(events, framesOffset(header.kind))
  writeEntryHeader(header, entry)
  entry.writeUInt32BE(events.length, ENTRY_HEADER_BYTES)
  return entry
}

export function encodeAppendAtEntry(
  header: EntryHeader,
  firstToken: number,
  events: readonly Buffer[]
): Buffer {
  const entry = encodeAppendEntry(header, events)
  entry.writeUIntBE(firstToken, COUNT_END, TOKEN_BYTES)
  return entry
}

/** Returns the token that the first event of an `appendAt` entry must get. */
export function readFirstToken(entry: Buffer): number {
  return entry.readUIntBE(COUNT_END, TOKEN_BYTES)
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
  return entry.subarray(framesOffset(entry[0]!))
}

function framesOffset(kind: number): number {
  return kind === AggregateEntry.appendAt ? COUNT_END + TOKEN_BYTES : COUNT_END
}
