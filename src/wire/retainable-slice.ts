// A view keeps its whole backing buffer in memory, but is charged only by its own length. A client that surrounds each small message with
// filler could therefore pin a 64 KiB read buffer with every message.

import type { Reservation } from '../kernel/index.js'

/** A view of a buffer up to this size is not copied, because the copy would pin as much of Node's shared pool. */
const SMALL_BUFFER_BYTES = 8 * 1024
/** A view that covers less of its backing buffer than this is copied. */
const USED_FRACTION_MIN = 3 / 4
const BLOCK_BYTES = 8 * 1024

/** Returns the slice or a copy of it, so that the result pins at most 8 KiB, or a third more than its own length. */
export function retainableSlice(slice: Buffer): Buffer {
  const { byteLength } = slice.buffer
  if (byteLength <= SMALL_BUFFER_BYTES || slice.length >= USED_FRACTION_MIN * byteLength) return slice
  // `allocUnsafe` carves small buffers out of a shared 8 KiB pool, which is much cheaper than allocating each separately.
  const copy = Buffer.allocUnsafe(slice.length)
  copy.set(slice)
  return copy
}

/**
 * Like `retainableSlice`, for an owner that retains thousands of slices, each of which could otherwise pin 8 KiB. Small slices are packed into
 * blocks that no other owner shares. One block is charged to `memory`, and the owner must charge the slices.
 */
export class SlicePacker {
  #block: Buffer | undefined
  #usedBytes = 0

  constructor(memory: Reservation) {
    memory.charge(BLOCK_BYTES)
  }

  pack(slice: Buffer): Buffer {
    if (slice.length > BLOCK_BYTES / 2) return retainableSlice(slice)
    if (this.#block === undefined || this.#usedBytes + slice.length > BLOCK_BYTES) {
      this.#block = Buffer.allocUnsafeSlow(BLOCK_BYTES)
      this.#usedBytes = 0
    }
    const start = this.#usedBytes
    this.#block.set(slice, start)
    this.#usedBytes += slice.length
    return this.#block.subarray(start, this.#usedBytes)
  }
}
