import { messageSchema, ServerError, scanEvent, validateMessage } from '../../../wire/index.js'
import {
  checkAggregate,
  checkTransactionSize,
  validateClassicEvent
} from '../../core/append/append-limits.js'
import { encodeAggregateApiEvent, encodeWithEmptyTags } from '../../core/append/stored-event.js'
import { encodeEntry } from '../../core/entry.js'
import { type ApiServices, defineFeature, throwIfServerError } from '../../core/feature.js'
import { pluginsChangedError } from '../../core/interceptor-fence.js'
import { interceptStaged, pendingPlugins, STAMP_FEATURE_VERSION } from '../../core/staged-events.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import { recoverSchedules } from './schedule-recovery.js'
import {
  digestOf,
  encodeScheduleBody,
  type ScheduleBody,
  type ScheduledEvent,
  ScheduleEntry,
  ScheduleKeyKind,
  ScheduleState,
  type ScheduleStateDeps
} from './schedule-state.js'
import { SchedulePublisher } from './scheduler.js'

/** Maximum length of a schedule token. A longer token is treated as unknown, and an unknown token is not an error. */
const TOKEN_CHARACTERS_MAX = 255
const UPDATE_FEATURE_VERSION = 7
/** Small, because any event may be large. */
const PAGE_SIZE = 8
/** How long an event is postponed if a hook has failed on it. */
const HOOK_RETRY_MS = 10_000
/** How long an event is postponed if a hook has refused it. That takes an operator to resolve. */
export const REFUSAL_RETRY_MS = 300_000
const DCB_EVENT = messageSchema('event.dcb.Event')

export interface ScheduleDeps {
  readonly dcb: { readonly isActive: boolean; requireActive(): void }
}

/** Implements the RPCs of the EventScheduler and DcbEventScheduler services. */
export class ScheduleApi {
  /** The last schedule that this node has postponed because a plugin refused its event. `atMs` is wall-clock time. */
  lastRefusal: { readonly token: string; readonly atMs: number } | undefined
  #upgraded: Promise<void> | undefined
  /** Wall-clock time that differs for each postponed event, so that those events keep their order. */
  #postponedAtMs = 0

  constructor(
    private readonly store: ApiServices,
    private readonly state: LiveState<ScheduleState>,
    private readonly deps: ScheduleDeps
  ) {}

  /** Number of events waiting to be published. */
  get count(): number {
    return this.state.current.stored.count
  }

  /** Schedules an event and returns its schedule token (EventScheduler.ScheduleEvent and RescheduleEvent). */
  async schedule(dueMs: number, event: Buffer, replaces = '', interceptedBy?: string): Promise<string> {
    validateClassicEvent(event)
    const { isDomainEvent, aggregateIdentifier, sequenceNumber } = scanEvent(event)
    throwIfServerError(checkTransactionSize(1, event.length, this.store.limits))
    if (isDomainEvent) throwIfServerError(checkAggregate(aggregateIdentifier, sequenceNumber))
    const stored = this.deps.dcb.isActive ? encodeAggregateApiEvent(event) : event
    return this.#put(ScheduleEntry.schedule, { replaces, dueMs, event: stored }, interceptedBy)
  }

  /** Like `schedule`, but for DcbEventScheduler: takes a dcb.proto `Event`, which is published without tags. */
  async scheduleDcbEvent(
    dueMs: number,
    event: Buffer,
    replaces = '',
    interceptedBy?: string
  ): Promise<string> {
    this.deps.dcb.requireActive()
    validateMessage(event, DCB_EVENT)
    throwIfServerError(checkTransactionSize(1, event.length, this.store.limits))
    return this.#put(
      ScheduleEntry.schedule,
      { replaces, dueMs, event: encodeWithEmptyTags(event) },
      interceptedBy
    )
  }

  /**
   * Changes the due time of a schedule and returns its new token (DcbEventScheduler.RescheduleEvent without an event). Rejects with
   * AXONIQ-2610 if no schedule with the token `replaces` is pending.
   */
  async move(dueMs: number, replaces: string): Promise<string> {
    this.deps.dcb.requireActive()
    return this.#put(ScheduleEntry.move, { replaces, dueMs, event: Buffer.alloc(0) })
  }

  /**
   * Replaces the event of a pending or failed schedule, which keeps its token and due time. `event` is in stored form. Resolves with false
   * if the schedule has been published, cancelled or rescheduled. Rejects with AXONIQ-2311 until all members support this.
   */
  async update(token: string, event: Buffer, interceptedBy?: string): Promise<boolean> {
    if (token.length > TOKEN_CHARACTERS_MAX) return false
    await this.store.requireFeatureVersion(UPDATE_FEATURE_VERSION, 'Changing a scheduled event')
    const body = encodeScheduleBody({ token: '', replaces: token, dueMs: 0, event })
    return (await this.#propose(ScheduleEntry.update, body, interceptedBy)) === true
  }

  /** Yields the pending and the failed schedules, without a read barrier. */
  async *all(): AsyncGenerator<ScheduledEvent> {
    const pageAfter = (token: string) => this.state.read(({ stored }) => stored.page(token, PAGE_SIZE))
    for (let page = await pageAfter(''); page.length > 0; page = await pageAfter(page.at(-1)!.token))
      yield* page
  }

  /** Cancels a schedule (EventScheduler.CancelScheduledEvent). An unknown token is ignored. */
  async cancel(token: string): Promise<void> {
    if (token.length <= TOKEN_CHARACTERS_MAX) await this.#propose(ScheduleEntry.cancel, [Buffer.from(token)])
  }

  /**
   * Publishes due events in order. For each, returns an error if it can never be published. Retrying never publishes an event twice. Rejects
   * with AXONIQ-1400 if the plugins change meanwhile, or cannot run on this node.
   */
  async fire(tokens: readonly string[]): Promise<(ServerError | undefined)[]> {
    const { key } = this.store.fence
    if (key !== '') {
      // A node that has just been upgraded publishes overdue events at once. Wait for it to adopt stamps, but not for a rolling upgrade.
      this.#upgraded ??= this.store.requireFeatureVersion(STAMP_FEATURE_VERSION, 'Stamps').catch(() => {})
      await this.#upgraded
    }
    const proposals = await Promise.all(tokens.map(token => this.#preparePublication(token, key)))
    if (this.store.fence.key !== key) throw pluginsChangedError(this.store.name)
    // Propose the entries without waiting for each, so that they share fsyncs.
    return Promise.all(proposals.map(propose => propose()))
  }

  /** Lets the plugins intercept a due event if it has not passed them yet. Returns the function that proposes the outcome. */
  async #preparePublication(token: string, key: string): Promise<() => Promise<ServerError | undefined>> {
    const scheduled = key === '' ? undefined : await this.state.read(({ stored }) => stored.get(token))
    if (scheduled === undefined || pendingPlugins(scheduled, this.store).length === 0)
      return () => this.#publish(ScheduleEntry.fire, [Buffer.from(token)])
    try {
      const event = await interceptStaged(this.store, 'scheduled', scheduled)
      const body = encodeScheduleBody({ token: digestOf(scheduled.event), replaces: token, dueMs: 0, event })
      return () => this.#publish(ScheduleEntry.publish, body, key)
    } catch (error) {
      if (!(error instanceof ServerError) || error.code === 'AXONIQ-1400') throw error
      return () => this.#postpone(token, error, key)
    }
  }

  async #publish(kind: number, body: readonly Buffer[], key?: string): Promise<ServerError | undefined> {
    const result = await this.#propose(kind, body, key)
    if (result instanceof ServerError) return result
    this.store.stats.appends.rate.mark()
    return undefined
  }

  /** The event must not hold up the others. Nor is a refusal final, because the client that could react to it has long been acknowledged. */
  async #postpone(token: string, error: ServerError, key: string): Promise<undefined> {
    const { clock, log } = this.store.options
    const isRefused = error.code === 'AXONIQ-3004'
    this.#postponedAtMs = Math.max(clock.now(), this.#postponedAtMs + 1)
    const dueMs = this.#postponedAtMs + (isRefused ? REFUSAL_RETRY_MS : HOOK_RETRY_MS)
    const body = encodeScheduleBody({ token: '', replaces: token, dueMs, event: Buffer.alloc(0) })
    await this.#propose(ScheduleEntry.postpone, body, key)
    if (isRefused) this.lastRefusal = { token, atMs: clock.now() }
    log.warn(
      { context: this.store.name, token, reason: error.message },
      'postponed a scheduled event because the plugins did not accept it'
    )
  }

  /** Not `async`, because a suspended function would keep its copy of the event until the entry is applied. */
  #put(kind: number, schedule: Omit<ScheduleBody, 'token'>, interceptedBy?: string): Promise<string> {
    const token = this.store.options.randomId()
    const replaces = schedule.replaces.length > TOKEN_CHARACTERS_MAX ? '' : schedule.replaces
    return this.#propose(kind, encodeScheduleBody({ ...schedule, token, replaces }), interceptedBy).then(
      isStored => {
        if (isStored !== false) return token
        throw new ServerError(
          'AXONIQ-2610',
          `No scheduled event is pending for the token "${replaces}": it was published, cancelled or rescheduled. Schedule the event again`
        )
      }
    )
  }

  #propose(kind: number, body: readonly Buffer[], interceptedBy?: string): Promise<unknown> {
    // Publishing only moves an event that the quota has already admitted.
    const rule = kind === ScheduleEntry.schedule ? 'limited' : 'exempt'
    return this.store.propose(encodeEntry(this.store.header(kind, interceptedBy), ...body), rule)
  }
}

/** Publishes events at a scheduled time. Its checkpoint value is the number of pending schedules. */
export const scheduleFeature = defineFeature({
  name: 'schedules',
  entryKinds: ScheduleEntry,
  interceptedKinds: [
    ScheduleEntry.schedule,
    ScheduleEntry.update,
    ScheduleEntry.publish,
    ScheduleEntry.postpone
  ],
  keyKinds: ScheduleKeyKind,
  eventKeyKinds: [ScheduleKeyKind.schedule],
  featureVersion: UPDATE_FEATURE_VERSION,
  initial: 0,
  open: (context, count: number, deps: ScheduleStateDeps) => new ScheduleState(context, count, deps),
  serve: (store, state, deps: ScheduleDeps) => new ScheduleApi(store, state, deps),
  lead: ({ store, state, api }) => new SchedulePublisher(store, state, tokens => api.fire(tokens)),
  recover: recoverSchedules
})
