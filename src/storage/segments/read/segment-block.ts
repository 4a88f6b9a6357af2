import { RunningChecksum } from '../format/checksums.js'
import { FRAME_HEADER_BYTES, readU32, verifyFrame } from '../format/event-frames.js'
import {
  decodeRecordHeader,
  findUnsupportedFormat,
  RECORD_HEADER_BYTES,
  type RecordHeader
} from '../format/record-header.js'
import { corruptSegmentError } from '../segment-errors.js'
import type { CorruptRegion, EventRun } from '../types.js'

/** The file offset and token range of a block. */
export interface BlockExtent {
  readonly position: number
  readonly firstToken: number
  /** File offset just past the block. */
  readonly end: number
  /** Number of frames before the first record header, or 0 if the block starts with a header. */
  readonly remainingFrames: number
  /** Token after the last event of the block. */
  readonly nextToken: number
}

interface BlockLocation extends BlockExtent {
  readonly path: string
}

/** Sentinel offset for an event in a corrupt region. */
const CORRUPT = 0xffff_ffff

/** A verified, immutable block of a segment, shared by all its readers. */
export class SegmentBlock {
  private constructor(
    readonly location: BlockLocation,
    readonly bytes: Buffer,
    /** Offset of each event's frame in `bytes`. */
    private readonly offsets: Uint32Array,
    private readonly corruptRegions: readonly CorruptRegion[]
  ) {}

  /** Verifies every event, and every record that lies entirely within the block. Skips regions that are known to be corrupt. */
  static verify(
    location: BlockLocation,
    bytes: Buffer,
    corruptRegions: readonly CorruptRegion[] = []
  ): SegmentBlock {
    const offsets = new Uint32Array(location.nextToken - location.firstToken)
    const walk = new BlockVerifier(location, bytes, offsets)
    walk.run(corruptRegions)
    return new SegmentBlock(location, bytes, offsets, corruptRegions)
  }

  get byteLength(): number {
    return this.bytes.length + this.offsets.byteLength
  }

  /** Passes the events with `fromToken` ≤ token < `toToken` to `visitor`. The block must have no corrupt regions. */
  visit(
    fromToken: number,
    toToken: number,
    visitor: { add(token: number, bytes: Buffer, start: number, end: number): void }
  ): void {
    const { bytes, offsets, location } = this
    const end = Math.min(toToken, location.nextToken) - location.firstToken
    for (let i = Math.max(0, fromToken - location.firstToken); i < end; i++) {
      const start = offsets[i]! + FRAME_HEADER_BYTES
      visitor.add(location.firstToken + i, bytes, start, start + readU32(bytes, offsets[i]!))
    }
  }

  /** Returns the header of the record with this token, unless that starts in an earlier block. The block must have no corrupt regions. */
  headerOf(token: number): RecordHeader | undefined {
    const { bytes, offsets, location } = this
    for (let i = token - location.firstToken; i >= 0; i--) {
      const previousEnd = i === 0 ? 0 : offsets[i - 1]! + FRAME_HEADER_BYTES + readU32(bytes, offsets[i - 1]!)
      if (previousEnd < offsets[i]!) return decodeRecordHeader(bytes, previousEnd)
    }
    return undefined
  }

  /** Returns events starting at `token`, which must be in the block. Respects both limits, but always returns at least one event. */
  run(token: number, countMax: number, bytesMax: number, positions?: number[]): EventRun {
    const events: Buffer[] = []
    const end = Math.min(this.offsets.length, token - this.location.firstToken + countMax)
    let bytes = 0
    for (let i = token - this.location.firstToken; i < end; i++) {
      if (this.offsets[i] === CORRUPT && events.length > 0) break
      if (this.offsets[i] === CORRUPT) {
        const { position } = this.corruptRegions.find(({ nextToken }) => nextToken > token)!
        throw corruptSegmentError(
          this.location.path,
          position,
          `the event with token ${token} does not match its checksum`
        )
      }
      const start = this.offsets[i]! + FRAME_HEADER_BYTES
      const length = readU32(this.bytes, this.offsets[i]!)
      bytes += length
      if (bytes > bytesMax && events.length > 0) break
      positions?.push(this.location.position + this.offsets[i]!)
      events.push(this.bytes.subarray(start, start + length))
    }
    return { firstToken: token, events }
  }
}

const frameHeaders = new RunningChecksum()

class BlockVerifier {
  #offset = 0
  #count = 0
  #remainingFrames: number
  #header: RecordHeader | undefined

  constructor(
    private readonly location: BlockLocation,
    private readonly bytes: Buffer,
    private readonly offsets: Uint32Array
  ) {
    this.#remainingFrames = location.remainingFrames
  }

  run(corruptRegions: readonly CorruptRegion[]): void {
    for (let next = 0; this.#offset < this.bytes.length;) {
      if (
        next < corruptRegions.length &&
        corruptRegions[next]!.firstToken <= this.location.firstToken + this.#count
      )
        this.#skip(corruptRegions[next++]!)
      else if (this.#remainingFrames === 0) this.#enterRecord()
      else this.#takeFrame()
    }
    if (this.#count !== this.offsets.length)
      this.#throwCorrupt(`the block has ${this.#count} events instead of ${this.offsets.length}`)
  }

  #skip({ nextToken, end, remainingFrames }: CorruptRegion): void {
    const count = Math.min(nextToken, this.location.nextToken) - this.location.firstToken
    this.offsets.fill(CORRUPT, this.#count, count)
    this.#count = count
    this.#offset = end - this.location.position
    this.#remainingFrames = remainingFrames
    this.#header = undefined
  }

  #enterRecord(): void {
    const header = requireRecordHeader(this.location, this.bytes, this.#offset)
    if (header.firstToken !== this.location.firstToken + this.#count) {
      this.#throwCorrupt(
        `a record starts with token ${header.firstToken} instead of ${this.location.firstToken + this.#count}`
      )
    }
    frameHeaders.reset()
    this.#header = header
    this.#remainingFrames = header.count
    this.#offset += RECORD_HEADER_BYTES
  }

  #takeFrame(): void {
    const { bytes } = this
    const offset = this.#offset
    if (this.#count === this.offsets.length || !verifyFrame(bytes, offset)) {
      this.#throwCorrupt(
        `the event with token ${this.location.firstToken + this.#count} does not match its checksum`
      )
    }
    if (this.#header !== undefined) frameHeaders.add(bytes, offset)
    this.offsets[this.#count++] = offset
    this.#offset += FRAME_HEADER_BYTES + readU32(bytes, offset)
    if (--this.#remainingFrames === 0) this.#leaveRecord()
  }

  #leaveRecord(): void {
    if (this.#header !== undefined && frameHeaders.value !== this.#header.framesCrc) {
      this.#throwCorrupt(
        `the events of the record with token ${this.#header.firstToken} do not match its header`
      )
    }
    this.#header = undefined
  }

  #throwCorrupt(detail: string): never {
    throw corruptSegmentError(this.location.path, this.location.position + this.#offset, detail)
  }
}

/** Decodes the record header at `offset` in `bytes`, which were read from `location`. Throws StorageCorruptionError if it is invalid. */
export function requireRecordHeader(
  location: { path: string; position: number },
  bytes: Buffer,
  offset: number
): RecordHeader {
  const enough = offset + RECORD_HEADER_BYTES <= bytes.length
  const header = enough ? decodeRecordHeader(bytes, offset) : undefined
  if (header !== undefined) return header
  const format = enough ? findUnsupportedFormat(bytes, offset) : undefined
  throw corruptSegmentError(
    location.path,
    location.position + offset,
    format === undefined
      ? 'there is no valid record header'
      : `there is no valid record header (it has format ${format}, so a newer version may have written it)`
  )
}
