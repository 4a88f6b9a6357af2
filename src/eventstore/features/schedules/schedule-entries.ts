/** The log entry kinds of the schedule feature. */
export const ScheduleEntry = {
  schedule: 3,
  /** Body: the schedule token, in UTF-8. */
  cancel: 4,
  /** Body: the schedule token, in UTF-8. The publication time is the entry's `storedAtMs`. */
  fire: 5,
  /** Like `schedule`, but reuses the event of the schedule that it replaces. Used only in DCB contexts. */
  move: 13
} as const

export interface ScheduleBody {
  readonly token: string
  /** Token of the schedule that this one replaces, or an empty string. */
  readonly replaces: string
  readonly dueMs: number
  readonly event: Buffer
}

/** Encodes the body of a `schedule` or `move` entry: `token` and `replaces` (each with a `u16` length), `f64 dueMs`, and the event. */
export function encodeScheduleBody(body: ScheduleBody): Buffer[] {
  const due = Buffer.allocUnsafe(8)
  due.writeDoubleBE(body.dueMs, 0)
  return [...encodeText(body.token), ...encodeText(body.replaces), due, body.event]
}

export function decodeScheduleBody(body: Buffer): ScheduleBody {
  const token = readText(body, 0)
  const replaces = readText(body, token.end)
  return {
    token: token.text,
    replaces: replaces.text,
    dueMs: body.readDoubleBE(replaces.end),
    event: body.subarray(replaces.end + 8)
  }
}

function encodeText(text: string): Buffer[] {
  const bytes = Buffer.from(text, 'utf8')
  const length = Buffer.allocUnsafe(2)
  length.writeUInt16BE(bytes.length, 0)
  return [length, bytes]
}

function readText(buffer: Buffer, offset: number): { readonly text: string; readonly end: number } {
  const end = offset + 2 + buffer.readUInt16BE(offset)
  return { text: buffer.toString('utf8', offset + 2, end), end }
}
