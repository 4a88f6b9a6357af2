import type { EventCursor, EventRun } from '../../../../storage/index.js'
import { encodeEventSignal } from '../../../../wire/index.js'
import { asClassicEvent } from '../../../core/append/event-views.js'
import type { ContextState } from '../../../core/context-state.js'
import type { ContextStore } from '../../../core/context-store.js'
import { EVERY_SEGMENT, EventHashes, NO_SEGMENT } from '../event-hashes.js'
import { type StreamRecord, treatmentOf } from '../stream-record.js'
import type { Delivery } from './delivery.js'
import type { Lease } from './lease.js'

const EVENTS_PER_ROUND = 500
const BYTES_PER_ROUND = 256 * 1024
const ROUNDS_PER_ROTATION = 4

/**
 * Sends the events of one generation of a stream. Each round reads one run for all segments that stand within it. Nothing is queued: a
 * segment without permits stays behind, and its events are read again later.
 */
export class Feed {
  readonly #hashes: EventHashes
  #reader: { readonly state: ContextState; readonly cursor: EventCursor } | undefined
  #rounds = 0
  #isRunning = false
  #isStopped = false

  constructor(
    private readonly store: ContextStore,
    private readonly delivery: Pick<Delivery, 'leases' | 'progress'>,
    readonly record: StreamRecord
  ) {
    this.#hashes = new EventHashes(record.definition, store.parts.streams.options.selector)
    this.#hashes.onUndecided = token =>
      store.options.log.warn(
        { context: store.name, stream: record.id, token },
        'the filter or the sequencing policy of a persistent stream needs too much time or memory for an event, so the event is delivered unchecked. Simplify their paths and patterns, or raise myelin.search.step-timeout'
      )
  }

  readonly wake = (): void => {
    if (this.#isRunning || this.#isStopped) return
    this.#isRunning = true
    this.store.options.tail.rounds.add(() => this.#round())
  }

  stop(): void {
    this.#isStopped = true
    this.store.options.tail.forget(this.wake)
  }

  #round(): void {
    if (this.#isStopped) return
    const lease = this.#choose()
    if (lease === undefined) {
      this.#isRunning = false
      this.store.options.tail.wait(this.wake)
    } else void this.#serve(lease)
  }

  /** Mostly the last segment, so that it catches up and shares the reads of the others. Some rounds rotate, so that it does not starve them. */
  #choose(): Lease | undefined {
    const lastToken = this.store.lastToken()
    const due = [...this.delivery.leases.values()].filter(
      lease => lease.wantsEvents && lease.nextToken <= lastToken
    )
    if (due.length <= 1) return due[0]
    if (++this.#rounds % ROUNDS_PER_ROTATION === 0)
      return due[(this.#rounds / ROUNDS_PER_ROTATION) % due.length]
    return due.reduce((last, lease) => (lease.nextToken < last.nextToken ? lease : last))
  }

  async #serve(lease: Lease): Promise<void> {
    try {
      const run = await this.store.read(state => this.#read(state, lease.nextToken))
      if (run.firstToken > lease.nextToken) this.#passDeleted(lease, run.firstToken)
      const hashes = run.events.length === 0 ? [] : await this.#hashes.of(run)
      await this.#inTurn(() => this.#distribute(run, hashes))
    } catch (error) {
      if (!this.#isStopped) lease.consumer.end(error)
    }
    this.#isRunning = false
    this.wake()
  }

  /** Many streams may have read the same large event. They must not all send it in one turn of the event loop. */
  #inTurn(send: () => void): Promise<void> {
    return new Promise((resolve, reject) =>
      this.store.options.tail.rounds.add(() => {
        try {
          if (!this.#isStopped) send()
          resolve()
        } catch (error) {
          reject(error)
        }
      })
    )
  }

  #passDeleted(lease: Lease, firstToken: number): void {
    const { segment, nextToken } = lease
    lease.nextToken = firstToken
    // Token 0 stands for the oldest event that there is.
    if (nextToken === 0) return
    this.store.options.log.warn(
      { context: this.store.name, stream: this.record.id, segment, fromToken: nextToken, firstToken },
      'retention has deleted events before a persistent stream had passed them; it goes on with the oldest event that is left'
    )
  }

  async #read(state: ContextState, fromToken: number): Promise<EventRun> {
    const token = Math.max(fromToken, state.segments.firstToken)
    if (this.#reader?.state !== state || this.#reader.cursor.token !== token)
      this.#reader = { state, cursor: state.segments.cursor(token) }
    return this.#reader.cursor.next(EVENTS_PER_ROUND, BYTES_PER_ROUND)
  }

  /** A client whose transport fills up still gets the rest of the run, so that its segments stay together. */
  #distribute({ firstToken, events }: EventRun, hashes: readonly number[]): void {
    const { positions, earlier } = this.record
    const takers = positions.map((_, segment) => {
      const lease = this.delivery.leases.get(segment)
      return lease?.wantsEvents && lease.nextToken >= firstToken ? lease : undefined
    })
    const { counts } = this.store.parts.streams.deliveries
    let sentBytes = 0
    const offer = (segment: number, i: number): void => {
      const lease = takers[segment]
      const token = firstToken + i
      if (lease === undefined || token < lease.nextToken) return
      const treatment = treatmentOf(earlier, token, hashes[i]!)
      if (treatment === 'skip') return
      if (
        lease.permits === 0 ||
        sentBytes > BYTES_PER_ROUND ||
        !lease.consumer.hasRoomFor(events[i]!.length)
      ) {
        lease.nextToken = token
        takers[segment] = undefined
        return
      }
      const signal = encodeEventSignal(asClassicEvent(events[i]!, token), {
        segment,
        token,
        isReplay: treatment === 'replay'
      })
      sentBytes += events[i]!.length
      counts.events++
      lease.send(signal, token)
    }
    for (let i = 0; i < hashes.length; i++) {
      const hash = hashes[i]!
      if (hash === EVERY_SEGMENT) for (const segment of takers.keys()) offer(segment, i)
      else if (hash !== NO_SEGMENT) offer(hash % takers.length, i)
    }
    for (const lease of takers)
      if (lease !== undefined) lease.nextToken = Math.max(lease.nextToken, firstToken + hashes.length)
    this.store.options.tail.rounds.sent(sentBytes)
    this.delivery.progress.watchSkipped()
  }
}
