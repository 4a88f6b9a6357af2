/** Estimated memory of an open request, without its headers. */
const REQUEST_BYTES = 1024

/**
 * Counts the memory of all open requests of a server: their headers, and answers that wait because a client does not read them. Beyond
 * `bytesMax`, a connection gets more only up to `guaranteedBytes`, so that one client cannot block the others.
 */
export class Occupancy {
  #bytes = 0

  constructor(
    private readonly bytesMax = 512 * 1024 * 1024,
    private readonly guaranteedBytes = 64 * 1024
  ) {}

  get bytes(): number {
    return this.#bytes
  }

  /** Counts a new request and returns its bytes; 0: no memory is left for it. `connectionBytes`: what its connection has already. */
  enter(headerBytes: number, connectionBytes: number): number {
    const bytes = REQUEST_BYTES + headerBytes
    if (this.isUsedUp(connectionBytes + bytes)) return 0
    this.#bytes += bytes
    return bytes
  }

  /** The unsent part of an answer has grown or shrunk. It is counted even beyond the limit. */
  change(bytes: number): void {
    this.#bytes += bytes
  }

  /** Whether a connection that has `connectionBytes` gets no more. */
  isUsedUp(connectionBytes: number): boolean {
    return this.#bytes >= this.bytesMax && connectionBytes > this.guaranteedBytes
  }
}
