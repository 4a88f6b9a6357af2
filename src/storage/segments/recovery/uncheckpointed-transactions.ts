import { type OpenFile, withFile } from '../../file-system.js'
import { StorageCorruptionError } from '../../storage-errors.js'
import { RunningChecksum } from '../format/checksums.js'
import {
  decodeRecordHeader,
  RECORD_CHECKSUMS_OFFSET,
  RECORD_HEADER_BYTES,
  RECORD_MAGIC,
  type RecordHeader
} from '../format/record-header.js'
import { decodeTrailer, TRAILER_BYTES } from '../format/segment-footer.js'
import { decodeStub } from '../format/segment-stub.js'
import { scanRecords } from '../read/record-scan.js'
import { parseSegmentFileName, segmentPath } from '../segment.js'
import { createExactReader } from '../segment-summary.js'
import type { SegmentCheckpoint, SegmentDirectory, TransactionRecord } from '../types.js'

/** The transactions that event files contain beyond a checkpoint. */
export interface UncheckpointedTransactions {
  /** The checkpoint position just past the last of these transactions. */
  readonly end: SegmentCheckpoint
  readonly transactions: number
  readonly events: number
  /** First tokens of the segments that contain them. */
  readonly segments: readonly number[]
  /** The newest record in the files, even if it follows a gap. */
  readonly newest: Pick<RecordHeader, 'logIndex' | 'logTerm' | 'storedAtMs'>
  /**
   * Set if unreadable data is followed by valid records. Gives the start of that data, which `end` never passes. `isStub` is true if the
   * file is offloaded rather than corrupt.
   */
  readonly gap?: { readonly path: string; readonly position: number; readonly isStub: boolean }
}

const START: SegmentCheckpoint = { segment: 0, length: 0, nextToken: 0 }
const CHUNK_BYTES = 1024 * 1024

/**
 * Finds the transactions that event files contain beyond a checkpoint, without modifying the files. Visits the valid transactions up to the
 * first gap. Ignores a torn final record. Returns undefined if there are no transactions beyond the checkpoint.
 */
export async function findUncheckpointedTransactions(
  location: SegmentDirectory,
  checkpoint: SegmentCheckpoint | undefined,
  visit: (record: TransactionRecord) => void
): Promise<UncheckpointedTransactions | undefined> {
  return new UncheckpointedSearch(location, checkpoint ?? START, visit).run()
}

class UncheckpointedSearch {
  #end: SegmentCheckpoint
  #transactions = 0
  #events = 0
  readonly #segments = new Set<number>()
  #newest: UncheckpointedTransactions['newest'] | undefined
  readonly #chain = new RunningChecksum()
  /** False while `#end` is a checkpoint without a checksum, which upgraded data may still have. */
  #isChainKnown = true
  /** Whether the file ends at `#end`, so that there is nothing to read. This is the case for every idle context. */
  #isAtFileEnd = false
  #isAtStub = false

  constructor(
    private readonly location: SegmentDirectory,
    checkpoint: SegmentCheckpoint,
    private readonly visit: (record: TransactionRecord) => void
  ) {
    this.#end = checkpoint
    if (checkpoint.length === 0) return
    this.#isChainKnown = checkpoint.recordsCrc !== undefined
    this.#chain.resume(checkpoint.recordsCrc ?? 0)
  }

  async run(): Promise<UncheckpointedTransactions | undefined> {
    const tokens = await this.#segmentsFrom(this.#end.segment)
    while (tokens.includes(this.#end.segment) && (await this.#readSegment())) {
      // This segment is sealed, so continue with the next one.
    }
    const gap = await this.#findGap(tokens)
    if (this.#newest === undefined) return undefined
    const [transactions, events, newest] = [this.#transactions, this.#events, this.#newest]
    const segments = [...this.#segments]
    return { end: this.#end, transactions, events, segments, newest, ...(gap && { gap }) }
  }

  async #segmentsFrom(first: number): Promise<number[]> {
    const { fs, directory, suffix } = this.location
    const tokens = (await fs.list(directory)).flatMap(name => parseSegmentFileName(name, suffix) ?? [])
    return tokens.filter(token => token >= first).sort((a, b) => a - b)
  }

  /** Returns true if the segment is sealed and was read to its end. */
  async #readSegment(): Promise<boolean> {
    const { segment } = this.#end
    return this.#withFile(segment, async (file, size) => {
      this.#isAtFileEnd = size === this.#end.length
      if (this.#isAtFileEnd) return false
      const tail = await readAt(file, Math.max(0, size - TRAILER_BYTES), size)
      this.#isAtStub = decodeStub(tail) !== undefined
      const trailer = decodeTrailer(tail, size)
      const length = trailer?.firstToken === segment ? trailer.dataLength : size
      if (!(await this.#readRecords(file, length)) || length === size) return false
      const { nextToken } = this.#end
      if (nextToken !== trailer!.nextToken) return false
      this.#end = { segment: nextToken, length: 0, nextToken }
      this.#chain.reset()
      this.#isChainKnown = true
      return true
    })
  }

  /** Returns false if it reaches an invalid record. */
  async #readRecords(file: OpenFile, length: number): Promise<boolean> {
    const { nextToken: firstToken, length: position } = this.#end
    const { path } = file
    const read = createExactReader(file)
    try {
      await scanRecords({ path, firstToken, position, length, read }, (record, at, bytes, headerAt) => {
        this.#chain.add(bytes, headerAt + RECORD_CHECKSUMS_OFFSET)
        this.#add(record, at + RECORD_HEADER_BYTES + record.events.length)
      })
      return true
    } catch (error) {
      if (error instanceof StorageCorruptionError) return false
      throw error
    }
  }

  #add(record: TransactionRecord, length: number): void {
    const { logIndex, logTerm, storedAtMs, firstToken, count } = record
    this.visit(record)
    this.#transactions++
    this.#events += count
    this.#newest = { logIndex, logTerm, storedAtMs }
    const { segment } = this.#end
    this.#segments.add(segment)
    const recordsCrc = this.#isChainKnown ? { recordsCrc: this.#chain.value } : {}
    this.#end = { segment, length, nextToken: firstToken + count, ...recordsCrc }
  }

  /** Searches for valid records beyond the point where reading stopped. If there are any, the data in between is corrupt. */
  async #findGap(tokens: readonly number[]): Promise<UncheckpointedTransactions['gap']> {
    const { segment, length } = this.#end
    let isFound = false
    for (const token of tokens) {
      if (token < segment || (token === segment && this.#isAtFileEnd)) continue
      // Start one byte later, because a torn record at this position may have a valid header.
      const newest = await this.#withFile(token, (file, size) =>
        newestHeader(file, token === segment ? length + 1 : 0, size)
      )
      if (newest === undefined || newest.firstToken < this.#end.nextToken) continue
      isFound = true
      const { logIndex, logTerm, storedAtMs } = newest
      this.#newest = { logIndex, logTerm, storedAtMs }
    }
    return isFound
      ? { path: segmentPath(this.location, segment), position: length, isStub: this.#isAtStub }
      : undefined
  }

  #withFile<T>(segment: number, use: (file: OpenFile, size: number) => Promise<T>): Promise<T> {
    const path = segmentPath(this.location, segment)
    return withFile(this.location.fs, path, 'read', async file => use(file, await file.size()))
  }
}

async function newestHeader(file: OpenFile, from: number, size: number): Promise<RecordHeader | undefined> {
  let newest: RecordHeader | undefined
  for (let start = from; start + RECORD_HEADER_BYTES <= size; start += CHUNK_BYTES) {
    const bytes = await readAt(file, start, Math.min(size, start + CHUNK_BYTES + RECORD_HEADER_BYTES - 1))
    for (let at = bytes.indexOf(RECORD_MAGIC); at >= 0; at = bytes.indexOf(RECORD_MAGIC, at + 1)) {
      if (at + RECORD_HEADER_BYTES > bytes.length) break
      newest = decodeRecordHeader(bytes, at) ?? newest
    }
  }
  return newest
}

async function readAt(file: OpenFile, from: number, to: number): Promise<Buffer> {
  const bytes = Buffer.allocUnsafe(to - from)
  return bytes.subarray(0, await file.read(bytes, from))
}
