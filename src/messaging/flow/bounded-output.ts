import type { Reservation } from '../../kernel/index.js'
import type { OutboundStream } from './outbound-stream.js'

/** A receiver with a smaller backlog is never blamed for a limit, which something else in its connection or context has used up. */
const TOLERATED_BYTES = 256 * 1024

/** Returns whether a receiver has fallen so far behind that its stream must end. `backlogBytes` are already charged to `memory`. */
export function isTooFarBehind(memory: Reservation, backlogBytes = memory.amount): boolean {
  return backlogBytes > TOLERATED_BYTES && !memory.fits(0)
}

/** Tracks the backpressure of a stream whose writer cannot wait. The transport charges the unsent bytes to the stream's memory. */
export class BoundedOutput {
  #hasBackpressure = false

  constructor(readonly out: OutboundStream) {}

  get hasBackpressure(): boolean {
    return this.#hasBackpressure
  }

  /** Whether the receiver's unread messages have used up its share of memory, so that the sender should end the stream. */
  get isFull(): boolean {
    return this.#hasBackpressure && isTooFarBehind(this.out.memory)
  }

  /** Writes a message. Returns false while the transport signals backpressure. */
  write(message: Buffer): boolean {
    if (!this.out.write(message)) this.#hasBackpressure = true
    return !this.#hasBackpressure
  }

  /** Clears the backpressure state after the transport has drained. */
  drained(): void {
    this.#hasBackpressure = false
  }
}
