import { yieldToEventLoop } from '../../../kernel/index.js'
import type { EventSegments } from '../../../storage/index.js'
import { FieldReader, ServerError } from '../../../wire/index.js'
import { isTagged, scanStoredEvent, withoutTags } from '../../core/append/stored-event.js'
import type { ContextOptions } from '../../core/event-store-options.js'
import { type ApiServices, type AppendResult, throwIfServerError } from '../../core/feature.js'
import { appendSlicer, type Cancellable, passCost, type TimeSlicer } from '../../core/pacing/time-slicer.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import {
  type AppendCondition,
  type ConditionCheckProgress,
  type EventQuery,
  matchesTerms,
  termCount
} from '../../core/tags/criteria.js'
import { eventTerms } from '../../core/tags/terms.js'
import { AppendRequest } from './append-request.js'
import { DcbEntry, encodeConditionalAppend } from './dcb-entries.js'
import type { AppendConflict, DcbState } from './dcb-state.js'
import type { Generations } from './generations.js'
import { BYTES_PER_READ } from './index/match-reader.js'
import type { DcbOptions } from './tag-limits.js'
import { type SearchScope, TagSearch } from './tag-search.js'

/** The leader repeats a slow condition check until at most this many new events and tag changes are left for `apply` to check. */
const UNCHECKED_BACKLOG_MAX = 256
const CHECK_ROUNDS_MAX = 8

type Transaction = Pick<AppendRequest, 'condition' | 'events' | 'interceptedBy' | 'propose'>

/**
 * Implements DcbEventStore.Append with optimistic concurrency control. The condition is checked in two phases, so that a slow check never
 * blocks the log. First, the leader checks it up to the current head, and records that position in the entry that it proposes. Then `apply`
 * checks only what has happened since that position.
 */
export class ConditionalAppends {
  readonly conflicts: ConflictMonitor
  readonly slowChecks: SlowCheckMonitor

  constructor(
    private readonly store: ApiServices,
    private readonly state: LiveState<DcbState>,
    private readonly options: DcbOptions,
    private readonly generations: Generations
  ) {
    this.conflicts = new ConflictMonitor(store.options)
    this.slowChecks = new SlowCheckMonitor(store.options)
  }

  /** Starts an empty transaction, to which the caller adds the client's messages. */
  begin(check?: (stored: Buffer) => void): AppendRequest {
    this.#state.requireActive()
    return new AppendRequest(this.store.limits, this.options, check)
  }

  /** Reads the rest of the client's messages, in time slices. */
  async readAll(request: AppendRequest): Promise<void> {
    while (request.unreadBytes > 0) {
      await yieldToEventLoop(this.store.options.clock)
      request.readSlice()
    }
  }

  /**
   * Appends the events atomically, and resolves once they are durable and visible. Use `isConflict` to recognize a failed condition. Rejects
   * with AXONIQ-2021 if the condition's generation has ended.
   */
  async commit(request: AppendRequest, caller: Cancellable): Promise<AppendResult> {
    if (request.unreadBytes > 0) await this.readAll(request)
    if (request.events.length === 0) {
      const head = (await this.store.currentLastToken()) + 1
      await this.#checkGeneration(request)
      return { firstToken: head, count: 0 }
    }
    const outcome = await (request.retriedFrom === undefined
      ? this.append(request, this.store.createWriteSlicer(caller))
      : this.#retry(request, caller))
    if ('conflict' in outcome) throw this.conflicts.reject(outcome.conflict, request.condition!.from)
    return outcome
  }

  /** Appends events that are in stored form, or returns the conflict. `since` is how far the caller has checked the condition. */
  async append(
    request: Transaction,
    slicer: TimeSlicer,
    since?: ConditionCheckProgress
  ): Promise<AppendResult | AppendConflict> {
    const checking = this.#checkGeneration(request)
    if (checking !== undefined) await checking
    for (let round = 1; ; round++) {
      const outcome = await this.#checkAndPropose(request, slicer, since)
      if (!('isUnchecked' in outcome) || round === CHECK_ROUNDS_MAX) return outcome
    }
  }

  #checkGeneration({ condition }: Transaction): Promise<void> | undefined {
    return condition?.generation === undefined ? undefined : this.generations.check(condition.generation)
  }

  async #checkAndPropose(
    { condition, events, interceptedBy, propose }: Transaction,
    slicer: TimeSlicer,
    since?: ConditionCheckProgress
  ): Promise<AppendResult | AppendConflict> {
    const { position } = this.#state
    const isMet =
      condition === undefined ||
      this.#state.isDefinitelyMet(condition, since ?? { head: 0, tagChanges: position.tagChanges })
    const checked = isMet
      ? position
      : await this.slowChecks.measure(condition, () => this.#check(condition, slicer, since))
    if ('conflict' in checked) return checked
    // Receiving, encoding and logging a large transaction each get an event loop iteration of their own.
    const work = appendSlicer(this.store.options.clock)
    const bytes = events.reduce((sum, event) => sum + event.length, condition?.bytes.length ?? 0)
    const isLarge = work.spend(passCost(events.length, bytes))
    if (isLarge) await work.yield()
    const header = this.store.header(DcbEntry.appendIf, interceptedBy)
    const hasGeneration = condition?.generation !== undefined
    const entry = encodeConditionalAppend(
      header,
      { checked, condition: condition?.bytes, hasGeneration },
      events
    )
    if (isLarge) await work.yield()
    const { proposed } = this.#state
    if (condition !== undefined) proposed.set(entry, condition)
    try {
      const result = await (propose?.(entry) ?? this.store.propose(entry))
      throwIfServerError(result)
      return result as AppendResult | AppendConflict
    } finally {
      proposed.delete(entry)
    }
  }

  get #state(): DcbState {
    return this.state.current
  }

  async #check(
    condition: AppendCondition,
    slicer: TimeSlicer,
    since?: ConditionCheckProgress
  ): Promise<ConditionCheckProgress | AppendConflict> {
    const { tagChanges } = this.#state.position
    const outcome = await this.#search(condition, slicer, since)
    if (!('conflict' in outcome)) return outcome
    // A previous leader may have acknowledged a tag removal that this node has not applied yet.
    await this.store.caughtUp()
    return this.#state.position.tagChanges === tagChanges ? outcome : this.#search(condition, slicer, since)
  }

  #search(
    condition: AppendCondition,
    slicer: TimeSlicer,
    since?: ConditionCheckProgress
  ): Promise<ConditionCheckProgress | AppendConflict> {
    return this.state.read(async dcb => {
      let checked = since ?? { head: 0, tagChanges: dcb.position.tagChanges }
      for (let round = 1; ; round++) {
        const { position } = dcb
        // Check the tombstones last, so that they cover events deleted during the search.
        const conflict =
          (await dcb.findConflict(condition, checked, slicer)) ??
          (await dcb.tombstones.lastMatch(condition.criteria, Math.max(condition.from, checked.head), slicer))
        if (conflict !== undefined) return { conflict }
        checked = position
        const backlog = dcb.position.head - position.head + dcb.position.tagChanges - position.tagChanges
        if (backlog <= UNCHECKED_BACKLOG_MAX || round === CHECK_ROUNDS_MAX) return checked
      }
    })
  }

  /**
   * Handles a retried append. The first attempt may have been stored or lost, or may still be in flight. If it was stored, its result is
   * returned. Otherwise the append runs again, but only if its own events match the criteria of its condition. In that case the two
   * attempts conflict with each other, so at most one of them is stored.
   */
  async #retry(request: AppendRequest, caller: Cancellable): Promise<AppendResult | AppendConflict> {
    const { condition, events, retriedFrom = 0 } = request
    // Without event identifiers, another client's events could be mistaken for the first attempt.
    if (condition === undefined || events.every(event => readEventIdentifier(event) === ''))
      throw cannotRetryError()
    const head = (await this.store.currentLastToken()) + 1
    if (condition.from > head) throw cannotRetryError()
    const find = (from: number) =>
      this.state.read(state =>
        findTransaction(state, events, { from, slicer: this.store.createWriteSlicer(caller) })
      )
    const stored = await find(Math.max(condition.from, retriedFrom))
    if (stored !== undefined) return stored
    if (!events.some(event => matchesTerms(condition.criteria, eventTerms(event)))) throw cannotRetryError()
    // The marker may have been beyond the head. The first attempt may then be stored before the marker, where it causes no conflict.
    const below = retriedFrom < condition.from ? await find(retriedFrom) : undefined
    if (below !== undefined && below.firstToken < condition.from) throw cannotRetryError()
    const outcome = await this.append(request, this.store.createWriteSlicer(caller))
    return 'conflict' in outcome ? ((await find(head)) ?? outcome) : outcome
  }
}

function cannotRetryError(): ServerError {
  return new ServerError(
    'AXONIQ-0001',
    'The append cannot be retried, because its events could be stored twice'
  )
}

/** Protobuf tag of `Event.identifier` in dcb.proto. */
const IDENTIFIER = 10

/** Returns the identifier of a stored tagged event, or an empty string if it has none. */
function readEventIdentifier(stored: Buffer): string {
  const reader = new FieldReader(withoutTags(stored))
  return reader.find(IDENTIFIER) ? reader.string() : ''
}

/** Finds these events, stored consecutively at or after `from`. Returns undefined if they are not stored. */
async function findTransaction(
  { segments, index }: SearchScope,
  events: readonly Buffer[],
  { from, slicer }: { readonly from: number; readonly slicer: TimeSlicer }
): Promise<AppendResult | undefined> {
  const first = events[0]!
  const [name, ...tags] = eventTerms(first)
  // An interceptor may have given the first attempt another name, but cannot change tags.
  const search = new TagSearch({ segments, index }, [{ names: tags.length > 0 ? [] : [name!], tags }], slicer)
  for await (const found of search.events(from, segments.nextToken - events.length + 1)) {
    for (const { token, event } of found) {
      if (isSameEvent(event, first) && (await areStoredAt(segments, token, events)))
        return { firstToken: token, count: events.length }
    }
  }
  return undefined
}

async function areStoredAt(
  segments: EventSegments,
  token: number,
  events: readonly Buffer[]
): Promise<boolean> {
  const cursor = segments.cursor(token)
  for (let compared = 0; compared < events.length;) {
    const run = await cursor.next(events.length - compared, BYTES_PER_READ)
    for (const event of run.events) if (!isSameEvent(event, events[compared++]!)) return false
  }
  return true
}

/** Compares only identifier and timestamp, because an interceptor may have modified the two attempts differently. */
function isSameEvent(a: Buffer, b: Buffer): boolean {
  return (
    isTagged(a) &&
    readEventIdentifier(a) === readEventIdentifier(b) &&
    scanStoredEvent(a).timestampMs === scanStoredEvent(b).timestampMs
  )
}

/** The tests of released clients expect this exact text, so the message cannot mention the conflicting event. */
const CONDITION_NOT_MET =
  'io.axoniq.axonserver.eventstore.api.ConsistencyConditionException: Consistency condition is not met.'
const CONFLICT_LOG_INTERVAL_MS = 1000

/** Returns whether an error, from this node or another, means that an append's consistency condition was not met. */
export function isConflict(error: unknown): boolean {
  return error instanceof ServerError && error.description === CONDITION_NOT_MET
}

/** Counts and logs failed append conditions, so that operators can see which events caused them. */
export class ConflictMonitor {
  count = 0
  /** Token of the event that caused the latest conflict, or −1 if there has been none. */
  lastToken = -1
  #loggedMs = Number.NEGATIVE_INFINITY

  constructor(private readonly options: ContextOptions) {}

  /** Records a conflict and returns the error for the client. */
  reject(token: number, marker: number): ServerError {
    this.record(token, marker)
    const message = `Event ${token} violates the append condition with marker ${marker}`
    return new ServerError('AXONIQ-0001', message, { description: CONDITION_NOT_MET })
  }

  /** Records a conflict. Conflicts are routine, so at most one per second is logged at info level. */
  record(token: number, marker: number): void {
    const { clock, log, name } = this.options
    this.count++
    this.lastToken = token
    const isDue = clock.monotonicMs() >= this.#loggedMs + CONFLICT_LOG_INTERVAL_MS
    if (isDue) this.#loggedMs = clock.monotonicMs()
    log[isDue ? 'info' : 'debug'](
      { context: name, event: token, marker, conflicts: this.count },
      'rejected an append because an event at or after its marker matches its criteria'
    )
  }
}

const SLOW_CHECK_MS = 1000
const SLOW_CHECK_LOG_INTERVAL_MS = 10_000

/** Counts and logs condition checks that take a second or more. */
export class SlowCheckMonitor {
  count = 0
  #loggedMs = Number.NEGATIVE_INFINITY

  constructor(private readonly options: Pick<ContextOptions, 'clock' | 'log' | 'name'>) {}

  /** Runs and times a check. Checks that throw are timed too, because the client may have cancelled the call after waiting too long. */
  async measure<T>({ from, criteria }: EventQuery, check: () => Promise<T>): Promise<T> {
    const { clock, log, name } = this.options
    const startedMs = clock.monotonicMs()
    try {
      return await check()
    } finally {
      const nowMs = clock.monotonicMs()
      const tookMs = Math.round(nowMs - startedMs)
      if (tookMs >= SLOW_CHECK_MS) this.count++
      if (tookMs >= SLOW_CHECK_MS && nowMs >= this.#loggedMs + SLOW_CHECK_LOG_INTERVAL_MS) {
        this.#loggedMs = nowMs
        log.info(
          { context: name, tookMs, marker: from, terms: termCount(criteria), longChecks: this.count },
          'checking an append condition was slow; use the consistency marker that the Source call returns, and check the metric myelin.dcb.index.behind'
        )
      }
    }
  }
}
