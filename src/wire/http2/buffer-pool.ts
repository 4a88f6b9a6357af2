/** Large enough for four full frames. */
export const BUFFER_BYTES = 64 * 1024 + 1024

/** Buffers for outgoing frames. A connection borrows one only while it has something to send. */
export class BufferPool {
  readonly #free: Buffer[] = []

  constructor(private readonly freeMax = 64) {}

  borrow(): Buffer {
    return this.#free.pop() ?? Buffer.allocUnsafeSlow(BUFFER_BYTES)
  }

  giveBack(buffer: Buffer): void {
    if (this.#free.length < this.freeMax) this.#free.push(buffer)
  }
}
