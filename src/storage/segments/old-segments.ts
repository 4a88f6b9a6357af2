import { join } from 'node:path'
import { Mutex } from '../../kernel/index.js'
import { type Evidence, replaceEventFile, unlinkEventFile } from '../gate.js'
import { StorageFullError } from '../log-storage.js'
import type { BlockReader } from './block-reader.js'
import { decodeRecordHeader, RECORD_HEADER_BYTES } from './record-header.js'
import type { RecordVisitor } from './record-scan.js'
import { REPLACEMENT_FILE, type Segment } from './segment.js'
import { damaged } from './segment-damage.js'
import type { SegmentList } from './segment-list.js'
import type { SegmentFilesOptions } from './segment-recovery.js'
import { shrinkToStub, writeStub, writeSynced } from './segment-stub.js'
import { type SegmentCheck, sameSegment, summaryOf, verifySegment } from './segment-summary.js'
import type { SegmentSummary } from './types.js'

const PIECE_BYTES = 512 * 1024

/**
 * What retention does with full segments. A *dropped* segment is a stub here, and is read from another node. A *deleted* one is gone.
 * The caller decides what is safe. Changes run one after the other.
 */
export class OldSegments {
  #holds = 0
  readonly #mutex = new Mutex()

  constructor(
    private readonly options: SegmentFilesOptions,
    private readonly list: SegmentList,
    private readonly blocks: BlockReader
  ) {}

  /** The dropped segments that have events which are not deleted, in order. */
  get dropped(): SegmentSummary[] {
    return this.list.all
      .filter(({ isDropped, nextToken }) => isDropped && nextToken > this.list.firstToken)
      .map(segment => summaryOf(segment)!)
  }

  get hasDropped(): boolean {
    return this.list.all.some(({ isDropped, nextToken }) => isDropped && nextToken > this.list.firstToken)
  }

  /** The full segments that end at or before the token, and whose files are here. */
  storedBefore(token: number): SegmentSummary[] {
    return this.list.all
      .filter(({ sealed, isDropped, nextToken }) => sealed && !isDropped && nextToken <= token)
      .flatMap(segment => summaryOf(segment) ?? [])
  }

  /** True if the file of exactly this segment is here. */
  has(summary: SegmentSummary): boolean {
    const segment = this.#find(summary)
    return segment !== undefined && !segment.isDropped && segment.written === segment.fileLength
  }

  isDropped(segment: number): boolean {
    return this.list.find(segment)?.isDropped === true
  }

  /** True if a file has only deleted events. */
  get hasDeleted(): boolean {
    return (this.list.all[1]?.firstToken ?? Number.POSITIVE_INFINITY) <= this.list.firstToken
  }

  /**
   * The end of the first segments that were all full at this instant (milliseconds since the epoch, by the clocks of the leaders). A segment
   * became full when the next one got its first record. A stub has no time, and may have been dropped under a shorter retention
   * time. So it counts as old only if a later file is, and so does a corrupt file.
   */
  async endOfFullAt(instantMs: number): Promise<number> {
    let end = 0
    for (const segment of this.list.all.slice(1)) {
      if (segment.isDropped || segment.corruption !== undefined) continue
      if ((segment.begunAtMs ?? (await this.#readBegunAtMs(segment))) > instantMs) break
      end = segment.firstToken
    }
    return end
  }

  /** No file is dropped or removed until the returned function is called. */
  hold(): () => void {
    let isHeld = true
    this.#holds++
    return () => {
      if (isHeld) this.#holds--
      isHeld = false
    }
  }

  /** Runs the task once no file is being dropped, fetched or removed, and lets no such change begin meanwhile. */
  withoutChanges(task: () => Promise<void>): Promise<void> {
    return this.#change(task)
  }

  get isHeld(): boolean {
    return this.#holds > 0
  }

  /** Bytes of the segment's file, wherever it is. They are not verified. */
  async read(summary: SegmentSummary, position: number, length: number): Promise<Buffer> {
    const segment = this.#require(summary)
    const bytes = Buffer.allocUnsafe(length)
    await this.blocks.slotsOf(segment).run(() => this.blocks.readFully(segment, bytes, position))
    return bytes
  }

  /** Like `read`, up to the end of the file. */
  async *pieces(summary: SegmentSummary, from = 0): AsyncGenerator<Buffer> {
    for (let position = from; position < summary.fileLength; position += PIECE_BYTES)
      yield await this.read(summary, position, Math.min(PIECE_BYTES, summary.fileLength - position))
  }

  /** Reads the whole file. Rejects unless it is here and intact. */
  async verify(summary: SegmentCheck, visit?: RecordVisitor): Promise<void> {
    await verifySegment(this.options.fs, this.#require(summary).path, summary, visit)
  }

  /** Replaces the file by a stub, if `isStillSafe` at the last moment. A checkpoint must lie beyond the segment. False: the file stays. */
  drop(summary: SegmentSummary, evidence: Evidence, isStillSafe: () => boolean): Promise<boolean> {
    return this.#change(async replacement => {
      const { fs, cache } = this.options
      let isFull = false
      await writeStub(fs, replacement, summary).catch((error: unknown) => {
        if (!(error instanceof StorageFullError)) throw error
        isFull = true
      })
      const segment = this.#require(summary)
      if (this.isHeld || !isStillSafe()) return false
      segment.isDropped = true
      segment.corruption = undefined
      await segment.patched
      // The disk gets its space back only when the file is closed.
      await cache.files.close(segment)
      const { path } = segment
      if (isFull) await shrinkToStub(fs, { path, summary }, evidence)
      else await replaceEventFile(fs, { from: replacement, path }, evidence)
      return true
    })
  }

  /** Replaces a stub by the verified file of another node. */
  fetch(summary: SegmentSummary): Promise<void> {
    return this.#change(async replacement => {
      await writeSynced(this.options.fs, replacement, this.pieces(summary))
      await this.#replaceStub(summary, replacement).catch((error: unknown) => {
        this.#find(summary)?.avoidDamagedCopy(error)
        throw error
      })
    })
  }

  /** Moves a file of the same disk into the place of a stub. Rejects with StorageDamagedError, and leaves it, unless it is that segment. */
  takeBack(summary: SegmentSummary, path: string): Promise<void> {
    return this.#change(async () => {
      const file = await this.options.fs.open(path, 'write')
      await file.sync().finally(() => file.close())
      await this.#replaceStub(summary, path)
    })
  }

  /** From now on the events begin at this token. The files stay until `removeBefore`. */
  deleteBefore(token: number): void {
    this.list.deleteBefore(token)
  }

  /** Removes the files that end at or before the token. A durable checkpoint must say that their events are deleted. */
  removeBefore(token: number): Promise<void> {
    return this.#change(async () => {
      const { fs, cache } = this.options
      for (const segment of this.isHeld ? [] : this.list.takeBefore(token)) {
        segment.closed = true
        await segment.patched
        cache.forget(segment.cacheId)
        await cache.files.close(segment)
        await unlinkEventFile(fs, segment.path, {
          kind: 'expired',
          nextToken: segment.nextToken,
          deletedBefore: this.list.firstToken
        })
      }
    })
  }

  /** Resolves when no file is being changed. */
  async idle(): Promise<void> {
    await this.#mutex.idle()
  }

  async #change<T>(change: (replacement: string) => Promise<T>): Promise<T> {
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
    // Another node may give up its copy as soon as this one counts as stored.
    await fs.syncDirectory(directory)
    segment.isDropped = false
    segment.fileChanges++
  }

  async #readBegunAtMs(segment: Segment): Promise<number> {
    if (segment.written < RECORD_HEADER_BYTES) return Number.POSITIVE_INFINITY
    const bytes = Buffer.allocUnsafe(RECORD_HEADER_BYTES)
    await this.blocks.readFully(segment, bytes, 0)
    segment.begunAtMs = decodeRecordHeader(bytes, 0)?.storedAtMs
    if (segment.begunAtMs !== undefined) return segment.begunAtMs
    throw damaged({ path: segment.path, position: 0 }, 'its first record has no valid header')
  }

  #require(summary: SegmentSummary): Segment {
    const segment = this.#find(summary)
    if (segment !== undefined) return segment
    throw new Error(
      `Event segment ${summary.segment} in ${this.options.directory} was replaced or deleted meanwhile`
    )
  }

  #find(summary: SegmentSummary): Segment | undefined {
    const segment = this.list.find(summary.segment)
    const own = segment?.sealed && !segment.closed ? summaryOf(segment) : undefined
    return own !== undefined && sameSegment(own, summary) ? segment : undefined
  }
}
