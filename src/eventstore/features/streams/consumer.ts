import type { Clock, Reservation, Timer } from '../../../kernel/index.js'
import type { NextAttempt, RunningAttempt } from '../../../wire/generated/stream-control.js'
import type { MessageBatch } from '../../../wire/grpc/index.js'
import type { Lease, LeaseHolder } from './lease.js'
import type { ProgressWriter } from './progress-writer.js'
import { ERASED_TEXT, PARKED_ERROR_BYTES_MAX, retainedText } from './retained-text.js'
import type { RetryScheduler } from './retry-scheduler.js'
import type { RetryOutcome } from './stream-record.js'
import type { Suspect } from './stream-summary.js'
import { lacksTypes } from './type-filter.js'

/** The transport to one client of a persistent stream. */
export interface ConsumerSink {
  /** The client's identity id. */
  readonly caller: string
  /** Identifies the database in which the client keeps its positions, if it does (ADR 65). */
  readonly storeId?: string | undefined
  /** The filter that the client has asked for. */
  readonly filter?: string | undefined
  /** Set if the client declines an event for which it has no handler. Release 0.5 acknowledges it. */
  readonly addsTypes?: boolean | undefined
  /** The memory of the client's call. */
  readonly memory?: Reservation
  /** Sends one encoded `StreamSignal`, or a batch of them. Returns false to apply backpressure: further events must wait for `resume`. */
  send(signals: Buffer | MessageBatch): boolean
  /** Returns whether this many bytes of events may be held for the client until `batchSent`. If not, wait for `resume`. */
  hasCapacityFor(bytes: number): boolean
  batchSent?(): void
  /** Closes the call with an error, or with OK if `error` is undefined. */
  end(error?: unknown): void
}

/** The stream that a client has joined. */
interface JoinedStream {
  readonly clock: Clock
  readonly leases: ReadonlyMap<number, Lease>
  readonly progress: Pick<ProgressWriter, 'report' | 'reportSeek' | 'reportStall' | 'flush'>
  readonly retries: Pick<RetryScheduler, 'parkSuspect' | 'rescheduleRunning'>
  wake(): void
  advanced(): void
  reconcile(): void
  release(lease: Lease, isReturned: boolean): void
  revoke(lease: Lease): void
  endRetry(lease: Lease, outcome: RetryOutcome): void
  remove(consumer: Consumer, how: 'finished' | 'lost'): void
}

/** A lease that expired before its client released it. `timer` is set while a possibly stale acknowledgement is being delayed. */
interface ExpiredLease {
  readonly lease: Lease
  timer?: Timer
}

/** A sentinel position. The Java connector sends it as an acknowledgement when it has finished processing a closed segment. */
const PENDING_WORK_DONE = -45
const AMBIGUOUS_ACK_DELAY_MS = 1000
/** A client that has declined gets segments again after this time, because the cause may have passed, as when a migration has run. */
const DECLINE_MS = 60_000

/**
 * One client of a persistent stream (an OpenStream call). Messages about segments that the client does not hold are ignored, because they
 * may have been in flight during a reassignment.
 */
export class Consumer implements LeaseHolder {
  readonly clientId: string
  isBlocked = false
  isDisconnected = false
  /** Whether the client takes no more segments, and only reports its running attempts. */
  isLeaving = false
  /** Set while the client gets segments only if all other clients have declined too. */
  declineTimer: Timer | undefined
  /** Spares each reconciliation from parsing the filters again. */
  #compared: { readonly filter: string; readonly handlesAll: boolean } | undefined
  readonly #expiredLeases = new Map<number, ExpiredLease>()

  constructor(
    private readonly delivery: JoinedStream,
    clientId: string,
    private readonly sink: ConsumerSink
  ) {
    this.clientId = retainedText(clientId)
  }

  get caller(): string {
    return this.sink.caller
  }

  get memory(): Reservation | undefined {
    return this.sink.memory
  }

  get storeId(): string | undefined {
    return this.sink.storeId
  }

  /** Returns whether the client has a handler for each type of a filter, as far as that is known. */
  handlesAll(filter: string): boolean {
    if (this.#compared?.filter !== filter)
      this.#compared = { filter, handlesAll: !lacksTypes(this.sink.filter ?? '', filter) }
    return this.#compared.handlesAll
  }

  get addsTypes(): boolean {
    return this.sink.addsTypes === true
  }

  /** Starts a segment after a position. A second seek means that the first was meant for an earlier lease, so the segment starts over. */
  seek(segment: number, position: number): void {
    const lease = this.#leaseOf(segment)
    if (lease?.awaitsSeek) {
      lease.seek(position)
      this.delivery.progress.reportSeek(lease)
      this.delivery.reconcile()
      this.delivery.wake()
    } else if (lease !== undefined) this.delivery.revoke(lease)
  }

  addPermits(segment: number, count: number): void {
    const lease = this.#leaseOf(segment)
    if (lease === undefined || count <= 0) return
    lease.permits += count
    this.delivery.wake()
  }

  acknowledge(segment: number, position: number): void {
    const lease = this.#leaseOf(segment)
    if (position === PENDING_WORK_DONE) {
      // The client sends this signal once per lease, so it applies either to a lease that is being revoked or to an expired lease.
      if (lease?.revocationTimer === undefined) this.#forgetExpiredLease(segment)
      else this.#takeBack(lease)
    } else if (lease !== undefined) {
      if (lease.isRetrying && position === lease.retry!.token)
        this.delivery.endRetry(lease, { kind: 'handled' })
      else if (position <= lease.sentToken && !this.#delayIfAmbiguous(lease, position))
        this.#accept(lease, position)
      // The batch that the recall was waiting for has ended.
      if (lease.isRecalled) this.delivery.revoke(lease)
    }
  }

  /**
   * An empty `error` clears the previous one or, with a `suspect`, means that the batch is taking long. With `next`, the event is parked,
   * whether it has failed or is taking long.
   */
  reportError(segment: number, error: string, suspect?: Suspect, next?: NextAttempt): void {
    const lease = this.#leaseOf(segment)
    if (lease === undefined) return
    const { progress } = this.delivery
    if (suspect !== undefined) lease.nameSuspect(suspect, error !== '')
    if (lease.isRetrying && (error !== '' || next !== undefined)) {
      if (error !== '') lease.retry!.error ??= retainedText(error, PARKED_ERROR_BYTES_MAX)
      lease.retry!.next ??= next
      lease.retry!.isRunning ??= error === ''
      this.delivery.revoke(lease)
    } else if (error !== '' && lease.acknowledgedToken < lease.sentBeforeErasureToken) {
      // The text may quote erased content. The next lease delivers the event as it is now.
      progress.reportStall(lease, ERASED_TEXT)
      this.delivery.revoke(lease)
    } else if (error === '' && suspect === undefined) progress.report(lease, lease.reportedToken, '')
    else if (next !== undefined) lease.parking ??= this.#park(lease, error, next)
    else progress.reportStall(lease, error || undefined)
  }

  reportRunning(attempt: RunningAttempt): void {
    if (!this.isDisconnected) this.delivery.retries.rescheduleRunning(attempt, this.clientId)
  }

  /** Offers the client's segments to the others, which may run a release that can handle their events. */
  decline(): void {
    if (this.isDisconnected) return
    if (this.declineTimer === undefined) this.delivery.reconcile()
    this.declineTimer?.cancel()
    this.declineTimer = this.delivery.clock.after(DECLINE_MS, () => {
      this.declineTimer = undefined
      this.delivery.reconcile()
    })
  }

  async #park(lease: Lease, error: string, next: NextAttempt): Promise<void> {
    const token = lease.suspect?.token
    if (await this.delivery.retries.parkSuspect(lease, error, next).catch(() => false)) return
    lease.parking = undefined
    const isCurrent = this.#leaseOf(lease.segment) === lease && lease.suspect?.token === token
    if (isCurrent && error !== '') this.reportError(lease.segment, error)
  }

  /** Releases a lease that the client has returned. Its suspect is parked first, or the next holder would start a running attempt again. */
  #takeBack(lease: Lease): void {
    const release = () => {
      if (this.#leaseOf(lease.segment) === lease) this.delivery.release(lease, true)
    }
    if (lease.parking === undefined) release()
    else void lease.parking.then(release)
  }

  /** Releases all segments, and takes no more. */
  leave(): void {
    this.isLeaving = true
    for (const lease of this.#leases) this.#takeBack(lease)
    this.delivery.reconcile()
  }

  /** Resumes delivery after backpressure has cleared. */
  resume(): void {
    this.isBlocked = false
    this.delivery.wake()
  }

  /** Releases all segments after the client has finished, and closes the call once its progress is stored. */
  async finish(): Promise<void> {
    for (const { parking } of this.#leases) if (parking !== undefined) await parking
    this.delivery.remove(this, 'finished')
    await this.delivery.progress.flush()
    this.sink.end()
  }

  /** Handles a broken call. The client may still be processing events, so its leases are released only after a grace period. */
  disconnect(): void {
    this.delivery.remove(this, 'lost')
  }

  send(signals: Buffer | MessageBatch): void {
    if (this.isDisconnected) return
    if (!this.sink.send(signals)) this.isBlocked = true
    else if (this.isBlocked) this.resume()
  }

  hasCapacityFor(bytes: number): boolean {
    if (!this.isDisconnected && this.sink.hasCapacityFor(bytes)) return true
    this.isBlocked = true
    return false
  }

  batchSent(): void {
    this.sink.batchSent?.()
  }

  end(error?: unknown): void {
    if (this.isDisconnected) return
    this.disconnect()
    this.sink.end(error)
  }

  /** Records that the client did not release a lease in time. */
  leaseExpired(lease: Lease): void {
    if (lease.acknowledgedToken === lease.sentToken) return
    this.#forgetExpiredLease(lease.segment)
    this.#expiredLeases.set(lease.segment, { lease })
  }

  #accept(lease: Lease, position: number): void {
    if (position <= lease.acknowledgedToken) return
    lease.acknowledgedToken = position
    if (lease.committedToken !== undefined) lease.committedToken = position
    this.delivery.progress.report(lease, position, '')
    this.delivery.advanced()
    const { isolation, retry } = lease
    if (
      isolation &&
      (position >= isolation.untilToken || this.delivery.clock.monotonicMs() >= isolation.untilMs)
    )
      lease.isolation = undefined
    if (isolation ?? retry) this.delivery.wake()
  }

  /**
   * Delays an acknowledgement that may be stale, and returns true if it did so. After a reset, a client may lease the same segment again
   * while a slow handler is still processing an old event. The acknowledgement of that event looks current, because it carries no
   * generation. However, `PENDING_WORK_DONE` follows it immediately, so it is accepted only if that signal does not arrive.
   */
  #delayIfAmbiguous(lease: Lease, position: number): boolean {
    const expired = this.#expiredLeases.get(lease.segment)
    if (expired === undefined) return false
    const { generation, acknowledgedToken, sentToken } = expired.lease
    if (generation === lease.generation || position <= acknowledgedToken || position > sentToken) return false
    expired.timer?.cancel()
    expired.timer = this.delivery.clock.after(AMBIGUOUS_ACK_DELAY_MS, () => {
      if (this.#leaseOf(lease.segment) === lease) this.#accept(lease, position)
    })
    return true
  }

  #forgetExpiredLease(segment: number): void {
    this.#expiredLeases.get(segment)?.timer?.cancel()
    this.#expiredLeases.delete(segment)
  }

  get #leases(): Lease[] {
    return [...this.delivery.leases.values()].filter(({ consumer }) => consumer === this)
  }

  #leaseOf(segment: number): Lease | undefined {
    const lease = this.delivery.leases.get(segment)
    return lease?.consumer === this ? lease : undefined
  }
}
