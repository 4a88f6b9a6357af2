import type { StreamCall } from '../../src/wire/grpc/index.js'
import type { FairLimiter, FairLimiterTask } from './fair-limiter.js'

/** An event of at least this size needs a slot from the `FairLimiter` before it is sent. */
const LARGE_EVENT_BYTES = 512 * 1024

/**
 * Writes the events of one stream. A new event reaches all streams on a connection at the same time. To bound memory, those streams share a
 * limited number of slots for sending large events.
 */
export class EventStreamWriter implements FairLimiterTask {
  #slot: 'none' | 'waiting' | 'held' | 'used' = 'none'

  constructor(
    private readonly call: StreamCall,
    private readonly limiter: FairLimiter,
    private readonly resume: () => void
  ) {}

  get caller(): string {
    return this.call.peer
  }

  /** Returns whether an event of this size can be written now. If not, the caller must wait for `resume`. */
  hasCapacityFor(bytes: number): boolean {
    if (bytes < LARGE_EVENT_BYTES) return true
    if (this.#slot === 'none') this.#slot = this.limiter.acquire(this.caller, this) ? 'held' : 'waiting'
    return this.#slot === 'held'
  }

  /** Writes a message. Returns false to apply backpressure: further events must wait for `resume`. */
  write(message: Buffer): boolean {
    const hasCapacity = this.call.write(message)
    if (hasCapacity || this.#slot === 'waiting') this.releaseSlot()
    else if (this.#slot === 'held') this.#slot = 'used'
    return hasCapacity
  }

  onGranted(): void {
    this.#slot = 'held'
    this.resume()
  }

  drained(): void {
    if (this.#slot === 'used') this.releaseSlot()
    this.resume()
  }

  /** Releases the slot or stops waiting for one. Must be called when the call closes. */
  releaseSlot(): void {
    if (this.#slot === 'none') return
    this.#slot = 'none'
    this.limiter.release(this.caller, this)
  }
}
