import type { OutboundStream } from './outbound-stream.js'

/** Tracks the unsent bytes of a stream against a limit, because the transport itself buffers without bound. */
export class BoundedOutput {
  #isBehind = false
  /** Bytes written since backpressure started. A fallback for transports that do not report their unsent bytes. */
  #unsentBytes = 0

  constructor(
    private readonly out: OutboundStream,
    private readonly unsentBytesMax: number
  ) {}

  get isBehind(): boolean {
    return this.#isBehind
  }

  /** Whether the limit is reached. The receiver is reading too slowly, so the sender should end the stream. */
  get isFull(): boolean {
    return this.exceeds(1)
  }

  /**
   * Returns true if the unsent bytes have reached `factor` times the limit. Backpressure alone is not a failure: a busy transport may never
   * drain completely and still make progress.
   */
  exceeds(factor: number): boolean {
    return this.#isBehind && (this.out.unsentBytes ?? this.#unsentBytes) >= factor * this.unsentBytesMax
  }

  /** Writes a message. Returns false while the transport signals backpressure. */
  write(message: Buffer): boolean {
    if (!this.out.write(message)) this.#isBehind = true
    if (this.#isBehind) this.#unsentBytes += message.length
    return !this.#isBehind
  }

  /** Clears the backpressure state after the transport has drained. */
  caughtUp(): void {
    this.#isBehind = false
    this.#unsentBytes = 0
  }

  end(): void {
    this.out.end()
  }

  fail(error: unknown): void {
    this.out.fail(error)
  }
}
