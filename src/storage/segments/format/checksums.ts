import { FRAME_HEADER_BYTES, readU32 } from './event-frames.js'

/**
 * Lookup tables for computing the CRC-32 (IEEE, as in `zlib.crc32`) of a few bytes. Creating a view and calling the native function costs
 * 80–150 ns regardless of length. For the short headers of records and frames, slicing-by-8 in JavaScript is ten times faster.
 */
const TABLES = makeTables()

/** Updates a CRC-32 with the eight bytes at `offset`. */
export function crc32Of8Bytes(crc: number, bytes: Uint8Array, offset: number): number {
  const state = ~crc
  return ~(
    TABLES[1792 + ((state ^ bytes[offset]!) & 0xff)]! ^
    TABLES[1536 + (((state >>> 8) ^ bytes[offset + 1]!) & 0xff)]! ^
    TABLES[1280 + (((state >>> 16) ^ bytes[offset + 2]!) & 0xff)]! ^
    TABLES[1024 + (((state >>> 24) ^ bytes[offset + 3]!) & 0xff)]! ^
    TABLES[768 + bytes[offset + 4]!]! ^
    TABLES[512 + bytes[offset + 5]!]! ^
    TABLES[256 + bytes[offset + 6]!]! ^
    TABLES[bytes[offset + 7]!]!
  )
}

/** Updates a CRC-32 with the four bytes at `offset`. */
export function crc32Of4Bytes(crc: number, bytes: Uint8Array, offset: number): number {
  const state = ~crc
  return ~(
    TABLES[768 + ((state ^ bytes[offset]!) & 0xff)]! ^
    TABLES[512 + (((state >>> 8) ^ bytes[offset + 1]!) & 0xff)]! ^
    TABLES[256 + (((state >>> 16) ^ bytes[offset + 2]!) & 0xff)]! ^
    TABLES[((state >>> 24) ^ bytes[offset + 3]!) & 0xff]!
  )
}

/** Table n holds the effect of a byte that is followed by n more bytes. */
function makeTables(): Int32Array {
  const tables = new Int32Array(8 * 256)
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0xedb88320 : crc >>> 1
    tables[byte] = crc
  }
  for (let i = 256; i < tables.length; i++) {
    const before = tables[i - 256]!
    tables[i] = (before >>> 8) ^ tables[before & 0xff]!
  }
  return tables
}

const CHAIN_SEED = 0x6c796500

/**
 * A running checksum over 8-byte fields. For a record, the fields are its frame headers (length and checksum), which protects the events
 * and their order without rereading them. For a segment, the fields are the checksums in its record headers.
 */
export class RunningChecksum {
  #crc = CHAIN_SEED

  reset(): void {
    this.#crc = CHAIN_SEED
  }

  /** Continues from an earlier `value`. */
  resume(value: number): void {
    this.#crc = value | 0
  }

  add(bytes: Uint8Array, offset: number): void {
    this.#crc = crc32Of8Bytes(this.#crc, bytes, offset)
  }

  /** The unsigned checksum of all fields added since the last reset. More fields can be added afterwards. */
  get value(): number {
    return this.#crc >>> 0
  }
}

/** Computes the checksum over the frame headers, as stored in the record header. */
export function computeFramesCrc(frames: Buffer): number {
  const heads = new RunningChecksum()
  for (let at = 0; at + FRAME_HEADER_BYTES <= frames.length; at += FRAME_HEADER_BYTES + readU32(frames, at))
    heads.add(frames, at)
  return heads.value
}

/** Corrects a single-bit error by trying every bit. Returns a corrected copy of the bytes, or undefined if no flip makes them valid. */
export function correctSingleBit(bytes: Buffer, isValid: (guess: Buffer) => boolean): Buffer | undefined {
  const guess = Buffer.from(bytes)
  for (let bit = 0; bit < 8 * guess.length; bit++) {
    guess[bit >> 3]! ^= 1 << (bit & 7)
    if (isValid(guess)) return guess
    guess[bit >> 3] = bytes[bit >> 3]!
  }
  return undefined
}
