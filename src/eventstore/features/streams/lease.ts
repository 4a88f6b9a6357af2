import type { Reservation, Timer } from '../../../kernel/index.js'

/** The client that holds a lease. */
export interface LeaseHolder {
  /** The client's identity id. */
  readonly caller: string
  readonly memory: Reservation | undefined
  readonly clientId: string
  readonly isBlocked: boolean
  readonly isDisconnected: boolean
  send(signal: Buffer): void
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
  /** Set while the lease is being revoked, during which no events are sent. Ends the lease if the client does not release it in time. */
  revocationTimer: Timer | undefined

  constructor(
    readonly consumer: LeaseHolder,
    { segment, generation, position }: { segment: number; generation: number; position: number }
  ) {
    this.segment = segment
    this.generation = generation
    this.nextToken = position + 1
    this.sentToken = position
    this.acknowledgedToken = position
    this.reportedToken = position
  }

  get canReceive(): boolean {
    return this.permits > 0 && this.revocationTimer === undefined && !this.consumer.isBlocked
  }

  /** All of the segment's events up to and including this token have been processed. */
  get processedToken(): number {
    return this.acknowledgedToken < this.sentToken ? this.acknowledgedToken : this.nextToken - 1
  }

  send(signal: Buffer, token: number): void {
    // The events since the last acknowledged one belong to other segments, so they do not count as lag.
    if (this.acknowledgedToken === this.sentToken) this.acknowledgedToken = token - 1
    this.permits--
    this.sentToken = token
    this.nextToken = token + 1
    this.consumer.send(signal)
  }
}
