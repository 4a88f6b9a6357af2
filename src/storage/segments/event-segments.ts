import assert from 'node:assert'
import { StorageCorruptionError, type StorageIoError } from '../storage-errors.js'
import { BLOCK_BYTES } from './format/block-index.js'
import { RunningChecksum } from './format/checksums.js'
import { FRAME_HEADER_BYTES, readU32 } from './format/event-frames.js'
import { RECORD_HEADER_BYTES, RecordHeaderEncoder } from './format/record-header.js'
import type { SegmentExtent } from './format/segment-extent.js'
import { encodeFooter } from './format/segment-footer.js'
import { SegmentRetention } from './lifecycle/segment-retention.js'
import { SegmentVersions } from './lifecycle/segment-versions.js'
import { BlockReader } from './read/block-reader.js'
import { CachedReader } from './read/cached-reader.js'
import { EventCursor } from './read/event-cursor.js'
import { IndexedReader } from './read/indexed-reader.js'
import { JobReader } from './read/job-reader.js'
import type { SegmentReadDeps } from './read/read-deps.js'
import { scanSealedSegment } from './read/segment-scan.js'
import { newSegment, type SegmentFilesOptions, SegmentRecovery } from './recovery/segment-recovery.js'
import { SegmentIntegrity } from './repair/segment-integrity.js'
import { VirtualSegments } from './repair/virtual-segments.js'
import type { Segment } from './segment.js'
import { SegmentList } from './segment-list.js'
import { summarizeSegment } from './segment-summary.js'
import type {
  OffloadedReader,
  RecordLocation,
  SealedSegment,
  SegmentCheckpoint,
  SegmentSummary,
  TransactionRecord,
  TransactionVisitor
} from './types.js'
import { EventTail } from './write/event-tail.js'
import { SegmentWriter } from './write/segment-writer.js'

export interface EventSegmentsOptions extends SegmentFilesOptions {
  /** Maximum segment size, at most 2 GiB. A record that does not fit starts a new segment. An oversized record gets its own segment. */
  readonly segmentBytesMax: number
  /** Size of the in-memory tail of recent records. Unwritten records and the newest block stay in memory regardless of this limit. */
  readonly tailBytesMax: number
  /** Complete extents of the active segment. `open` does not visit the records in these extents. */
  readonly extents?: readonly SegmentExtent[]
  readonly readOffloaded?: OffloadedReader | undefined
  /** Called once if a write or fsync fails. The segments must then be closed and reopened from the last checkpoint. */
  readonly onStorageFailure?: (error: StorageIoError) => void
}

export interface EventSegmentsStats {
  readonly unwrittenBytes: number
  readonly tailBytes: number
  readonly segments: number
  /** Total size of the segments that are not offloaded, including unwritten data. */
  readonly bytes: number
}

const LENGTH_MAX = 2 ** 31 - 1

/** Stores the committed transactions of one context in segment files, in token order. Appends go to the newest (active) segment. */
export class EventSegments {
  readonly retention: SegmentRetention
  readonly versions: SegmentVersions
  readonly integrity: SegmentIntegrity
  readonly views: VirtualSegments
  readonly jobs: JobReader
  readonly cached: CachedReader
  readonly #list: SegmentList
  readonly #tail: EventTail
  readonly #writer: SegmentWriter
  readonly #blocks: BlockReader
  readonly #source: SegmentReadDeps
  readonly #points: IndexedReader
  readonly #headers = new RecordHeaderEncoder()
  readonly #frameHeaders = new RunningChecksum()
  readonly #shrinkTail = () => this.#tail.shrink(this.#readableToken)
  /** Events before this token can be read from the files. */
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
    // Recovery does not fsync when it discards the records beyond the checkpoint, so a power loss could bring them back.
    this.#writer.markUnsynced(this.#list.active)
    this.#countTail(this.#list.active)
    this.#blocks = new BlockReader(options, options.readOffloaded)
    this.#source = {
      segments: this.#list,
      tail,
      blocks: this.#blocks,
      recover: (segment, error, known) => this.integrity.recover(segment, error, known)
    }
    this.jobs = new JobReader(this.#source, options)
    this.cached = new CachedReader(this.#source, this.jobs, options.cache)
    this.#points = new IndexedReader(this.#source, this.jobs)
    this.versions = new SegmentVersions(options, this.#source, () => this.integrity.repairs?.changed())
    this.retention = new SegmentRetention(options, this.#list, this.#blocks)
    const { retention, versions } = this
    this.integrity = new SegmentIntegrity(options, {
      ...this.#source,
      retention,
      versions,
      writer: this.#writer
    })
    this.views = VirtualSegments.of(this.#list, this.#blocks, this.integrity.source)
  }

  /**
   * Opens the segments and truncates them to the checkpoint. Visits each record of the active segment that is not in `extents`. If there is
   * no checkpoint, the files are removed, because nothing in them was ever confirmed as durable. Throws, and changes nothing, if the active
   * segment is corrupt below the checkpoint or `extents` does not match the file.
   */
  static async open(
    options: EventSegmentsOptions,
    checkpoint: SegmentCheckpoint | undefined,
    visit: TransactionVisitor
  ): Promise<EventSegments> {
    const { segmentBytesMax, tailBytesMax } = options
    assert(
      segmentBytesMax > 0 && segmentBytesMax <= LENGTH_MAX,
      'the segment size must be positive and at most 2 GiB'
    )
    const tail = new EventTail(checkpoint?.segment ?? 0)
    // An incomplete last block must be in the tail. It is shorter than BLOCK_BYTES, so load at least that much.
    const tailAt = (checkpoint?.length ?? 0) - Math.max(tailBytesMax, BLOCK_BYTES)
    const extents = options.extents ?? []
    const visitFrom = extents.at(-1)?.nextToken ?? 0
    const recovery = new SegmentRecovery(options, checkpoint, { extents, tailAt }, (record, at) => {
      if (at.position + RECORD_HEADER_BYTES + record.events.length > tailAt) tail.push(record, at.position)
      if (record.firstToken >= visitFrom) visit(record, at)
    })
    return new EventSegments(options, await recovery.run(), tail)
  }

  get firstToken(): number {
    return this.#list.firstToken
  }

  /** Token that the next appended event will get. */
  get nextToken(): number {
    return this.#tail.nextToken
  }

  /** First token of the active segment. The next record is appended to that segment if it fits. */
  get activeSegment(): number {
    return this.#list.active.firstToken
  }

  get unwrittenBytes(): number {
    return this.#writer.unwrittenBytes
  }

  /** The I/O error that has stopped all writes, if any. */
  get failure(): StorageIoError | undefined {
    return this.#writer.failure
  }

  /** Current statistics. Takes time linear in the number of segments. */
  get stats(): EventSegmentsStats {
    return {
      unwrittenBytes: this.#writer.unwrittenBytes,
      tailBytes: this.#tail.bytes,
      segments: this.#list.all.length,
      bytes: this.#list.all.reduce(
        (sum, { isOffloaded, fileLength }) => (isOffloaded ? sum : sum + fileLength),
        0
      )
    }
  }

  /** Returns the sealed segments in token order. */
  sealed(): readonly SealedSegment[] {
    return this.#list.all.slice(0, -1).map(({ firstToken, nextToken, fileLength }) => ({
      segment: firstToken,
      lastToken: nextToken - 1,
      length: fileLength
    }))
  }

  /** Returns the segment that contains this token, or would contain it. */
  segmentOf(
    token: number
  ): Readonly<Pick<Segment, 'firstToken' | 'nextToken' | 'fileLength' | 'version' | 'sealed'>> {
    return this.#list.segmentForToken(token)
  }

  /** Appends the next transaction and returns its location. Readers see it immediately, and the next flush writes it to the file. */
  append(record: TransactionRecord): RecordLocation {
    assert(
      !this.#closed && record.firstToken === this.nextToken,
      'transactions can be appended only while the segments are open, and must not leave a gap'
    )
    this.#checksumFrameHeaders(record)
    const length = RECORD_HEADER_BYTES + record.events.length
    assert(length <= LENGTH_MAX, 'a transaction must not exceed 2 GiB')
    const { dataLength } = this.#list.active
    if (dataLength > 0 && dataLength + length > this.options.segmentBytesMax) this.#roll()
    const segment = this.#list.active
    const position = segment.dataLength
    const header = this.#headers.encode(record, this.#frameHeaders.value)
    segment.add(record, header, 0)
    const events = this.#tail.push(record, position)
    this.cached.appended(segment, position, record)
    this.#writer.add(segment, position, header, events)
    return { segment: segment.firstToken, extent: segment.extent, position }
  }

  /** Seals the active segment before it is full, so that it can be rewritten. */
  seal(): void {
    assert(this.#list.active.dataLength > 0, 'an empty segment cannot be sealed')
    this.#roll()
  }

  /** Returns the complete extents of the active segment, in order. Sealed segments need no extents: their footer has the block index. */
  activeExtents(): readonly SegmentExtent[] {
    return this.#list.active.extents
  }

  /** Writes all unwritten records to the files. A `StorageFullError` loses nothing, and the next flush retries. */
  flush(): Promise<void> {
    return this.#writer.flush()
  }

  /** Returns the current end position of the segments. A checkpoint may record this position once `sync` has made it durable. */
  checkpointPosition(): SegmentCheckpoint {
    const { firstToken, dataLength, nextToken, chain } = this.#list.active
    return { segment: firstToken, length: dataLength, nextToken, recordsCrc: chain.value }
  }

  /** Returns a summary of each segment in token order, including the active one. Omits sealed segments whose footer is corrupt. */
  summaries(): SegmentSummary[] {
    return this.#list.all.flatMap(segment => summarizeSegment(segment) ?? [])
  }

  /** Makes everything up to at least this position durable. Rejects with `StorageFullError` (retryable) or `StorageIoError` (permanent). */
  sync(upTo: SegmentCheckpoint): Promise<void> {
    assert(upTo.nextToken <= this.nextToken, 'cannot fsync beyond the last appended event')
    return this.#writer.sync()
  }

  /** Returns a cursor that starts at this token, or at the first stored event if the token precedes it. */
  cursor(fromToken: number): EventCursor {
    return new EventCursor(this.#source, this.jobs, fromToken)
  }

  /**
   * Reads events by position from the segment that contains `token`. `positions[from]` to `positions[to - 1]` are the offsets of their
   * frames, in ascending order. With `bytesMax`, stops before the first event that does not fit, so the result may be empty.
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

  /** When the newest transaction was stored. If the active segment was opened empty, it is unknown until `loadLastStoredAt`. */
  get lastStoredAtMs(): number | undefined {
    return this.#tail.lastStoredAtMs
  }

  async loadLastStoredAt(): Promise<void> {
    const storedAtMs = await this.storedAt(this.nextToken - 1)
    this.#tail.lastStoredAtMs ??= storedAtMs
  }

  /**
   * Returns when the transaction with this token was stored, in milliseconds since the epoch. It never waits for another node, and returns
   * undefined if the segment is deleted, offloaded or corrupt. The token must be below `nextToken`.
   */
  async storedAt(token: number): Promise<number | undefined> {
    if (token < this.firstToken) return undefined
    if (token >= this.#tail.firstToken) return this.#tail.storedAt(token)
    if (token === this.nextToken - 1 && this.lastStoredAtMs !== undefined) return this.lastStoredAtMs
    const segment = this.#list.segmentForToken(token)
    if (segment.isOffloaded || segment.corruption !== undefined) return undefined
    try {
      const index = await this.#blocks.index(segment)
      const block = await this.#blocks.block(segment, index, index.blockOfToken(token))
      if (segment.corruption !== undefined) return undefined
      return block.headerOf(token)?.storedAtMs ?? this.storedAt(block.location.firstToken - 1)
    } catch (error) {
      if (segment.replacement !== undefined) return segment.replacement.then(() => this.storedAt(token))
      if (error instanceof StorageCorruptionError || token < this.firstToken) return undefined
      throw error
    }
  }

  /** Reads and verifies a sealed segment, and visits each record once. If a new version replaces the file, the scan continues in that. */
  async scan(segment: number, visit: TransactionVisitor): Promise<void> {
    let lastVisited = -1
    const visitOnce: TransactionVisitor = (record, at) => {
      if (record.firstToken <= lastVisited) return
      lastVisited = record.firstToken
      visit(record, at)
    }
    for (;;) {
      const found = this.#find(segment)
      assert(found.sealed, 'only a sealed segment can be scanned')
      if (found.written < found.fileLength) await this.flush()
      try {
        return await scanSealedSegment(found, this.#blocks, visitOnce)
      } catch (error) {
        if (found.replacement === undefined) throw error
        await found.replacement
      }
    }
  }

  /** Aborts the reads that are waiting for another node, so that they do not delay closing the segments. */
  abortPendingReads(): void {
    this.#blocks.closing.abort(new Error(`The event segments in ${this.options.directory} are closed`))
  }

  /** Writes the remaining records and closes the files. If the disk is full, the unwritten records are still in the journal. */
  async close(): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    this.abortPendingReads()
    await this.integrity.idle()
    await this.retention.idle()
    await this.flush().catch((error: unknown) =>
      this.options.log.warn(
        { directory: this.options.directory, error },
        'failed to write the last records while closing the event segments; the next startup recovers them from the journal'
      )
    )
    await this.#writer.idle()
    this.options.tailBudget.remove(this.#shrinkTail)
    for (const segment of this.#list.all) await this.#release(segment)
  }

  #countTail(lastWritten: Segment): void {
    this.#readableToken = lastWritten.readableToken
    this.options.tailBudget.update(this.#shrinkTail, this.#tail.bytes)
  }

  #checksumFrameHeaders({ events, count }: TransactionRecord): void {
    let offset = 0
    let frames = 0
    this.#frameHeaders.reset()
    while (offset + FRAME_HEADER_BYTES <= events.length) {
      this.#frameHeaders.add(events, offset)
      offset += FRAME_HEADER_BYTES + readU32(events, offset)
      frames++
    }
    assert(
      offset === events.length && frames === count && count > 0,
      'a transaction must consist of exactly `count` frames'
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
    this.options.cache.invalidate()
    await this.options.openFiles.close(segment)
    // A network file system may report a failed write only on close. Checkpointed data is safe, because it has been fsynced.
    await segment.writer?.close().catch((error: unknown) => this.#writer.fail(error))
    segment.writer = undefined
  }

  #find(firstToken: number): Segment {
    const segment = this.#list.find(firstToken)
    assert(segment !== undefined, `there is no event segment ${firstToken} in ${this.options.directory}`)
    return segment
  }
}
