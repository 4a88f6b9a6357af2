/** Larger records are rare, so each gets a temporary buffer of its own. */
const SCRATCH_BYTES_MAX = 1024 * 1024

/**
 * A reusable buffer that holds each record between encoding it and copying it into a write. Allocating a buffer per record would put
 * pressure on the garbage collector.
 */
export class ScratchBuffer {
  #buffer = Buffer.alloc(0)

  /** Returns exactly `bytes` uninitialized bytes, which are valid until the next call. */
  take(bytes: number): Buffer {
    if (bytes > SCRATCH_BYTES_MAX) return Buffer.allocUnsafeSlow(bytes)
    if (bytes > this.#buffer.length) {
      this.#buffer = Buffer.allocUnsafeSlow(Math.min(bytes * 2, SCRATCH_BYTES_MAX))
    }
    return this.#buffer.subarray(0, bytes)
  }
}
