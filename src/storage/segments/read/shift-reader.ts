import {
  decodeShifts,
  findShift,
  type PositionKind,
  rangeOfShiftDirectory,
  rangeOfShiftPage,
  type SectionRange,
  SHIFT_COUNT_RANGE,
  translatePosition,
  verifySection
} from '../format/shift-table.js'
import type { Segment } from '../segment.js'
import { corruptSegmentError } from '../segment-errors.js'
import type { BlockReader } from './block-reader.js'

/** Item numbers in the read cache, chosen to be above the block numbers of the largest possible segment. */
const CacheItem = { count: 0x8000, directory: 0x8001, firstPage: 0x8002 } as const

export class ShiftReader {
  constructor(
    private readonly blocks: BlockReader,
    private readonly segment: Segment
  ) {}

  /** Translates positions between their original and current values. Loads only the pages that it needs, through the cache. */
  async translate(positions: readonly number[], from: PositionKind): Promise<readonly number[]> {
    if (this.segment.version === 0) return positions
    const shifts = (await this.#read(CacheItem.count, SHIFT_COUNT_RANGE)).readUInt32BE()
    const directory = await this.#read(CacheItem.directory, rangeOfShiftDirectory(shifts))
    const translated: number[] = []
    let last: { page: number; shifts: Buffer } | undefined
    for (const position of positions) {
      const page = findShift(directory, position, from)
      if (last?.page !== page)
        last = { page, shifts: await this.#read(CacheItem.firstPage + page, rangeOfShiftPage(shifts, page)) }
      translated.push(translatePosition(last.shifts, position, from))
    }
    return translated
  }

  /** Returns all shifts, for scanning the whole segment, or undefined if the segment has never been rewritten. */
  async all(): Promise<Buffer | undefined> {
    const { version, fileLength, dataLength } = this.segment
    if (version === 0) return undefined
    return this.#load({ offset: 0, bytes: fileLength - dataLength }, decodeShifts)
  }

  #read(item: number, range: SectionRange): Buffer | Promise<Buffer> {
    return this.blocks.cached(this.segment, item, () => this.#load(range, verifySection))
  }

  async #load(range: SectionRange, decode: (bytes: Buffer) => Buffer | undefined): Promise<Buffer> {
    const position = this.segment.dataLength + range.offset
    const bytes = Buffer.allocUnsafeSlow(range.bytes)
    await this.blocks.readFully(this.segment, bytes, position)
    const content = decode(bytes)
    if (content !== undefined) return content
    throw corruptSegmentError(this.segment.path, position, 'its shift table does not match its checksum')
  }
}
