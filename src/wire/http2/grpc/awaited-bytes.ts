/** Each connection may hold this much even if all together hold too much, so that one client cannot block the others. */
const SURE_BYTES = 64 * 1024

/**
 * Counts received bytes that cannot be processed yet, because the rest of the message is missing, or the half-close after the
 * message of a unary call. Each call may hold one message; this limits what all calls hold together.
 */
export class AwaitedBytes {
  #bytes = 0

  constructor(
    readonly bytesMax: number,
    /** The counter for all connections, if this one is for a single connection. */
    private readonly whole?: AwaitedBytes
  ) {}

  /** A counter for one connection, which adds to this one as well. */
  ofConnection(): AwaitedBytes {
    return new AwaitedBytes(SURE_BYTES, this)
  }

  get bytes(): number {
    return this.#bytes
  }

  /** Bytes of all connections, also if this counter is for one. */
  get allBytes(): number {
    return this.whole?.allBytes ?? this.#bytes
  }

  get isOver(): boolean {
    return this.#bytes > this.bytesMax && (this.whole?.isOver ?? true)
  }

  /** A call holds this many bytes more; negative: less. */
  change(bytes: number): void {
    this.#bytes += bytes
    this.whole?.change(bytes)
  }
}
