/** Size of a pooled buffer: enough for four maximum-size frames. */
export const BUFFER_BYTES = 64 * 1024 + 1024

/** A pool of buffers for outgoing frames. A connection holds a buffer only while it has data to send. */
export class BufferPool {
  readonly #free: Buffer[] = []

  constructor(private readonly freeMax = 64) {}

  acquire(): Buffer {
    return this.#free.pop() ?? Buffer.allocUnsafeSlow(BUFFER_BYTES)
  }

  release(buffer: Buffer): void {
    if (this.#free.length < this.freeMax) this.#free.push(buffer)
  }
}
