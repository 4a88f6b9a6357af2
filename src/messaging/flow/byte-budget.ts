const SMALL_BYTES = 16 * 1024
/** Fraction of the budget that large messages may use. The rest is reserved for small messages, which most applications depend on. */
const LARGE_FRACTION = 0.75

/** Limits the total size of one kind of message (commands or queries) in progress on this node. A count limit would not bound memory. */
export class ByteBudget {
  readonly #byHolder = new Map<object, number>()
  #bytes = 0

  constructor(private readonly bytesMax: number) {}

  get bytes(): number {
    return this.#bytes
  }

  /** Returns whether a message of this size fits. An empty budget accepts a message of any size. */
  fits(bytes: number): boolean {
    return (
      this.#bytes === 0 || this.#bytes + bytes <= this.bytesMax * (bytes > SMALL_BYTES ? LARGE_FRACTION : 1)
    )
  }

  /** Charges `bytes` to `holder`. Charges accumulate until `release` is called for that holder. */
  hold(holder: object, bytes: number): void {
    this.#byHolder.set(holder, (this.#byHolder.get(holder) ?? 0) + bytes)
    this.#bytes += bytes
  }

  release(holder: object): void {
    this.#bytes -= this.#byHolder.get(holder) ?? 0
    this.#byHolder.delete(holder)
  }

  /** Returns the error text for a message that does not fit. */
  rejectionMessage(name: string): string {
    return `The memory limit for messages in progress has been reached (${this.#bytes} bytes in use; see myelin.messaging.held-bytes-max). Retry ${name} later.`
  }
}
