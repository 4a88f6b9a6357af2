import { createHash } from 'node:crypto'
import type { CommittedEntry } from '../../../consensus/index.js'
import { encodeEventFrames } from '../../../storage/index.js'
import { ServerError } from '../../../wire/index.js'
import {
  encodeAggregateApiEvent,
  isClassic,
  scanStoredEvent,
  withPublishTime
} from '../../core/append/stored-event.js'
import { scanFrames } from '../../core/append/transaction-scan.js'
import { ANY_EPOCH, type EntryHeader, entryBody } from '../../core/entry.js'
import type { AppendResult, FeatureState, StateServices, Transaction } from '../../core/feature.js'
import { FENCED_OFF } from '../../core/interceptor-fence.js'
import {
  currentStamp,
  decodeStaged,
  encodeStaged,
  pendingPlugins,
  type StagedEvent
} from '../../core/staged-events.js'
import { bucketForContext, decodeSortable, encodeSortable } from '../../core/state/keys.js'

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
  postpone: 17
} as const

export interface ScheduleBody {
  readonly token: string
  /** Token of the schedule that this one replaces, or an empty string. */
  readonly replaces: string
  readonly dueMs: number
  readonly event: Buffer
}

/** Encodes the body of an entry other than `cancel` and `fire`: `token` and `replaces` (each with a `u16` length), `f64 dueMs`, and the event. */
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

export interface ScheduleStateDeps {
  /** Scheduled events are subject to the same sequence number checks as any other append. */
  readonly aggregates: {
    readonly classicEnd: number | undefined
    append(entry: CommittedEntry, transaction: Transaction): AppendResult | ServerError
  }
}

/** Applies the entries that schedule, cancel and publish events. */
export class ScheduleState implements FeatureState<number> {
  readonly stored: ScheduleStore
  /** Called when an event has been scheduled, regardless of which node received the request. */
  onScheduled: ((dueMs: number) => void) | undefined

  constructor(
    private readonly context: StateServices,
    count: number,
    private readonly deps: ScheduleStateDeps
  ) {
    this.stored = new ScheduleStore(context, count)
  }

  prepare({ kind }: EntryHeader, data: Buffer): Promise<void> | undefined {
    const body = entryBody(data)
    if (kind === ScheduleEntry.fire) return this.#prepareFire(body.toString())
    if (kind === ScheduleEntry.publish) return this.#prepareFire(decodeScheduleBody(body).replaces)
    return this.stored.prepare(
      kind === ScheduleEntry.cancel ? body.toString() : decodeScheduleBody(body).replaces
    )
  }

  apply({ kind, storedAtMs, epoch }: EntryHeader, entry: CommittedEntry): unknown {
    const body = entryBody(entry.data)
    if (kind === ScheduleEntry.schedule || kind === ScheduleEntry.move) return this.#schedule(kind, body)
    if (kind === ScheduleEntry.update)
      return this.stored.update(decodeScheduleBody(body), currentStamp(this.context))
    if (kind === ScheduleEntry.postpone) return this.#postpone(decodeScheduleBody(body))
    if (kind === ScheduleEntry.cancel) return this.stored.remove(body.toString()) !== undefined
    if (kind === ScheduleEntry.publish) {
      const { token: digest, replaces, event } = decodeScheduleBody(body)
      const scheduled = this.stored.find(replaces)
      if (scheduled === undefined) return undefined
      if (digest !== '' && digest !== digestOf(scheduled.event)) return FENCED_OFF
      return this.#fire(entry, storedAtMs, { ...scheduled, event, stamp: currentStamp(this.context) })
    }
    const scheduled = this.stored.find(body.toString())
    if (scheduled === undefined) return undefined
    // A plugin may have been activated since the leader proposed the entry.
    if (epoch !== ANY_EPOCH && pendingPlugins(scheduled, this.context).length > 0) return FENCED_OFF
    return this.#fire(entry, storedAtMs, scheduled)
  }

  save(): number {
    return this.stored.count
  }

  #schedule(kind: number, body: Buffer): boolean {
    const schedule = decodeScheduleBody(body)
    const isStored = this.stored.replace(schedule, kind === ScheduleEntry.move, currentStamp(this.context))
    if (isStored) this.onScheduled?.(schedule.dueMs)
    return isStored
  }

  #postpone(body: ScheduleBody): void {
    this.stored.postpone(body)
    this.onScheduled?.(body.dueMs)
  }

  async #prepareFire(token: string): Promise<void> {
    await this.stored.prepare(token)
    const scheduled = this.stored.find(token)
    if (scheduled === undefined) return
    const head = scanStoredEvent(scheduled.event)
    if (head.isDomainEvent) await this.context.index.prepare([head.aggregateIdentifier])
  }

  /** A single entry both publishes the event and removes its schedule, so a crash cannot cause a duplicate. */
  #fire(entry: CommittedEntry, storedAtMs: number, scheduled: ScheduledEvent): ServerError | undefined {
    const event = withPublishTime(scheduled.event, storedAtMs)
    const isConverted = isClassic(event) && this.deps.aggregates.classicEnd !== undefined
    const frames = encodeEventFrames([isConverted ? encodeAggregateApiEvent(event) : event])
    const result = this.deps.aggregates.append(entry, { storedAtMs, frames, scan: scanFrames(frames, 1) })
    if (result instanceof ServerError) {
      this.stored.fail(scheduled, result.message)
      return result
    }
    this.stored.remove(scheduled.token)
    return undefined
  }
}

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
    const found = this.#findAny(token)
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
  replace({ token, replaces, dueMs, event }: ScheduleBody, keepsEvent: boolean, stamp?: string): boolean {
    const replaced = replaces === '' ? undefined : this.remove(replaces)
    const toStore = keepsEvent ? replaced : { event, stamp }
    if (toStore !== undefined) this.put({ ...toStore, token, dueMs, failure: '' })
    return toStore !== undefined
  }

  /** Replaces the event of a prepared schedule, whether it is pending or has failed. Returns false if there is no such schedule. */
  update({ replaces: token, event }: ScheduleBody, stamp?: string): boolean {
    const found = this.#findAny(token)
    if (found !== undefined)
      this.context.overlay.put(this.#bucket(), Buffer.from(token, 'utf8'), encode({ ...found, event, stamp }))
    return found !== undefined
  }

  /** Changes the due time of a prepared schedule, if it is still pending. */
  postpone({ replaces, dueMs }: ScheduleBody): void {
    const scheduled = this.remove(replaces)
    if (scheduled !== undefined) this.put({ ...scheduled, dueMs })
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

  /** Returns up to `limit` pending or failed schedules whose tokens sort after `after`, in that order. */
  async page(after: string, limit: number): Promise<ScheduledEvent[]> {
    const items = await this.context.overlay.range(this.#bucket(), { gte: Buffer.from(`${after}\0`), limit })
    return items.map(({ suffix, value }) => decode(suffix.toString(), value))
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

function dueSuffix(scheduled: ScheduledEvent): Buffer {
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
