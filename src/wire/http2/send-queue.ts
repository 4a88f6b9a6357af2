import { retainableSlice } from '../../kernel/index.js'

/** Chunks up to this size are copied, because as views they could pin large buffers in memory while the client reads slowly. */
const COPIED_BYTES_MAX = 8 * 1024
/** Blocks grow with the queue, because allocating one costs about as much as filling it. */
const BLOCK_BYTES_MIN = 4 * 1024
const BLOCK_BYTES_MAX = 32 * 1024

/** Data that a stream cannot send yet. Large chunks are queued as they are, unless they would pin a larger buffer; small ones are coalesced into blocks. */
export class SendQueue {
  bytes = 0
  /** The number of bytes that have left the queue. */
  takenBytes = 0
  readonly #chunks: Buffer[] = []
  /** Number of bytes already consumed from the first chunk. */
  #taken = 0
  /** The block at the tail of the queue, while it is being filled. */
  #block: Buffer | undefined
  #blockLength = 0

  add(bytes: Buffer): void {
    this.bytes += bytes.length
    if (bytes.length > COPIED_BYTES_MAX) {
      this.#seal()
      this.#chunks.push(retainableSlice(bytes))
      return
    }
    for (let copied = 0; copied < bytes.length;) {
      if (this.#block === undefined || this.#blockLength === this.#block.length) {
        this.#seal()
        this.#block = Buffer.allocUnsafeSlow(
          Math.min(BLOCK_BYTES_MAX, Math.max(BLOCK_BYTES_MIN, this.bytes >> 2))
        )
      }
      const length = bytes.copy(this.#block, this.#blockLength, copied)
      this.#blockLength += length
      copied += length
    }
  }

  /**
   * Moves the next `length` bytes to `target`. The queue must hold at least that many. Returns the number of bytes that this frees: a chunk
   * stays in memory until its last byte has been taken.
   */
  take(target: Buffer, at: number, length: number): number {
    let freedBytes = 0
    this.bytes -= length
    this.takenBytes += length
    const end = at + length
    for (let next = at; next < end;) {
      if (this.#chunks.length === 0) this.#seal()
      const chunk = this.#chunks[0]!
      const copied = chunk.copy(target, next, this.#taken, this.#taken + end - next)
      next += copied
      this.#taken += copied
      if (this.#taken < chunk.length) continue
      this.#chunks.shift()
      this.#taken = 0
      freedBytes += chunk.length
    }
    return freedBytes
  }

  /** Queues the filled part of the block. The rest stays in use, or each five-byte prefix of a large message would pin a whole block. */
  #seal(): void {
    if (this.#blockLength === 0) return
    this.#chunks.push(this.#block!.subarray(0, this.#blockLength))
    this.#block = this.#block!.subarray(this.#blockLength)
    this.#blockLength = 0
  }
}
