import { FRAME_HEADER_BYTES, readU32 } from './event-frames.js'
import { crc32Of8Bytes } from './short-crc32.js'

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
