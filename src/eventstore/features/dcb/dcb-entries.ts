import { encodeEventFrames } from '../../../storage/index.js'
import {
  ENTRY_HEADER_BYTES,
  type EntryHeader,
  encodeEntry,
  entryBody,
  writeEntryHeader
} from '../../core/entry.js'
import type { ConditionCheckProgress } from '../../core/tags/criteria.js'

/** The log entry kinds of the DCB feature. */
export const DcbEntry = { appendIf: 7, addTags: 8, removeTags: 9 } as const

/** The condition of an `appendIf` entry, and how far the leader has checked it. */
export interface CheckedCondition {
  readonly checked: ConditionCheckProgress
  /** An encoded `ConsistencyCondition`, or undefined for an unconditional append. */
  readonly condition: Buffer | undefined
  /** Whether `apply` must check the condition's generation. An older leader passes that field on unchecked, and never sets this. */
  readonly hasGeneration?: boolean
}

/** Offsets in an `appendIf` entry: `u32 count, u48 head, u48 tagChanges, i32 length` (−1 without a condition), condition, event frames. */
const COUNT_OFFSET = ENTRY_HEADER_BYTES
const HEAD_OFFSET = COUNT_OFFSET + 4
const CHANGES_OFFSET = HEAD_OFFSET + 6
const LENGTH_OFFSET = CHANGES_OFFSET + 6
const CONDITION_OFFSET = LENGTH_OFFSET + 4
/** The bit for `hasGeneration`, in the first byte of the count. */
const HAS_GENERATION = 0x80
const COUNT_MASK = 0x7fff_ffff

export function encodeConditionalAppend(
  header: EntryHeader,
  { checked, condition, hasGeneration }: CheckedCondition,
  events: readonly Buffer[]
): Buffer {
  const entry = encodeEventFrames(events, CONDITION_OFFSET + (condition?.length ?? 0))
  writeEntryHeader(header, entry)
  entry.writeUInt32BE(events.length, COUNT_OFFSET)
  if (hasGeneration) entry[COUNT_OFFSET]! |= HAS_GENERATION
  entry.writeUIntBE(checked.head, HEAD_OFFSET, 6)
  entry.writeUIntBE(checked.tagChanges, CHANGES_OFFSET, 6)
  entry.writeInt32BE(condition?.length ?? -1, LENGTH_OFFSET)
  if (condition !== undefined) entry.set(condition, CONDITION_OFFSET)
  return entry
}

export function decodeCheckedCondition(entry: Buffer): CheckedCondition {
  const length = entry.readInt32BE(LENGTH_OFFSET)
  return {
    checked: { head: entry.readUIntBE(HEAD_OFFSET, 6), tagChanges: entry.readUIntBE(CHANGES_OFFSET, 6) },
    condition: length < 0 ? undefined : entry.subarray(CONDITION_OFFSET, CONDITION_OFFSET + length),
    hasGeneration: (entry[COUNT_OFFSET]! & HAS_GENERATION) !== 0
  }
}

export function decodeConditionalAppendEvents(entry: Buffer): { count: number; frames: Buffer } {
  const conditionBytes = Math.max(0, entry.readInt32BE(LENGTH_OFFSET))
  return {
    count: entry.readUInt32BE(COUNT_OFFSET) & COUNT_MASK,
    frames: entry.subarray(CONDITION_OFFSET + conditionBytes)
  }
}

/** The body of an `addTags` or `removeTags` entry. */
export interface TagChange {
  readonly token: number
  /** The proposer's limit on tags per event, so that replicas with different settings reach the same result. */
  readonly tagsMax: number
  /**
   * The event's original name and tags (see `event-tags.ts`), so that `apply` never reads an old event file. Only an event's first change
   * uses them, so they may be empty in a later one.
   */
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
