import type { StateServices } from '../../core/feature.js'
import { bucketForContext, decodeSortable, encodeSortable } from '../../core/state/keys.js'
import type { ScheduleBody } from './schedule-entries.js'

/** The state store key kinds of the schedule feature. */
export const ScheduleKeyKind = {
  /** Suffix: schedule token. Value: the scheduled event. */
  schedule: 0x54,
  /** Suffix: due time and schedule token. No value. */
  due: 0x44
} as const

export interface ScheduledEvent {
  readonly token: string
  readonly dueMs: number
  readonly event: Buffer
  /** Why publishing failed permanently, or an empty string. A failed schedule is retained for the operator and never retried. */
  readonly failure: string
}

/** Stores scheduled events. `prepare` loads the data that a log entry needs, so that `apply` never waits. */
export class ScheduleStore {
  readonly #loaded = new Map<string, ScheduledEvent | undefined>()

  constructor(
    private readonly context: Pick<StateServices, 'overlay' | 'keySpace'>,
    /** Number of events waiting to be published. */
    public count: number
  ) {}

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
    const value = this.context.overlay.peek(this.#bucket(), Buffer.from(token, 'utf8'))
    const found =
      value === undefined ? this.#loaded.get(token) : value === null ? undefined : decode(token, value)
    return found?.failure === '' ? found : undefined
  }

  put(scheduled: ScheduledEvent): void {
    this.context.overlay.put(this.#bucket(), Buffer.from(scheduled.token, 'utf8'), encode(scheduled))
    if (scheduled.failure !== '') return
    this.context.overlay.put(this.#dueBucket(), dueSuffix(scheduled), EMPTY)
    this.count++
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

  /**
   * Stores a schedule and removes the one that it replaces. Call `prepare` for the replaced schedule first. Returns false if `keepsEvent`
   * is set but the replaced schedule is no longer pending.
   */
  replace({ token, replaces, dueMs, event }: ScheduleBody, keepsEvent: boolean): boolean {
    const replaced = replaces === '' ? undefined : this.remove(replaces)
    const toStore = keepsEvent ? replaced?.event : event
    if (toStore !== undefined) this.put({ token, dueMs, event: toStore, failure: '' })
    return toStore !== undefined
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

function dueSuffix(scheduled: ScheduledEvent): Buffer {
  return Buffer.concat([encodeSortable(Math.max(0, scheduled.dueMs)), Buffer.from(scheduled.token, 'utf8')])
}

/** Layout: `f64 dueMs, u16 length`, the failure message, the event. */
function encode(scheduled: ScheduledEvent): Buffer {
  const failure = Buffer.from(scheduled.failure.slice(0, FAILURE_CHARACTERS_MAX), 'utf8')
  const head = Buffer.allocUnsafe(10)
  head.writeDoubleBE(scheduled.dueMs, 0)
  head.writeUInt16BE(failure.length, 8)
  return Buffer.concat([head, failure, scheduled.event])
}

function decode(token: string, value: Buffer): ScheduledEvent {
  const end = 10 + value.readUInt16BE(8)
  return {
    token,
    dueMs: value.readDoubleBE(0),
    failure: value.toString('utf8', 10, end),
    event: value.subarray(end)
  }
}
