import { systemClock, yieldToEventLoop } from '../../../kernel/index.js'
import { RunningChecksum } from '../format/checksums.js'
import { FRAME_HEADER_BYTES, readU32, verifyFrame } from '../format/event-frames.js'
import { RECORD_CHECKSUMS_OFFSET, RECORD_HEADER_BYTES, type RecordHeader } from '../format/record-header.js'
import { corruptSegmentError } from '../segment-errors.js'
import type { TransactionRecord } from '../types.js'
import { requireRecordHeader } from './segment-block.js'

/** The byte range of a file that `scanRecords` reads. */
export interface ScanSource {
  readonly path: string
  /** First token of the first record to visit. */
  readonly firstToken: number
  /** File offset of that record. Default: 0. */
  readonly position?: number
  /** The `recordsCrc` of the records before that one, if the result is to include them. */
  readonly recordsCrc?: number
  /** File offset at which the records end. */
  readonly length: number
  /** Fills `target` completely, or throws. */
  read(target: Buffer, position: number): Promise<void>
  /** Awaited whenever the records that have been read so far have all been visited. */
  readonly afterChunk?: (() => Promise<void>) | undefined
}

export interface ScanResult {
  readonly nextToken: number
  readonly records: number
  /** Checksum over the checksums of all record headers, as stored in a footer. */
  readonly recordsCrc: number
}

/**
 * Called for each record. The encoded record header is at offset `headerAt` in `header`. The buffers remain valid after the call, but
 * retaining one pins a large chunk of the file in memory.
 */
export type RecordVisitor = (
  record: TransactionRecord,
  position: number,
  header: Buffer,
  headerAt: number
) => void

const CHUNK_BYTES = 1024 * 1024
const HEADROOM_BYTES = 64 * 1024
/** The scan yields to the event loop after this many events or bytes, which is 5 to 10 ms of work. */
const EVENTS_PER_SLICE = 8192
const BYTES_PER_SLICE = 4 * 1024 * 1024

/** Verifies and visits every record from `source.position` onward. Throws StorageCorruptionError at the first invalid record. */
export async function scanRecords(source: ScanSource, visit: RecordVisitor): Promise<ScanResult> {
  const scan = new RecordScan(source, visit)
  await scan.run()
  return scan
}

class RecordScan implements ScanResult {
  nextToken: number
  records = 0
  readonly #chunks: ChunkReader
  readonly #frameHeaders = new RunningChecksum()
  readonly #chain = new RunningChecksum()
  /** File offset of the first byte that has not been visited. */
  #position: number
  /** Number of bytes needed to visit the next record. Until its header has been read, this is only the size of the header. */
  #needed = RECORD_HEADER_BYTES
  #sliceEvents = 0
  #sliceBytes = 0

  constructor(
    private readonly source: ScanSource,
    private readonly visit: RecordVisitor
  ) {
    this.nextToken = source.firstToken
    this.#position = source.position ?? 0
    this.#chunks = new ChunkReader(source)
    if (source.recordsCrc !== undefined) this.#chain.resume(source.recordsCrc)
  }

  get recordsCrc(): number {
    return this.#chain.value
  }

  async run(): Promise<void> {
    let bytes: Buffer = Buffer.alloc(0)
    while (this.#position < this.source.length) {
      if (this.#needed > this.source.length - this.#position)
        this.#throwCorrupt(0, 'a record extends past the end of the data')
      bytes = await this.#chunks.extend(bytes, this.#needed)
      let offset = 0
      for (;;) {
        const length = this.#visitAt(bytes, offset)
        if (length === 0) break
        offset += length
        if (this.#sliceEvents >= EVENTS_PER_SLICE || this.#sliceBytes >= BYTES_PER_SLICE) await this.#yield()
      }
      this.#position += offset
      bytes = bytes.subarray(offset)
      if (this.source.afterChunk) await this.source.afterChunk()
    }
  }

  /** Visits the record at `offset` and returns its length, or returns 0 if more bytes are needed. */
  #visitAt(bytes: Buffer, offset: number): number {
    const available = bytes.length - offset
    this.#needed = RECORD_HEADER_BYTES
    if (available < RECORD_HEADER_BYTES) return 0
    const header = requireRecordHeader({ path: this.source.path, position: this.#position }, bytes, offset)
    if (header.firstToken !== this.nextToken) {
      this.#throwCorrupt(
        offset,
        `a record starts with token ${header.firstToken} instead of ${this.nextToken}`
      )
    }
    this.#needed = header.length
    if (available < header.length) return 0
    this.#verifyFrames(header, bytes, offset)
    this.#visitVerified(header, bytes, offset)
    return header.length
  }

  #visitVerified(header: RecordHeader, bytes: Buffer, offset: number): void {
    const { logIndex, logTerm, firstToken, count, storedAtMs, length } = header
    const events = bytes.subarray(offset + RECORD_HEADER_BYTES, offset + length)
    this.#chain.add(bytes, offset + RECORD_CHECKSUMS_OFFSET)
    this.nextToken = firstToken + count
    this.records++
    this.#sliceEvents += count
    this.#sliceBytes += length
    this.visit(
      { logIndex, logTerm, firstToken, count, storedAtMs, events },
      this.#position + offset,
      bytes,
      offset
    )
  }

  #verifyFrames(header: RecordHeader, bytes: Buffer, recordAt: number): void {
    const end = recordAt + header.length
    let offset = recordAt + RECORD_HEADER_BYTES
    this.#frameHeaders.reset()
    for (let i = 0; i < header.count; i++) {
      if (offset + FRAME_HEADER_BYTES > end || !verifyFrame(bytes, offset)) {
        this.#throwCorrupt(
          offset,
          `the event with token ${header.firstToken + i} does not match its checksum`
        )
      }
      this.#frameHeaders.add(bytes, offset)
      offset += FRAME_HEADER_BYTES + readU32(bytes, offset)
    }
    if (offset === end && this.#frameHeaders.value === header.framesCrc) return
    this.#throwCorrupt(
      recordAt,
      `the events of the record with token ${header.firstToken} do not match its header`
    )
  }

  async #yield(): Promise<void> {
    this.#sliceEvents = 0
    this.#sliceBytes = 0
    // No injected clock is needed: a scan yields only after reading megabytes of one file, and simulated runs have no files that large.
    await yieldToEventLoop(systemClock)
  }

  #throwCorrupt(offset: number, detail: string): never {
    throw corruptSegmentError(this.source.path, this.#position + offset, detail)
  }
}

/** Reads a file in large chunks, prefetching one chunk ahead of the caller. */
class ChunkReader {
  #position: number
  #ahead: Promise<Buffer> | undefined

  constructor(private readonly source: ScanSource) {
    this.#position = source.position ?? 0
  }

  /** Returns `carry` followed by the next bytes of the file, at least `bytesMin` in total. */
  async extend(carry: Buffer, bytesMin: number): Promise<Buffer> {
    // The first chunk needs no headroom. For a small file, this chunk stays in memory, so any headroom would be wasted.
    const isFirst = carry.length === 0 && this.#ahead === undefined
    let bytes = isFirst ? await this.#read(bytesMin, 0) : carry
    while (bytes === carry || bytes.length < bytesMin) {
      const chunk = await (this.#ahead ?? this.#read(bytesMin - bytes.length))
      this.#ahead = undefined
      bytes = joined(bytes, chunk)
    }
    this.#readAhead()
    return bytes
  }

  #readAhead(): void {
    if (this.#position === this.source.length) return
    const ahead = this.#read(CHUNK_BYTES)
    // The next `extend` call throws any error. If there is no such call, an unhandled rejection must not crash the process.
    ahead.catch(() => {})
    this.#ahead = ahead
  }

  /** Reads a chunk. Leaves headroom in front of it, into which the unconsumed bytes of the previous chunk can be copied. */
  async #read(bytesMin: number, headroomBytes = HEADROOM_BYTES): Promise<Buffer> {
    const position = this.#position
    const length = Math.min(Math.max(CHUNK_BYTES, bytesMin), this.source.length - position)
    this.#position += length
    const chunk = Buffer.allocUnsafeSlow(headroomBytes + length)
    await this.source.read(chunk.subarray(headroomBytes), position)
    return chunk
  }
}

function joined(carry: Buffer, chunk: Buffer): Buffer {
  if (carry.length > HEADROOM_BYTES) return Buffer.concat([carry, chunk.subarray(HEADROOM_BYTES)])
  carry.copy(chunk, HEADROOM_BYTES - carry.length)
  return chunk.subarray(HEADROOM_BYTES - carry.length)
}
