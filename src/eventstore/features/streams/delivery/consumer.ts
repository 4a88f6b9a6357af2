import type { Clock, Timer } from '../../../../kernel/index.js'
import type { Lease, LeaseHolder } from './lease.js'
import type { ProgressWriter } from './progress-writer.js'

export interface ConsumerSink {
  /** Sends one encoded `StreamSignal`. False: events must wait for `resume`. */
  send(signal: Buffer): boolean
  /** False: an event of this size must wait for `resume`, or for a `send` that returns true. */
  hasRoomFor(bytes: number): boolean
  /** Ends the call with an error, or with OK when it is undefined. */
  end(error?: unknown): void
}

/** The stream that a client has joined. */
interface JoinedStream {
  readonly clock: Clock
  readonly leases: ReadonlyMap<number, Lease>
  readonly progress: Pick<ProgressWriter, 'report' | 'watchSkipped' | 'flush'>
  wake(): void
  release(lease: Lease): void
  remove(consumer: Consumer, how: 'finished' | 'lost'): void
}

/** A lease that ended before its client had let go. The timer holds back an acknowledgement that may still belong to it. */
interface Doubt {
  readonly overdue: Lease
  timer?: Timer
}

/** The Java connector acknowledges this position when it has finished with a closed segment. */
const PENDING_WORK_DONE = -45
const DOUBT_MS = 1000
const TEXT_BYTES_MAX = 1000

/** One call of OpenStream. What it says about a segment that it does not have is ignored, because messages cross. */
export class Consumer implements LeaseHolder {
  readonly clientId: string
  isBlocked = false
  isGone = false
  readonly #doubts = new Map<number, Doubt>()

  constructor(
    private readonly delivery: JoinedStream,
    clientId: string,
    private readonly sink: ConsumerSink
  ) {
    this.clientId = shortened(clientId)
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
      // The client says this once for each lease. So it cannot end both a closing lease and the doubt about an earlier one.
      if (lease?.closing === undefined) this.#endDoubt(segment)
      else this.delivery.release(lease)
    } else if (lease !== undefined && position <= lease.sentToken && !this.#holdBack(lease, position))
      this.#accept(lease, position)
  }

  reportError(segment: number, error: string): void {
    const lease = this.#leaseOf(segment)
    if (lease !== undefined) this.delivery.progress.report(lease, lease.reportedToken, shortened(error))
  }

  /** The transport accepts messages again. */
  resume(): void {
    this.isBlocked = false
    this.delivery.wake()
  }

  /** The client has let go of all segments. Its call ends when its progress is stored. */
  async finish(): Promise<void> {
    this.delivery.remove(this, 'finished')
    await this.delivery.progress.flush()
    this.sink.end()
  }

  /** The call broke, so the client may still be at work. */
  lose(): void {
    this.delivery.remove(this, 'lost')
  }

  send(signal: Buffer): void {
    if (this.isGone) return
    if (!this.sink.send(signal)) this.isBlocked = true
    else if (this.isBlocked) this.resume()
  }

  hasRoomFor(bytes: number): boolean {
    if (!this.isGone && this.sink.hasRoomFor(bytes)) return true
    this.isBlocked = true
    return false
  }

  end(error?: unknown): void {
    if (this.isGone) return
    this.lose()
    this.sink.end(error)
  }

  /** The client did not let go of the segment in time. */
  doubt(overdue: Lease): void {
    if (overdue.acknowledgedToken === overdue.sentToken) return
    this.#endDoubt(overdue.segment)
    this.#doubts.set(overdue.segment, { overdue })
  }

  #accept(lease: Lease, position: number): void {
    if (position <= lease.acknowledgedToken) return
    lease.acknowledgedToken = position
    this.delivery.progress.report(lease, position, '')
    this.delivery.progress.watchSkipped()
  }

  /**
   * Acknowledgements name no generation. A slow handler may send one from before a reset, when its client has the segment anew. "Pending
   * work done" follows such an acknowledgement at once, so a doubtful one counts only if that does not happen.
   */
  #holdBack(lease: Lease, position: number): boolean {
    const doubt = this.#doubts.get(lease.segment)
    if (doubt === undefined) return false
    const { generation, acknowledgedToken, sentToken } = doubt.overdue
    if (generation === lease.generation || position <= acknowledgedToken || position > sentToken) return false
    doubt.timer?.cancel()
    doubt.timer = this.delivery.clock.after(DOUBT_MS, () => {
      if (this.#leaseOf(lease.segment) === lease) this.#accept(lease, position)
    })
    return true
  }

  #endDoubt(segment: number): void {
    this.#doubts.get(segment)?.timer?.cancel()
    this.#doubts.delete(segment)
  }

  #leaseOf(segment: number): Lease | undefined {
    const lease = this.delivery.leases.get(segment)
    return lease?.consumer === this ? lease : undefined
  }
}

/** A copy, because a slice would keep the whole text in memory. */
function shortened(text: string): string {
  return Buffer.from(text.slice(0, TEXT_BYTES_MAX)).toString('utf8', 0, TEXT_BYTES_MAX)
}
