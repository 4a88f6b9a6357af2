/** Estimated memory of an open request, without its headers. */
const REQUEST_BYTES = 1024
/** How far answers to open requests may grow beyond `bytesMax`. */
const CEILING_FACTOR = 4 / 3
/** How long the memory may stay used up. */
const FULL_MS_MAX = 2000

/** A connection, as far as its memory is concerned. */
export interface Occupant {
  readonly occupiedBytes: number
  /** Ends the connection, which releases all its bytes. */
  evict(): void
}

/**
 * Counts the memory of all open requests of a server: their headers and messages, and answers that wait because a client does not read
 * them. Beyond `bytesMax`, a connection gets new requests only up to `guaranteedBytes`. If the memory stays used up, or grows by another
 * third, the connections that hold most are ended.
 */
export class Occupancy {
  readonly occupants = new Set<Occupant>()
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

  /** Counts a new request and returns its bytes; 0: no memory is left for it. `connectionBytes`: what its connection has already. */
  enter(headerBytes: number, connectionBytes: number): number {
    const bytes = REQUEST_BYTES + headerBytes
    if (this.isUsedUp(connectionBytes + bytes)) return 0
    this.change(bytes)
    return bytes
  }

  /** An open request holds more or less than before. */
  change(bytes: number): void {
    this.#bytes += bytes
    if (this.#bytes <= this.bytesMax * CEILING_FACTOR || this.#isEvicting) return
    this.#isEvicting = true
    // Not at once: a service that is writing does not expect its calls to end meanwhile.
    queueMicrotask(() => this.#evict())
  }

  /** Call this several times a second. */
  tick(nowMs: number): void {
    this.#fullSinceMs = this.#bytes < this.bytesMax ? undefined : (this.#fullSinceMs ?? nowMs)
    if (nowMs - (this.#fullSinceMs ?? nowMs) >= FULL_MS_MAX) this.#evict()
  }

  /** Whether a connection that has `connectionBytes` gets no more. */
  isUsedUp(connectionBytes: number): boolean {
    return this.#bytes >= this.bytesMax && connectionBytes > this.guaranteedBytes
  }

  #evict(): void {
    for (const occupant of [...this.occupants].sort((a, b) => b.occupiedBytes - a.occupiedBytes)) {
      if (this.#bytes < this.bytesMax) break
      occupant.evict()
    }
    this.#isEvicting = false
  }
}
