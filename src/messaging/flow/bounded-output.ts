import type { Reservation } from '../../kernel/index.js'
import type { OutboundStream } from './outbound-stream.js'

/** A receiver with a smaller backlog is never blamed for a limit, which something else in its connection or context has used up. */
const TOLERATED_BYTES = 256 * 1024
/** One call's unread responses may take this fraction of its connection's share, so that the connection's other calls keep working. */
const CALL_FRACTION = 1 / 8

/** Returns whether a receiver has fallen so far behind that its stream must end. `backlogBytes` are already charged to `memory`. */
export function isTooFarBehind(memory: Reservation, backlogBytes: number, headroomBytes = 0): boolean {
  return backlogBytes > TOLERATED_BYTES && !memory.fits(headroomBytes)
}

/** Tracks the backpressure of a stream whose writer cannot wait. The transport charges the unsent bytes to the stream's memory. */
export class BoundedOutput {
  #hasBackpressure = false

  constructor(readonly out: OutboundStream) {}

  get hasBackpressure(): boolean {
    return this.#hasBackpressure
  }

  /** Whether the receiver's unread messages have used up their part of its memory, so that the sender should end the stream. */
  get isFull(): boolean {
    const { memory } = this.out
    return this.#hasBackpressure && isTooFarBehind(memory, memory.amount, this.#headroomBytes)
  }

  /** Counts the refusal once the stream is full, and returns a text that names the limit. */
  refuse(): string {
    return `Unread responses may use 1/${1 / CALL_FRACTION} of a share. ${this.out.memory.refuse(this.#headroomBytes)}`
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

  get #headroomBytes(): number {
    return this.out.memory.amount * (1 / CALL_FRACTION - 1)
  }
}
