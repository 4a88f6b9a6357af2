import { createHash } from 'node:crypto'

/** The log entry kinds of the schedule feature. */
export const ScheduleEntry = {
  schedule: 3,
  /** Body: the schedule token, in UTF-8. */
  cancel: 4,
  /** Body: the schedule token, in UTF-8. The publication time is the entry's `storedAtMs`. */
  fire: 5,
  /** Like `schedule`, but reuses the event of the schedule that it replaces. Used only in DCB contexts. */
  move: 13,
  /** Like `schedule`, but only replaces the event of the pending or failed schedule in `replaces`, which keeps its token and due time. */
  update: 15,
  /**
   * Like `fire` for the schedule in `replaces`, but publishes `event`, which is what newer plugins have made of the scheduled one. `token`
   * is the `digestOf` that one, so that an `update` in between is not overwritten. It is empty in an entry that recovery has restored.
   */
  publish: 16,
  /** The plugins did not accept the schedule in `replaces`. It keeps its token and its event, and is tried again at `dueMs`. */
  postpone: 17,
  /** Like `schedule`, in a context that is not armed. With an empty `token`, removes `replaces` if that is due at `dueMs`. */
  import: 18,
  /**
   * Body: a `SchedulerMode`, in one byte, and optionally the name of the disarmed copy to arm, in UTF-8. A copy of that copy may replay the
   * entry, and must stay disarmed.
   */
  setMode: 19
} as const

/** Required for keys, tags, and the entries from `update` on. */
export const SCHEDULE_FEATURE_VERSION = 7
/** A token that starts with this has been chosen by the client, and passes from an event to the one that replaces it (ADR 62). */
export const KEY_PREFIX = 'key:'

/** Returns a token for logs and findings. They outlast erasures and have other readers, so a key is left out. */
export function redactToken(token: string): string {
  return token.startsWith(KEY_PREFIX) ? `${KEY_PREFIX}…` : token
}

/** Returns the token of the existing schedule that an entry refers to, or an empty string. */
export function subjectOf(kind: number, body: Buffer): string {
  if (kind === ScheduleEntry.setMode) return ''
  const isToken = kind === ScheduleEntry.cancel || kind === ScheduleEntry.fire
  return isToken ? body.toString() : decodeScheduleBody(body).replaces
}

export interface ScheduleBody {
  /** In `update`, `publish` and `postpone`: the `digestOf` the event that the entry is meant for, or an empty string for any. */
  readonly token: string
  /** Token of the schedule that this one replaces, or an empty string. */
  readonly replaces: string
  readonly dueMs: number
  readonly event: Buffer
}

/** Encodes the usual body of an entry: `token` and `replaces` (each with a `u16` length), `f64 dueMs`, and the event. */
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

export function digestOf(event: Buffer): string {
  return createHash('sha256').update(event).digest('base64')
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
