import { crc32 } from 'node:zlib'
import { type HardState, type LogEntry, NO_HARD_STATE } from '../log-storage.js'

/**
 * The kinds of journal record. A record holds one group's share of a write: `u8 kind, u32 group, u32 previous, u32 write serial, u32 write
 * offset`, then the body. `previous` is the checksum of the group's previous record. Records with the same write serial and offset were
 * written together.
 */
export const RecordKind = {
  entries: 1,
  tombstone: 2,
  manifest: 3,
  corruption: 4,
  identity: 5,
  copy: 6
} as const

const HEADER_BYTES = 17
/** Offset of the file's serial number within the record header. */
export const RECORD_SERIAL_OFFSET = 9
const HARD_STATE_BYTES = 18
const ENTRIES_HEADER_BYTES = HARD_STATE_BYTES + 10
const ENTRY_HEADER_BYTES = 11
const INDEX_BYTES = 6
/**
 * The group number in identity records. It is never assigned to a real group, because older versions do not know this record kind and would
 * attribute the record to that group.
 */
const NO_GROUP = 2 ** 32 - 1
const NO_ENTRIES: readonly LogEntry[] = []
const NO_BYTES = Buffer.alloc(0)

/** The file and offset at which a write starts. */
export interface WriteAddress {
  readonly serial: number
  readonly offset: number
}

export interface RecordHeader {
  readonly kind: number
  readonly group: number
  readonly previous: number
  readonly write: WriteAddress
}

/** A record waiting to be written, such as a group's entries, its tombstone, or a report of its corruption. */
export class JournalRecord {
  private constructor(
    readonly kind: number,
    readonly group: number,
    readonly hardState: HardState,
    readonly entries: readonly LogEntry[],
    /** The bytes that follow the entries, or the entire body for a kind without entries. */
    readonly body: Buffer,
    /** Encoded length. */
    readonly bytes: number,
    /** Whether the entries are already in the log and are only being relocated. */
    readonly isCarried = false
  ) {}

  static entries(group: number, hardState: HardState, entries: readonly LogEntry[]): JournalRecord {
    let bytes = HEADER_BYTES + ENTRIES_HEADER_BYTES + entries.length * ENTRY_HEADER_BYTES
    for (let i = 0; i < entries.length; i++) bytes += entries[i]!.data.length
    return new JournalRecord(RecordKind.entries, group, hardState, entries, NO_BYTES, bytes)
  }

  /**
   * Creates a record for entries that are carried forward. Replaying an `entries` record truncates the log after the record's last entry.
   * If the entries end before `lastIndex`, a `copy` record is therefore used, which preserves later entries. A `copy` record has the same
   * layout, followed by `u48 lastIndex`.
   */
  static carried(
    group: number,
    hardState: HardState,
    entries: readonly LogEntry[],
    lastIndex: number
  ): JournalRecord {
    const { bytes } = JournalRecord.entries(group, hardState, entries)
    if (entries.at(-1)!.index === lastIndex)
      return new JournalRecord(RecordKind.entries, group, hardState, entries, NO_BYTES, bytes, true)
    const end = Buffer.alloc(INDEX_BYTES)
    end.writeUIntBE(lastIndex, 0, INDEX_BYTES)
    return new JournalRecord(RecordKind.copy, group, hardState, entries, end, bytes + INDEX_BYTES, true)
  }

  static tombstone(group: number): JournalRecord {
    return JournalRecord.#plain(RecordKind.tombstone, group, NO_BYTES)
  }

  static corruption(group: number, message: string): JournalRecord {
    return JournalRecord.#plain(RecordKind.corruption, group, Buffer.from(message))
  }

  static identity(identity: number): JournalRecord {
    const body = Buffer.alloc(4)
    body.writeUInt32BE(identity)
    return JournalRecord.#plain(RecordKind.identity, NO_GROUP, body)
  }

  static manifest(body: Buffer): JournalRecord {
    return JournalRecord.#plain(RecordKind.manifest, 0, body)
  }

  static #plain(kind: number, group: number, body: Buffer): JournalRecord {
    return new JournalRecord(kind, group, NO_HARD_STATE, NO_ENTRIES, body, HEADER_BYTES + body.length)
  }
}

/** The fields of a record that depend on its position in the journal. */
export interface RecordPlacement {
  /** Checksum of the group's previous record. */
  readonly previous: number
  readonly write: WriteAddress
  /** Index of the record's last entry. A record without entries uses the group's last index, which determines its position in the log. */
  readonly lastIndex: number
}

/** Encodes a record into `target`, which must be exactly `record.bytes` long. */
export function encodeRecord(
  record: JournalRecord,
  { previous, write, lastIndex }: RecordPlacement,
  target: Buffer
): Buffer {
  target[0] = record.kind
  target.writeUInt32BE(record.group, 1)
  target.writeUInt32BE(previous, 5)
  target.writeUInt32BE(write.serial, RECORD_SERIAL_OFFSET)
  target.writeUInt32BE(write.offset, 13)
  if (hasEntries(record.kind)) encodeEntries(target, record, lastIndex)
  if (record.kind !== RecordKind.entries) target.set(record.body, record.bytes - record.body.length)
  return target
}

/** Returns whether records of this kind hold a hard state and entries. */
export function hasEntries(kind: number): boolean {
  return kind === RecordKind.entries || kind === RecordKind.copy
}

/** Returns the last index that the log had when this `copy` record was written. */
export function decodeCopyLastIndex(record: Buffer): number {
  return record.readUIntBE(record.length - INDEX_BYTES, INDEX_BYTES)
}

/** Decodes a record header. Returns undefined if the buffer is too short. */
export function decodeHeader(record: Buffer): RecordHeader | undefined {
  if (record.length < HEADER_BYTES) return undefined
  return {
    kind: record.readUInt8(0),
    group: record.readUInt32BE(1),
    previous: record.readUInt32BE(5),
    write: { serial: record.readUInt32BE(RECORD_SERIAL_OFFSET), offset: record.readUInt32BE(13) }
  }
}

export function recordBody(record: Buffer): Buffer {
  return record.subarray(HEADER_BYTES)
}

export function recordChecksum(record: Buffer): number {
  return crc32(record)
}

/** A run of entries with the same term, starting at `index`. */
export interface TermRun {
  readonly index: number
  readonly term: number
}

/** The fields of an entries record that the in-memory index needs. */
export interface EntriesSummary {
  readonly hardState: HardState
  /** Index of the first entry. For a record without entries, the group's last index + 1. */
  readonly firstIndex: number
  readonly count: number
  readonly terms: readonly TermRun[]
}

/** Run-length encodes the terms of consecutive entries. */
export function termRuns(entries: readonly LogEntry[]): TermRun[] {
  const runs: TermRun[] = []
  let term = -1
  for (const entry of entries) {
    if (entry.term === term) continue
    term = entry.term
    runs.push({ index: entry.index, term })
  }
  return runs
}

/** Decodes a record's hard state, index range and terms, without the entry data. */
export function summarizeEntries(record: Buffer): EntriesSummary {
  const at = HEADER_BYTES
  const firstIndex = record.readUIntBE(at + HARD_STATE_BYTES, 6)
  const count = record.readUInt32BE(at + HARD_STATE_BYTES + 6)
  const terms: TermRun[] = []
  let last = -1
  let position = at + ENTRIES_HEADER_BYTES
  for (let i = 0; i < count; i++) {
    const term = record.readUIntBE(position, 6)
    if (term !== last) terms.push({ index: firstIndex + i, term })
    last = term
    position += ENTRY_HEADER_BYTES + record.readUInt32BE(position + 7)
  }
  return { hardState: decodeHardState(record, at), firstIndex, count, terms }
}

/**
 * Returns zero-copy views of a record's entries from `from` to `to` (inclusive). The result is limited to `bytesMax` bytes of data, but
 * always includes the first entry in the range.
 */
export function decodeEntries(record: Buffer, from: number, to: number, bytesMax: number): LogEntry[] {
  const at = HEADER_BYTES
  const firstIndex = record.readUIntBE(at + HARD_STATE_BYTES, 6)
  const end = Math.min(firstIndex + record.readUInt32BE(at + HARD_STATE_BYTES + 6), to + 1)
  const entries: LogEntry[] = []
  let bytes = 0
  let position = at + ENTRIES_HEADER_BYTES
  for (let index = firstIndex; index < end; index++) {
    const start = position + ENTRY_HEADER_BYTES
    const next = start + record.readUInt32BE(position + 7)
    if (index >= from) {
      bytes += next - start
      if (entries.length > 0 && bytes > bytesMax) break
      entries.push({
        index,
        term: record.readUIntBE(position, 6),
        kind: record.readUInt8(position + 6),
        data: record.subarray(start, next)
      })
    }
    position = next
  }
  return entries
}

/** Layout: hard state (three u48), `u48 first index, u32 count`, then `u48 term, u8 kind, u32 length, bytes` for each entry. */
function encodeEntries(target: Buffer, { hardState, entries }: JournalRecord, lastIndex: number): void {
  const at = HEADER_BYTES
  target.writeUIntBE(hardState.term, at, 6)
  target.writeUIntBE(hardState.vote, at + 6, 6)
  target.writeUIntBE(hardState.commit, at + 12, 6)
  target.writeUIntBE(lastIndex + 1 - entries.length, at + HARD_STATE_BYTES, 6)
  target.writeUInt32BE(entries.length, at + HARD_STATE_BYTES + 6)
  let position = at + ENTRIES_HEADER_BYTES
  for (let i = 0; i < entries.length; i++) {
    const entry = entries[i]!
    target.writeUIntBE(entry.term, position, 6)
    target[position + 6] = entry.kind
    target.writeUInt32BE(entry.data.length, position + 7)
    position += ENTRY_HEADER_BYTES
    target.set(entry.data, position)
    position += entry.data.length
  }
}

function decodeHardState(record: Buffer, at: number): HardState {
  return {
    term: record.readUIntBE(at, 6),
    vote: record.readUIntBE(at + 6, 6),
    commit: record.readUIntBE(at + 12, 6)
  }
}
