import { checkEvents, markSnapshot } from '../../../wire/index.js'
import { checkAggregates, checkSize, mayExist } from '../../append/append-limits.js'
import { requireClassic } from '../../context-kind.js'
import type { ContextStore } from '../../context-store.js'
import { throwIfRefused } from '../../storage-error.js'
import { type AggregateEventsRequest, readAggregateEvents } from './aggregate-reader.js'
import { AggregateEntry, encodeAppendEntry } from './append-entry.js'
import { SequenceCheck } from './sequence-check.js'
import { invalidSequence } from './sequence-rule.js'

/** The operations of the service EventStore on the events of aggregates. */
export class AggregateCalls {
  readonly #sequences: SequenceCheck

  constructor(private readonly store: ContextStore) {
    this.#sequences = new SequenceCheck({ index: () => store.state.index, caughtUp: () => store.caughtUp() })
  }

  /** EventStore.AppendEvent: stores the whole transaction or nothing. When it resolves, the events are durable and visible. */
  async append(events: readonly Buffer[]): Promise<void> {
    requireClassic(this.store.options)
    if (events.length === 0) return
    const { store } = this
    const bytes = events.reduce((sum, event) => sum + event.length, 0)
    throwIfRefused(checkSize(events.length, bytes, store.limits))
    checkEvents(events)
    const entry = encodeAppendEntry(store.header(AggregateEntry.append), events)
    const scan = store.state.parts.aggregates.scan(entry)
    throwIfRefused(checkAggregates(scan))
    if (scan.conflict !== undefined) throw invalidSequence(scan.conflict)
    const reserving = this.#sequences.reserve(scan)
    const reserved = reserving instanceof Promise ? await reserving : reserving
    let failed = true
    try {
      throwIfRefused(await store.propose(entry))
      failed = false
    } finally {
      this.#sequences.release(reserved, failed)
    }
  }

  /** EventStore.ListAggregateEvents, in pieces. A read from 0 that allows snapshots begins with the newest snapshot. */
  async *events(request: AggregateEventsRequest): AsyncGenerator<Buffer[]> {
    requireClassic(this.store.options)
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
    for await (const events of store.readPieces(state =>
      readAggregateEvents(state, { aggregateId, from, to })
    )) {
      from += events.length
      yield events
    }
  }

  /** EventStore.ReadHighestSequenceNr: −1 for an unknown aggregate. */
  async highestSequence(aggregateId: string): Promise<number> {
    requireClassic(this.store.options)
    await this.store.caughtUp()
    const known = this.store.state.index.highestSequence(aggregateId)
    if (known !== undefined) return known
    return this.store.read(async ({ index }) => {
      await index.load([aggregateId])
      const loaded = index.highestSequence(aggregateId)
      index.trim()
      return loaded ?? -1
    })
  }
}
