import { SchedulerMode } from '../../../wire/generated/schedules.js'
import type { EntryHeader } from '../../core/entry.js'
import type { StateServices } from '../../core/feature.js'
import { decodeStaged, encodeStaged, type StagedEvent } from '../../core/staged-events.js'
import { bucketForContext, decodeSortable, encodeSortable, prefixEnd } from '../../core/state/keys.js'
import {
  decodeScheduleBody,
  digestOf,
  KEY_PREFIX,
  type ScheduleBody,
  ScheduleEntry
} from './schedule-entries.js'

/** The state store key kinds of the schedule feature. */
export const ScheduleKeyKind = {
  /** Suffix: schedule token. Value: the scheduled event. */
  schedule: 0x54,
  /** Suffix: due time and schedule token. No value. */
  due: 0x44
} as const

export interface ScheduledEvent extends StagedEvent {
  readonly token: string
  readonly dueMs: number
  /** Why publishing failed permanently, or an empty string. A failed schedule is retained for the operator and never retried. */
  readonly failure: string
}

/** The number of pending schedules. An armed context saves only that, as release 0.4 does. */
export type SavedSchedules = number | { readonly count: number; readonly mode: SchedulerMode }

/** The result of an entry that the context's `SchedulerMode` does not allow. */
export const WRONG_MODE = Symbol('wrong mode')

/** Small, because any event may be large. */
const EVENTS_PER_READ = 8
const DUE_TIMES_PER_READ = 256

/** Stores scheduled events. `prepare` loads the data that a log entry needs, so that `apply` never waits. */
export class ScheduleStore {
  /** Number of events waiting to be published. */
  count: number
  mode: SchedulerMode
  /** Called when an event will be due at `dueMs`, regardless of which node received the request. */
  onScheduled: ((dueMs: number) => void) | undefined
  readonly #loaded = new Map<string, ScheduledEvent | undefined>()

  constructor(
    private readonly context: Pick<StateServices, 'overlay' | 'keySpace'>,
    saved: SavedSchedules
  ) {
    this.count = typeof saved === 'number' ? saved : saved.count
    this.mode = typeof saved === 'number' ? SchedulerMode.ARMED : saved.mode
  }

  get isArmed(): boolean {
    return this.mode === SchedulerMode.ARMED
  }

  save(): SavedSchedules {
    return this.isArmed ? this.count : { count: this.count, mode: this.mode }
  }

  /** Applies a prepared entry that publishes nothing. Returns false if the schedule that it needs is gone. */
  change({ kind, storedAtMs }: EntryHeader, body: Buffer, stamp?: string): boolean | typeof WRONG_MODE {
    if (kind === ScheduleEntry.setMode) {
      this.mode = body[0]!
      this.onScheduled?.(0)
      return true
    }
    if (kind === ScheduleEntry.update) return this.#update(decodeScheduleBody(body), stamp)
    if (kind === ScheduleEntry.postpone) return this.#postpone(decodeScheduleBody(body), storedAtMs)
    // Applications change only an armed context, and imports only one that is not.
    if (this.isArmed === (kind === ScheduleEntry.import)) return WRONG_MODE
    if (kind === ScheduleEntry.cancel) return this.remove(body.toString()) !== undefined
    const schedule = decodeScheduleBody(body)
    if (schedule.token !== '') return this.#replace(schedule, kind === ScheduleEntry.move, stamp)
    if (this.find(schedule.replaces)?.dueMs === schedule.dueMs) this.remove(schedule.replaces)
    return true
  }

  /**
   * Loads a schedule for the next entry. Returns undefined if no read is needed. Even then, this class keeps its own reference to the
   * schedule, because a checkpoint may evict it from the overlay before `apply` runs.
   */
  prepare(token: string): Promise<void> | undefined {
    if (token === '') return undefined
    const value = this.context.overlay.peek(this.#bucket(), Buffer.from(token, 'utf8'))
    if (value === undefined) return this.#load(token)
    this.#cache(token, value)
    return undefined
  }

  /** Returns a prepared schedule, or undefined if it is no longer pending. */
  find(token: string): ScheduledEvent | undefined {
    const found = this.#findAny(token)
    return found?.failure === '' ? found : undefined
  }

  /**
   * Like `find`, for an entry that the leader proposed at `atMs` because the schedule was due. An entry in between may have disarmed the
   * context, or given the key to a later event.
   */
  findDue(token: string, atMs: number): ScheduledEvent | undefined {
    const found = this.isArmed ? this.find(token) : undefined
    return found !== undefined && token.startsWith(KEY_PREFIX) && found.dueMs > atMs ? undefined : found
  }

  put(scheduled: ScheduledEvent): void {
    this.context.overlay.put(this.#bucket(), Buffer.from(scheduled.token, 'utf8'), encode(scheduled))
    if (scheduled.failure !== '') return
    this.context.overlay.put(this.#dueBucket(), dueSuffix(scheduled), EMPTY)
    this.count++
    this.onScheduled?.(scheduled.dueMs)
  }

  /** Removes and returns a prepared schedule. Returns undefined if the token is unknown, or was already published or cancelled. */
  remove(token: string): ScheduledEvent | undefined {
    const scheduled = this.find(token)
    this.#loaded.delete(token)
    if (scheduled === undefined) return undefined
    this.context.overlay.delete(this.#bucket(), Buffer.from(token, 'utf8'))
    this.context.overlay.delete(this.#dueBucket(), dueSuffix(scheduled))
    this.count--
    return scheduled
  }

  /** Removes a prepared schedule if it has failed. */
  removeFailed(token: string): void {
    if (this.isArmed && this.#findAny(token)?.failure)
      this.context.overlay.delete(this.#bucket(), Buffer.from(token, 'utf8'))
  }

  /**
   * Stores a schedule and removes the one that it replaces. Call `prepare` for the replaced schedule first. Returns false if `keepsEvent`
   * is set but the replaced schedule is no longer pending.
   */
  #replace({ token, replaces, dueMs, event }: ScheduleBody, keepsEvent: boolean, stamp?: string): boolean {
    const replaced = replaces === '' ? undefined : this.remove(replaces)
    const toStore = keepsEvent ? replaced : { event, stamp }
    if (toStore !== undefined) this.put({ ...toStore, token, dueMs, failure: '' })
    return toStore !== undefined
  }

  /** Replaces the event of a prepared schedule, whether it is pending or has failed. Returns false if there is no such schedule. */
  #update({ token: digest, replaces: token, event }: ScheduleBody, stamp?: string): boolean {
    const found = this.#findAny(token)
    if (!hasDigest(found, digest)) return false
    this.context.overlay.put(this.#bucket(), Buffer.from(token, 'utf8'), encode({ ...found, event, stamp }))
    return true
  }

  /** Changes the due time of a prepared schedule, if it is still due. */
  #postpone({ token: digest, replaces, dueMs }: ScheduleBody, atMs: number): boolean {
    if (!hasDigest(this.findDue(replaces, atMs), digest)) return false
    this.put({ ...this.remove(replaces)!, dueMs })
    return true
  }

  /** Reads a pending or failed schedule outside `apply`. */
  async get(token: string): Promise<ScheduledEvent | undefined> {
    const value = await this.context.overlay.get(this.#bucket(), Buffer.from(token, 'utf8'))
    return value ? decode(token, value) : undefined
  }

  fail(scheduled: ScheduledEvent, failure: string): void {
    this.remove(scheduled.token)
    this.put({ ...scheduled, failure })
  }

  /** Returns up to `limit` schedules that are due before `untilMs`, earliest first. */
  async due(untilMs: number, limit: number): Promise<{ readonly token: string; readonly dueMs: number }[]> {
    const range = { lt: encodeSortable(Math.max(0, untilMs)), limit }
    const items = await this.context.overlay.range(this.#dueBucket(), range)
    return items.map(item => ({ dueMs: decodeSortable(item.suffix), token: item.suffix.toString('utf8', 8) }))
  }

  /**
   * Returns the next few tokens after a cursor, which is a key suffix in hex. Without `prefix`, these are the pending schedules by due
   * time. With it, they are the pending and failed ones whose tokens start with it, by token.
   */
  async page(after: string, prefix?: string): Promise<{ token: string; cursor: string }[]> {
    const { overlay } = this.context
    const gte = after === '' ? Buffer.from(prefix ?? '') : Buffer.from(`${after}00`, 'hex')
    const end = prefix ? { lt: prefixEnd(Buffer.from(prefix)) } : {}
    const items = await (prefix === undefined
      ? overlay.range(this.#dueBucket(), { gte, limit: DUE_TIMES_PER_READ })
      : overlay.range(this.#bucket(), { gte, ...end, limit: EVENTS_PER_READ }))
    const start = prefix === undefined ? 8 : 0
    return items.map(({ suffix }) => ({
      token: suffix.toString('utf8', start),
      cursor: suffix.toString('hex')
    }))
  }

  #findAny(token: string): ScheduledEvent | undefined {
    const value = this.context.overlay.peek(this.#bucket(), Buffer.from(token, 'utf8'))
    return value === undefined ? this.#loaded.get(token) : value === null ? undefined : decode(token, value)
  }

  async #load(token: string): Promise<void> {
    this.#cache(token, await this.context.overlay.get(this.#bucket(), Buffer.from(token, 'utf8')))
  }

  #cache(token: string, value: Buffer | null | undefined): void {
    this.#loaded.clear()
    this.#loaded.set(token, value ? decode(token, value) : undefined)
  }

  #bucket(): Buffer {
    return bucketForContext(ScheduleKeyKind.schedule, this.context.keySpace)
  }

  #dueBucket(): Buffer {
    return bucketForContext(ScheduleKeyKind.due, this.context.keySpace)
  }
}

const EMPTY = Buffer.alloc(0)
/** Maximum length of the stored failure message, which may contain a long aggregate identifier. */
const FAILURE_CHARACTERS_MAX = 1000

function hasDigest(scheduled: ScheduledEvent | undefined, digest: string): scheduled is ScheduledEvent {
  return scheduled !== undefined && (digest === '' || digest === digestOf(scheduled.event))
}

export function dueSuffix(scheduled: ScheduledEvent): Buffer {
  return Buffer.concat([encodeSortable(Math.max(0, scheduled.dueMs)), Buffer.from(scheduled.token, 'utf8')])
}

/** Layout: `f64 dueMs, u16 length`, the failure message, the staged event. */
function encode(scheduled: ScheduledEvent): Buffer {
  const failure = Buffer.from(scheduled.failure.slice(0, FAILURE_CHARACTERS_MAX), 'utf8')
  const head = Buffer.allocUnsafe(10)
  head.writeDoubleBE(scheduled.dueMs, 0)
  head.writeUInt16BE(failure.length, 8)
  return Buffer.concat([head, failure, encodeStaged(scheduled)])
}

function decode(token: string, value: Buffer): ScheduledEvent {
  const end = 10 + value.readUInt16BE(8)
  return {
    token,
    dueMs: value.readDoubleBE(0),
    failure: value.toString('utf8', 10, end),
    ...decodeStaged(value.subarray(end))
  }
}
