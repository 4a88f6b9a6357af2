import type { Clock, Timer } from '../../../kernel/index.js'
import { StreamSignal } from '../../../wire/generated/persistent-streams.js'
import { encodeMessage, ServerError } from '../../../wire/index.js'
import { Consumer, type ConsumerSink } from './consumer.js'
import { EventFeed, type EventFeedDeps } from './event-feed.js'
import { Lease } from './lease.js'
import { ProgressWriter, type ProgressWriterDeps } from './progress-writer.js'
import { quoteTruncated } from './stream-errors.js'
import { advancePositions, type StreamRecord, withProgress } from './stream-record.js'

export type StreamDeliveryDeps = EventFeedDeps &
  ProgressWriterDeps & {
    readonly counts: { opened: number; overdue: number }
    /** Called when a delivery has closed. */
    forget(id: string): void
    /** Called when a stream may have advanced. */
    advanced(id: string): void
  }

/** Delivers one persistent stream to its clients, on the leader. Each segment is leased to at most one client at a time. */
export class StreamDelivery {
  readonly id: string
  readonly clock: Clock
  /** The current leases, by segment. All belong to the same generation. */
  readonly leases = new Map<number, Lease>()
  readonly progress: ProgressWriter
  readonly #consumers = new Set<Consumer>()
  /** The desired owner of each segment. */
  #owners: (Consumer | undefined)[] = []
  #feed: EventFeed
  #initialDelay: Timer | undefined
  /** A callback that is set during shutdown and called when all leases have been released. */
  #onAllReleased: (() => void) | undefined
  #isReconcilePending = false
  #isEnded = false

  /** No segment is leased during the first `waitMs`. */
  constructor(
    private readonly deps: StreamDeliveryDeps,
    record: StreamRecord,
    waitMs: number
  ) {
    this.id = record.id
    this.clock = deps.store.options.clock
    this.progress = new ProgressWriter(deps, this)
    this.#feed = new EventFeed(deps, this, record)
    if (waitMs <= 0) return
    this.#initialDelay = this.clock.after(waitMs, () => {
      this.#initialDelay = undefined
      this.reconcile()
    })
  }

  get clients(): number {
    return this.#consumers.size
  }

  get clientIds(): string[] {
    return [...this.#consumers].map(({ clientId }) => clientId)
  }

  get storedErrors(): StreamRecord['errors'] {
    return this.deps.state.current.records.get(this.id)?.errors ?? {}
  }

  add(clientId: string, sink: ConsumerSink): Consumer {
    const { clientsMax } = this.deps.options
    if (this.clients >= clientsMax)
      throw new ServerError(
        'AXONIQ-1900',
        `The persistent stream ${quoteTruncated(this.id)} may have at most ${clientsMax} clients. Stop a client or raise myelin.streams.clients-max`
      )
    const consumer = new Consumer(this, clientId, sink)
    this.#consumers.add(consumer)
    this.reconcile()
    return consumer
  }

  remove(consumer: Consumer, how: 'finished' | 'lost'): void {
    if (!this.#consumers.delete(consumer)) return
    consumer.isDisconnected = true
    const { lostClientMs } = this.deps.options
    for (const lease of this.leases.values()) {
      if (lease.consumer !== consumer) continue
      lease.revocationTimer?.cancel()
      if (how === 'finished') this.release(lease)
      else lease.revocationTimer = this.clock.after(lostClientMs, () => this.release(lease))
    }
    this.reconcile()
  }

  release(lease: Lease): void {
    lease.revocationTimer?.cancel()
    this.leases.delete(lease.segment)
    this.reconcile()
  }

  wake(): void {
    this.#feed.wake()
  }

  /** Called when a segment has handled or passed over events. */
  advanced(): void {
    this.progress.watchSkipped()
    this.deps.advanced(this.id)
  }

  /** Returns the record's positions, plus the progress of its generation that is not stored yet. */
  livePositions(record: StreamRecord): number[] {
    const positions = advancePositions(record, this.progress.pending)
    for (const { generation, segment, processedToken } of this.leases.values())
      if (generation === record.generation) positions[segment] = Math.max(positions[segment]!, processedToken)
    return positions
  }

  progressStored(): void {
    if (this.clients === 0) this.reconcile()
  }

  /** Reconciles the leases with the current clients and the stream record. Runs in a microtask, once the caller has finished. */
  reconcile(): void {
    if (this.#isReconcilePending) return
    this.#isReconcilePending = true
    queueMicrotask(() => {
      this.#isReconcilePending = false
      const record = this.deps.state.current.records.get(this.id)
      if (!this.#isEnded && record !== undefined) this.#assign(record)
    })
  }

  /** Revokes all leases and grants no new ones. Resolves once they have all been released. */
  revokeAll(): Promise<void> {
    this.reconcile()
    return new Promise(resolve => {
      this.#onAllReleased = resolve
    })
  }

  /** Closes all calls. If `error` is given, the clients reconnect. Otherwise the calls complete with OK. */
  end(error?: ServerError): void {
    this.#isEnded = true
    this.deps.forget(this.id)
    this.#initialDelay?.cancel()
    this.#feed.stop()
    this.progress.stop()
    for (const lease of this.leases.values()) {
      // Without this signal, Axon Framework would keep processing its buffered events.
      this.#revoke(lease)
      this.release(lease)
    }
    for (const consumer of this.#consumers) consumer.end(error)
    this.#onAllReleased?.()
  }

  #assign(record: StreamRecord): void {
    const owners = record.positions.map((_, segment) => this.#owners[segment])
    this.#owners = assignSegments(owners, this.#onAllReleased === undefined ? [...this.#consumers] : [])
    const isOutdated = this.#feed.record.generation !== record.generation
    for (const lease of this.leases.values())
      if (isOutdated || lease.consumer !== this.#owners[lease.segment]) this.#revoke(lease)
    // A sequence key may now map to a different segment, so all old leases must end before a new one is granted.
    if (isOutdated && this.leases.size > 0) return
    const { pending } = this.progress
    if (this.#initialDelay === undefined) this.#grantLeases(withProgress(record, pending))
    if (this.leases.size > 0) return
    this.#onAllReleased?.()
    if (this.clients === 0 && pending.length === 0) this.end()
  }

  #grantLeases(record: StreamRecord): void {
    const { generation, positions } = record
    if (this.#feed.record.generation !== generation) {
      this.#feed.stop()
      this.#feed = new EventFeed(this.deps, this, record)
    }
    for (const [segment, owner] of this.#owners.entries()) {
      if (owner === undefined || owner.isDisconnected || this.leases.has(segment)) continue
      this.leases.set(segment, new Lease(owner, { segment, generation, position: positions[segment]! }))
      this.deps.counts.opened++
      owner.send(encodeMessage(StreamSignal, { segment, type: { $case: 'open', value: {} } }))
    }
  }

  #revoke(lease: Lease): void {
    if (lease.revocationTimer !== undefined) return
    const { segment, consumer } = lease
    const { options, counts } = this.deps
    lease.revocationTimer = this.clock.after(options.closeMs, () => {
      counts.overdue++
      consumer.leaseExpired(lease)
      this.release(lease)
    })
    consumer.send(encodeMessage(StreamSignal, { segment, type: { $case: 'closed', value: true } }))
  }
}

/** Returns the new owner of each segment. Clients' segment counts differ by at most one, and as few segments as possible move. */
export function assignSegments<Client>(
  owners: readonly (Client | undefined)[],
  clients: readonly Client[]
): (Client | undefined)[] {
  const held = new Map<Client | undefined, number>()
  for (const owner of owners) held.set(owner, (held.get(owner) ?? 0) + 1)
  // The larger shares go to the clients that already hold the most segments.
  const ranked = [...clients].sort((a, b) => (held.get(b) ?? 0) - (held.get(a) ?? 0))
  const quota = new Map<Client | undefined, number>(
    ranked.map((client, rank) => [client, Math.ceil((owners.length - rank) / clients.length)])
  )
  const takes = (client: Client | undefined): boolean => {
    const remaining = quota.get(client) ?? 0
    quota.set(client, remaining - 1)
    return remaining > 0
  }
  return owners.map(owner => (takes(owner) ? owner : undefined)).map(owner => owner ?? ranked.find(takes))
}
