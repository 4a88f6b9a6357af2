// A view keeps its whole backing buffer in memory, but is charged only by its own length. A client that surrounds each small message with
// filler could therefore pin a 64 KiB read buffer with every message.

import type { Reservation } from './reservation.js'

/** A view that covers less of its backing buffer than this is copied. */
const USED_FRACTION_MIN = 3 / 4
/** Small copies share blocks of this size. Node's own pool will not do, because it has 64 KiB by default. */
const BLOCK_BYTES = 8 * 1024

/** Returns the slice or a copy of it, so that the result pins at most 8 KiB, or a third more than its own length. */
export function retainableSlice(slice: Buffer): Buffer {
  const { byteLength } = slice.buffer
  if (byteLength <= BLOCK_BYTES || slice.length >= USED_FRACTION_MIN * byteLength) return slice
  if (slice.length <= BLOCK_BYTES / 2) return sharedPacker.pack(slice)
  const copy = Buffer.allocUnsafeSlow(slice.length)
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

  constructor(memory?: Reservation) {
    memory?.charge(BLOCK_BYTES)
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

const sharedPacker = new SlicePacker()
