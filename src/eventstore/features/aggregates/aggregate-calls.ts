import { checkEvents, markSnapshot } from '../../../wire/index.js'
import { checkAggregates, checkSize, mayExist } from '../../core/append/append-limits.js'
import type { TransactionScan } from '../../core/append/transaction-scan.js'
import type { ContextStore } from '../../core/context-store.js'
import { type Caller, Pace } from '../../core/read/pace.js'
import { throwIfRefused } from '../../core/storage-error.js'
import {
  type AggregateEventsRequest,
  firstRemainingSequence,
  readAggregateEvents
} from './aggregate-reader.js'
import { CONVERTED } from './aggregate-state.js'
import { AggregateEntry, encodeAppendEntry } from './append-entry.js'
import { PositionedAppend } from './positioned-append.js'
import { type Reserved, SequenceCheck } from './sequence-check.js'
import { invalidSequence } from './sequence-rule.js'
import { type AggregateEvent, TaggedAggregate } from './tagged-aggregate.js'

const PATIENT: Caller = { cancelled: false }

/** The operations of the service EventStore on the events of aggregates. */
export class AggregateCalls {
  readonly #sequences: SequenceCheck

  constructor(private readonly store: ContextStore) {
    this.#sequences = new SequenceCheck({ index: () => store.state.index, caughtUp: () => store.caughtUp() })
  }

  /**
   * EventStore.AppendEvent: stores the whole transaction or nothing. When it resolves, the events are durable and visible. A DCB context
   * answers with the consistency marker, which is the token behind the last event.
   */
  async append(events: readonly Buffer[], caller = PATIENT): Promise<number | undefined> {
    if (events.length === 0) return undefined
    const { store } = this
    const bytes = events.reduce((sum, event) => sum + event.length, 0)
    throwIfRefused(checkSize(events.length, bytes, store.limits))
    checkEvents(events)
    const entry = encodeAppendEntry(store.header(AggregateEntry.append), events)
    const scan = store.state.parts.aggregates.scan(entry)
    throwIfRefused(checkAggregates(scan))
    if (scan.conflict !== undefined) throw invalidSequence(scan.conflict)
    if (!store.isDcb && (await this.#appendClassic(entry, scan))) return undefined
    return new PositionedAppend(store, { events, scan }, this.#pace(caller)).run()
  }

  /** EventStore.ListAggregateEvents, in pieces. A read from 0 that allows snapshots begins with the newest snapshot. */
  async *events(request: AggregateEventsRequest, caller = PATIENT): AsyncGenerator<Buffer[]> {
    if (!mayExist(request.aggregateId)) return
    const { store } = this
    await store.caughtUp()
    const { aggregateId, maxSequence } = request
    const to = maxSequence === 0 ? Number.MAX_SAFE_INTEGER : maxSequence
    let from = Math.max(0, request.initialSequence)
    if (request.allowSnapshots && from === 0) {
      const snapshot = await store.read(state => state.parts.snapshots.stored.newest(aggregateId, to))
      if (snapshot !== undefined) {
        yield [markSnapshot(snapshot.event)]
        from = snapshot.sequenceNumber + 1
      }
    }
    // Taken before the classic events are read: if they ended only during that read, the last ones would be missing in between.
    const { classicEnd } = store.state.parts.aggregates
    const end = Math.min(to, store.lastToken()) + 1
    if (classicEnd === undefined || from < classicEnd) {
      for await (const events of store.readPieces(state =>
        readAggregateEvents(state, { aggregateId, from, to })
      )) {
        from += events.length
        yield events
      }
    }
    if (classicEnd === undefined) return
    for await (const found of store.readPieces(state =>
      new TaggedAggregate(state, aggregateId, this.#pace(caller)).events(from, end)
    )) {
      if (found.length > 0) from = found.at(-1)!.token + 1
      yield found.map(({ event }) => event)
    }
  }

  /** The events of an aggregate of a DCB context from a token on, for people who look at them with their tags. */
  async *eventsWithTokens(aggregateId: string, fromToken: number): AsyncGenerator<AggregateEvent[]> {
    await this.store.caughtUp()
    let next = fromToken
    for await (const found of this.store.readPieces(state =>
      new TaggedAggregate(state, aggregateId, this.#pace(PATIENT)).withTokens(next)
    )) {
      if (found.length === 0) continue
      next = found.at(-1)!.token + 1
      yield found
    }
  }

  /** The sequence number that follows the deleted events of an aggregate of a classic context; 0 when none is deleted. */
  async firstRemainingSequence(aggregateId: string): Promise<number> {
    return mayExist(aggregateId) ? this.store.read(state => firstRemainingSequence(state, aggregateId)) : 0
  }

  /** EventStore.ReadHighestSequenceNr: −1 for an unknown aggregate. */
  async highestSequence(aggregateId: string, caller = PATIENT): Promise<number> {
    const { store } = this
    await store.caughtUp()
    if (store.isDcb) return this.readTagged(aggregateId, aggregate => aggregate.highestSequence(), caller)
    return (
      store.state.index.highestSequence(aggregateId) ??
      store.read(state => state.parts.aggregates.highestClassic(aggregateId))
    )
  }

  /** Reads from an aggregate of a DCB context, as far as this node has it. */
  readTagged<T>(
    aggregateId: string,
    read: (aggregate: TaggedAggregate) => Promise<T>,
    caller = PATIENT
  ): Promise<T> {
    return this.store.read(state => read(new TaggedAggregate(state, aggregateId, this.#pace(caller))))
  }

  /** False: the context has become a DCB context meanwhile, and nothing was stored. */
  async #appendClassic(entry: Buffer, scan: TransactionScan): Promise<boolean> {
    let reserved: Reserved
    try {
      const reserving = this.#sequences.reserve(scan)
      reserved = reserving instanceof Promise ? await reserving : reserving
    } catch (error) {
      if (this.store.isDcb) return false
      throw error
    }
    let isStored = false
    try {
      const result = await this.store.propose(entry)
      throwIfRefused(result)
      isStored = result !== CONVERTED
      return isStored
    } finally {
      this.#sequences.release(reserved, !isStored)
    }
  }

  #pace(caller: Caller): Pace {
    return new Pace(caller, this.store.options.clock, this.store.parts.dcb.turns)
  }
}
