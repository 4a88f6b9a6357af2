import { crc32 } from 'node:zlib'
import { reseedCrc32 } from './reseed-crc32.js'

/**
 * A journal file is a sequence of 32 KiB blocks, as in RocksDB's write-ahead log. Records are split into fragments at block boundaries, so
 * that a reader can find the next record after corruption. A fragment is `u32 crc, u16 length, u8 type, bytes`. The checksum is seeded with
 * the file's serial number and the block number, so stale fragments in a recycled file are never valid.
 */
export const BLOCK_BYTES = 32 * 1024
export const FRAGMENT_HEADER_BYTES = 7

export const FragmentType = { none: 0, full: 1, first: 2, middle: 3, last: 4, endOfFile: 5 } as const

const NO_BYTES = Buffer.alloc(0)
/** From this size, deriving a fragment's checksum from that of its record is cheaper than a second pass over the bytes. */
const RESEEDED_BYTES_MIN = 2048

export function fragmentChecksum(serial: number, block: number, type: number, bytes: Buffer): number {
  return crc32(bytes, fragmentSeed(serial, block, type))
}

function fragmentSeed(serial: number, block: number, type: number): number {
  return (Math.imul(serial, 0x9e3779b1) ^ Math.imul(block + 1, 0x85ebca6b) ^ type) >>> 0
}

/** Returns the bytes left in the block at `position`. Returns 0 if no data would fit after a fragment header: such a gap is padding. */
export function bytesLeftInBlock(position: number): number {
  const left = BLOCK_BYTES - (position % BLOCK_BYTES)
  return left <= FRAGMENT_HEADER_BYTES ? 0 : left
}

/** Returns an upper bound on the encoded size of a record of this length, wherever in a block it starts. */
export function encodedBytesMax(length: number): number {
  const perBlock = BLOCK_BYTES - FRAGMENT_HEADER_BYTES
  return length + (Math.ceil(length / perBlock) + 2) * (FRAGMENT_HEADER_BYTES * 2)
}

export interface WrittenRecord {
  /** File offset of the first fragment. */
  readonly position: number
  /** File offset just past the last fragment. */
  readonly end: number
  /** The same as `recordChecksum`. */
  readonly checksum: number
}

/** Encodes the records of one write into `target`, which must be large enough. `start` is the file offset of the write. */
export class BlockWriter {
  readonly #target: Buffer
  #length = 0

  constructor(
    private readonly serial: number,
    private readonly start: number,
    target: Buffer
  ) {
    this.#target = target
  }

  /** File offset of the next fragment. */
  get position(): number {
    return this.start + this.#length
  }

  get bytes(): Buffer {
    return this.#target.subarray(0, this.#length)
  }

  record(record: Buffer): WrittenRecord {
    this.#padBlock()
    const position = this.position
    let done = 0
    let checksum = 0
    do {
      this.#padBlock()
      const end = Math.min(record.length, done + bytesLeftInBlock(this.position) - FRAGMENT_HEADER_BYTES)
      checksum = this.#fragment(
        typeOf(done === 0, end === record.length),
        record.subarray(done, end),
        checksum
      )
      done = end
    } while (done < record.length)
    return { position, end: this.position, checksum }
  }

  endOfFile(): void {
    this.#padBlock()
    this.#fragment(FragmentType.endOfFile, NO_BYTES, 0)
  }

  /** Writes a fragment. `before` is the checksum of the record's earlier bytes, and the result includes these bytes too. */
  #fragment(type: number, bytes: Buffer, before: number): number {
    const at = this.#length
    const seed = fragmentSeed(this.serial, Math.floor(this.position / BLOCK_BYTES), type)
    const after = crc32(bytes, before)
    const own =
      bytes.length < RESEEDED_BYTES_MIN ? crc32(bytes, seed) : reseedCrc32(after, bytes.length, before, seed)
    this.#target.writeUInt32BE(own, at)
    this.#target.writeUInt16BE(bytes.length, at + 4)
    this.#target[at + 6] = type
    this.#target.set(bytes, at + FRAGMENT_HEADER_BYTES)
    this.#length = at + FRAGMENT_HEADER_BYTES + bytes.length
    return after
  }

  #padBlock(): void {
    if (bytesLeftInBlock(this.position) > 0) return
    const length = this.#length + BLOCK_BYTES - (this.position % BLOCK_BYTES)
    this.#target.fill(0, this.#length, length)
    this.#length = length
  }
}

function typeOf(isFirst: boolean, isLast: boolean): number {
  if (isFirst) return isLast ? FragmentType.full : FragmentType.first
  return isLast ? FragmentType.last : FragmentType.middle
}
