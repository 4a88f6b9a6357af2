import { checkEvents, markSnapshot } from '../../../wire/index.js'
import { checkAggregates, checkSize, mayExist } from '../../core/append/append-limits.js'
import type { TransactionScan } from '../../core/append/transaction-scan.js'
import { defineFeature, type StoreCore } from '../../core/feature.js'
import type { Caller } from '../../core/read/pace.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import { throwIfRefused } from '../../core/storage-error.js'
import {
  type AggregateEventsRequest,
  firstRemainingSequence,
  readAggregateEvents
} from './aggregate-reader.js'
import { AggregateState, type AggregateStateNeeds, CONVERTED, classicEndAt } from './aggregate-state.js'
import { AggregateEntry, appendOf, encodeAppendEntry } from './append-entry.js'
import { type ConditionalAppender, PositionedAppend } from './positioned-append.js'
import { invalidSequence, type Reserved, SequenceCheck } from './sequence-check.js'
import { type AggregateEvent, TaggedAggregate } from './tagged-aggregate.js'

const PATIENT: Caller = { cancelled: false }

export interface AggregateNeeds {
  readonly snapshots: {
    newest(
      aggregateId: string,
      to: number
    ): Promise<{ readonly sequenceNumber: number; readonly event: Buffer } | undefined>
  }
  readonly dcb: { readonly isActive: boolean; readonly appends: ConditionalAppender }
}

/** The operations of the service EventStore on the events of aggregates. */
export class AggregateCalls {
  readonly #sequences: SequenceCheck

  constructor(
    private readonly store: Pick<
      StoreCore,
      'limits' | 'header' | 'propose' | 'caughtUp' | 'lastToken' | 'pace'
    >,
    private readonly state: LiveState<AggregateState>,
    private readonly needs: AggregateNeeds
  ) {
    this.#sequences = new SequenceCheck({
      index: () => state.current.context.index,
      caughtUp: () => store.caughtUp()
    })
  }

  /**
   * EventStore.AppendEvent: stores the whole transaction or nothing. When it resolves, the events are durable and visible. A DCB context
   * answers with the consistency marker, which is the token behind the last event.
   */
  async append(events: readonly Buffer[], caller = PATIENT): Promise<number | undefined> {
    if (events.length === 0) return undefined
    const { store, state } = this
    const { dcb } = this.needs
    const bytes = events.reduce((sum, event) => sum + event.length, 0)
    throwIfRefused(checkSize(events.length, bytes, store.limits))
    checkEvents(events)
    const entry = encodeAppendEntry(store.header(AggregateEntry.append), events)
    const scan = state.current.scan(entry)
    throwIfRefused(checkAggregates(scan))
    if (scan.conflict !== undefined) throw invalidSequence(scan.conflict)
    if (!dcb.isActive && (await this.#appendClassic(entry, scan))) return undefined
    return new PositionedAppend(
      { store, state, appends: dcb.appends },
      { events, scan },
      this.store.pace(caller)
    ).run()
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
      const snapshot = await this.needs.snapshots.newest(aggregateId, to)
      if (snapshot !== undefined) {
        yield [markSnapshot(snapshot.event)]
        from = snapshot.sequenceNumber + 1
      }
    }
    // Taken before the classic events are read: if they ended only during that read, the last ones would be missing in between.
    const { classicEnd } = this.state.current
    const end = Math.min(to, store.lastToken()) + 1
    if (classicEnd === undefined || from < classicEnd) {
      for await (const events of this.state.readPieces(state =>
        readAggregateEvents(state.context, { aggregateId, from, to })
      )) {
        from += events.length
        yield events
      }
    }
    if (classicEnd === undefined) return
    for await (const found of this.state.readPieces(state =>
      new TaggedAggregate(state, aggregateId, this.store.pace(caller)).events(from, end)
    )) {
      if (found.length > 0) from = found.at(-1)!.token + 1
      yield found.map(({ event }) => event)
    }
  }

  /** The events of an aggregate of a DCB context from a token on, for people who look at them with their tags. */
  async *eventsWithTokens(aggregateId: string, fromToken: number): AsyncGenerator<AggregateEvent[]> {
    await this.store.caughtUp()
    let next = fromToken
    for await (const found of this.state.readPieces(state =>
      new TaggedAggregate(state, aggregateId, this.store.pace(PATIENT)).withTokens(next)
    )) {
      if (found.length === 0) continue
      next = found.at(-1)!.token + 1
      yield found
    }
  }

  /** The sequence number that follows the deleted events of an aggregate of a classic context; 0 when none is deleted. */
  async firstRemainingSequence(aggregateId: string): Promise<number> {
    return mayExist(aggregateId)
      ? this.state.read(state => firstRemainingSequence(state.context, aggregateId))
      : 0
  }

  /** EventStore.ReadHighestSequenceNr: −1 for an unknown aggregate. */
  async highestSequence(aggregateId: string, caller = PATIENT): Promise<number> {
    await this.store.caughtUp()
    if (this.needs.dcb.isActive)
      return this.readTagged(aggregateId, aggregate => aggregate.highestSequence(), caller)
    return (
      this.state.current.context.index.highestSequence(aggregateId) ??
      this.state.read(state => state.highestClassic(aggregateId))
    )
  }

  /** Reads from an aggregate of a DCB context, as far as this node has it. */
  readTagged<T>(
    aggregateId: string,
    read: (aggregate: TaggedAggregate) => Promise<T>,
    caller = PATIENT
  ): Promise<T> {
    return this.state.read(state => read(new TaggedAggregate(state, aggregateId, this.store.pace(caller))))
  }

  /** False: the context has become a DCB context meanwhile, and nothing was stored. */
  async #appendClassic(entry: Buffer, scan: TransactionScan): Promise<boolean> {
    let reserved: Reserved
    try {
      const reserving = this.#sequences.reserve(scan)
      reserved = reserving instanceof Promise ? await reserving : reserving
    } catch (error) {
      if (this.needs.dcb.isActive) return false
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
}

/** Events that are appended and read by aggregate and sequence number. A checkpoint saves where the classic events end. */
export const aggregateFeature = defineFeature({
  name: 'aggregates',
  entryKinds: AggregateEntry,
  open: (context, classicEnd: number | undefined, needs: AggregateStateNeeds) =>
    new AggregateState(context, classicEnd, needs),
  serve: (store, state, needs: AggregateNeeds) => new AggregateCalls(store, state, needs),
  restoreTransaction: appendOf,
  async recover(_lost, saved) {
    if (saved !== undefined) return undefined
    let classicEnd: number | undefined
    return {
      claim(record) {
        classicEnd ??= classicEndAt(record)
        return undefined
      },
      finish: async () => classicEnd
    }
  }
})
