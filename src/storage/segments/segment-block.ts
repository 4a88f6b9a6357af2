import { ChecksumChain } from './checksum-chain.js'
import { FRAME_HEADER_BYTES, readU32, verifyFrame } from './event-frames.js'
import { decodeRecordHeader, foreignFormat, RECORD_HEADER_BYTES, type RecordHeader } from './record-header.js'
import { damaged } from './segment-damage.js'
import type { EventRun, Hole } from './types.js'

/** The file offset and token range of a block. */
export interface BlockPlace {
  readonly path: string
  readonly position: number
  readonly firstToken: number
  /** Number of frames before the first record header, or 0 if the block starts with a header. */
  readonly rest: number
  /** Token after the last event of the block. */
  readonly nextToken: number
}

/** Sentinel offset for an event in a corrupt region. */
const CORRUPT = 0xffff_ffff

/** A verified, immutable block of a segment, shared by all its readers. */
export class SegmentBlock {
  private constructor(
    readonly place: BlockPlace,
    readonly bytes: Buffer,
    /** Offset of each event's frame in `bytes`. */
    private readonly offsets: Uint32Array,
    private readonly holes: readonly Hole[]
  ) {}

  /** Verifies every event, and every record that lies entirely within the block, once for all readers. Skips the known corrupt regions. */
  static verify(place: BlockPlace, bytes: Buffer, holes: readonly Hole[] = []): SegmentBlock {
    const offsets = new Uint32Array(place.nextToken - place.firstToken)
    const walk = new BlockWalk(place, bytes, offsets)
    walk.run(holes)
    return new SegmentBlock(place, bytes, offsets, holes)
  }

  get byteLength(): number {
    return this.bytes.length + this.offsets.byteLength
  }

  /** Returns as many events as both limits allow, but at least one, starting at `token`, which must be in the block. */
  run(token: number, countMax: number, bytesMax: number, positions?: number[]): EventRun {
    const events: Buffer[] = []
    const end = Math.min(this.offsets.length, token - this.place.firstToken + countMax)
    let bytes = 0
    for (let i = token - this.place.firstToken; i < end; i++) {
      if (this.offsets[i] === CORRUPT && events.length > 0) break
      if (this.offsets[i] === CORRUPT) {
        const { position } = this.holes.find(({ nextToken }) => nextToken > token)!
        throw damaged(
          { ...this.place, position },
          `the event with token ${token} does not match its checksum`
        )
      }
      const start = this.offsets[i]! + FRAME_HEADER_BYTES
      const length = readU32(this.bytes, this.offsets[i]!)
      bytes += length
      if (bytes > bytesMax && events.length > 0) break
      positions?.push(this.place.position + this.offsets[i]!)
      events.push(this.bytes.subarray(start, start + length))
    }
    return { firstToken: token, events }
  }
}

const heads = new ChecksumChain()

class BlockWalk {
  #offset = 0
  #count = 0
  #rest: number
  #header: RecordHeader | undefined

  constructor(
    private readonly place: BlockPlace,
    private readonly bytes: Buffer,
    private readonly offsets: Uint32Array
  ) {
    this.#rest = place.rest
  }

  run(holes: readonly Hole[]): void {
    for (let next = 0; this.#offset < this.bytes.length; ) {
      if (next < holes.length && holes[next]!.firstToken <= this.place.firstToken + this.#count)
        this.#skip(holes[next++]!)
      else if (this.#rest === 0) this.#enterRecord()
      else this.#takeFrame()
    }
    if (this.#count !== this.offsets.length)
      this.#refuse(`the block has ${this.#count} events instead of ${this.offsets.length}`)
  }

  #skip({ nextToken, end, rest }: Hole): void {
    const count = Math.min(nextToken, this.place.nextToken) - this.place.firstToken
    this.offsets.fill(CORRUPT, this.#count, count)
    this.#count = count
    this.#offset = end - this.place.position
    this.#rest = rest
    this.#header = undefined
  }

  #enterRecord(): void {
    const header = readHeader(this.place, this.bytes, this.#offset)
    if (header.firstToken !== this.place.firstToken + this.#count) {
      this.#refuse(
        `a record starts with token ${header.firstToken} instead of ${this.place.firstToken + this.#count}`
      )
    }
    heads.reset()
    this.#header = header
    this.#rest = header.count
    this.#offset += RECORD_HEADER_BYTES
  }

  #takeFrame(): void {
    const { bytes } = this
    const offset = this.#offset
    if (this.#count === this.offsets.length || !verifyFrame(bytes, offset)) {
      this.#refuse(`the event with token ${this.place.firstToken + this.#count} does not match its checksum`)
    }
    if (this.#header !== undefined) heads.add(bytes, offset)
    this.offsets[this.#count++] = offset
    this.#offset += FRAME_HEADER_BYTES + readU32(bytes, offset)
    if (--this.#rest === 0) this.#leaveRecord()
  }

  #leaveRecord(): void {
    if (this.#header !== undefined && heads.value !== this.#header.framesCrc) {
      this.#refuse(`the events of the record with token ${this.#header.firstToken} do not match its header`)
    }
    this.#header = undefined
  }

  #refuse(what: string): never {
    throw damaged({ path: this.place.path, position: this.place.position + this.#offset }, what)
  }
}

/** Decodes the record header at `offset` in `bytes`, which were read from `location`. Throws StorageCorruptionError if it is invalid. */
export function readHeader(
  place: { path: string; position: number },
  bytes: Buffer,
  offset: number
): RecordHeader {
  const enough = offset + RECORD_HEADER_BYTES <= bytes.length
  const header = enough ? decodeRecordHeader(bytes, offset) : undefined
  if (header !== undefined) return header
  const format = enough ? foreignFormat(bytes, offset) : undefined
  throw damaged(
    { path: place.path, position: place.position + offset },
    format === undefined
      ? 'there is no valid record header'
      : `there is no valid record header (it has format ${format}, so a newer version may have written it)`
  )
}
