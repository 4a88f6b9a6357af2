import type { OutboundStream } from './outbound-stream.js'

/** Tracks the unsent bytes of a stream, because its transport accepts messages without a limit. */
export class BoundedOutput {
  #isBehind = false
  /** Bytes written since the transport fell behind. Used if the transport does not report its unsent bytes. */
  #unsentBytes = 0

  constructor(
    private readonly out: OutboundStream,
    private readonly unsentBytesMax: number
  ) {}

  get isBehind(): boolean {
    return this.#isBehind
  }

  /** The receiver does not read fast enough: the sender should stop and end the stream. */
  get isFull(): boolean {
    return this.exceeds(1)
  }

  /** The unsent bytes reach `factor` times the limit. Being behind is not enough: a busy transport may never catch up, but still work. */
  exceeds(factor: number): boolean {
    return this.#isBehind && (this.out.unsentBytes ?? this.#unsentBytes) >= factor * this.unsentBytesMax
  }

  /** False: the transport is behind. */
  write(message: Buffer): boolean {
    if (!this.out.write(message)) this.#isBehind = true
    if (this.#isBehind) this.#unsentBytes += message.length
    return !this.#isBehind
  }

  /** The transport has caught up. */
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
