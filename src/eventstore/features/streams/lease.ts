import type { Reservation, Timer } from '../../../kernel/index.js'
import type { NextAttempt } from '../../../wire/generated/stream-control.js'
import type { MessageBatch } from '../../../wire/grpc/index.js'
import { labelOf, retainedLabel } from './retained-text.js'
import type { EventLabel, Suspect } from './stream-summary.js'

/** The client that holds a lease. */
export interface LeaseHolder {
  /** The client's identity id. */
  readonly caller: string
  readonly memory: Reservation | undefined
  readonly clientId: string
  readonly storeId: string | undefined
  readonly isBlocked: boolean
  readonly isDisconnected: boolean
  send(signals: Buffer | MessageBatch): void
  hasCapacityFor(bytes: number): boolean
  batchSent(): void
  end(error?: unknown): void
  leaseExpired(overdue: Lease): void
}

/** One client's exclusive hold on a segment, from the `open` signal until the client releases it. */
export class Lease {
  readonly segment: number
  readonly generation: number
  permits = 0
  /** Token of the next event to consider. */
  nextToken: number
  sentToken: number
  acknowledgedToken: number
  /** The highest position that has been passed to the progress writer. */
  reportedToken: number
  /** The token up to which the client's store has the segment's events. Undefined until it seeks, as only a client with a store does. */
  committedToken: number | undefined
  /** The token of the latest erasure notice that had to wait for earlier events. */
  noticeToken: number | undefined
  /** `sentToken` at the latest erasure. The client may have the old content of the events up to this one. */
  sentBeforeErasureToken = -1
  /** Set while the lease is being revoked, during which no events are sent. Ends the lease if the client does not release it in time. */
  revocationTimer: Timer | undefined
  /** Whether the revocation waits for the running batch, even if that is slow. */
  isRecalled = false
  /** Whether the client has named a suspect. Such a client narrows down its batches itself. */
  namesSuspects = false
  /** While set, events are sent one at a time. That ends with an acknowledgement at or after this token, or this monotonic time. */
  isolation: { readonly untilToken: number; readonly untilMs: number } | undefined
  /** The parked event that is being retried. It is sent alone, because acknowledgements are cumulative. `sentAtMs` is monotonic. */
  retry:
    | {
        readonly token: number
        readonly attempts: number
        sentAtMs?: number
        error?: string
        next?: NextAttempt | undefined
        /** Whether the attempt goes on without the lease. */
        isRunning?: boolean
      }
    | undefined
  /** The event before which the segment has stopped, because of a parked event; see `ParkedQueue.treatmentOf`. */
  stoppedAt: { readonly token: number; readonly keyHash: number } | undefined
  /** Whether a batch of new events has been read for it. */
  hasRead = false
  /** Resolves when the attempt to park the suspect has ended. It is cleared if that fails, so that the client can ask again. */
  parking: Promise<void> | undefined
  /** The latest suspect that the client has named, or that the stream has recorded. */
  knownSuspect: Suspect | undefined
  /** The latest event that was sent while no other was unacknowledged. A label for every event in flight would take unbounded memory. */
  #firstSent: EventLabel | undefined

  constructor(
    readonly consumer: LeaseHolder,
    { segment, generation, position }: { segment: number; generation: number; position: number },
    /** Monotonic. */
    readonly grantedAtMs: number
  ) {
    this.segment = segment
    this.generation = generation
    this.nextToken = position + 1
    this.sentToken = position
    this.acknowledgedToken = position
    this.reportedToken = position
  }

  get awaitsSeek(): boolean {
    return this.consumer.storeId !== undefined && this.committedToken === undefined
  }

  /** Continues after a position. Nothing may have been sent yet. */
  seek(position: number): void {
    this.committedToken = this.sentToken = this.acknowledgedToken = this.reportedToken = position
    this.nextToken = position + 1
  }

  get canReceive(): boolean {
    return this.isWindowOpen && this.revocationTimer === undefined && !this.consumer.isBlocked
  }

  /** Whether flow control allows another event. */
  get isWindowOpen(): boolean {
    if (this.permits === 0 || this.isRetrying || this.awaitsSeek) return false
    return this.acknowledgedToken === this.sentToken || !(this.isolation ?? this.retry)
  }

  /** Whether the client has received a parked event, and has not acknowledged it. */
  get isRetrying(): boolean {
    return this.retry?.sentAtMs !== undefined
  }

  /** The first unacknowledged event, if there is one. */
  get suspect(): Suspect | undefined {
    const token = this.acknowledgedToken + 1
    if (token > this.sentToken) return undefined
    const known = this.knownSuspect?.token === token ? this.knownSuspect : undefined
    const label = this.#firstSent?.token === token ? this.#firstSent : (known ?? { token, type: '', id: '' })
    const isIsolated = known?.isIsolated || this.#firstSent?.token === this.sentToken
    return { ...retainedLabel(label), isIsolated, attempts: known?.attempts ?? 0 }
  }

  /** Records the batch that the client reports as failed or slow. The events before it count as handled. */
  nameSuspect(named: Suspect, hasFailed: boolean): void {
    this.namesSuspects = true
    if (named.token <= this.acknowledgedToken || named.token > this.sentToken) return
    this.acknowledgedToken = named.token - 1
    const before = this.suspect!
    const isIsolated = named.isIsolated || before.isIsolated
    const attempts = before.attempts + Number(hasFailed && isIsolated)
    this.knownSuspect = { ...retainedLabel(named), isIsolated, attempts }
  }

  /** All of the segment's events up to and including this token have been processed. */
  get processedToken(): number {
    return this.acknowledgedToken < this.sentToken ? this.acknowledgedToken : this.nextToken - 1
  }

  /** Records that an `Event` of event.proto is being sent. */
  recordSent(token: number, event: Buffer): void {
    if (this.acknowledgedToken === this.sentToken) {
      // The events since the last acknowledged one belong to other segments, so they do not count as lag.
      this.acknowledgedToken = token - 1
      this.#firstSent = labelOf(event, token)
    }
    this.permits--
    this.sentToken = token
    this.nextToken = token + 1
  }
}
