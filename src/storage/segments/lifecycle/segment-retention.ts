import { join } from 'node:path'
import { Mutex } from '../../../kernel/index.js'
import { type DeletionEvidence, replaceEventFile, unlinkEventFile } from '../../event-file-guard.js'
import { withFile } from '../../file-system.js'
import { StorageFullError } from '../../storage-errors.js'
import { decodeRecordHeader, RECORD_HEADER_BYTES } from '../format/record-header.js'
import { shrinkToStub, writeFileAndSync, writeStub } from '../format/segment-stub.js'
import type { BlockReader } from '../read/block-reader.js'
import type { RecordVisitor } from '../read/record-scan.js'
import type { SegmentFilesOptions } from '../recovery/segment-recovery.js'
import { REPLACEMENT_FILE, type Segment } from '../segment.js'
import { corruptSegmentError } from '../segment-errors.js'
import type { SegmentList } from '../segment-list.js'
import { isSameSegment, type SegmentToVerify, summarizeSegment, verifySegment } from '../segment-summary.js'
import type { SegmentSummary } from '../types.js'

const CHUNK_BYTES = 512 * 1024

/**
 * Offloads, fetches and deletes sealed segments for retention. An *offloaded* segment is replaced by a stub and read from another node. A
 * *deleted* segment is removed entirely. The caller decides what is safe. Changes are serialized.
 */
export class SegmentRetention {
  #holds = 0
  readonly #mutex = new Mutex()

  constructor(
    private readonly options: SegmentFilesOptions,
    private readonly list: SegmentList,
    private readonly blocks: BlockReader
  ) {}

  /** The offloaded segments that still have undeleted events, in token order. */
  get offloaded(): SegmentSummary[] {
    return this.list.all
      .filter(({ isOffloaded, nextToken }) => isOffloaded && nextToken > this.list.firstToken)
      .map(segment => summarizeSegment(segment)!)
  }

  get hasOffloaded(): boolean {
    return this.list.all.some(({ isOffloaded, nextToken }) => isOffloaded && nextToken > this.list.firstToken)
  }

  /** Returns the locally stored sealed segments that end at or before the token. */
  storedBefore(token: number): SegmentSummary[] {
    return this.list.all
      .filter(({ sealed, isOffloaded, nextToken }) => sealed && !isOffloaded && nextToken <= token)
      .flatMap(segment => summarizeSegment(segment) ?? [])
  }

  /** Returns whether exactly this segment is stored locally. */
  has(summary: SegmentSummary): boolean {
    const segment = this.#find(summary)
    return segment !== undefined && !segment.isOffloaded && segment.written === segment.fileLength
  }

  isOffloaded(segment: number): boolean {
    return this.list.find(segment)?.isOffloaded === true
  }

  /** Rejects if the event is offloaded, and no other node can supply it right now. Returns undefined if it is not offloaded. */
  probe(token: number): Promise<void> | undefined {
    const segment = token >= this.list.firstToken ? this.list.segmentForToken(token) : undefined
    return segment?.isOffloaded ? this.blocks.probe(segment) : undefined
  }

  /** Whether any file contains only deleted events. */
  get hasDeleted(): boolean {
    return (this.list.all[1]?.firstToken ?? Number.POSITIVE_INFINITY) <= this.list.firstToken
  }

  /**
   * Finds the oldest segments that were all sealed by `instantMs`, and returns the token at which they end. `instantMs` is in milliseconds
   * since the epoch, by the leaders' clocks. A segment counts as sealed at the timestamp of the next segment's first record. Stubs and
   * corrupt files have no usable timestamp, so they count as old enough only if a later file does. Being a stub is no proof of age, because
   * the retention time may have been shorter when the segment was offloaded.
   */
  async endOfSegmentsSealedBy(instantMs: number): Promise<number> {
    let end = 0
    for (const segment of this.list.all.slice(1)) {
      if (segment.isOffloaded || segment.corruption !== undefined) continue
      if ((segment.firstStoredAtMs ?? (await this.#readFirstStoredAtMs(segment))) > instantMs) break
      end = segment.firstToken
    }
    return end
  }

  /** Prevents files from being offloaded or removed until the returned function is called. */
  hold(): () => void {
    let isHeld = true
    this.#holds++
    return () => {
      if (isHeld) this.#holds--
      isHeld = false
    }
  }

  get isHeld(): boolean {
    return this.#holds > 0
  }

  /** Returns unverified bytes of the segment's file, from the local disk or from another node. */
  async read(summary: SegmentSummary, position: number, length: number): Promise<Buffer> {
    const segment = this.#require(summary)
    const bytes = Buffer.allocUnsafe(length)
    await this.blocks.limiterFor(segment).run(() => this.blocks.readFully(segment, bytes, position))
    return bytes
  }

  /** Like `read`, but yields the file in chunks from offset `from` to the end. */
  async *chunks(summary: SegmentSummary, from = 0): AsyncGenerator<Buffer> {
    for (let position = from; position < summary.fileLength; position += CHUNK_BYTES)
      yield await this.read(summary, position, Math.min(CHUNK_BYTES, summary.fileLength - position))
  }

  /** Verifies the whole file. Rejects unless it is stored locally and intact. */
  async verify(summary: SegmentToVerify, visit?: RecordVisitor): Promise<void> {
    await verifySegment(this.options.fs, this.#require(summary).path, summary, visit)
  }

  /**
   * Replaces the file with a stub. The segment must be covered by a checkpoint. Returns false, and keeps the file, if a `hold` is active or
   * `isStillSafe` returns false just before the replacement.
   */
  offload(summary: SegmentSummary, evidence: DeletionEvidence, isStillSafe: () => boolean): Promise<boolean> {
    return this.runExclusive(async replacement => {
      const { fs, openFiles } = this.options
      let isFull = false
      await writeStub(fs, replacement, summary).catch((error: unknown) => {
        if (!(error instanceof StorageFullError)) throw error
        isFull = true
      })
      const segment = this.#require(summary)
      if (this.isHeld || !isStillSafe()) return false
      segment.isOffloaded = true
      segment.corruption = undefined
      await segment.patched
      // Disk space is reclaimed only once the file is closed.
      await openFiles.close(segment)
      const { path } = segment
      if (isFull) await shrinkToStub(fs, { path, summary }, evidence)
      else await replaceEventFile(fs, { from: replacement, path }, evidence)
      return true
    })
  }

  /** Downloads and verifies the segment from another node, and replaces the stub with it. */
  fetch(summary: SegmentSummary): Promise<void> {
    return this.runExclusive(async replacement => {
      await writeFileAndSync(this.options.fs, replacement, this.chunks(summary))
      await this.#replaceStub(summary, replacement).catch((error: unknown) => {
        this.#find(summary)?.skipCorruptReplica(error)
        throw error
      })
    })
  }

  /**
   * Replaces a stub with the file at `path`, which must be on the same disk. If that file is not the expected segment, rejects with
   * StorageCorruptionError and leaves the file in place.
   */
  restoreFrom(summary: SegmentSummary, path: string): Promise<void> {
    return this.runExclusive(async () => {
      await withFile(this.options.fs, path, 'write', file => file.sync())
      await this.#replaceStub(summary, path)
    })
  }

  /** Marks the events before this token as deleted. Their files remain until `removeBefore` is called. */
  deleteBefore(token: number): void {
    this.list.deleteBefore(token)
  }

  /** Removes the files that end at or before the token. A durable checkpoint must already record that their events are deleted. */
  removeBefore(token: number): Promise<void> {
    return this.runExclusive(async () => {
      const { fs, cache, openFiles } = this.options
      for (const segment of this.isHeld ? [] : this.list.removeBefore(token)) {
        segment.closed = true
        await segment.patched
        cache.invalidate()
        await openFiles.close(segment)
        await unlinkEventFile(fs, segment.path, {
          kind: 'expired',
          nextToken: segment.nextToken,
          deletedBefore: this.list.firstToken
        })
      }
    })
  }

  /** Resolves once no file is being changed. */
  async idle(): Promise<void> {
    await this.#mutex.idle()
  }

  /** Runs a change while no offload, fetch or removal is running. `replacement` is a temporary path, which is removed afterwards. */
  async runExclusive<T>(change: (replacement: string) => Promise<T>): Promise<T> {
    const { fs, directory } = this.options
    const replacement = join(directory, REPLACEMENT_FILE)
    return this.#mutex.run(() => {
      this.blocks.closing.signal.throwIfAborted()
      return change(replacement).finally(() => fs.remove(replacement))
    })
  }

  async #replaceStub(summary: SegmentSummary, path: string): Promise<void> {
    const { fs, directory } = this.options
    await verifySegment(fs, path, summary)
    const segment = this.#require(summary)
    await replaceEventFile(fs, { from: path, path: segment.path }, { kind: 'successor' })
    // Fsync first: as soon as this node reports the segment as stored, another node may offload its own copy.
    await fs.syncDirectory(directory)
    segment.isOffloaded = false
    segment.fileChanges++
  }

  async #readFirstStoredAtMs(segment: Segment): Promise<number> {
    if (segment.written < RECORD_HEADER_BYTES) return Number.POSITIVE_INFINITY
    const bytes = Buffer.allocUnsafe(RECORD_HEADER_BYTES)
    await this.blocks.readFully(segment, bytes, 0)
    segment.firstStoredAtMs = decodeRecordHeader(bytes, 0)?.storedAtMs
    if (segment.firstStoredAtMs !== undefined) return segment.firstStoredAtMs
    throw corruptSegmentError(segment.path, 0, 'its first record has no valid header')
  }

  #require(summary: SegmentSummary): Segment {
    const segment = this.#find(summary)
    if (segment !== undefined) return segment
    throw new Error(
      `Event segment ${summary.segment} in ${this.options.directory} has been replaced or deleted`
    )
  }

  #find(summary: SegmentSummary): Segment | undefined {
    const segment = this.list.find(summary.segment)
    const own = segment?.sealed && !segment.closed ? summarizeSegment(segment) : undefined
    return own !== undefined && isSameSegment(own, summary) ? segment : undefined
  }
}
