import { crc32 } from 'node:zlib'
import { correctSingleBit } from './checksums.js'
import { readU32 } from './event-frames.js'

/**
 * Indexes refer to an event by the position at which it was first written. The shift table of a rewritten segment maps those positions to
 * the current ones, so that no index has to change. Each entry (a shift) is `u32 original position, u32 current position`, and applies
 * until the next entry. The table is stored after the records. Its sections are `u32 number of shifts`, a directory with the first shift of
 * each page, and the pages. Each section ends with a checksum.
 */
const SHIFTS_PER_PAGE = 512
const SHIFT_BYTES = 8
const CRC_BYTES = 4
const CRC_SEED = 0x53686674
const PAGE_BYTES = SHIFTS_PER_PAGE * SHIFT_BYTES + CRC_BYTES

/** Selects one of the two positions in a shift, by its byte offset. */
export const PositionKind = { original: 0, current: 4 } as const
export type PositionKind = (typeof PositionKind)[keyof typeof PositionKind]

/** The byte range of one section of the shift table, including its checksum. */
export interface SectionRange {
  readonly offset: number
  readonly bytes: number
}

/** The section that holds the number of shifts. */
export const SHIFT_COUNT_RANGE: SectionRange = { offset: 0, bytes: 4 + CRC_BYTES }

/** Returns the range of the directory in a table with this many shifts. */
export function rangeOfShiftDirectory(shifts: number): SectionRange {
  return {
    offset: SHIFT_COUNT_RANGE.bytes,
    bytes: Math.ceil(shifts / SHIFTS_PER_PAGE) * SHIFT_BYTES + CRC_BYTES
  }
}

/** Returns the range of a page in a table with this many shifts. */
export function rangeOfShiftPage(shifts: number, page: number): SectionRange {
  const { offset, bytes } = rangeOfShiftDirectory(shifts)
  const count = Math.min(SHIFTS_PER_PAGE, shifts - page * SHIFTS_PER_PAGE)
  return { offset: offset + bytes + page * PAGE_BYTES, bytes: count * SHIFT_BYTES + CRC_BYTES }
}

/** Verifies a section of the table and returns its content, or undefined if it does not match its checksum. */
export function verifySection(bytes: Buffer): Buffer | undefined {
  const end = bytes.length - CRC_BYTES
  const content = bytes.subarray(0, end)
  return end > 0 && crc32(content, CRC_SEED) === readU32(bytes, end) ? content : undefined
}

/**
 * Like `verifySection`, but can correct a single flipped bit if the section is no larger than a page. This takes up to 50 ms. It is
 * worthwhile because the table cannot be derived from the records. A table also has few pages, so the same page may be corrupt on every
 * replica.
 */
export function verifyOrCorrectSection(bytes: Buffer): Buffer | undefined {
  const content = verifySection(bytes)
  if (content !== undefined || bytes.length > PAGE_BYTES) return content
  return correctSingleBit(bytes, guess => verifySection(guess) !== undefined)?.subarray(0, -CRC_BYTES)
}

/** Returns all shifts of the table at the start of these bytes, or undefined if the table is corrupt. */
export function decodeShifts(table: Buffer, verify = verifySection): Buffer | undefined {
  const read = ({ offset, bytes }: SectionRange) => verify(table.subarray(offset, offset + bytes))
  const shifts = read(SHIFT_COUNT_RANGE)?.readUInt32BE()
  if (shifts === undefined || read(rangeOfShiftDirectory(shifts)) === undefined) return undefined
  const length = Math.ceil(shifts / SHIFTS_PER_PAGE)
  const pages = Array.from({ length }, (_, page) => read(rangeOfShiftPage(shifts, page)))
  return pages.every(page => page !== undefined) ? Buffer.concat(pages) : undefined
}

/** Returns the index of the last shift that starts at or before the position. */
export function findShift(shifts: Buffer, position: number, side: PositionKind): number {
  let low = 0
  let high = shifts.length / SHIFT_BYTES
  while (low + 1 < high) {
    const middle = (low + high) >>> 1
    if (readU32(shifts, middle * SHIFT_BYTES + side) <= position) low = middle
    else high = middle
  }
  return low
}

/** Translates between original and current positions. `from` says which kind `position` is. Without shifts, the two are equal. */
export function translatePosition(shifts: Buffer | undefined, position: number, from: PositionKind): number {
  if (shifts === undefined) return position
  const at = findShift(shifts, position, from) * SHIFT_BYTES
  return position - readU32(shifts, at + from) + readU32(shifts, at + PositionKind.current - from)
}

export class ShiftTableWriter {
  /** The first shift maps 0 to 0. */
  readonly #pages = [Buffer.alloc(SHIFTS_PER_PAGE * SHIFT_BYTES)]
  #shifts = 1
  #distance = 0

  /** Records that the byte at `original` is now at `current`. Positions must be added in ascending order. */
  add(original: number, current: number): void {
    if (current - original === this.#distance) return
    this.#distance = current - original
    const at = (this.#shifts++ % SHIFTS_PER_PAGE) * SHIFT_BYTES
    if (at === 0) this.#pages.push(Buffer.alloc(SHIFTS_PER_PAGE * SHIFT_BYTES))
    this.#pages.at(-1)!.writeUInt32BE(original, at + PositionKind.original)
    this.#pages.at(-1)!.writeUInt32BE(current, at + PositionKind.current)
  }

  /** Adds the shifts for bytes `from` to `to` of another file. In the new file, those bytes start at `position`. */
  addSlice(shifts: Buffer, from: number, to: number, position: number): void {
    const original =
      position -
      this.#distance -
      (shifts.length > 0 ? translatePosition(shifts, from, PositionKind.current) : 0)
    for (let at = 0; at < shifts.length; at += SHIFT_BYTES) {
      const current = readU32(shifts, at + PositionKind.current)
      if (current > from && current <= to)
        this.add(original + readU32(shifts, at + PositionKind.original), position + current - from)
    }
  }

  encode(): Buffer {
    const directory = Buffer.concat(this.#pages.map(page => page.subarray(0, SHIFT_BYTES)))
    const pages = this.#pages.map((page, i) =>
      page.subarray(0, rangeOfShiftPage(this.#shifts, i).bytes - CRC_BYTES)
    )
    const contents = [u32(this.#shifts), directory, ...pages]
    return Buffer.concat(contents.flatMap(content => [content, u32(crc32(content, CRC_SEED))]))
  }
}

function u32(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4)
  bytes.writeUInt32BE(value)
  return bytes
}
