import type { Clock, Timer } from '../../../../kernel/index.js'
import { StreamSignal } from '../../../../wire/generated/persistent-streams.js'
import { encodeMessage, ServerError } from '../../../../wire/index.js'
import { quoted } from '../stream-errors.js'
import { type StreamRecord, withProgress } from '../stream-record.js'
import { Consumer, type ConsumerSink } from './consumer.js'
import { Feed, type FeedNeeds } from './feed.js'
import { Lease } from './lease.js'
import { ProgressWriter, type ProgressWriterNeeds } from './progress-writer.js'
import { spread } from './spread.js'

export type DeliveryNeeds = FeedNeeds &
  ProgressWriterNeeds & {
    readonly counts: { opened: number; overdue: number }
    /** Called when a delivery has closed. */
    forget(id: string): void
  }

/** Delivers one persistent stream to its clients, on the leader. Each segment is leased to at most one client at a time. */
export class Delivery {
  readonly id: string
  readonly clock: Clock
  /** The current leases, by segment. All belong to the same generation. */
  readonly leases = new Map<number, Lease>()
  readonly progress: ProgressWriter
  readonly #consumers = new Set<Consumer>()
  /** The desired owner of each segment. */
  #owners: (Consumer | undefined)[] = []
  #feed: Feed
  #firstWait: Timer | undefined
  /** Set during shutdown. Called once all leases have been released. */
  #onWithdrawn: (() => void) | undefined
  #isSettling = false
  #isEnded = false

  /** No segment is leased during the first `waitMs`. */
  constructor(
    private readonly needs: DeliveryNeeds,
    record: StreamRecord,
    waitMs: number
  ) {
    this.id = record.id
    this.clock = needs.store.options.clock
    this.progress = new ProgressWriter(needs, this)
    this.#feed = new Feed(needs, this, record)
    if (waitMs <= 0) return
    this.#firstWait = this.clock.after(waitMs, () => {
      this.#firstWait = undefined
      this.settle()
    })
  }

  get clients(): number {
    return this.#consumers.size
  }

  add(clientId: string, sink: ConsumerSink): Consumer {
    const { clientsMax } = this.needs.options
    if (this.clients >= clientsMax)
      throw new ServerError(
        'AXONIQ-1900',
        `The persistent stream ${quoted(this.id)} may have at most ${clientsMax} clients. Stop a client or raise myelin.streams.clients-max`
      )
    const consumer = new Consumer(this, clientId, sink)
    this.#consumers.add(consumer)
    this.settle()
    return consumer
  }

  remove(consumer: Consumer, how: 'finished' | 'lost'): void {
    if (!this.#consumers.delete(consumer)) return
    consumer.isGone = true
    const { lostClientMs } = this.needs.options
    for (const lease of this.leases.values()) {
      if (lease.consumer !== consumer) continue
      lease.closing?.cancel()
      if (how === 'finished') this.release(lease)
      else lease.closing = this.clock.after(lostClientMs, () => this.release(lease))
    }
    this.settle()
  }

  release(lease: Lease): void {
    lease.closing?.cancel()
    this.leases.delete(lease.segment)
    this.settle()
  }

  wake(): void {
    this.#feed.wake()
  }

  progressStored(): void {
    if (this.clients === 0) this.settle()
  }

  /**
   * Reconciles the leases with the current clients and the stream record. Runs in a microtask, after the caller has finished its changes.
   */
  settle(): void {
    if (this.#isSettling) return
    this.#isSettling = true
    queueMicrotask(() => {
      this.#isSettling = false
      const record = this.needs.state.current.records.get(this.id)
      if (!this.#isEnded && record !== undefined) this.#assign(record)
    })
  }

  /** Revokes all leases and grants no new ones. Resolves once they have all been released. */
  withdraw(): Promise<void> {
    this.settle()
    return new Promise(resolve => {
      this.#onWithdrawn = resolve
    })
  }

  /** Closes all calls, either with an error, which makes clients reconnect, or with OK. */
  end(error?: ServerError): void {
    this.#isEnded = true
    this.needs.forget(this.id)
    this.#firstWait?.cancel()
    this.#feed.stop()
    this.progress.stop()
    for (const lease of this.leases.values()) {
      // Without this signal, Axon Framework would keep processing its buffered events.
      this.#close(lease)
      this.release(lease)
    }
    for (const consumer of this.#consumers) consumer.end(error)
    this.#onWithdrawn?.()
  }

  #assign(record: StreamRecord): void {
    const owners = record.positions.map((_, segment) => this.#owners[segment])
    this.#owners = spread(owners, this.#onWithdrawn === undefined ? [...this.#consumers] : [])
    const isOutdated = this.#feed.record.generation !== record.generation
    for (const lease of this.leases.values())
      if (isOutdated || lease.consumer !== this.#owners[lease.segment]) this.#close(lease)
    // A sequence key may now map to a different segment, so all old leases must end before a new one is granted.
    if (isOutdated && this.leases.size > 0) return
    const { unstored } = this.progress
    if (this.#firstWait === undefined) this.#openFree(withProgress(record, unstored))
    if (this.leases.size > 0) return
    this.#onWithdrawn?.()
    if (this.clients === 0 && unstored.length === 0) this.end()
  }

  #openFree(record: StreamRecord): void {
    const { generation, positions } = record
    if (this.#feed.record.generation !== generation) {
      this.#feed.stop()
      this.#feed = new Feed(this.needs, this, record)
    }
    for (const [segment, owner] of this.#owners.entries()) {
      if (owner === undefined || owner.isGone || this.leases.has(segment)) continue
      this.leases.set(segment, new Lease(owner, { segment, generation, position: positions[segment]! }))
      this.needs.counts.opened++
      owner.send(encodeMessage(StreamSignal, { segment, type: { $case: 'open', value: {} } }))
    }
  }

  #close(lease: Lease): void {
    if (lease.closing !== undefined) return
    const { segment, consumer } = lease
    const { options, counts } = this.needs
    lease.closing = this.clock.after(options.closeMs, () => {
      counts.overdue++
      consumer.doubt(lease)
      this.release(lease)
    })
    consumer.send(encodeMessage(StreamSignal, { segment, type: { $case: 'closed', value: true } }))
  }
}
