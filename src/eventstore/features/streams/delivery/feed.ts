import type { EventCursor, EventRun, EventSegments } from '../../../../storage/index.js'
import { encodeEventSignal } from '../../../../wire/index.js'
import { asClassicEvent } from '../../../core/append/event-views.js'
import type { StoreCore } from '../../../core/feature.js'
import type { LiveState } from '../../../core/state/replaceable-state.js'
import { EVERY_SEGMENT, EventHashes, NO_SEGMENT } from '../event-hashes.js'
import type { StreamOptions } from '../stream-options.js'
import { type StreamRecord, treatmentOf } from '../stream-record.js'
import type { StreamState } from '../stream-state.js'
import type { Lease } from './lease.js'

export interface FeedNeeds {
  readonly store: Pick<StoreCore, 'name' | 'options' | 'lastToken'>
  readonly state: LiveState<StreamState>
  readonly options: StreamOptions
  readonly counts: { events: number }
}

const EVENTS_PER_ROUND = 500
const BYTES_PER_ROUND = 256 * 1024
const ROUNDS_PER_ROTATION = 4

/**
 * Sends the events of one generation of a stream. Each round reads one batch and serves all segments positioned within it. Nothing is
 * queued: a segment without permits falls behind, and its events are read again later.
 */
export class Feed {
  readonly #hashes: EventHashes
  #reader: { readonly segments: EventSegments; readonly cursor: EventCursor } | undefined
  #rounds = 0
  #isRunning = false
  #isStopped = false

  constructor(
    private readonly needs: FeedNeeds,
    private readonly delivery: {
      readonly leases: ReadonlyMap<number, Lease>
      readonly progress: { watchSkipped(): void }
    },
    readonly record: StreamRecord
  ) {
    const { store, options } = needs
    this.#hashes = new EventHashes(record.definition, options.selector)
    this.#hashes.onUndecided = token =>
      store.options.log.warn(
        { context: store.name, stream: record.id, token },
        'the filter or sequencing policy of a persistent stream exceeded its time or memory limit, so the event is delivered without being evaluated; simplify the paths and patterns, or raise myelin.search.step-timeout'
      )
  }

  readonly wake = (): void => {
    if (this.#isRunning || this.#isStopped) return
    this.#isRunning = true
    this.needs.store.options.tail.rounds.add(() => this.#round())
  }

  stop(): void {
    this.#isStopped = true
    this.needs.store.options.tail.forget(this.wake)
  }

  #round(): void {
    if (this.#isStopped) return
    const lease = this.#choose()
    if (lease === undefined) {
      this.#isRunning = false
      this.needs.store.options.tail.wait(this.wake)
    } else void this.#serve(lease)
  }

  /**
   * Usually picks the segment that is furthest behind, so that it catches up and shares reads with the others. Every fourth round is
   * round-robin, so that the others do not starve.
   */
  #choose(): Lease | undefined {
    const lastToken = this.needs.store.lastToken()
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
      const run = await this.needs.state.read(({ context }) => this.#read(context.segments, lease.nextToken))
      if (run.firstToken > lease.nextToken) this.#passDeleted(lease, run.firstToken)
      const hashes = run.events.length === 0 ? [] : await this.#hashes.of(run)
      await this.#inTurn(() => this.#distribute(run, hashes))
    } catch (error) {
      if (!this.#isStopped) lease.consumer.end(error)
    }
    this.#isRunning = false
    this.wake()
  }

  /** Queues a send for a later round. Many streams may have read the same large event, and must not all send it in one event loop tick. */
  #inTurn(send: () => void): Promise<void> {
    return new Promise((resolve, reject) =>
      this.needs.store.options.tail.rounds.add(() => {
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
    // Token 0 means the oldest available event.
    if (nextToken === 0) return
    this.needs.store.options.log.warn(
      { context: this.needs.store.name, stream: this.record.id, segment, fromToken: nextToken, firstToken },
      'retention deleted events before a persistent stream reached them; continuing from the oldest remaining event'
    )
  }

  async #read(segments: EventSegments, fromToken: number): Promise<EventRun> {
    const token = Math.max(fromToken, segments.firstToken)
    if (this.#reader?.segments !== segments || this.#reader.cursor.token !== token)
      this.#reader = { segments, cursor: segments.cursor(token) }
    return this.#reader.cursor.next(EVENTS_PER_ROUND, BYTES_PER_ROUND)
  }

  /**
   * Sends a batch to the leaseholders. A client that hits backpressure still gets the rest of the batch, so that its segments stay aligned.
   */
  #distribute({ firstToken, events }: EventRun, hashes: readonly number[]): void {
    const { positions, earlier } = this.record
    const takers = positions.map((_, segment) => {
      const lease = this.delivery.leases.get(segment)
      return lease?.wantsEvents && lease.nextToken >= firstToken ? lease : undefined
    })
    const { counts } = this.needs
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
    this.needs.store.options.tail.rounds.sent(sentBytes)
    this.delivery.progress.watchSkipped()
  }
}
