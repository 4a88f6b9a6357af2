import { join } from 'node:path'
import type { FileSystem, OpenFile } from '../file-system.js'
import { StorageDamagedError } from '../log-storage.js'
import { BLOCK_ENTRY_BYTES, BlockIndex } from './block-index.js'
import { ChecksumChain } from './checksum-chain.js'
import { RECORD_CHECKSUMS_AT, RECORD_HEADER_BYTES } from './record-header.js'
import { PART_BYTES, type SegmentPart } from './segment-part.js'
import type { Corruption, SegmentSummary, TransactionRecord } from './types.js'

const NAME_DIGITS = 20
/** So many reads of a dropped segment are repeated after damage. Later ones fail, but still pass the turn to the next member. */
const DAMAGE_RETRIES_MAX = 16
/** A stub or a fetched segment has this name until it is complete. */
export const REPLACEMENT_FILE = 'segment.replacement'
/** A repaired segment has this name until it is verified. */
export const REPAIR_FILE = 'segment.repair'
/** Written and removed to see whether a volume that has failed works again. */
export const PROBE_FILE = 'write.probe'
export const TEMPORARY_FILES: readonly string[] = [REPLACEMENT_FILE, REPAIR_FILE, PROBE_FILE]

/** The state of one segment and its file. */
export class Segment {
  readonly path: string
  /** Bytes of records. */
  dataLength = 0
  /** Bytes of the whole file once everything is written: records and, when sealed, the footer. */
  fileLength = 0
  nextToken: number
  records = 0
  sealed = false
  /** The file is a stub, and the bytes are read from another node. */
  isDropped = false
  /** `DroppedRead.firstCopy` of the next read, and of the one that was answered last. */
  nextCopy = 0
  lastCopy = 0
  #damagedReads = 0
  /** When its first record was stored; undefined until somebody has asked. */
  begunAtMs: number | undefined
  /** Above 0 when the file was rewritten, and has a table of shifts. */
  version = 0
  /** Set when a newer version takes the place of this one. Resolves when the list of segments has it. */
  replacement: Promise<void> | undefined
  /** Set while the file is known to be corrupt. */
  corruption: Corruption | undefined
  /** Rises when the file is patched, or takes the place of its stub. A check that began before is out of date. */
  fileChanges = 0
  /** Resolves when the last patch is over. */
  patched: Promise<unknown> | undefined
  /** Where blocks begin; undefined when this is read from the synced footer. */
  index: BlockIndex | undefined
  /** This process wrote or scanned the file from this byte on, so the page cache probably has that part. */
  recentFrom = Number.POSITIVE_INFINITY
  /** Nothing may be read any more. */
  closed = false
  /** Open for writing, until it is sealed and synced. */
  writer: OpenFile | undefined
  /** Bytes that are in the file. */
  written = 0
  readonly chain = new ChecksumChain()
  /** From the footer of a segment that was full when the process started; undefined when that footer is damaged. */
  footerCrc: number | undefined
  /** First token of the current part. The next record belongs to it, unless it begins a new part. */
  part: number
  partBytes = PART_BYTES
  /** Complete parts in order; empty when the segment is full. */
  parts: SegmentPart[] = []

  constructor(
    readonly fs: FileSystem,
    directory: string,
    suffix: string,
    readonly firstToken: number,
    /** Names this segment in the read cache; unique in the process. */
    readonly cacheId: number
  ) {
    this.path = join(directory, segmentFileName(firstToken, suffix))
    this.nextToken = firstToken
    this.part = firstToken
  }

  /** Continues after these parts, the first ones of the segment, without reading their records. */
  resume(parts: readonly SegmentPart[]): void {
    const last = parts.at(-1)
    if (last === undefined) return
    this.index = BlockIndex.decode(this.firstToken, Buffer.concat(parts.map(part => part.blocks)))
    this.chain.resume(last.recordsCrc)
    this.dataLength = last.length
    this.fileLength = last.length
    this.nextToken = last.nextToken
    this.records = last.records
    this.part = last.nextToken
    this.parts = [...parts]
  }

  /** Adds a record at the end. `header` holds its encoded header at `headerAt`. */
  add(record: TransactionRecord, header: Buffer, headerAt: number): void {
    if (this.dataLength - (this.parts.at(-1)?.length ?? 0) >= this.partBytes) this.#endPart()
    this.index!.addRecord(this.dataLength, record)
    this.chain.add(header, headerAt + RECORD_CHECKSUMS_AT)
    this.dataLength += RECORD_HEADER_BYTES + record.events.length
    this.fileLength = this.dataLength
    this.nextToken = record.firstToken + record.count
    this.records++
  }

  /** Takes the facts of a full segment that is on disk. */
  adopt({ nextToken, dataLength, fileLength, recordsCrc, version = 0 }: SegmentSummary): void {
    this.nextToken = nextToken
    this.dataLength = dataLength
    this.footerCrc = recordsCrc
    this.version = version
    this.seal(fileLength - dataLength)
    this.written = fileLength
  }

  /** Runs a patch of the file, unless the file is not this segment's any more. */
  async changeInPlace(patch: () => Promise<void>): Promise<void> {
    if (this.closed || this.isDropped) throw new Error(`${this.path} was replaced during its repair`)
    const patching = patch()
    this.patched = patching.catch(() => {})
    await patching
    this.fileChanges++
  }

  /** No more records follow. */
  seal(footerBytes: number): void {
    this.sealed = true
    this.parts = []
    this.fileLength = this.dataLength + footerBytes
  }

  /** For a read that has failed: resolves when it can begin again with a newer version or another copy, or throws its error. */
  async awaitReplacement(error: unknown): Promise<void> {
    if (this.replacement === undefined && !this.avoidDamagedCopy(error)) throw error
    await this.replacement
  }

  /** If a member has given damaged bytes, the next one is asked first from now on. True: the read is worth repeating at once. */
  avoidDamagedCopy(error: unknown): boolean {
    if (!this.isDropped || !(error instanceof StorageDamagedError)) return false
    this.nextCopy = this.lastCopy + 1
    return ++this.#damagedReads <= DAMAGE_RETRIES_MAX
  }

  #endPart(): void {
    const blocksBefore = this.parts.reduce((sum, { blocks }) => sum + blocks.length / BLOCK_ENTRY_BYTES, 0)
    this.parts.push({
      segment: this.firstToken,
      firstToken: this.part,
      nextToken: this.nextToken,
      length: this.dataLength,
      records: this.records,
      recordsCrc: this.chain.value,
      blocks: this.index!.encode(blocksBefore)
    })
    this.part = this.nextToken
  }

  /** Undefined when the footer is damaged. */
  get recordsCrc(): number | undefined {
    return this.records > 0 || !this.sealed ? this.chain.value : this.footerCrc
  }

  /** All events below this token are in complete blocks that are fully written to the file. */
  get readableToken(): number {
    if (this.sealed && this.written >= this.dataLength) return this.nextToken
    const block = this.index!.blockOfPosition(this.written)
    return block < 0 ? this.firstToken : this.index!.firstToken(block)
  }
}

export function segmentFileName(firstToken: number, suffix: string): string {
  return String(firstToken).padStart(NAME_DIGITS, '0') + suffix
}

/** First token in a file's name; undefined for files that are not segments. */
export function parseSegmentFileName(name: string, suffix: string): number | undefined {
  if (!name.endsWith(suffix) || name.length !== NAME_DIGITS + suffix.length) return undefined
  const token = Number(name.slice(0, NAME_DIGITS))
  return Number.isSafeInteger(token) && segmentFileName(token, suffix) === name ? token : undefined
}
