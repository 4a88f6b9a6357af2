import {
  checkEvents,
  checkMessage,
  DCB_EVENT_SHAPE,
  FieldReader,
  ServerError,
  scanEvent
} from '../../../wire/index.js'
import { checkAggregate, checkSize } from '../../core/append/append-limits.js'
import { storePositioned, storeWithoutTags } from '../../core/append/stored-event.js'
import { encodeEntry } from '../../core/entry.js'
import { defineFeature, type StoreCore } from '../../core/feature.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import { throwIfRefused } from '../../core/storage-error.js'
import { encodeScheduleBody, encodeTokenBody, type ScheduleBody, ScheduleEntry } from './schedule-entries.js'
import { recoverSchedules } from './schedule-recovery.js'
import { ScheduleState, type ScheduleStateNeeds } from './schedule-state.js'
import { ScheduleKey } from './schedule-store.js'
import { Scheduler } from './scheduler.js'

/** Schedule tokens are never longer. A longer one is treated like any unknown token, which is no error. */
const TOKEN_CHARACTERS_MAX = 255

export interface ScheduleNeeds {
  readonly dcb: { readonly isActive: boolean; requireActive(): void }
}

/** The operations of the services EventScheduler and DcbEventScheduler. */
export class ScheduleCalls {
  constructor(
    private readonly store: Pick<StoreCore, 'options' | 'limits' | 'stats' | 'header' | 'propose'>,
    private readonly state: LiveState<ScheduleState>,
    private readonly needs: ScheduleNeeds
  ) {}

  /** The number of events that wait to be published. */
  get count(): number {
    return this.state.current.stored.count
  }

  /** Lists the first `limit` waiting events that this node knows, soonest first. */
  upcoming(limit: number): Promise<{ readonly token: string; readonly dueMs: number }[]> {
    return this.state.read(({ stored }) => stored.due(Number.MAX_SAFE_INTEGER, limit))
  }

  /** EventScheduler.ScheduleEvent and RescheduleEvent; returns the token of the new entry. */
  async schedule(dueMs: number, event: Buffer, replaces = ''): Promise<string> {
    const { isDomainEvent, aggregateIdentifier, sequenceNumber } = scanEvent(event)
    checkEvents([event])
    throwIfRefused(checkSize(1, event.length, this.store.limits))
    if (isDomainEvent) throwIfRefused(checkAggregate(aggregateIdentifier, sequenceNumber))
    const stored = this.needs.dcb.isActive ? storePositioned(event) : event
    return this.#put(ScheduleEntry.schedule, { replaces, dueMs, event: stored })
  }

  /** The same for DcbEventScheduler, with an `Event` of dcb.proto. It is published without tags. */
  async scheduleTagless(dueMs: number, event: Buffer, replaces = ''): Promise<string> {
    this.needs.dcb.requireActive()
    checkMessage(new FieldReader(event), DCB_EVENT_SHAPE)
    throwIfRefused(checkSize(1, event.length, this.store.limits))
    return this.#put(ScheduleEntry.schedule, { replaces, dueMs, event: storeWithoutTags(event) })
  }

  /** DcbEventScheduler.RescheduleEvent without an event. Fails with AXONIQ-2610 when no event waits under the token. */
  async move(dueMs: number, replaces: string): Promise<string> {
    this.needs.dcb.requireActive()
    return this.#put(ScheduleEntry.move, { replaces, dueMs, event: Buffer.alloc(0) })
  }

  /** EventScheduler.CancelScheduledEvent: an unknown token is no error. */
  async cancel(token: string): Promise<void> {
    await this.#propose(ScheduleEntry.cancel, encodeTokenBody(token))
  }

  /** Publishes a due event now. Resolves with the reason when it can never be published. */
  async fire(token: string): Promise<ServerError | undefined> {
    const result = await this.#propose(ScheduleEntry.fire, encodeTokenBody(token))
    if (result instanceof ServerError) return result
    this.store.stats.appends.rate.mark()
    return undefined
  }

  async #put(kind: number, schedule: Omit<ScheduleBody, 'token'>): Promise<string> {
    const token = this.store.options.randomId()
    const replaces = schedule.replaces.length > TOKEN_CHARACTERS_MAX ? '' : schedule.replaces
    if ((await this.#propose(kind, ...encodeScheduleBody({ ...schedule, token, replaces }))) !== false)
      return token
    throw new ServerError(
      'AXONIQ-2610',
      `No event waits under the token "${replaces}": it was published, cancelled or moved. Schedule it anew`
    )
  }

  #propose(kind: number, ...body: Buffer[]): Promise<unknown> {
    return this.store.propose(encodeEntry(this.store.header(kind), ...body))
  }
}

/** Events that are published at a later time. A checkpoint saves how many are waiting. */
export const scheduleFeature = defineFeature({
  name: 'schedules',
  entryKinds: ScheduleEntry,
  keyKinds: ScheduleKey,
  eventKeyKinds: [ScheduleKey.schedule],
  initial: 0,
  open: (context, count: number, needs: ScheduleStateNeeds) => new ScheduleState(context, count, needs),
  serve: (store, state, needs: ScheduleNeeds) => new ScheduleCalls(store, state, needs),
  lead: ({ store, state, api }) => new Scheduler(store, state, token => api.fire(token)),
  recover: recoverSchedules
})
