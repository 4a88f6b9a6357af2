import { encodeEventFrames } from '../../../storage/index.js'
import {
  ENTRY_HEADER_BYTES,
  type EntryHeader,
  encodeEntry,
  entryBody,
  writeEntryHeader
} from '../../core/entry.js'
import type { CheckProgress } from '../../core/tags/criteria.js'

/** The log entry kinds of the DCB feature. */
export const DcbEntry = { appendIf: 7, addTags: 8, removeTags: 9 } as const

/** The condition of an `appendIf` entry, and how far the leader has checked it. */
export interface CheckedCondition {
  readonly checked: CheckProgress
  /** An encoded `ConsistencyCondition`, or undefined for an unconditional append. */
  readonly condition: Buffer | undefined
}

/** Offsets in an `appendIf` entry: `u32 count, u48 head, u48 tagChanges, i32 length` (−1 without a condition), condition, event frames. */
const COUNT_AT = ENTRY_HEADER_BYTES
const HEAD_AT = COUNT_AT + 4
const CHANGES_AT = HEAD_AT + 6
const LENGTH_AT = CHANGES_AT + 6
const CONDITION_AT = LENGTH_AT + 4

export function encodeAppendIf(
  header: EntryHeader,
  { checked, condition }: CheckedCondition,
  events: readonly Buffer[]
): Buffer {
  const entry = encodeEventFrames(events, CONDITION_AT + (condition?.length ?? 0))
  writeEntryHeader(header, entry)
  entry.writeUInt32BE(events.length, COUNT_AT)
  entry.writeUIntBE(checked.head, HEAD_AT, 6)
  entry.writeUIntBE(checked.tagChanges, CHANGES_AT, 6)
  entry.writeInt32BE(condition?.length ?? -1, LENGTH_AT)
  condition?.copy(entry, CONDITION_AT)
  return entry
}

export function decodeAppendIf(entry: Buffer): CheckedCondition {
  const length = entry.readInt32BE(LENGTH_AT)
  return {
    checked: { head: entry.readUIntBE(HEAD_AT, 6), tagChanges: entry.readUIntBE(CHANGES_AT, 6) },
    condition: length < 0 ? undefined : entry.subarray(CONDITION_AT, CONDITION_AT + length)
  }
}

export function decodeAppendIfEvents(entry: Buffer): { count: number; frames: Buffer } {
  const conditionBytes = Math.max(0, entry.readInt32BE(LENGTH_AT))
  const frames = entry.subarray(CONDITION_AT + conditionBytes)
  // Copy the frames if they are small. Recent frames are cached, and a view would keep a large condition in memory, unaccounted for.
  return {
    count: entry.readUInt32BE(COUNT_AT),
    frames: conditionBytes > frames.length ? Buffer.from(frames) : frames
  }
}

/** The body of an `addTags` or `removeTags` entry. */
export interface TagChange {
  readonly token: number
  /** The proposer's limit on tags per event, so that replicas with different settings reach the same result. */
  readonly tagsMax: number
  /** The event's original name and tags (see `event-tags.ts`). They are included so that `apply` never reads an old event file. */
  readonly original: Buffer
  /** The encoded `AddTagsRequest` or `RemoveTagsRequest`. */
  readonly request: Buffer
}

const CHANGE_HEAD_BYTES = 14

/** Encodes an `addTags` or `removeTags` entry. Body: `u48 token, u32 tagsMax, u32 length`, `original`, `request`. */
export function encodeTagChange(header: EntryHeader, change: TagChange): Buffer {
  const head = Buffer.allocUnsafe(CHANGE_HEAD_BYTES)
  head.writeUIntBE(change.token, 0, 6)
  head.writeUInt32BE(change.tagsMax, 6)
  head.writeUInt32BE(change.original.length, 10)
  return encodeEntry(header, head, change.original, change.request)
}

export function decodeTagChange(entry: Buffer): TagChange {
  const body = entryBody(entry)
  const requestAt = CHANGE_HEAD_BYTES + body.readUInt32BE(10)
  return {
    token: body.readUIntBE(0, 6),
    tagsMax: body.readUInt32BE(6),
    original: body.subarray(CHANGE_HEAD_BYTES, requestAt),
    request: body.subarray(requestAt)
  }
}
