import type { SchedulerMode } from '../../../wire/generated/schedules.js'
import { FieldReader, GrpcStatus, ServerError, scanEvent, TaggedTag } from '../../../wire/index.js'
import {
  checkAggregate,
  checkTransactionSize,
  validateClassicEvent
} from '../../core/append/append-limits.js'
import { encodeAggregateApiEvent, encodeTaggedEvent, isTagged } from '../../core/append/stored-event.js'
import { encodeEntry } from '../../core/entry.js'
import { type ApiServices, defineFeature, throwIfServerError } from '../../core/feature.js'
import { pluginsChangedError } from '../../core/interceptor-fence.js'
import { interceptStaged, pendingPlugins, STAMP_FEATURE_VERSION } from '../../core/staged-events.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import type { PortableCheckpoint } from '../../core/state-schema.js'
import {
  digestOf,
  encodeScheduleBody,
  KEY_PREFIX,
  redactToken,
  SCHEDULE_FEATURE_VERSION,
  type ScheduleBody,
  ScheduleEntry
} from './schedule-entries.js'
import { recoverSchedules } from './schedule-recovery.js'
import { ScheduleState, type ScheduleStateDeps } from './schedule-state.js'
import {
  cutSchedules,
  dueSuffix,
  expandSaved,
  type SavedSchedules,
  type ScheduledEvent,
  ScheduleKeyKind,
  WRONG_MODE
} from './schedule-store.js'
import { type ScheduleClock, SchedulePublisher } from './scheduler.js'

/** Maximum length of a schedule token. A longer token is treated as unknown, and an unknown token is not an error. */
const TOKEN_CHARACTERS_MAX = 255
const KEY_CHARACTERS_MAX = 250
/** How long an event is postponed if a hook has failed on it. */
const HOOK_RETRY_MS = 10_000
/** How long an event is postponed if a hook has refused it. That takes an operator to resolve. */
export const REFUSAL_RETRY_MS = 300_000
const EMPTY = Buffer.alloc(0)

export interface ScheduleDeps {
  readonly dcb: { readonly isActive: boolean; requireActive(): void }
  readonly options: { readonly scheduleClock?: ScheduleClock | undefined }
}

/** An `Event` of event.proto, or a `TaggedEvent` that has passed `DcbApi.validateEvent`. */
type NewEvent = Buffer | { readonly tagged: Buffer }

/** Implements the RPCs of the EventScheduler, DcbEventScheduler and Schedules services. */
export class ScheduleApi {
  /** The last schedule that this node has postponed because a plugin refused its event. `atMs` is wall-clock time. */
  lastRefusal: { readonly token: string; readonly atMs: number; readonly quote: string } | undefined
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

  get mode(): SchedulerMode {
    return this.state.current.stored.mode
  }

  /** Whether the context is a copy that must not act on its own yet: it publishes no scheduled event, and its plugins do not lead. */
  get isDisarmedCopy(): boolean {
    return this.state.current.stored.isDisarmedCopy
  }

  get clock(): ScheduleClock {
    return this.deps.options.scheduleClock ?? this.store.options.clock
  }

  /**
   * Schedules an event in place of the one with the token `replaces`, if that is pending, and returns its token. That is `replaces` if it
   * starts with `KEY_PREFIX`. Rejects with AXONIQ-2311 if the context is not armed, or if a member does not support keys and tags yet.
   */
  async schedule(dueMs: number, event: NewEvent, replaces = '', interceptedBy?: string): Promise<string> {
    const stored = this.#toStored(event)
    const hasTags = isTagged(stored) && new FieldReader(stored, 1).find(TaggedTag.tag)
    if (hasTags || replaces.startsWith(KEY_PREFIX))
      await this.store.requireFeatureVersion(SCHEDULE_FEATURE_VERSION, 'Keys and tags of scheduled events')
    return this.#put(ScheduleEntry.schedule, { replaces, dueMs, event: stored }, interceptedBy)
  }

  /** Stores or removes the copy of a schedule of another context (Schedules.Import). Rejects with AXONIQ-2311 if this one is armed. */
  async import(
    dueMs: number,
    event: NewEvent | undefined,
    token: string,
    interceptedBy = this.store.fence.key
  ): Promise<unknown> {
    checkLength('token', token, TOKEN_CHARACTERS_MAX)
    await this.store.requireFeatureVersion(SCHEDULE_FEATURE_VERSION, 'Importing scheduled events')
    const copy = event === undefined ? { token: '', event: EMPTY } : { token, event: this.#toStored(event) }
    return this.#propose(
      ScheduleEntry.import,
      encodeScheduleBody({ ...copy, replaces: token, dueMs }),
      interceptedBy
    )
  }

  /**
   * Arms or disarms the scheduled events. Once they are disarmed, not even a publication that was in progress stores its event. Only
   * `armsCopy` ends `isDisarmedCopy`, so that an import never does.
   */
  async setMode(mode: SchedulerMode, armsCopy = false): Promise<void> {
    await this.store.requireFeatureVersion(SCHEDULE_FEATURE_VERSION, 'Disarming scheduled events')
    await this.#propose(ScheduleEntry.setMode, [
      Buffer.of(mode),
      Buffer.from(armsCopy ? this.store.name : '')
    ])
  }

  /** Makes the leader notice that `clock` has jumped. Resolves with when its next event is due, which may be never. */
  async wake(): Promise<number> {
    const { stored } = this.state.current
    stored.onScheduled?.(0)
    const [next] = stored.isPublishing ? await stored.due(Number.MAX_SAFE_INTEGER, 1) : []
    return next?.dueMs ?? Number.POSITIVE_INFINITY
  }

  /**
   * Changes the due time of a schedule and returns its token (DcbEventScheduler.RescheduleEvent without an event). Rejects with
   * AXONIQ-2610 if no schedule with the token `replaces` is pending.
   */
  async move(dueMs: number, replaces: string): Promise<string> {
    this.deps.dcb.requireActive()
    return this.#put(ScheduleEntry.move, { replaces, dueMs, event: EMPTY })
  }

  /**
   * Replaces the event of a pending or failed schedule, which keeps its token and due time. `event` is in stored form. Resolves with false
   * if the schedule has been published, cancelled or rescheduled, or no longer has the event with `digest`. Rejects with AXONIQ-2311 until
   * all members support this.
   */
  async update(token: string, event: Buffer, interceptedBy?: string, digest = ''): Promise<boolean> {
    if (Math.max(token.length, digest.length) > TOKEN_CHARACTERS_MAX) return false
    await this.store.requireFeatureVersion(SCHEDULE_FEATURE_VERSION, 'Changing a scheduled event')
    const body = encodeScheduleBody({ token: digest, replaces: token, dueMs: 0, event })
    return (await this.#propose(ScheduleEntry.update, body, interceptedBy)) === true
  }

  /** Reads a pending or failed schedule, without a read barrier. */
  async get(token: string): Promise<ScheduledEvent | undefined> {
    if (token.length > TOKEN_CHARACTERS_MAX) return undefined
    return this.state.read(({ stored }) => stored.get(token))
  }

  /**
   * Yields the schedules that `ScheduleStore.page` selects, without a read barrier. Each is read only when it is requested, so that a slow
   * reader gets no content that has been erased meanwhile. It comes in an array, which the caller may empty to free its memory.
   */
  async *list(after: string, prefix?: string): AsyncGenerator<(ScheduledEvent & { cursor: string })[]> {
    const pageAfter = (cursor: string) => this.state.read(({ stored }) => stored.page(cursor, prefix))
    const read = async (token: string, cursor: string) => {
      const found = await this.get(token)
      const isInPlace = found && (prefix !== undefined || dueSuffix(found).toString('hex') === cursor)
      return isInPlace ? [{ ...found, cursor }] : []
    }
    for (let page = await pageAfter(after); page.length > 0; page = await pageAfter(page.at(-1)!.cursor))
      for (const { token, cursor } of page) yield read(token, cursor)
  }

  /** Cancels a schedule (EventScheduler.CancelScheduledEvent). An unknown token is ignored. Rejects like `schedule`. */
  async cancel(token: string): Promise<void> {
    if (token.startsWith(KEY_PREFIX))
      await this.store.requireFeatureVersion(SCHEDULE_FEATURE_VERSION, 'Keys of scheduled events')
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
    const scheduled = key === '' ? undefined : await this.get(token)
    if (scheduled === undefined || pendingPlugins(scheduled, this.store).length === 0)
      return () => this.#publish(ScheduleEntry.fire, [Buffer.from(token)])
    try {
      const event = await interceptStaged(this.store, 'scheduled', scheduled)
      const body = encodeScheduleBody({ token: digestOf(scheduled.event), replaces: token, dueMs: 0, event })
      return () => this.#publish(ScheduleEntry.publish, body, key)
    } catch (error) {
      if (!(error instanceof ServerError) || error.code === 'AXONIQ-1400') throw error
      return () => this.#postpone(scheduled, error, key)
    }
  }

  async #publish(kind: number, body: readonly Buffer[], key?: string): Promise<ServerError | undefined> {
    const result = await this.#propose(kind, body, key)
    if (result instanceof ServerError) return result
    this.store.stats.appends.rate.mark()
    return undefined
  }

  /** The event must not hold up the others. Nor is a refusal final, because the client that could react to it has long been acknowledged. */
  async #postpone({ token, event }: ScheduledEvent, error: ServerError, key: string): Promise<undefined> {
    const { clock, log } = this.store.options
    const isRefused = error.code === 'AXONIQ-3004'
    this.#postponedAtMs = Math.max(this.clock.now(), this.#postponedAtMs + 1)
    const dueMs = this.#postponedAtMs + (isRefused ? REFUSAL_RETRY_MS : HOOK_RETRY_MS)
    const body = encodeScheduleBody({ token: digestOf(event), replaces: token, dueMs, event: EMPTY })
    await this.#propose(ScheduleEntry.postpone, body, key)
    if (isRefused) this.lastRefusal = { token: redactToken(token), atMs: clock.now(), quote: error.message }
    log.warn(
      { context: this.store.name, token: redactToken(token), dueMs, code: error.code },
      'postponed a scheduled event because the plugins did not accept it'
    )
  }

  #toStored(event: NewEvent): Buffer {
    const { length } = 'tagged' in event ? event.tagged : event
    throwIfServerError(checkTransactionSize(1, length, this.store.limits))
    if ('tagged' in event) return encodeTaggedEvent(event.tagged)
    validateClassicEvent(event)
    const { isDomainEvent, aggregateIdentifier, sequenceNumber } = scanEvent(event)
    if (isDomainEvent) throwIfServerError(checkAggregate(aggregateIdentifier, sequenceNumber))
    return this.deps.dcb.isActive ? encodeAggregateApiEvent(event) : event
  }

  /** Not `async`, because a suspended function would keep its copy of the event until the entry is applied. */
  #put(kind: number, schedule: Omit<ScheduleBody, 'token'>, interceptedBy?: string): Promise<string> {
    const hasKey = schedule.replaces.startsWith(KEY_PREFIX)
    if (hasKey) checkLength('key', schedule.replaces.slice(KEY_PREFIX.length), KEY_CHARACTERS_MAX)
    const token = hasKey ? schedule.replaces : this.store.options.randomId()
    const replaces = schedule.replaces.length > TOKEN_CHARACTERS_MAX ? '' : schedule.replaces
    return this.#propose(kind, encodeScheduleBody({ ...schedule, token, replaces }), interceptedBy).then(
      isStored => {
        if (isStored !== false) return token
        throw new ServerError(
          'AXONIQ-2610',
          `No scheduled event is pending for the token "${redactToken(replaces)}": it was published, cancelled or rescheduled. Schedule the event again`
        )
      }
    )
  }

  #propose(kind: number, body: readonly Buffer[], interceptedBy?: string): Promise<unknown> {
    // Publishing only moves an event that the quota has already admitted.
    const rule = kind === ScheduleEntry.schedule || kind === ScheduleEntry.import ? 'limited' : 'exempt'
    const header = { ...this.store.header(kind, interceptedBy), storedAtMs: this.clock.now() }
    return this.store.propose(encodeEntry(header, ...body), rule).then(result => {
      if (result === WRONG_MODE) throw wrongModeError(this.store.name, kind)
      return result
    })
  }
}

function checkLength(name: string, text: string, charactersMax: number): void {
  if (text === '' || text.length > charactersMax)
    throw new ServerError(
      'AXONIQ-2311',
      `The ${name} of a scheduled event must have 1 to ${charactersMax} characters, but has ${text.length}`
    )
}

function wrongModeError(context: string, kind: number): ServerError {
  const reason =
    kind === ScheduleEntry.import
      ? 'armed, so none can be imported. Nothing was changed'
      : `disarmed for a switch-over. Nothing was changed. Finish "myelin import --switch-over" and use its target, or run "myelin schedules arm -c ${context}"`
  return new ServerError('AXONIQ-2311', `The scheduled events of context ${context} are ${reason}`, {
    status: GrpcStatus.FAILED_PRECONDITION
  })
}

/** Publishes events at a scheduled time. */
export const scheduleFeature = defineFeature({
  name: 'schedules',
  entryKinds: ScheduleEntry,
  interceptedKinds: [
    ScheduleEntry.schedule,
    ScheduleEntry.update,
    ScheduleEntry.publish,
    ScheduleEntry.postpone,
    ScheduleEntry.import
  ],
  keyKinds: ScheduleKeyKind,
  eventKeyKinds: [ScheduleKeyKind.schedule, ScheduleKeyKind.due],
  featureVersion: SCHEDULE_FEATURE_VERSION,
  initial: 0 as SavedSchedules,
  open: (context, saved: SavedSchedules, deps: ScheduleStateDeps) => new ScheduleState(context, saved, deps),
  cut: cutSchedules,
  serve: (store, state, deps: ScheduleDeps) => new ScheduleApi(store, state, deps),
  lead: ({ store, state, api }) =>
    new SchedulePublisher(store, state.stored, api.clock, tokens => api.fire(tokens)),
  recover: recoverSchedules
})

/** Returns a checkpoint whose context starts as a disarmed copy. */
export function asDisarmedCopy(checkpoint: PortableCheckpoint): PortableCheckpoint {
  const saved = expandSaved(checkpoint.schedules as SavedSchedules)
  return { ...checkpoint, schedules: { ...saved, isDisarmedCopy: true } }
}
