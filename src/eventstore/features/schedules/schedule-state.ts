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
import { type EntryHeader, entryBody } from '../../core/entry.js'
import type { AppendResult, FeatureState, StateServices, Transaction } from '../../core/feature.js'
import { decodeScheduleBody, ScheduleEntry } from './schedule-entries.js'
import { ScheduleStore } from './schedule-store.js'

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
    if (kind === ScheduleEntry.schedule || kind === ScheduleEntry.move)
      return this.stored.prepare(decodeScheduleBody(body).replaces)
    if (kind === ScheduleEntry.cancel) return this.stored.prepare(body.toString())
    return this.#prepareFire(body.toString())
  }

  apply({ kind, storedAtMs }: EntryHeader, entry: CommittedEntry): unknown {
    const body = entryBody(entry.data)
    if (kind === ScheduleEntry.schedule || kind === ScheduleEntry.move) return this.#schedule(kind, body)
    if (kind === ScheduleEntry.cancel) return this.stored.remove(body.toString()) !== undefined
    return this.#fire(entry, storedAtMs, body.toString())
  }

  save(): number {
    return this.stored.count
  }

  #schedule(kind: number, body: Buffer): boolean {
    const schedule = decodeScheduleBody(body)
    const isStored = this.stored.replace(schedule, kind === ScheduleEntry.move)
    if (isStored) this.onScheduled?.(schedule.dueMs)
    return isStored
  }

  async #prepareFire(token: string): Promise<void> {
    await this.stored.prepare(token)
    const scheduled = this.stored.find(token)
    if (scheduled === undefined) return
    const head = scanStoredEvent(scheduled.event)
    if (head.isDomainEvent) await this.context.index.prepare([head.aggregateIdentifier])
  }

  /** A single entry both publishes the event and removes its schedule, so a crash cannot cause a duplicate. */
  #fire(entry: CommittedEntry, storedAtMs: number, token: string): ServerError | undefined {
    const scheduled = this.stored.find(token)
    if (scheduled === undefined) return undefined
    const event = withPublishTime(scheduled.event, storedAtMs)
    const isConverted = isClassic(event) && this.deps.aggregates.classicEnd !== undefined
    const frames = encodeEventFrames([isConverted ? encodeAggregateApiEvent(event) : event])
    const result = this.deps.aggregates.append(entry, { storedAtMs, frames, scan: scanFrames(frames, 1) })
    if (result instanceof ServerError) {
      this.stored.fail(scheduled, result.message)
      return result
    }
    this.stored.remove(token)
    return undefined
  }
}
