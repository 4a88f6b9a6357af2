/** Each connection may buffer this much even when the global limit is exceeded, so that one client cannot starve the others. */
const GUARANTEED_BYTES = 64 * 1024

/**
 * Accounts for received bytes that cannot be processed yet: incomplete messages, and unary requests that are waiting for their half-close.
 * A call buffers at most one message; this class limits the total across calls.
 */
export class ReassemblyBudget {
  #bytes = 0

  constructor(
    readonly bytesMax: number,
    /** The server-wide budget. Set only on a per-connection budget. */
    private readonly parent?: ReassemblyBudget
  ) {}

  /** Creates a budget for one connection. Its bytes are also charged to this server-wide budget. */
  forConnection(): ReassemblyBudget {
    return new ReassemblyBudget(GUARANTEED_BYTES, this)
  }

  get bytes(): number {
    return this.#bytes
  }

  /** Bytes buffered by all connections. A per-connection budget also reports the server-wide total. */
  get totalBytes(): number {
    return this.parent?.totalBytes ?? this.#bytes
  }

  get isExceeded(): boolean {
    return this.#bytes > this.bytesMax && (this.parent?.isExceeded ?? true)
  }

  /** Adjusts the number of buffered bytes. A negative value releases them. */
  change(bytes: number): void {
    this.#bytes += bytes
    this.parent?.change(bytes)
  }
}
