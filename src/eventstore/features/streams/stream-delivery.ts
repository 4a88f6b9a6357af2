import type { Clock, Timer } from '../../../kernel/index.js'
import { StreamSignal } from '../../../wire/generated/persistent-streams.js'
import { encodeMessage, ServerError } from '../../../wire/index.js'
import { Consumer, type ConsumerSink } from './consumer.js'
import { EventFeed, type EventFeedDeps } from './event-feed.js'
import { Lease } from './lease.js'
import { ProgressWriter } from './progress-writer.js'
import { ERASED_TEXT } from './retained-text.js'
import { RetryScheduler, type RetrySchedulerDeps } from './retry-scheduler.js'
import { invalidRequestError, quoteTruncated } from './stream-errors.js'
import { sampleIntervalMs } from './stream-options.js'
import { advancePositions, type RetryOutcome, type StreamRecord, withProgress } from './stream-record.js'

export type StreamDeliveryDeps = EventFeedDeps &
  RetrySchedulerDeps & {
    /** Called when a delivery has closed. */
    forget(id: string): void
  }

/** How long a recall waits for a batch. Without a limit, a client that never releases its segments would keep one for ever. */
const RECALL_TIMEOUT_MS = 10 * 60_000

/** Delivers one persistent stream to its clients, on the leader. Each segment is leased to at most one client at a time. */
export class StreamDelivery {
  readonly id: string
  readonly clock: Clock
  /** The current leases, by segment. All belong to the same generation. */
  readonly leases = new Map<number, Lease>()
  readonly progress: ProgressWriter
  readonly retries: RetryScheduler
  /** How many errors the clients have reported. */
  errorCount = 0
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
    this.retries = new RetryScheduler(deps, this)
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

  get consumers(): Consumer[] {
    return [...this.#consumers]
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
    const [other] = this.#consumers
    if (other !== undefined && other.storeId !== sink.storeId)
      throw invalidRequestError(
        `Client ${other.clientId} runs ${quoteTruncated(this.id)} with a different database, so each would get only a part of the events. Use the same database, or another name`
      )
    const consumer = new Consumer(this, clientId, sink)
    this.#consumers.add(consumer)
    this.reconcile()
    return consumer
  }

  remove(consumer: Consumer, how: 'finished' | 'lost'): void {
    if (!this.#consumers.delete(consumer)) return
    consumer.isDisconnected = true
    consumer.declineTimer?.cancel()
    const { lostClientMs } = this.deps.options
    for (const lease of this.leases.values()) {
      if (lease.consumer !== consumer) continue
      lease.isRecalled = false
      lease.revocationTimer?.cancel()
      if (how === 'finished') this.release(lease, true)
      else lease.revocationTimer = this.clock.after(lostClientMs, () => this.release(lease))
    }
    this.reconcile()
  }

  /** Ends a lease. `isReturned` is true if the client has released it, and false if it has expired or the connection was lost. */
  release(lease: Lease, isReturned = false): void {
    lease.revocationTimer?.cancel()
    this.leases.delete(lease.segment)
    if (lease.isRetrying) this.endRetry(lease, this.retries.failureOf(lease, isReturned))
    lease.retry = undefined
    // An event that crashes its client may never be in flight when the stream is sampled.
    const record = this.deps.state.current.records.get(this.id)
    const isStalled =
      record?.stalls?.[lease.segment] && lease.reportedToken <= record.positions[lease.segment]!
    if (isStalled && lease.suspect !== undefined) this.progress.reportStall(lease)
    this.reconcile()
  }

  /** Asks the client to release a lease, and ends the lease if it does not do so in time. */
  revoke(lease: Lease, timeoutMs = this.deps.options.closeMs): void {
    const { segment, consumer, isRecalled, revocationTimer } = lease
    if (revocationTimer !== undefined && !isRecalled) return
    revocationTimer?.cancel()
    lease.isRecalled = false
    lease.revocationTimer = this.clock.after(timeoutMs, () => {
      consumer.leaseExpired(lease)
      this.release(lease)
    })
    if (!isRecalled)
      consumer.send(encodeMessage(StreamSignal, { segment, type: { $case: 'closed', value: true } }))
  }

  /**
   * Revokes a lease, but waits for its running batch. That tells a slow batch from a failing one, which Axon Framework does not report: it
   * finishes and acknowledges the former, and drops the latter. Does nothing within one sample interval of a grant or a retry.
   */
  recall(lease: Lease): void {
    if (lease.revocationTimer !== undefined || lease.namesSuspects) return
    const ageMs = this.clock.monotonicMs() - (lease.retry?.sentAtMs ?? lease.grantedAtMs)
    if (ageMs < sampleIntervalMs(this.deps.options)) return
    this.revoke(lease, RECALL_TIMEOUT_MS)
    lease.isRecalled = true
  }

  endRetry(lease: Lease, outcome: RetryOutcome): void {
    // The stored position may be before an event that was parked behind another, which a new lease would then deliver again.
    if (lease.processedToken > lease.reportedToken) this.progress.report(lease, lease.processedToken)
    this.progress.reportRetry(lease, lease.retry!.token, outcome)
    lease.retry = undefined
    this.reconcile()
  }

  wake(): void {
    this.#feed.wake()
  }

  /** Keeps errors about the events that were sent before an erasure from being stored after it. */
  contentErased(): void {
    this.progress.eraseErrors()
    for (const lease of this.leases.values()) {
      lease.sentBeforeErasureToken = lease.sentToken
      if (lease.isRetrying) lease.retry!.error = ERASED_TEXT
    }
    // An attempt can outlive its lease, and then only its client knows when it began.
    const notice = encodeMessage(StreamSignal, { segment: -1, type: undefined, isErasure: true })
    for (const consumer of this.#consumers) if (consumer.addsTypes) consumer.send(notice)
  }

  /** Called when a segment has handled or passed over events. */
  advanced(): void {
    this.progress.watchSkipped()
    if (this.#feed.ordersSegments) this.wake()
    // Store the progress of a stalled segment at once, even without an acknowledgement, because that ends its finding.
    for (const segment in this.deps.state.current.records.get(this.id)?.stalls) {
      const lease = this.leases.get(+segment)
      if (lease && lease.processedToken > lease.reportedToken)
        this.progress.report(lease, lease.processedToken, '')
    }
  }

  /** Returns the record's positions, plus the progress of its generation that is not stored yet. */
  livePositions(record: StreamRecord): number[] {
    const positions = advancePositions(record, this.progress.pending)
    for (const { generation, segment, processedToken } of this.leases.values())
      if (generation === record.generation) positions[segment] = Math.max(positions[segment]!, processedToken)
    return positions
  }

  /** Like `livePositions`, but believes only what the connected holder of each segment has read from its database and handled since. */
  statedPositions(record: StreamRecord): number[] | undefined {
    const leases = record.positions.map((_, segment) => this.leaseOf(record, segment))
    const areStated = leases.every(
      lease => lease?.committedToken !== undefined && !lease.consumer.isDisconnected
    )
    return areStated ? leases.map(lease => lease!.processedToken) : undefined
  }

  /** Returns a segment's lease, unless it predates the record's generation. */
  leaseOf({ generation }: StreamRecord, segment: number): Lease | undefined {
    const lease = this.leases.get(segment)
    return lease?.generation === generation ? lease : undefined
  }

  /** Hands out the retries that are due. */
  checkRetries(): void {
    this.retries.assign()
    this.wake()
  }

  /** Returns whether a client has events that it can handle now, or is about to get some. A failing segment has none. */
  isBusy(record: StreamRecord): boolean {
    if (this.retries.parked.some(({ isRunning }) => isRunning)) return true
    return record.positions.some((_, segment) => {
      const lease = this.leaseOf(record, segment)
      if (record.errors[segment]) return false
      if (lease === undefined || lease.revocationTimer !== undefined || lease.retry !== undefined) return true
      const hasEvents = !lease.stoppedAt && lease.nextToken <= this.deps.store.lastToken()
      return hasEvents || lease.acknowledgedToken < lease.sentToken
    })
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
    this.retries.stop()
    for (const lease of this.leases.values()) {
      // Without this signal, Axon Framework would keep processing its buffered events.
      this.revoke(lease)
      this.release(lease)
    }
    for (const consumer of this.#consumers) consumer.end(error)
    this.#onAllReleased?.()
  }

  #assign(record: StreamRecord): void {
    const owners = record.positions.map((_, segment) => this.#owners[segment])
    const isDelivering = this.#onAllReleased === undefined && !record.isPaused
    this.#owners = assignSegments(owners, isDelivering ? this.#eligibleFor(record) : [])
    const isOutdated = this.#feed.record.generation !== record.generation
    const { pending } = this.progress
    const positions = advancePositions(record, pending)
    for (const lease of this.leases.values()) {
      const hasSkipped = positions[lease.segment]! > lease.processedToken
      if (isOutdated || hasSkipped || lease.consumer !== this.#owners[lease.segment]) this.revoke(lease)
    }
    // A sequence key may now map to a different segment, so all old leases must end before a new one is granted.
    if (isOutdated && this.leases.size > 0) return
    if (this.#initialDelay === undefined) this.#grantLeases(withProgress(record, pending))
    if (this.leases.size > 0) return
    this.#onAllReleased?.()
    if (this.clients === 0 && pending.length === 0) this.end()
  }

  /**
   * Prefers the clients that have not declined and, while a deployment adds a handler, those that have it. A client that would acknowledge an
   * event without having its handler gets nothing.
   */
  #eligibleFor({ definition }: StreamRecord): Consumer[] {
    const prefer = (consumers: Consumer[], isPreferred: (consumer: Consumer) => boolean) =>
      consumers.some(isPreferred) ? consumers.filter(isPreferred) : consumers
    const isComplete = (consumer: Consumer) =>
      !definition.keepsOrder || consumer.handlesAll(definition.filter)
    const staying = this.consumers.filter(({ isLeaving }) => !isLeaving)
    const safe = staying.filter(consumer => consumer.addsTypes || isComplete(consumer))
    const willing = prefer(safe, ({ declineTimer }) => declineTimer === undefined)
    return prefer(willing, isComplete)
  }

  #grantLeases(record: StreamRecord): void {
    if (this.#feed.record.generation !== record.generation) {
      this.#feed.stop()
      this.#feed = new EventFeed(this.deps, this, record)
    }
    for (const [segment, owner] of this.#owners.entries()) {
      if (owner === undefined || owner.isDisconnected || this.leases.has(segment)) continue
      this.leases.set(segment, this.#newLease(owner, segment, record))
      owner.send(encodeMessage(StreamSignal, { segment, type: { $case: 'open', value: {} } }))
    }
    if (record.parked !== undefined) this.checkRetries()
  }

  /** After a stall, events are sent one at a time to find the cause. That is limited in time, because the cause may have been an outage. */
  #newLease(owner: Consumer, segment: number, { generation, positions, stalls }: StreamRecord): Lease {
    const lease = new Lease(
      owner,
      { segment, generation, position: positions[segment]! },
      this.clock.monotonicMs()
    )
    const suspect = stalls?.[segment]?.suspect
    lease.knownSuspect = suspect
    lease.isolation = suspect && {
      untilToken: suspect.isIsolated ? suspect.token : this.deps.store.lastToken(),
      untilMs: lease.grantedAtMs + sampleIntervalMs(this.deps.options)
    }
    return lease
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
