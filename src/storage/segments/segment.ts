import { join } from 'node:path'
import type { FileSystem, OpenFile } from '../file-system.js'
import { StorageCorruptionError } from '../storage-errors.js'
import { BLOCK_ENTRY_BYTES, BlockIndex } from './format/block-index.js'
import { RunningChecksum } from './format/checksums.js'
import { RECORD_CHECKSUMS_OFFSET, RECORD_HEADER_BYTES } from './format/record-header.js'
import { EXTENT_BYTES, type SegmentExtent } from './format/segment-extent.js'
import type { Corruption, SegmentDirectory, SegmentSummary, TransactionRecord } from './types.js'

const NAME_DIGITS = 20
/** Retry limit for reads of an offloaded segment that return corrupt data. Beyond it, such a read fails but still switches members. */
const CORRUPT_READ_RETRIES_MAX = 16
/** Temporary name of a stub or a fetched segment until it is complete. */
export const REPLACEMENT_FILE = 'segment.replacement'
/** Temporary name of a repaired segment until it is verified. */
export const REPAIR_FILE = 'segment.repair'
/** Written and removed to test whether a failed volume has recovered. */
export const PROBE_FILE = 'write.probe'
export const TEMPORARY_FILES: readonly string[] = [REPLACEMENT_FILE, REPAIR_FILE, PROBE_FILE]

/** The in-memory state of one segment and its file. */
export class Segment {
  readonly path: string
  /** Total size of the records. */
  dataLength = 0
  /** Size of the file once everything is written: the records and, if the segment is sealed, the footer. */
  fileLength = 0
  nextToken: number
  records = 0
  sealed = false
  /** Whether the local file is a stub, so that reads go to another node. */
  isOffloaded = false
  /** The value of `OffloadedRead.firstReplica` for the next read. `lastReplica` is the value that the last completed read used. */
  nextReplica = 0
  lastReplica = 0
  #corruptReads = 0
  /** Timestamp of the first record, loaded on demand. */
  firstStoredAtMs: number | undefined
  /** Greater than 0 if the file has been rewritten, in which case it has a shift table. */
  version = 0
  /** Set when a newer version is replacing this one. Resolves once the new version is in the segment list. */
  replacement: Promise<void> | undefined
  /** Set while the file is known to be corrupt. */
  corruption: Corruption | undefined
  /** Incremented when the file is patched or a stub is replaced by the full file. Invalidates any running check. */
  fileChanges = 0
  /** Resolves when the latest patch has finished. */
  patched: Promise<unknown> | undefined
  /** The block index, or undefined if it must be loaded from the fsynced footer. */
  index: BlockIndex | undefined
  /** Whether reads are no longer allowed. */
  closed = false
  /** The file handle for writing, which stays open until the segment is sealed and fsynced. */
  writer: OpenFile | undefined
  /** Number of bytes that have been written to the file. */
  written = 0
  readonly chain = new RunningChecksum()
  /** The checksum over all record headers, for a segment that was loaded from disk as sealed. Undefined if its footer is corrupt. */
  footerCrc: number | undefined
  /** First token of the current extent. The next record belongs to it, unless that record starts a new extent. */
  extent: number
  extentBytes = EXTENT_BYTES
  /** The complete extents, in order. Empty once the segment is sealed. */
  extents: SegmentExtent[] = []

  constructor(
    readonly fs: FileSystem,
    directory: string,
    suffix: string,
    readonly firstToken: number,
    /** Identifies this segment in the read cache. */
    readonly cacheId: number
  ) {
    this.path = join(directory, segmentFileName(firstToken, suffix))
    this.nextToken = firstToken
    this.extent = firstToken
  }

  /** Restores the state at the end of these leading extents, without reading their records. */
  resume(extents: readonly SegmentExtent[]): void {
    const last = extents.at(-1)
    if (last === undefined) return
    this.index = BlockIndex.decode(this.firstToken, Buffer.concat(extents.map(extent => extent.blocks)))
    this.chain.resume(last.recordsCrc)
    this.dataLength = last.length
    this.fileLength = last.length
    this.nextToken = last.nextToken
    this.records = last.records
    this.extent = last.nextToken
    this.extents = [...extents]
  }

  /** Accounts for an appended record, whose encoded header is at `headerAt` in `header`. */
  add(record: TransactionRecord, header: Buffer, headerAt: number): void {
    if (this.dataLength - (this.extents.at(-1)?.length ?? 0) >= this.extentBytes) this.#completeExtent()
    this.index!.addRecord(this.dataLength, record)
    this.chain.add(header, headerAt + RECORD_CHECKSUMS_OFFSET)
    this.dataLength += RECORD_HEADER_BYTES + record.events.length
    this.fileLength = this.dataLength
    this.nextToken = record.firstToken + record.count
    this.records++
  }

  /** Initializes the state from the summary of a sealed segment on disk. */
  initFromSummary({ nextToken, dataLength, fileLength, recordsCrc, version = 0 }: SegmentSummary): void {
    this.nextToken = nextToken
    this.dataLength = dataLength
    this.footerCrc = recordsCrc
    this.version = version
    this.seal(fileLength - dataLength)
    this.written = fileLength
  }

  /** Runs an in-place patch of the file. Throws if the segment has been closed or offloaded. */
  async patch(write: () => Promise<void>): Promise<void> {
    if (this.closed || this.isOffloaded)
      throw new Error(`${this.path} was replaced while it was being repaired`)
    const patching = write()
    this.patched = patching.catch(() => {})
    await patching
    this.fileChanges++
  }

  /** Marks the segment as sealed, so that no more records can be added. */
  seal(footerBytes: number): void {
    this.sealed = true
    this.extents = []
    this.fileLength = this.dataLength + footerBytes
  }

  /** Handles a failed read: resolves if it can be retried on a newer version or another replica, and otherwise rethrows the error. */
  async awaitReplacement(error: unknown): Promise<void> {
    if (this.replacement === undefined && !this.skipCorruptReplica(error)) throw error
    await this.replacement
  }

  /** Rotates to the next member if the last read returned corrupt data. Returns whether the read should be retried immediately. */
  skipCorruptReplica(error: unknown): boolean {
    if (!this.isOffloaded || !(error instanceof StorageCorruptionError)) return false
    this.nextReplica = this.lastReplica + 1
    return ++this.#corruptReads <= CORRUPT_READ_RETRIES_MAX
  }

  #completeExtent(): void {
    const blocksBefore = this.extents.reduce((sum, { blocks }) => sum + blocks.length / BLOCK_ENTRY_BYTES, 0)
    this.extents.push({
      segment: this.firstToken,
      firstToken: this.extent,
      nextToken: this.nextToken,
      length: this.dataLength,
      records: this.records,
      recordsCrc: this.chain.value,
      blocks: this.index!.encode(blocksBefore)
    })
    this.extent = this.nextToken
  }

  /** The checksum over all record headers, or undefined if the footer is corrupt. */
  get recordsCrc(): number | undefined {
    return this.records > 0 || !this.sealed ? this.chain.value : this.footerCrc
  }

  /** All events before this token are in complete blocks that have been fully written to the file. */
  get readableToken(): number {
    if (this.sealed && this.written >= this.dataLength) return this.nextToken
    const block = this.index!.blockOfPosition(this.written)
    return block < 0 ? this.firstToken : this.index!.firstToken(block)
  }
}

export function segmentFileName(firstToken: number, suffix: string): string {
  return String(firstToken).padStart(NAME_DIGITS, '0') + suffix
}

export function segmentPath({ directory, suffix }: SegmentDirectory, firstToken: number): string {
  return join(directory, segmentFileName(firstToken, suffix))
}

/** Returns the first token encoded in a file name, or undefined if it is not the name of a segment. */
export function parseSegmentFileName(name: string, suffix: string): number | undefined {
  if (!name.endsWith(suffix) || name.length !== NAME_DIGITS + suffix.length) return undefined
  const token = Number(name.slice(0, NAME_DIGITS))
  return Number.isSafeInteger(token) && segmentFileName(token, suffix) === name ? token : undefined
}
