import { lowerBound } from '../../lower-bound.js'
import type { TransactionRecord } from '../types.js'
import { FRAME_HEADER_BYTES, readU32 } from './event-frames.js'
import { RECORD_HEADER_BYTES } from './record-header.js'

/** Target block size. Once a block has reached this size, it ends at the next frame or record boundary. */
export const BLOCK_BYTES = 128 * 1024

/** Size of a block index entry: `u32 position, u32 token relative to the start of the segment, u32 remainingFrames`. */
export const BLOCK_ENTRY_BYTES = 12

const CAPACITY_MIN = 64

/**
 * The start position and first token of each block of a segment. Readers load and cache whole blocks. A block consists of whole frames, so
 * it can be verified on its own. Block boundaries depend only on the content, so the index is stored in the footer and is identical on
 * every replica. `remainingFrames` is the number of frames before the next record header, which is 0 unless the block starts inside a
 * record.
 */
export class BlockIndex {
  #length = 0
  #positions = new Uint32Array(CAPACITY_MIN)
  #tokens = new Uint32Array(CAPACITY_MIN)
  #remainingFrames = new Uint32Array(CAPACITY_MIN)

  constructor(private readonly segment: number) {}

  get length(): number {
    return this.#length
  }

  get byteLength(): number {
    return this.#positions.length * BLOCK_ENTRY_BYTES
  }

  position(block: number): number {
    return this.#positions[block]!
  }

  firstToken(block: number): number {
    return this.segment + this.#tokens[block]!
  }

  remainingFrames(block: number): number {
    return this.#remainingFrames[block]!
  }

  /** Returns the block that contains this token, which must be in the segment. */
  blockOfToken(token: number): number {
    return lowerBound(this.#tokens, token - this.segment + 1, 0, this.#length) - 1
  }

  /** Returns the block that contains this file offset, which must be in the segment. */
  blockOfPosition(position: number): number {
    return lowerBound(this.#positions, position + 1, 0, this.#length) - 1
  }

  addRecord(position: number, record: TransactionRecord): void {
    if (this.#length === 0 || position - this.#lastPosition() >= BLOCK_BYTES)
      this.#add(position, record.firstToken, 0)
    const end = position + RECORD_HEADER_BYTES + record.events.length
    if (end - this.#lastPosition() > BLOCK_BYTES) this.#addFrames(position + RECORD_HEADER_BYTES, record)
  }

  encode(from = 0): Buffer {
    const bytes = Buffer.allocUnsafe((this.#length - from) * BLOCK_ENTRY_BYTES)
    for (let i = from, at = 0; i < this.#length; i++, at += BLOCK_ENTRY_BYTES) {
      bytes.writeUInt32BE(this.#positions[i]!, at)
      bytes.writeUInt32BE(this.#tokens[i]!, at + 4)
      bytes.writeUInt32BE(this.#remainingFrames[i]!, at + 8)
    }
    return bytes
  }

  /** Decodes a block index. The caller must already have verified the checksum of `bytes`. */
  static decode(segment: number, bytes: Buffer): BlockIndex {
    const index = new BlockIndex(segment)
    index.#resize(bytes.length / BLOCK_ENTRY_BYTES)
    for (let at = 0; at < bytes.length; at += BLOCK_ENTRY_BYTES) {
      index.#add(readU32(bytes, at), segment + readU32(bytes, at + 4), readU32(bytes, at + 8))
    }
    return index
  }

  #addFrames(framesAt: number, record: TransactionRecord): void {
    let offset = 0
    for (let i = 0; i < record.count; i++) {
      const position = framesAt + offset
      if (position - this.#lastPosition() >= BLOCK_BYTES)
        this.#add(position, record.firstToken + i, record.count - i)
      offset += FRAME_HEADER_BYTES + readU32(record.events, offset)
    }
  }

  #lastPosition(): number {
    return this.#positions[this.#length - 1]!
  }

  #add(position: number, token: number, remainingFrames: number): void {
    if (this.#length === this.#positions.length) this.#resize(this.#length * 2)
    this.#positions[this.#length] = position
    this.#tokens[this.#length] = token - this.segment
    this.#remainingFrames[this.#length] = remainingFrames
    this.#length++
  }

  #resize(capacity: number): void {
    this.#positions = resized(this.#positions, capacity)
    this.#tokens = resized(this.#tokens, capacity)
    this.#remainingFrames = resized(this.#remainingFrames, capacity)
  }
}

function resized(values: Uint32Array<ArrayBuffer>, capacity: number): Uint32Array<ArrayBuffer> {
  const larger = new Uint32Array(Math.max(capacity, 1))
  larger.set(values.subarray(0, Math.min(values.length, capacity)))
  return larger
}
