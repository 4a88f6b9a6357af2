import type { CommittedEntry } from '../../../consensus/index.js'
import { encodeEventFrames } from '../../../storage/index.js'
import { SchedulerMode } from '../../../wire/generated/schedules.js'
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
import { currentStamp, pendingPlugins } from '../../core/staged-events.js'
import {
  decodeScheduleBody,
  digestOf,
  SCHEDULE_FEATURE_VERSION,
  ScheduleEntry,
  subjectOf
} from './schedule-entries.js'
import { type SavedSchedules, type ScheduledEvent, ScheduleStore } from './schedule-store.js'

export interface ScheduleStateDeps {
  /** Scheduled events are subject to the same sequence number checks as any other append. */
  readonly aggregates: {
    readonly classicEnd: number | undefined
    append(entry: CommittedEntry, transaction: Transaction): AppendResult | ServerError
  }
}

/** Applies the entries that schedule, cancel and publish events. */
export class ScheduleState implements FeatureState<SavedSchedules> {
  readonly stored: ScheduleStore

  constructor(
    private readonly context: StateServices,
    saved: SavedSchedules,
    private readonly deps: ScheduleStateDeps
  ) {
    this.stored = new ScheduleStore(context, saved)
  }

  prepare({ kind }: EntryHeader, data: Buffer): Promise<void> | undefined {
    const token = subjectOf(kind, entryBody(data))
    const isPublication = kind === ScheduleEntry.fire || kind === ScheduleEntry.publish
    return isPublication ? this.#prepareFire(token) : this.stored.prepare(token)
  }

  apply(header: EntryHeader, entry: CommittedEntry): unknown {
    const { kind, storedAtMs, epoch } = header
    const body = entryBody(entry.data)
    if (kind === ScheduleEntry.publish) {
      const { token: digest, replaces, event } = decodeScheduleBody(body)
      const scheduled = digest === '' ? this.stored.find(replaces) : this.stored.findDue(replaces, storedAtMs)
      if (scheduled === undefined) return undefined
      if (digest !== '' && digest !== digestOf(scheduled.event)) return FENCED_OFF
      return this.#fire(entry, storedAtMs, { ...scheduled, event, stamp: currentStamp(this.context) })
    }
    if (kind === ScheduleEntry.cancel && this.context.featureVersion >= SCHEDULE_FEATURE_VERSION)
      this.stored.removeFailed(body.toString())
    if (kind !== ScheduleEntry.fire) return this.stored.change(header, body, currentStamp(this.context))
    const scheduled = this.stored.findDue(body.toString(), storedAtMs)
    if (scheduled === undefined) return undefined
    // A plugin may have been activated since the leader proposed the entry.
    if (epoch !== ANY_EPOCH && pendingPlugins(scheduled, this.context).length > 0) return FENCED_OFF
    return this.#fire(entry, storedAtMs, scheduled)
  }

  /** Lets the context act on its own. Call it during `apply`. */
  arm(): void {
    this.stored.isDisarmedCopy = false
    this.stored.mode = SchedulerMode.ARMED
    this.stored.onScheduled?.(0)
  }

  /** Turns the context into a disarmed copy. The mode also stops the publications that have been proposed. Call it during `apply`. */
  disarm(): void {
    this.stored.isDisarmedCopy = true
    if (this.stored.isArmed) this.stored.mode = SchedulerMode.DISARMED
  }

  save(): SavedSchedules {
    return this.stored.save()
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
