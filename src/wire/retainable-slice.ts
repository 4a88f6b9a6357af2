// A view keeps its whole backing buffer in memory, but is charged only by its own length. A client that surrounds each small message with
// filler could therefore pin a 64 KiB read buffer with every message.

import type { Reservation } from '../kernel/index.js'

/** A view of a buffer up to this size is not copied, because the copy would pin as much of Node's shared pool. */
const SMALL_BUFFER_BYTES = 8 * 1024
/** A view that covers less of its backing buffer than this is copied. */
const USED_FRACTION_MIN = 3 / 4
const BLOCK_BYTES = 8 * 1024

/** Returns `bytes[from, to)` in a form that pins at most 8 KiB, or a third more than its own length. */
export function retainableSlice(bytes: Buffer, from = 0, to = bytes.length): Buffer {
  const { byteLength } = bytes.buffer
  if (byteLength <= SMALL_BUFFER_BYTES || to - from >= USED_FRACTION_MIN * byteLength)
    return bytes.subarray(from, to)
  // `allocUnsafe` carves small buffers out of a shared 8 KiB pool, which is much cheaper than allocating each separately.
  const copy = Buffer.allocUnsafe(to - from)
  bytes.copy(copy, 0, from, to)
  return copy
}

/**
 * Like `retainableSlice`, for an owner that retains thousands of slices, each of which could otherwise pin 8 KiB. Small slices after the first
 * are packed into blocks that no other owner shares. One block is charged to `memory`, and the owner must charge the slices.
 */
export class SlicePacker {
  #isFirst = true
  #block: Buffer | undefined
  #usedBytes = 0

  constructor(private readonly memory: Reservation) {}

  pack(bytes: Buffer, from = 0, to = bytes.length): Buffer {
    const length = to - from
    if (this.#isFirst || length > BLOCK_BYTES / 2) {
      this.#isFirst = false
      return retainableSlice(bytes, from, to)
    }
    if (this.#block === undefined) this.memory.charge(BLOCK_BYTES)
    if (this.#block === undefined || this.#usedBytes + length > BLOCK_BYTES) {
      this.#block = Buffer.allocUnsafeSlow(BLOCK_BYTES)
      this.#usedBytes = 0
    }
    const start = this.#usedBytes
    this.#usedBytes += bytes.copy(this.#block, start, from, to)
    return this.#block.subarray(start, this.#usedBytes)
  }
}
