import { type OpenFile, withFile } from '../../file-system.js'
import { computeFramesCrc, RunningChecksum } from '../format/checksums.js'
import { encodeEventFrames, FRAME_HEADER_BYTES, readU32 } from '../format/event-frames.js'
import {
  RECORD_CHECKSUMS_OFFSET,
  RECORD_HEADER_BYTES,
  type RecordHeader,
  RecordHeaderEncoder
} from '../format/record-header.js'
import { encodeFooter } from '../format/segment-footer.js'
import { PositionKind, ShiftTableWriter, translatePosition } from '../format/shift-table.js'
import type { BlockReader } from '../read/block-reader.js'
import { requireRecordHeader } from '../read/segment-block.js'
import { ShiftReader } from '../read/shift-reader.js'
import type { Segment } from '../segment.js'
import { corruptSegmentError } from '../segment-errors.js'

export interface RewriteOptions {
  /** Version of the new file, which must be greater than that of the old one. */
  readonly version: number
  /** Path of the new file. It must not exist, and must be on the same disk as the segments. */
  readonly path: string
  /**
   * Returns the replacement events by token. The map must include every replacement with `from` ≤ token < `to`, and may include more.
   * Called for consecutive ranges. It may throw to abort the rewrite.
   */
  replacements(from: number, to: number): Promise<ReadonlyMap<number, Buffer>>
}

interface ReadRecord {
  readonly header: RecordHeader
  readonly frames: Buffer
  readonly position: number
}

/** Small, because the rewrite delays concurrent appends: an append spans several ticks, and each tick may process one chunk. */
const CHUNK_BYTES = 64 * 1024
/** A larger fsync would delay the journal's fsyncs. */
const SYNC_BYTES = 1024 * 1024

/**
 * Writes the next version of a sealed segment: the same records, with some events replaced. The output is deterministic. Unchanged events
 * are copied with their checksums, without verification. A corrupt event therefore does not block the rewrite, and remains detectable.
 */
export class SegmentRewriter {
  readonly #shifts = new ShiftTableWriter()
  readonly #headers = new RecordHeaderEncoder()
  #oldShifts: Buffer | undefined

  constructor(
    private readonly blocks: BlockReader,
    private readonly old: Segment,
    /** An empty segment, which `write` fills in to describe the new file. */
    private readonly next: Segment
  ) {}

  /** Writes and fsyncs the new file. */
  async write(options: RewriteOptions): Promise<void> {
    const { next } = this
    this.#oldShifts = await new ShiftReader(this.blocks, this.old).all()
    await withFile(next.fs, options.path, 'create', async file => {
      await this.#writeRecords(file, options)
      next.version = options.version
      const footer = Buffer.concat([this.#shifts.encode(), encodeFooter(next)])
      await file.write([footer], next.dataLength)
      await file.sync()
      next.seal(footer.length)
    })
  }

  async #writeRecords(file: OpenFile, options: RewriteOptions): Promise<void> {
    let syncedTo = 0
    for await (const records of this.#readRecords()) {
      const { nextToken, dataLength: position } = this.next
      const last = records.at(-1)!.header
      const replacements = await options.replacements(nextToken, last.firstToken + last.count)
      await file.write(
        [Buffer.concat(records.flatMap(record => this.#rewrite(record, replacements)))],
        position
      )
      if (position - syncedTo < SYNC_BYTES) continue
      await file.sync()
      syncedTo = position
    }
  }

  async *#readRecords(): AsyncGenerator<ReadRecord[]> {
    const { path, dataLength, recordsCrc } = this.old
    const chain = new RunningChecksum()
    let neededBytes = RECORD_HEADER_BYTES
    for (let position = 0; position < dataLength;) {
      if (neededBytes > dataLength - position)
        throw corruptSegmentError(path, position, 'a record extends past the end of the data')
      const bytes = Buffer.allocUnsafe(Math.min(Math.max(CHUNK_BYTES, neededBytes), dataLength - position))
      await this.blocks.readFully(this.old, bytes, position)
      const records: ReadRecord[] = []
      let offset = 0
      while (offset + RECORD_HEADER_BYTES <= bytes.length) {
        const header = requireRecordHeader({ path, position }, bytes, offset)
        neededBytes = header.length
        if (offset + header.length > bytes.length) break
        chain.add(bytes, offset + RECORD_CHECKSUMS_OFFSET)
        const frames = bytes.subarray(offset + RECORD_HEADER_BYTES, offset + header.length)
        records.push({ header, frames, position: position + offset })
        offset += header.length
        neededBytes = RECORD_HEADER_BYTES
      }
      position += offset
      if (records.length > 0) yield records
    }
    if (chain.value !== recordsCrc)
      throw corruptSegmentError(path, dataLength, 'its footer does not match its records')
  }

  /** Returns the header and the frames of the new record. */
  #rewrite({ header, frames, position }: ReadRecord, replacements: ReadonlyMap<number, Buffer>): Buffer[] {
    const { firstToken, count, logIndex, logTerm, storedAtMs } = header
    if (computeFramesCrc(frames) !== header.framesCrc)
      throw corruptSegmentError(
        this.old.path,
        position,
        `the events of the record with token ${firstToken} do not match its header`
      )
    const chunks: Buffer[] = []
    let unchangedFrom = 0
    let current = this.next.dataLength + RECORD_HEADER_BYTES
    for (let token = firstToken, offset = 0; offset < frames.length; token++) {
      const length = readU32(frames, offset)
      const end = offset + FRAME_HEADER_BYTES + length
      const event = replacements.get(token)
      if (event !== undefined) {
        chunks.push(frames.subarray(unchangedFrom, offset), encodeEventFrames([event]))
        unchangedFrom = end
      }
      current += FRAME_HEADER_BYTES + (event?.length ?? length)
      this.#shifts.add(
        translatePosition(this.#oldShifts, position + RECORD_HEADER_BYTES + end, PositionKind.current),
        current
      )
      offset = end
    }
    const events = unchangedFrom === 0 ? frames : Buffer.concat([...chunks, frames.subarray(unchangedFrom)])
    const record = { logIndex, logTerm, firstToken, count, storedAtMs, events }
    const encoded = this.#headers.encode(
      record,
      events === frames ? header.framesCrc : computeFramesCrc(events)
    )
    this.next.add(record, encoded, 0)
    return [encoded, events]
  }
}
