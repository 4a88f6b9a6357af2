import { yieldToEventLoop } from '../../../kernel/index.js'
import { ServerError } from '../../../wire/index.js'
import { appendSlicer, passCost } from '../../core/append/append-slicer.js'
import type { ApiServices, AppendResult } from '../../core/feature.js'
import type { Cancellable, TimeSlicer } from '../../core/pacing/time-slicer.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import { type AppendCondition, type ConditionCheckProgress, matchesTerms } from '../../core/tags/criteria.js'
import { eventTerms } from '../../core/tags/terms.js'
import { AppendRequest } from './append-request.js'
import { ConflictMonitor } from './conflicts.js'
import { DcbEntry, encodeConditionalAppend } from './dcb-entries.js'
import type { AppendConflict, DcbState } from './dcb-state.js'
import { findTransaction, readEventIdentifier } from './find-transaction.js'
import { SlowCheckMonitor } from './slow-checks.js'
import type { DcbOptions } from './tag-limits.js'

/** The leader repeats a slow condition check until at most this many new events and tag changes are left for `apply` to check. */
const UNCHECKED_BACKLOG_MAX = 256
const CHECK_ROUNDS_MAX = 8

type Transaction = Pick<AppendRequest, 'condition' | 'events' | 'interceptedBy'>

/**
 * Implements DcbEventStore.Append with optimistic concurrency control. The condition is checked in two phases, so that a slow check never
 * blocks the log. First, the leader checks it up to the current head, and records that position in the entry that it proposes. Then `apply`
 * checks only what has happened since that position.
 */
export class ConditionalAppends {
  readonly conflicts: ConflictMonitor
  readonly slowChecks: SlowCheckMonitor
  /** Number of appends that were retried because the first response was lost. */
  retries = 0

  constructor(
    private readonly store: ApiServices,
    private readonly state: LiveState<DcbState>,
    private readonly options: DcbOptions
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

  /** Appends the events atomically, and resolves once they are durable and visible. Use `isConflict` to recognize a failed condition. */
  async commit(request: AppendRequest, caller: Cancellable): Promise<AppendResult> {
    if (request.unreadBytes > 0) await this.readAll(request)
    if (request.events.length === 0)
      return { firstToken: (await this.store.currentLastToken()) + 1, count: 0 }
    const outcome = await (request.retriedFrom === undefined
      ? this.append(request, this.store.createTimeSlicer(caller))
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
    for (let round = 1; ; round++) {
      const outcome = await this.#checkAndPropose(request, slicer, since)
      if (!('isUnchecked' in outcome) || round === CHECK_ROUNDS_MAX) return outcome
    }
  }

  async #checkAndPropose(
    { condition, events, interceptedBy }: Transaction,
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
    const entry = encodeConditionalAppend(header, { checked, condition: condition?.bytes }, events)
    if (isLarge) await work.yield()
    const { proposed } = this.#state
    if (condition !== undefined) proposed.set(entry, condition)
    try {
      return (await this.store.propose(entry)) as AppendResult | AppendConflict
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
    this.retries++
    // Without event identifiers, another client's events could be mistaken for the first attempt.
    if (condition === undefined || events.every(event => readEventIdentifier(event) === ''))
      throw cannotRetryError()
    const head = (await this.store.currentLastToken()) + 1
    if (condition.from > head) throw cannotRetryError()
    const find = (from: number) =>
      this.state.read(state =>
        findTransaction(state, events, { from, slicer: this.store.createTimeSlicer(caller) })
      )
    const stored = await find(Math.max(condition.from, retriedFrom))
    if (stored !== undefined) return stored
    if (!events.some(event => matchesTerms(condition.criteria, eventTerms(event)))) throw cannotRetryError()
    // The marker may have been beyond the head. The first attempt may then be stored before the marker, where it causes no conflict.
    const below = retriedFrom < condition.from ? await find(retriedFrom) : undefined
    if (below !== undefined && below.firstToken < condition.from) throw cannotRetryError()
    const outcome = await this.append(request, this.store.createTimeSlicer(caller))
    return 'conflict' in outcome ? ((await find(head)) ?? outcome) : outcome
  }
}

function cannotRetryError(): ServerError {
  return new ServerError(
    'AXONIQ-0001',
    'The append cannot be retried, because its events could be stored twice'
  )
}
