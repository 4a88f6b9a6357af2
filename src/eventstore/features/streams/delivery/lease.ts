import type { Timer } from '../../../../kernel/index.js'

/** The client that holds a lease. */
export interface LeaseHolder {
  readonly clientId: string
  readonly isBlocked: boolean
  readonly isGone: boolean
  send(signal: Buffer): void
  hasRoomFor(bytes: number): boolean
  end(error?: unknown): void
  doubt(overdue: Lease): void
}

/** A segment in the hands of one client, from the signal `open` until the client has let go. */
export class Lease {
  readonly segment: number
  readonly generation: number
  permits = 0
  /** The next event to look at. */
  nextToken: number
  sentToken: number
  acknowledgedToken: number
  /** The highest position that was handed over to be stored. */
  reportedToken: number
  /** Set when no more events are sent. It ends the lease, unless the client lets go earlier. */
  closing: Timer | undefined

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

  get wantsEvents(): boolean {
    return this.permits > 0 && this.closing === undefined && !this.consumer.isBlocked
  }

  /** No event of the segment up to this token is still to be handled. */
  get passedToken(): number {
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
