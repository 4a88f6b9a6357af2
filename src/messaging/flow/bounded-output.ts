import type { OutboundStream } from './outbound-stream.js'

/** Checks a stream's unsent bytes against a limit. This is necessary because the transport buffers without bound. */
export class BoundedOutput<Out extends Pick<OutboundStream, 'write' | 'unsentBytes'> = OutboundStream> {
  #hasBackpressure = false
  /** Bytes written since backpressure started. A fallback for transports that do not report their unsent bytes. */
  #unsentBytes = 0

  constructor(
    readonly out: Out,
    readonly unsentBytesMax: number
  ) {}

  get hasBackpressure(): boolean {
    return this.#hasBackpressure
  }

  /** Whether the limit is reached. The receiver is reading too slowly, so the sender should end the stream. */
  get isFull(): boolean {
    return this.exceeds(1)
  }

  /**
   * Returns true if the unsent bytes have reached `factor` times the limit. Backpressure alone is not a failure, because a busy transport
   * can make progress without ever draining completely.
   */
  exceeds(factor: number): boolean {
    return (
      this.#hasBackpressure && (this.out.unsentBytes ?? this.#unsentBytes) >= factor * this.unsentBytesMax
    )
  }

  /** Writes a message. Returns false while the transport signals backpressure. */
  write(message: Buffer): boolean {
    if (!this.out.write(message)) this.#hasBackpressure = true
    if (this.#hasBackpressure) this.#unsentBytes += message.length
    return !this.#hasBackpressure
  }

  /** Clears the backpressure state after the transport has drained. */
  drained(): void {
    this.#hasBackpressure = false
    this.#unsentBytes = 0
  }
}
