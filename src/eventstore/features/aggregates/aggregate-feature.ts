import type { Reservation } from '../../../kernel/index.js'
import type { MessageBatch } from '../../../wire/grpc/index.js'
import { encodeInt64Fields, ServerError } from '../../../wire/index.js'
import {
  checkAggregates,
  checkLongAggregateId,
  checkTransactionEntries,
  checkTransactionSize,
  isValidAggregateId,
  validateClassicEvent
} from '../../core/append/append-limits.js'
import { encodeAggregateApiEvent } from '../../core/append/stored-event.js'
import type { TransactionScan } from '../../core/append/transaction-scan.js'
import { type ApiServices, defineFeature, type Propose, throwIfServerError } from '../../core/feature.js'
import { appendSlicer, NEVER_CANCELLED, passCost } from '../../core/pacing/time-slicer.js'
import { takeMessages } from '../../core/read/event-batch.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import { AggregatePrefetcher } from './aggregate-prefetcher.js'
import {
  type AggregateEventsRequest,
  firstRemainingSequence,
  prefetchAggregate,
  readAggregateEvents
} from './aggregate-reader.js'
import {
  AggregateEntry,
  AggregateState,
  type AggregateStateDeps,
  APPEND_AT_FEATURE_VERSION,
  CONTEXT_CONVERTED,
  encodeAppendAtEntry,
  encodeAppendEntry,
  restoreAppendEntry,
  wrongTokenError
} from './aggregate-state.js'
import { type ConditionalAppender, DcbAggregateAppend } from './dcb-aggregate-append.js'
import { invalidSequenceError, SequenceReserver, type TransactionReservations } from './sequence-reserver.js'
import { type AggregateEvent, TaggedAggregate } from './tagged-aggregate.js'

/** What the aggregate API uses from the DCB feature. */
export interface AggregateDeps {
  readonly dcb: { readonly isActive: boolean; readonly appends: ConditionalAppender }
}

/** Implements the RPCs of the EventStore service that append and read aggregate events. */
export class AggregateApi {
  readonly prefetcher: AggregatePrefetcher
  readonly #sequences: SequenceReserver

  constructor(
    private readonly store: ApiServices,
    private readonly state: LiveState<AggregateState>,
    private readonly deps: AggregateDeps
  ) {
    this.#sequences = new SequenceReserver(store, () => state.current.context.index)
    this.prefetcher = new AggregatePrefetcher(store.options.clock, id =>
      state.read(({ context }) => prefetchAggregate(context, id))
    )
  }

  /**
   * Appends the events atomically (EventStore.AppendEvent), and resolves once they are durable and visible. In a DCB context, the result is
   * the consistency marker: the token after the last event. Rejects with AXONIQ-2000 on a sequence number conflict.
   *
   * A DCB context charges the converted events and their condition to `memory`, and rejects with AXONIQ-1900 if they do not fit.
   */
  async append(
    events: readonly Buffer[],
    caller = NEVER_CANCELLED,
    memory?: Reservation,
    interceptedBy?: string,
    propose?: Propose
  ): Promise<number | undefined> {
    if (events.length === 0) return undefined
    const { store, state } = this
    const { dcb } = this.deps
    await this.#validate(events)
    const entry = encodeAppendEntry(store.header(AggregateEntry.append, interceptedBy), events)
    const scanning = state.current.scan(entry)
    const scan = scanning instanceof Promise ? await scanning : scanning
    throwIfServerError(checkAggregates(scan))
    if (scan.conflict !== undefined) throw invalidSequenceError(scan.conflict)
    if (!dcb.isActive && (await this.#appendClassic(entry, scan, propose))) return undefined
    const deps = { store, state, appends: dcb.appends, memory }
    return new DcbAggregateAppend(
      deps,
      { events, scan, interceptedBy, propose },
      store.createWriteSlicer(caller)
    ).run()
  }

  /**
   * Appends the events atomically, if the first one gets `firstToken` and all keep their sequence numbers (EventImport.AppendAt). Rejects
   * with AXONIQ-2000 otherwise. A DCB context accepts consecutive sequence numbers until it has stored an event in DCB form, as if it had
   * been converted at that point. From then on, each sequence number must be its event's token (ADR 21).
   */
  async appendAt(
    firstToken: number,
    events: readonly Buffer[],
    caller = NEVER_CANCELLED,
    interceptedBy?: string
  ): Promise<void> {
    const { store, state } = this
    await store.requireFeatureVersion(APPEND_AT_FEATURE_VERSION, 'Import')
    await this.#validate(events)
    await store.caughtUp()
    const refusal = () => wrongTokenError(firstToken, store.lastToken() + 1)
    if (firstToken !== store.lastToken() + 1) throw refusal()
    if (events.length === 0) return
    const entry = encodeAppendAtEntry(
      store.header(AggregateEntry.appendAt, interceptedBy),
      firstToken,
      events
    )
    const scan = await state.current.scan(entry)
    throwIfServerError(checkAggregates(scan))
    const result = state.current.classicEnd === undefined ? await store.propose(entry) : CONTEXT_CONVERTED
    if (result !== CONTEXT_CONVERTED && !(result instanceof ServerError)) return
    const renumbered = scan.sequenceNumbers.findIndex(
      (sequence, i) => scan.aggregateIds[i] !== undefined && sequence !== firstToken + i
    )
    if (renumbered >= 0 || !(store.options.dcb || result === CONTEXT_CONVERTED)) {
      throwIfServerError(result)
      const aggregateId = scan.aggregateIds[renumbered]!
      const actual = scan.sequenceNumbers[renumbered]!
      throw invalidSequenceError({ aggregateId, expected: firstToken + renumbered, actual })
    }
    // The head never moves back, so "no event at or after the token" means that the head is still there.
    const condition = { from: firstToken, criteria: [], bytes: encodeInt64Fields([firstToken]) }
    const request = { condition, events: events.map(encodeAggregateApiEvent), interceptedBy }
    if ('conflict' in (await this.deps.dcb.appends.append(request, store.createWriteSlicer(caller))))
      throw refusal()
  }

  /**
   * Yields an aggregate's events in batches (EventStore.ListAggregateEvents). An empty batch announces a large event. Set `isCaughtUp` if
   * the read has passed the read barrier already.
   */
  async *batches(
    request: AggregateEventsRequest,
    caller = NEVER_CANCELLED,
    isCaughtUp = false
  ): AsyncGenerator<MessageBatch> {
    if (!isValidAggregateId(request.aggregateId)) return
    const { store } = this
    if (!isCaughtUp) await store.caughtUp()
    const { aggregateId, maxSequence } = request
    const to = maxSequence === 0 ? Number.MAX_SAFE_INTEGER : maxSequence
    let from = Math.max(0, request.initialSequence)
    const prefetch = from === 0 && !this.deps.dcb.isActive && this.prefetcher.reading(aggregateId)
    if (prefetch) await prefetch
    // Read `classicEnd` before the classic events. Otherwise, if the context were converted to DCB during the read, the last classic events
    // would be skipped.
    const { classicEnd } = this.state.current
    const end = Math.min(to, store.lastToken()) + 1
    if (classicEnd === undefined || from < classicEnd) {
      for await (const batch of this.state.readChunks(state =>
        readAggregateEvents(state.context, { aggregateId, from, to })
      )) {
        from += batch.count
        yield batch
      }
    }
    if (classicEnd === undefined) return
    for await (const batch of this.state.readChunks(state =>
      new TaggedAggregate(state, aggregateId, this.store.createTimeSlicer(caller)).batches(from, end)
    )) {
      if (batch.count > 0) from = batch.nextToken
      yield batch
    }
  }

  /** Like `batches`, with each event in a buffer of its own. */
  async *events(request: AggregateEventsRequest): AsyncGenerator<Buffer[]> {
    for await (const batch of this.batches(request)) yield takeMessages(batch)
  }

  /** Yields an aggregate's events in a DCB context, starting at `fromToken`. Each event comes with its token, for looking up its tags. */
  async *eventsWithTokens(aggregateId: string, fromToken: number): AsyncGenerator<AggregateEvent[]> {
    await this.store.caughtUp()
    let next = fromToken
    for await (const found of this.state.readChunks(state =>
      new TaggedAggregate(state, aggregateId, this.store.createTimeSlicer(NEVER_CANCELLED)).withTokens(next)
    )) {
      if (found.length === 0) continue
      next = found.at(-1)!.token + 1
      yield found
    }
  }

  /** Returns an aggregate's first remaining sequence number in a classic context, or 0 if retention has deleted none of its events. */
  async firstRemainingSequence(aggregateId: string): Promise<number> {
    return isValidAggregateId(aggregateId)
      ? this.state.read(state => firstRemainingSequence(state.context, aggregateId))
      : 0
  }

  /** Returns an aggregate's highest sequence number, or −1 if the aggregate is unknown (EventStore.ReadHighestSequenceNr). */
  async highestSequence(aggregateId: string, caller = NEVER_CANCELLED): Promise<number> {
    if (!isValidAggregateId(aggregateId)) return -1
    await this.store.caughtUp()
    if (this.deps.dcb.isActive)
      return this.state.read(state =>
        new TaggedAggregate(state, aggregateId, this.store.createTimeSlicer(caller)).highestSequence()
      )
    return (
      this.state.current.context.index.highestSequence(aggregateId) ??
      this.state.read(state => state.highestClassicSequence(aggregateId))
    )
  }

  /** Runs `read` on an aggregate in a DCB context for a write, using this node's current state without a read barrier. */
  readTagged<T>(
    aggregateId: string,
    read: (aggregate: TaggedAggregate) => Promise<T>,
    caller = NEVER_CANCELLED
  ): Promise<T> {
    return this.state.read(state =>
      read(new TaggedAggregate(state, aggregateId, this.store.createWriteSlicer(caller)))
    )
  }

  /** Rejects if the events are malformed or exceed a limit. */
  async #validate(events: readonly Buffer[]): Promise<void> {
    const { limits, options } = this.store
    const bytes = events.reduce((sum, event) => sum + event.length, 0)
    throwIfServerError(checkTransactionSize(events.length, bytes, limits))
    const slicer = appendSlicer(options.clock)
    const longIds: string[] = []
    let entries = 0
    for (const event of events) {
      if (slicer.spend(passCost(1, event.length))) await slicer.yield()
      entries += validateClassicEvent(event)
      throwIfServerError(checkTransactionEntries(entries, limits) ?? checkLongAggregateId(event, longIds))
    }
  }

  /** Appends a classic transaction. Returns false, without storing anything, if the context was converted to DCB in the meantime. */
  async #appendClassic(entry: Buffer, scan: TransactionScan, propose: Propose | undefined): Promise<boolean> {
    let reservations: TransactionReservations
    try {
      const reserving = this.#sequences.reserve(scan)
      reservations = reserving instanceof Promise ? await reserving : reserving
    } catch (error) {
      if (this.deps.dcb.isActive) return false
      throw error
    }
    let isStored = false
    try {
      const result = await (propose?.(entry) ?? this.store.propose(entry))
      throwIfServerError(result)
      isStored = result !== CONTEXT_CONVERTED
      return isStored
    } finally {
      this.#sequences.release(reservations, !isStored)
    }
  }
}

/** Appends and reads events by aggregate and sequence number. The feature has no checkpoint value. */
export const aggregateFeature = defineFeature({
  name: 'aggregateEvents',
  entryKinds: AggregateEntry,
  interceptedKinds: Object.values(AggregateEntry),
  featureVersion: APPEND_AT_FEATURE_VERSION,
  open: (context, _saved: undefined, deps: AggregateStateDeps) => new AggregateState(context, deps),
  cut: () => undefined,
  serve: (store, state, deps: AggregateDeps) => new AggregateApi(store, state, deps),
  restoreTransaction: restoreAppendEntry
})
