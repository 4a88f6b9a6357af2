import { SchedulerMode } from '../../../wire/generated/schedules.js'
import type { EntryHeader } from '../../core/entry.js'
import type { RecoveryInput } from '../../core/feature.js'
import { decodeStaged, encodeStaged, type StagedEvent } from '../../core/staged-events.js'
import { relativeKey } from '../../core/state/key-values.js'
import { bucketForContext, decodeSortable, encodeSortable, prefixEnd } from '../../core/state/keys.js'
import type { StateCut } from '../../core/state-cut.js'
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
  /** When the event was last scheduled or moved, in milliseconds since the epoch. Absent if that was before `SCHEDULE_FEATURE_VERSION`. */
  readonly scheduledAtMs?: number | undefined
}

/** The number of pending schedules. An armed context saves only that. */
export type SavedSchedules = number | SchedulerSummary

interface SchedulerSummary {
  readonly count: number
  readonly mode: SchedulerMode
  readonly isDisarmedCopy?: boolean
}

/** Returns the long form of a saved value. */
export function expandSaved(saved: SavedSchedules = 0): SchedulerSummary {
  return typeof saved === 'number' ? { count: saved, mode: SchedulerMode.ARMED } : saved
}

function toSaved({ count, mode, isDisarmedCopy }: SchedulerSummary): SavedSchedules {
  if (isDisarmedCopy) return { count, mode, isDisarmedCopy }
  return mode === SchedulerMode.ARMED ? count : { count, mode }
}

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
  /** Whether the leader must publish nothing. `apply` ignores this, because a restored copy may still have to replay its source's log. */
  isDisarmedCopy: boolean
  /** Called when an event will be due at `dueMs`, regardless of which node received the request. */
  onScheduled: ((dueMs: number) => void) | undefined
  readonly #loaded = new Map<string, ScheduledEvent | undefined>()

  constructor(
    private readonly context: Pick<RecoveryInput, 'overlay' | 'keySpace' | 'options'>,
    saved: SavedSchedules
  ) {
    const { count, mode, isDisarmedCopy = false } = expandSaved(saved)
    this.count = count
    this.mode = mode
    this.isDisarmedCopy = isDisarmedCopy
  }

  get isArmed(): boolean {
    return this.mode === SchedulerMode.ARMED
  }

  get isPublishing(): boolean {
    return this.isArmed && !this.isDisarmedCopy
  }

  save(): SavedSchedules {
    return toSaved(this)
  }

  /** Applies a prepared entry that publishes nothing. Returns false if the schedule that it needs is gone. */
  change({ kind, storedAtMs }: EntryHeader, body: Buffer, stamp?: string): boolean | typeof WRONG_MODE {
    if (kind === ScheduleEntry.setMode) {
      this.mode = body[0]!
      if (body.toString('utf8', 1) === this.context.options.name) this.isDisarmedCopy = false
      this.onScheduled?.(0)
      return true
    }
    if (kind === ScheduleEntry.update) return this.#update(decodeScheduleBody(body), stamp)
    if (kind === ScheduleEntry.postpone) return this.#postpone(decodeScheduleBody(body), storedAtMs)
    // Applications change only an armed context, and imports only one that is not.
    if (this.isArmed === (kind === ScheduleEntry.import)) return WRONG_MODE
    if (kind === ScheduleEntry.cancel) return this.remove(body.toString()) !== undefined
    const schedule = decodeScheduleBody(body)
    // Stamps and times need the same feature version.
    const origin = { stamp, scheduledAtMs: stamp === undefined ? undefined : storedAtMs }
    if (schedule.token !== '') return this.#replace(schedule, kind === ScheduleEntry.move, origin)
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
  #replace(
    { token, replaces, dueMs, event }: ScheduleBody,
    keepsEvent: boolean,
    { stamp, scheduledAtMs }: Pick<ScheduledEvent, 'stamp' | 'scheduledAtMs'>
  ): boolean {
    const replaced = replaces === '' ? undefined : this.remove(replaces)
    const toStore = keepsEvent ? replaced : { event, stamp }
    if (toStore !== undefined) this.put({ ...toStore, token, dueMs, scheduledAtMs, failure: '' })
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

/** Carries the mode, and the pending and failed events, except for those that are known to have been scheduled after the cut. */
export async function cutSchedules(cut: StateCut, saved: SavedSchedules): Promise<SavedSchedules> {
  let count = 0
  for await (const [key, value] of cut.items(ScheduleKeyKind.schedule)) {
    const scheduled = decode(key.toString('utf8', 1), value)
    if ((scheduled.scheduledAtMs ?? 0) > cut.untilMs) continue
    await cut.put(key, value)
    if (scheduled.failure !== '') continue
    await cut.put(relativeKey(ScheduleKeyKind.due, dueSuffix(scheduled)), EMPTY)
    count++
  }
  return toSaved({ ...expandSaved(saved), count })
}

const EMPTY = Buffer.alloc(0)
/** The bit in the length of the failure message that announces `scheduledAtMs`. */
const HAS_TIME = 0x8000
/** Maximum length of the stored failure message, which may contain a long aggregate identifier. */
const FAILURE_CHARACTERS_MAX = 1000

function hasDigest(scheduled: ScheduledEvent | undefined, digest: string): scheduled is ScheduledEvent {
  return scheduled !== undefined && (digest === '' || digest === digestOf(scheduled.event))
}

export function dueSuffix(scheduled: ScheduledEvent): Buffer {
  return Buffer.concat([encodeSortable(Math.max(0, scheduled.dueMs)), Buffer.from(scheduled.token, 'utf8')])
}

/** Layout: `f64 dueMs, u16 length`, an optional `u64 scheduledAtMs`, the failure message, the staged event. */
function encode(scheduled: ScheduledEvent): Buffer {
  const failure = Buffer.from(scheduled.failure.slice(0, FAILURE_CHARACTERS_MAX), 'utf8')
  const head = Buffer.allocUnsafe(10)
  head.writeDoubleBE(scheduled.dueMs, 0)
  const time = scheduled.scheduledAtMs === undefined ? EMPTY : encodeSortable(scheduled.scheduledAtMs)
  head.writeUInt16BE(failure.length | (time === EMPTY ? 0 : HAS_TIME), 8)
  return Buffer.concat([head, time, failure, encodeStaged(scheduled)])
}

function decode(token: string, value: Buffer): ScheduledEvent {
  const hasTime = value.readUInt16BE(8) >= HAS_TIME
  const start = hasTime ? 18 : 10
  const end = start + (value.readUInt16BE(8) & ~HAS_TIME)
  return {
    token,
    dueMs: value.readDoubleBE(0),
    ...(hasTime && { scheduledAtMs: decodeSortable(value, 10) }),
    failure: value.toString('utf8', start, end),
    ...decodeStaged(value.subarray(end))
  }
}
