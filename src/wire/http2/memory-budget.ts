/** Estimated memory of an open request, excluding its headers. */
const REQUEST_BYTES = 1024
/** Eviction starts immediately if memory usage exceeds `bytesMax` by this factor. Responses to open requests can push it that high. */
const CEILING_FACTOR = 4 / 3
/** How long the budget may stay exhausted before eviction starts. */
const FULL_MS_MAX = 2000

/** A connection that is charged to the memory budget. */
export interface MemoryConsumer {
  readonly memoryBytes: number
  /** Closes the connection, which releases all of its memory. */
  evict(): void
}

/**
 * Limits the memory of all open requests on a server: their headers, their messages, and responses that clients have not read. Once
 * `bytesMax` is reached, a connection can open new requests only while it uses at most `guaranteedBytes`. If the budget stays exhausted or
 * is exceeded by a third, the connections that use the most memory are closed.
 */
export class MemoryBudget {
  readonly consumers = new Set<MemoryConsumer>()
  #bytes = 0
  #fullSinceMs: number | undefined
  #isEvicting = false

  constructor(
    private readonly bytesMax = 384 * 1024 * 1024,
    private readonly guaranteedBytes = 64 * 1024
  ) {}

  get bytes(): number {
    return this.#bytes
  }

  /** Charges a new request and returns the bytes charged, or 0 if it is rejected. `connectionBytes` is the connection's current usage. */
  admit(headerBytes: number, connectionBytes: number): number {
    const bytes = REQUEST_BYTES + headerBytes
    if (this.isExhausted(connectionBytes + bytes)) return 0
    this.change(bytes)
    return bytes
  }

  /** Adjusts the memory in use. A negative value releases it. */
  change(bytes: number): void {
    this.#bytes += bytes
    if (this.#bytes <= this.bytesMax * CEILING_FACTOR || this.#isEvicting) return
    this.#isEvicting = true
    // Evict asynchronously, because a service may be in the middle of a write and does not expect its calls to end.
    queueMicrotask(() => this.#evict())
  }

  /** Evicts connections if the budget has been exhausted for too long. Call it several times per second. */
  tick(nowMs: number): void {
    this.#fullSinceMs = this.#bytes < this.bytesMax ? undefined : (this.#fullSinceMs ?? nowMs)
    if (nowMs - (this.#fullSinceMs ?? nowMs) >= FULL_MS_MAX) this.#evict()
  }

  /** Returns whether a connection that already uses `connectionBytes` must be denied more memory. */
  isExhausted(connectionBytes: number): boolean {
    return this.#bytes >= this.bytesMax && connectionBytes > this.guaranteedBytes
  }

  #evict(): void {
    for (const consumer of [...this.consumers].sort((a, b) => b.memoryBytes - a.memoryBytes)) {
      if (this.#bytes < this.bytesMax) break
      consumer.evict()
    }
    this.#isEvicting = false
  }
}
