import { type ByteReader, type ByteWriter, U32_MAX } from '../../peers/index.js'
import { isLocal, Message, MessageType } from '../core/message.js'
import type { ConfState, Entry, MemberId, SnapshotMeta } from '../core/types.js'
import type { GroupMessage } from '../ports.js'

/**
 * A message is encoded as type, group, to, from, a bit mask of the non-zero fields, and their values in bit order. Newer versions may add
 * fields with higher bits. Their values follow the known fields, and this version ignores them.
 */
const NUMBERS = [
  'term',
  'logTerm',
  'index',
  'commit',
  'vote',
  'hint',
  'readSequence',
  'context',
  'voteCommit',
  'voteCommitTerm'
] as const

/** The mask bits that follow those of `NUMBERS`. */
const Field = { reject: 1 << 10, force: 1 << 11, entries: 1 << 12, snapshot: 1 << 13 } as const

const MASK_MAX = 2 ** 31 - 1
const ENTRY_BYTES_MIN = 3
/** Limits how much memory a short message can make the receiver allocate. */
const ENTRIES_MAX = 1 << 18
const KNOWN_TYPES: ReadonlySet<number> = new Set(Object.values(MessageType))

/** Returns an upper bound on a message's encoded size, in bytes, for sizing buffers and enforcing queue limits. */
export function recordBytesMax({ message }: GroupMessage): number {
  let bytes = 160
  for (const { data } of message.entries) bytes += data.length + 24
  if (message.snapshot !== undefined) bytes += confBytesMax(message.snapshot.conf)
  return bytes
}

/** Encodes one message. Throws `RangeError` for a local message type. */
export function writeRecord(writer: ByteWriter, { group, message }: GroupMessage): void {
  if (isLocal(message.type)) throw new RangeError(`cannot send local message type ${message.type}`)
  writer.u8(message.type)
  writer.varint(group)
  writer.varint(message.to)
  writer.varint(message.from)
  writer.varint(maskOf(message))
  for (const name of NUMBERS) if (message[name] !== 0) writer.varint(message[name])
  if (message.entries.length > 0) writeEntries(writer, message.entries)
  if (message.snapshot !== undefined) writeSnapshot(writer, message.snapshot)
}

/** Decodes one message. Returns undefined if its type is from a newer version, and throws if it is malformed. */
export function readRecord(reader: ByteReader): GroupMessage | undefined {
  const type = reader.u8()
  if (!KNOWN_TYPES.has(type)) return undefined
  if (isLocal(type as MessageType)) reader.fail(`received local message type ${type} from a peer`)
  const group = reader.integer(0, U32_MAX, 'group')
  const to = reader.integer(1, U32_MAX, 'member id')
  const from = reader.integer(1, U32_MAX, 'member id')
  const message = new Message(type as MessageType, to, from)
  const mask = reader.integer(0, MASK_MAX, 'field mask')
  for (let i = 0; i < NUMBERS.length; i++) {
    if ((mask & (1 << i)) !== 0) message[NUMBERS[i] as (typeof NUMBERS)[number]] = reader.varint()
  }
  if (message.vote > U32_MAX) reader.fail(`invalid member id or disk identity ${message.vote}`)
  message.reject = (mask & Field.reject) !== 0
  message.force = (mask & Field.force) !== 0
  if ((mask & Field.entries) !== 0) message.entries = readEntries(reader)
  if ((mask & Field.snapshot) !== 0) message.snapshot = readSnapshot(reader)
  return { group, message }
}

function maskOf(message: Message): number {
  let mask = 0
  for (let i = 0; i < NUMBERS.length; i++) {
    if (message[NUMBERS[i] as (typeof NUMBERS)[number]] !== 0) mask |= 1 << i
  }
  if (message.reject) mask |= Field.reject
  if (message.force) mask |= Field.force
  if (message.entries.length > 0) mask |= Field.entries
  if (message.snapshot !== undefined) mask |= Field.snapshot
  return mask
}

/** Writes entries compactly. Indexes are consecutive, so only the first is stored. Terms never decrease, so they are stored as deltas. */
function writeEntries(writer: ByteWriter, entries: readonly Entry[]): void {
  const first = entries[0] as Entry
  if (entries.length > ENTRIES_MAX)
    throw new RangeError(`too many entries for one message: ${entries.length}`)
  writer.varint(entries.length)
  writer.varint(first.index)
  writer.varint(first.term)
  let term = first.term
  let index = first.index
  for (const entry of entries) {
    if (entry.index !== index++) throw new RangeError(`expected entry ${index - 1}, got ${entry.index}`)
    writer.varint(entry.term - term)
    writer.u8(entry.kind)
    writer.varint(entry.data.length)
    writer.bytes(entry.data)
    term = entry.term
  }
}

function readEntries(reader: ByteReader): Entry[] {
  const countMax = Math.min(ENTRIES_MAX, Math.floor(reader.remaining / ENTRY_BYTES_MIN))
  const count = reader.integer(1, countMax, 'number of entries')
  const first = reader.integer(0, Number.MAX_SAFE_INTEGER - count, 'entry index')
  let term = reader.varint()
  const entries: Entry[] = []
  for (let i = 0; i < count; i++) {
    term += reader.varint()
    if (!Number.isSafeInteger(term)) reader.fail('term exceeds the safe integer range')
    const kind = reader.u8()
    entries.push({ index: first + i, term, kind, data: reader.bytes(reader.varint()) })
  }
  return entries
}

function writeSnapshot(writer: ByteWriter, { index, term, conf }: SnapshotMeta): void {
  const at = writer.skip(4)
  writer.varint(index)
  writer.varint(term)
  for (const ids of [conf.voters, conf.outgoing, conf.learners, conf.learnersNext]) writeIds(writer, ids)
  writer.u8(conf.autoLeave ? 1 : 0)
  writer.setU32(at, writer.length - at - 4)
}

function readSnapshot(reader: ByteReader): SnapshotMeta {
  const section = reader.slice(reader.u32())
  const index = section.varint()
  const term = section.varint()
  const voters = readIds(section)
  const outgoing = readIds(section)
  const learners = readIds(section)
  const learnersNext = readIds(section)
  const autoLeave = section.u8() !== 0
  return { index, term, conf: { voters, outgoing, learners, learnersNext, autoLeave } }
}

function writeIds(writer: ByteWriter, ids: readonly MemberId[]): void {
  writer.varint(ids.length)
  for (const id of ids) writer.varint(id)
}

function readIds(reader: ByteReader): MemberId[] {
  const count = reader.integer(0, reader.remaining, 'number of members')
  const ids: MemberId[] = []
  for (let i = 0; i < count; i++) ids.push(reader.integer(1, U32_MAX, 'member id'))
  return ids
}

function confBytesMax({ voters, outgoing, learners, learnersNext }: ConfState): number {
  return 64 + 5 * (voters.length + outgoing.length + learners.length + learnersNext.length)
}
