import { type ByteReader, type ByteWriter, U32_MAX } from '../../peers/index.js'
import { Message, MessageType } from '../core/message.js'
import type { GroupMessage } from '../ports.js'

/**
 * The heartbeats of all groups, or their responses, are encoded column by column. A column whose values are all equal is written as a
 * single value, so 500 groups take about 3 KiB.
 */
const COLUMNS = [
  'to',
  'from',
  'term',
  'index',
  'commit',
  'readSequence',
  'context',
  'vote',
  'logTerm',
  'voteCommit'
] as const
type Column = (typeof COLUMNS)[number]

const ColumnKind = { zero: 0, constant: 1, values: 2 } as const

/** Returns whether a message is a heartbeat or heartbeat response that fits in `COLUMNS`. Other messages use `writeRecord`. */
export function isColumnarHeartbeat(message: Message): boolean {
  return (
    (message.type === MessageType.heartbeat || message.type === MessageType.heartbeatResponse) &&
    !message.reject &&
    message.hint === 0 &&
    !message.force &&
    message.voteCommitTerm === 0 &&
    message.entries.length === 0 &&
    message.snapshot === undefined
  )
}

/** Writes messages of a single type as columns. Rows are sorted by group, so that group ids can be delta encoded. */
export function writeColumns(writer: ByteWriter, rows: readonly GroupMessage[]): void {
  const sorted = rows.toSorted((a, b) => a.group - b.group)
  writer.varint(sorted.length)
  let group = 0
  for (const row of sorted) {
    writer.varint(row.group - group)
    group = row.group
  }
  // Only quiescent groups use `logTerm`, and only those with active backups `voteCommit`.
  const columns = COLUMNS.slice(0, -2)
  if (sorted.some(({ message }) => message.voteCommit !== 0)) columns.push('logTerm', 'voteCommit')
  else if (sorted.some(({ message }) => message.logTerm !== 0)) columns.push('logTerm')
  writer.varint(columns.length)
  for (const column of columns) writeColumn(writer, column, sorted)
}

/** Reads the output of `writeColumns`. Throws if it is malformed or has more than `rowsMax` rows. */
export function readColumns(reader: ByteReader, type: MessageType, rowsMax: number): GroupMessage[] {
  const count = reader.integer(0, Math.min(reader.remaining, rowsMax), 'number of groups')
  const rows: GroupMessage[] = []
  let group = 0
  for (let i = 0; i < count; i++) {
    group += reader.varint()
    if (group > U32_MAX) reader.fail(`invalid group id ${group}`)
    rows.push({ group, message: new Message(type) })
  }
  // Newer versions may append more columns. This version ignores them.
  const columns = Math.min(reader.varint(), COLUMNS.length)
  for (let i = 0; i < columns; i++) readColumn(reader, COLUMNS[i] as Column, rows)
  for (const { message } of rows) {
    if (!isMemberId(message.to) || !isMemberId(message.from)) reader.fail('invalid member id in heartbeat')
    if (message.vote > U32_MAX) reader.fail(`invalid disk identity ${message.vote}`)
  }
  return rows
}

function writeColumn(writer: ByteWriter, column: Column, rows: readonly GroupMessage[]): void {
  const first = rows[0]?.message[column] ?? 0
  if (rows.every(({ message }) => message[column] === first)) {
    writer.u8(first === 0 ? ColumnKind.zero : ColumnKind.constant)
    if (first !== 0) writer.varint(first)
    return
  }
  writer.u8(ColumnKind.values)
  for (const { message } of rows) writer.varint(message[column])
}

function readColumn(reader: ByteReader, column: Column, rows: readonly GroupMessage[]): void {
  const kind = reader.u8()
  switch (kind) {
    case ColumnKind.zero:
      return
    case ColumnKind.constant: {
      const value = reader.varint()
      for (const { message } of rows) message[column] = value
      return
    }
    case ColumnKind.values:
      for (const { message } of rows) message[column] = reader.varint()
      return
    default:
      reader.fail(`unknown column kind ${kind}`)
  }
}

function isMemberId(id: number): boolean {
  return id >= 1 && id <= U32_MAX
}
