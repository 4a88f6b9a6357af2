import assert from 'node:assert'
import type { Logger } from '../../kernel/index.js'
import type { FileSystem } from '../file-system.js'
import type { StorageIoError } from '../log-storage.js'
import { BLOCK_BYTES } from './block-index.js'
import { BlockReader } from './block-reader.js'
import { ChecksumChain } from './checksum-chain.js'
import { EventCursor, type EventSource } from './event-cursor.js'
import { FRAME_HEADER_BYTES, readU32 } from './event-frames.js'
import { EventTail } from './event-tail.js'
import { IndexedReader } from './indexed-reader.js'
import { OldSegments } from './old-segments.js'
import type { ReadCache } from './read-cache.js'
import { RECORD_HEADER_BYTES, RecordHeaderEncoder } from './record-header.js'
import type { Segment } from './segment.js'
import { encodeFooter } from './segment-footer.js'
import { SegmentIntegrity } from './segment-integrity.js'
import { SegmentList } from './segment-list.js'
import type { SegmentPart } from './segment-part.js'
import { newSegment, SegmentRecovery } from './segment-recovery.js'
import { scanSealed } from './segment-scan.js'
import { summaryOf } from './segment-summary.js'
import { SegmentVersions } from './segment-versions.js'
import { SegmentViews } from './segment-views.js'
import { SegmentWriter } from './segment-writer.js'
import type {
  ManifestEntry,
  QuarantineFile,
  ReadDropped,
  RecordLocation,
  SealedSegment,
  SegmentCheckpoint,
  SegmentSummary,
  TransactionRecord,
  TransactionVisitor
} from './types.js'

export interface EventSegmentsOptions {
  readonly fs: FileSystem
  readonly directory: string
  /** Ending of the file names, with its dot. */
  readonly suffix: string
  /**
   * A record that would make the segment longer than this begins the next one. A record that is longer by itself gets its own segment. At
   * most 2 GiB.
   */
  readonly segmentBytesMax: number
  /** Bytes of the newest records that stay in memory. Records that are not written yet, and the newest block, always stay. */
  readonly tailBytesMax: number
  readonly cache: ReadCache
  readonly log: Logger
  /** Only for tests, which have less data. Must be the same for all data of a context. */
  readonly partBytes?: number
  /** Complete parts of the active segment whose records `open` need not visit. */
  readonly parts?: readonly SegmentPart[]
  /** The events before this token are deleted, as the checkpoint says. */
  readonly deletedBefore?: number
  readonly readDropped?: ReadDropped | undefined
  /** What the full segments should hold. Files without an entry are taken as their footers describe them. */
  readonly manifest?: readonly ManifestEntry[]
  readonly quarantineFile?: QuarantineFile
  /** Called once, when a write or an fsync has failed. The segments must be closed, and opened again from the last checkpoint. */
  readonly onStorageFailure?: (error: StorageIoError) => void
}

export interface EventSegmentsStats {
  readonly unwrittenBytes: number
  readonly tailBytes: number
  readonly segments: number
  /** Bytes of all segments that are not dropped, written or not. */
  readonly bytes: number
}

const LENGTH_MAX = 2 ** 31 - 1

/** The committed transactions of one context, in token order, in files of which only the newest changes. */
export class EventSegments {
  readonly old: OldSegments
  readonly versions: SegmentVersions
  readonly integrity: SegmentIntegrity
  readonly views: SegmentViews
  readonly #list: SegmentList
  readonly #tail: EventTail
  readonly #writer: SegmentWriter
  readonly #blocks: BlockReader
  readonly #source: EventSource
  readonly #points: IndexedReader
  readonly #headers = new RecordHeaderEncoder()
  readonly #heads = new ChecksumChain()
  readonly #shrinkTail = () => this.#tail.shrink(this.#readableToken)
  /** Events before this one can be read from the files. */
  #readableToken = 0
  #closed = false

  private constructor(
    private readonly options: EventSegmentsOptions,
    segments: readonly Segment[],
    tail: EventTail
  ) {
    this.#list = new SegmentList(segments, options.deletedBefore)
    this.#tail = tail
    this.#writer = new SegmentWriter(
      options.fs,
      options.directory,
      segment => {
        tail.trim(options.tailBytesMax, segment.readableToken)
        this.#countTail(segment)
      },
      error => options.onStorageFailure?.(error)
    )
    this.#countTail(this.#list.active)
    this.#blocks = new BlockReader(options.cache, options.readDropped)
    this.#source = {
      segments: this.#list,
      tail,
      blocks: this.#blocks,
      recover: (segment, error, known) => this.integrity.recover(segment, error, known)
    }
    this.#points = new IndexedReader(this.#source)
    this.versions = new SegmentVersions(options, this.#source, () => this.integrity.repairs?.changed())
    this.old = new OldSegments(options, this.#list, this.#blocks)
    const { old, versions } = this
    this.integrity = new SegmentIntegrity(options, {
      ...this.#source,
      old,
      versions,
      flush: () => this.flush(),
      reopenWriter: segment => this.#writer.reopen(segment),
      failWriter: error => this.#writer.fail(error)
    })
    this.views = SegmentViews.of(this.#list, this.#blocks, this.integrity.source)
  }

  /**
   * Cuts everything above the checkpoint. Visits the records of the active segment below it, except those of the known parts. Without a
   * checkpoint nothing in these files was ever confirmed, so they are removed. Throws, and changes nothing, when the active segment is damaged
   * below the checkpoint or the known parts do not match the file.
   */
  static async open(
    options: EventSegmentsOptions,
    checkpoint: SegmentCheckpoint | undefined,
    visit: TransactionVisitor
  ): Promise<EventSegments> {
    const { segmentBytesMax, tailBytesMax } = options
    assert(segmentBytesMax > 0 && segmentBytesMax <= LENGTH_MAX, 'a segment has at most 2 GiB')
    const tail = new EventTail(checkpoint?.segment ?? 0)
    // The newest block must be in the tail unless it is complete. A block of BLOCK_BYTES is complete.
    const tailAt = (checkpoint?.length ?? 0) - Math.max(tailBytesMax, BLOCK_BYTES)
    const parts = options.parts ?? []
    const visitFrom = parts.at(-1)?.nextToken ?? 0
    const recovery = new SegmentRecovery(options, checkpoint, { parts, tailAt }, (record, at) => {
      if (at.position + RECORD_HEADER_BYTES + record.events.length > tailAt) tail.push(record, at.position)
      if (record.firstToken >= visitFrom) visit(record, at)
    })
    return new EventSegments(options, await recovery.run(), tail)
  }

  get firstToken(): number {
    return this.#list.firstToken
  }

  /** Token that the next event gets. */
  get nextToken(): number {
    return this.#tail.nextToken
  }

  /** First token of the active segment. The next record goes there, unless it does not fit. */
  get activeSegment(): number {
    return this.#list.active.firstToken
  }

  get unwrittenBytes(): number {
    return this.#writer.unwrittenBytes
  }

  /** The I/O error after which nothing is written any more. */
  get failure(): StorageIoError | undefined {
    return this.#writer.failure
  }

  /** Costs a step for each segment. */
  get stats(): EventSegmentsStats {
    return {
      unwrittenBytes: this.#writer.unwrittenBytes,
      tailBytes: this.#tail.bytes,
      segments: this.#list.all.length,
      bytes: this.#list.all.reduce(
        (sum, { isDropped, fileLength }) => (isDropped ? sum : sum + fileLength),
        0
      )
    }
  }

  /** Full segments in order. */
  sealed(): readonly SealedSegment[] {
    return this.#list.all.slice(0, -1).map(({ firstToken, nextToken, fileLength }) => ({
      segment: firstToken,
      lastToken: nextToken - 1,
      length: fileLength
    }))
  }

  /** The segment in which this token is or would be. */
  segmentOf(
    token: number
  ): Readonly<Pick<Segment, 'firstToken' | 'nextToken' | 'fileLength' | 'version' | 'sealed'>> {
    return this.#list.ofToken(token)
  }

  /** Appends the next transaction. Readers see it at once; the next flush writes it to the file. */
  append(record: TransactionRecord): RecordLocation {
    assert(
      !this.#closed && record.firstToken === this.nextToken,
      'transactions follow each other without a gap'
    )
    this.#collectHeads(record)
    const length = RECORD_HEADER_BYTES + record.events.length
    assert(length <= LENGTH_MAX, 'a transaction has at most 2 GiB')
    const { dataLength } = this.#list.active
    if (dataLength > 0 && dataLength + length > this.options.segmentBytesMax) this.#roll()
    const segment = this.#list.active
    const position = segment.dataLength
    const header = this.#headers.encode(record, this.#heads.value)
    segment.add(record, header, 0)
    this.#tail.push(record, position)
    this.#writer.add(segment, position, header, record.events)
    return { segment: segment.firstToken, part: segment.part, position }
  }

  /** Ends the active segment early, so that it can be rewritten. */
  seal(): void {
    assert(this.#list.active.dataLength > 0, 'a full segment has records')
    this.#roll()
  }

  /** Complete parts of the active segment, in order. A full segment needs none, because its footer has the whole index. */
  activeParts(): readonly SegmentPart[] {
    return this.#list.active.parts
  }

  /** Writes the records that are not in the files yet. After a `StorageFullError` nothing is lost, and the next flush tries again. */
  flush(): Promise<void> {
    return this.#writer.flush()
  }

  /** The position of this moment. A checkpoint may store it once `sync` has made it durable. */
  checkpointPosition(): SegmentCheckpoint {
    const { firstToken, dataLength, nextToken, chain } = this.#list.active
    return { segment: firstToken, length: dataLength, nextToken, recordsCrc: chain.value }
  }

  /** Summaries of the full segments in order, then of the active one. A full segment with a damaged footer is left out. */
  summaries(): SegmentSummary[] {
    return this.#list.all.flatMap(segment => summaryOf(segment) ?? [])
  }

  /** Makes everything durable at least up to this position. Rejects with `StorageFullError`, or for good with `StorageIoError`. */
  sync(upTo: SegmentCheckpoint): Promise<void> {
    assert(upTo.nextToken <= this.nextToken, 'only what was appended can be synced')
    return this.#writer.sync()
  }

  /** Reads from this token on, or from the first stored event if the token lies before it. */
  cursor(fromToken: number): EventCursor {
    return new EventCursor(this.#source, fromToken)
  }

  /**
   * The events whose frames begin at `positions[from]` to `positions[to - 1]` of the segment of this token; positions ascend.
   * With `bytesMax`, only the first ones that fit, which may be none.
   */
  eventsAt(
    token: number,
    positions: readonly number[],
    from: number,
    to: number,
    bytesMax = Number.POSITIVE_INFINITY
  ): Buffer[] | Promise<Buffer[]> {
    return this.#points.eventsAt(token, positions.slice(from, to), bytesMax)
  }

  /** Like `eventsAt`, for events that were read a moment ago. They are in the page cache, so they need not go through the thread pool. */
  eventsAgainAt(
    token: number,
    positions: readonly number[],
    bytesMax = Number.POSITIVE_INFINITY
  ): Buffer[] | Promise<Buffer[]> {
    return this.#points.eventsAt(token, positions, bytesMax, true)
  }

  /** Reads and verifies a full segment, record by record. */
  async scan(segment: number, visit: TransactionVisitor): Promise<void> {
    const found = this.#find(segment)
    assert(found.sealed, 'only a full segment is scanned')
    if (found.written < found.fileLength) await this.flush()
    await scanSealed(found, this.#blocks, visit)
  }

  /** Fails the reads that wait for another node, so that whoever closes the segments need not wait for them. */
  beginClosing(): void {
    this.#blocks.closing.abort(new Error(`The event segments in ${this.options.directory} are closed`))
  }

  /** Writes the remaining records and closes the files. Records that a full disk refuses are still in the journal. */
  async close(): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    this.beginClosing()
    await this.integrity.idle()
    await this.old.idle()
    await this.flush().catch((error: unknown) =>
      this.options.log.warn(
        { directory: this.options.directory, error },
        'event segments were closed, but their last records could not be written: the next start takes these from the journal'
      )
    )
    await this.#writer.idle()
    this.options.cache.tails.forget(this.#shrinkTail)
    for (const segment of this.#list.all) await this.#release(segment)
  }

  #countTail(lastWritten: Segment): void {
    this.#readableToken = lastWritten.readableToken
    this.options.cache.tails.filled(this.#shrinkTail, this.#tail.bytes)
  }

  #collectHeads({ events, count }: TransactionRecord): void {
    let offset = 0
    let frames = 0
    this.#heads.reset()
    while (offset + FRAME_HEADER_BYTES <= events.length) {
      this.#heads.add(events, offset)
      offset += FRAME_HEADER_BYTES + readU32(events, offset)
      frames++
    }
    assert(
      offset === events.length && frames === count && count > 0,
      'a transaction is a run of `count` frames'
    )
  }

  #roll(): void {
    const full = this.#list.active
    const footer = encodeFooter(full)
    full.seal(footer.length)
    this.#writer.add(full, full.dataLength, footer)
    this.#list.push(newSegment(this.options, full.nextToken))
  }

  async #release(segment: Segment): Promise<void> {
    segment.closed = true
    this.options.cache.forget(segment.cacheId)
    await this.options.cache.files.close(segment)
    // Network file systems report a failed write here. What a checkpoint covers was fsynced before.
    await segment.writer?.close().catch((error: unknown) => this.#writer.fail(error))
    segment.writer = undefined
  }

  #find(firstToken: number): Segment {
    const segment = this.#list.find(firstToken)
    assert(segment !== undefined, `there is no event segment ${firstToken} in ${this.options.directory}`)
    return segment
  }
}
