/** The inbound flow-control window of a stream or a connection (RFC 9113 §5.2). */
export class ReceiveWindow {
  #available: number
  /** Bytes received but not yet returned to the client in a WINDOW_UPDATE. */
  #consumed = 0

  constructor(readonly bytesMax: number) {
    this.#available = bytesMax
  }

  /** Deducts received bytes from the window. Returns false if the client has exceeded it. */
  consume(bytes: number): boolean {
    this.#available -= bytes
    this.#consumed += bytes
    return this.#available >= 0
  }

  /**
   * Restores the window and returns the increment to send. `heldBytes`, which are buffered for a paused listener, are not restored. Returns
   * 0 if the increment is too small to justify a WINDOW_UPDATE. It must be at least half of the usable window and at least a sixteenth of
   * the full window.
   */
  replenish(heldBytes: number): number {
    const bytes = this.#consumed - heldBytes
    if (bytes * 2 < this.bytesMax - heldBytes || bytes * 16 < this.bytesMax) return 0
    this.#consumed = heldBytes
    this.#available += bytes
    return bytes
  }
}
