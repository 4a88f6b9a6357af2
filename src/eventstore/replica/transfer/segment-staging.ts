import assert from 'node:assert'
import { join } from 'node:path'
import {
  findTransactionHeader,
  isSameSegment,
  OfflineSegments,
  type OpenFile,
  type SegmentSummary,
  StorageCorruptionError,
  segmentFileName,
  type TransactionHeader,
  truncateEventFile,
  unlinkEventFile,
  verifySegment,
  withFile,
  writeStub
} from '../../../storage/index.js'
import { ServerError } from '../../../wire/index.js'
import type { ContextOptions } from '../../core/event-store-options.js'
import type { InstalledSegments } from '../../core/state-schema.js'
import type { SegmentChunk } from './chunks.js'

export interface SegmentStagingOptions extends ContextOptions {
  /** Name of the staging directory within the context's directory. Events are never served from it. */
  readonly incoming: string
}

interface StagedFile {
  length: number
  /** Set once the whole file has been verified against this summary. */
  verified: SegmentSummary | undefined
  /** Number of bytes that were copied from this node's own file instead of being sent by the peer. */
  copied: number
}

const COPY_BYTES = 1024 * 1024

/** Stages the segments of an incoming state. Sealed segments that this node already has are left in place. */
export class SegmentStaging {
  readonly #staged = new Map<number, StagedFile>()
  /** Local segments whose content turned out to differ from the peer's. They are not copied again. */
  readonly #distrusted = new Set<number>()
  /** The segments of the incoming state. */
  offered: readonly SegmentSummary[] = []
  /** The segments that the peer need not send, by index in the manifest. For each, this node has an identical sealed file or a new stub. */
  #own = new Set<number>()
  /** First tokens of the stubs in the staging directory. */
  readonly #stubs: number[] = []
  #open: { readonly segment: number; readonly file: OpenFile } | undefined

  constructor(private readonly options: SegmentStagingOptions) {}

  /** Starts a transfer, and returns how many bytes of each offered segment are already here. The `own` segments must be fully flushed. */
  async begin(
    offered: readonly SegmentSummary[],
    own: readonly SegmentSummary[],
    stubs: ReadonlySet<number>
  ): Promise<number[]> {
    await this.options.fs.createDirectory(this.#directory)
    await this.#removeObsolete(offered)
    for (const segment of this.#stubs.splice(0)) await this.#remove(segment)
    this.offered = offered
    this.#own = new Set()
    const have: number[] = []
    for (const [manifestIndex, segment] of offered.entries()) {
      const mine = own.find(each => each.segment === segment.segment)
      const bytes = await this.#prepare(manifestIndex, segment, mine)
      const isStub = bytes < segment.fileLength && stubs.has(segment.segment)
      if (isStub) await this.#stub(manifestIndex, segment)
      have.push(isStub ? segment.fileLength : bytes)
    }
    return have
  }

  async write({ manifestIndex, offset, bytes }: SegmentChunk): Promise<void> {
    const segment = this.offered[manifestIndex]
    assert(
      segment !== undefined && !this.#own.has(manifestIndex),
      'a chunk must belong to a segment that is still missing'
    )
    const staged = this.#stagedFile(segment.segment)
    const known = staged.length - offset
    if (known < 0 || offset + bytes.length > segment.fileLength)
      throw new ServerError(
        'AXONIQ-2200',
        `A chunk of event segment ${segment.segment} does not follow the previous chunk`
      )
    if (known >= bytes.length) return
    const file = await this.#openFile(segment.segment)
    await file.write([bytes.subarray(known)], staged.length)
    staged.length = offset + bytes.length
    if (staged.length === segment.fileLength) await this.#finish(segment, staged)
  }

  get complete(): boolean {
    return this.offered.every((segment, manifestIndex) => this.#isPresent(segment, manifestIndex))
  }

  /** Returns true if the transfer reused or extended a local segment, which proves that the received state contains all of its bytes. */
  containsSegment(mine: SegmentSummary): boolean {
    if (this.offered.some(offered => isSameSegment(offered, mine))) return true
    const staged = this.#staged.get(mine.segment)
    return staged !== undefined && staged.copied >= mine.dataLength
  }

  /** Returns the received transaction that holds `token`, or undefined if its segment was not received or is only a stub. */
  async stampAt(token: number): Promise<TransactionHeader | undefined> {
    const offered = this.offered.findLast(({ segment }) => segment <= token)
    if (offered === undefined || !this.#staged.has(offered.segment)) return undefined
    const files = new OfflineSegments({ ...this.options, directory: this.#directory })
    return findTransactionHeader(token, visit => files.scan(offered, visit))
  }

  /** Fsyncs the directory entries of the received files. After this, they only need to be moved to the context's directory. */
  async seal(): Promise<InstalledSegments> {
    await this.close()
    await this.options.fs.syncDirectory(this.#directory)
    await this.options.fs.syncDirectory(this.options.directory)
    return { directory: this.options.incoming, segments: this.offered.map(({ segment }) => segment) }
  }

  async close(): Promise<void> {
    const open = this.#open
    this.#open = undefined
    await open?.file.close()
  }

  get #directory(): string {
    return join(this.options.directory, this.options.incoming)
  }

  async #stub(manifestIndex: number, offered: SegmentSummary): Promise<void> {
    await this.#remove(offered.segment)
    this.#stubs.push(offered.segment)
    await writeStub(this.options.fs, this.#path(offered.segment), offered)
    this.#own.add(manifestIndex)
  }

  async #prepare(
    manifestIndex: number,
    offered: SegmentSummary,
    mine: SegmentSummary | undefined
  ): Promise<number> {
    const isMineWhole = mine !== undefined && mine.fileLength > mine.dataLength
    if (isMineWhole && isSameSegment(mine, offered) && !this.#staged.has(offered.segment)) {
      this.#own.add(manifestIndex)
      return offered.fileLength
    }
    if (!this.#staged.has(offered.segment) && mine !== undefined && !this.#distrusted.has(offered.segment))
      await this.#copyOwn(offered, mine)
    const staged = this.#staged.get(offered.segment)
    if (staged === undefined) return 0
    if (staged.verified !== undefined && isSameSegment(staged.verified, offered)) return offered.fileLength
    await this.#truncateTo(offered, staged)
    if (staged.length === offered.fileLength) await this.#finish(offered, staged).catch(ignoreCorruption)
    return this.#staged.get(offered.segment)?.length ?? 0
  }

  /**
   * Seeds the staged file from the local segment, which normally has the same records as the peer's segment. If the records differ, the
   * verification of the complete file detects the mismatch.
   */
  async #copyOwn(offered: SegmentSummary, mine: SegmentSummary): Promise<void> {
    const length = Math.min(mine.dataLength, offered.dataLength)
    if (length === 0 || mine.version !== offered.version) return
    const { fs, directory, suffix } = this.options
    await withFile(fs, join(directory, segmentFileName(offered.segment, suffix)), 'read', async source => {
      const file = await this.#openFile(offered.segment)
      const staged = this.#stagedFile(offered.segment)
      while (staged.length < length) {
        const bytes = Buffer.allocUnsafe(Math.min(COPY_BYTES, length - staged.length))
        const count = await source.read(bytes, staged.length)
        if (count === 0) break
        await file.write([bytes.subarray(0, count)], staged.length)
        staged.length += count
        staged.copied = staged.length
      }
    })
  }

  /**
   * Truncates a staged file to the records of the offered segment. An earlier attempt may have offered the segment with a different length.
   * Truncating is safe because the shorter version is always a prefix of the longer one.
   */
  async #truncateTo(offered: SegmentSummary, staged: StagedFile): Promise<void> {
    staged.verified = undefined
    if (staged.length <= offered.dataLength) return
    if (staged.length <= offered.fileLength && offered.fileLength > offered.dataLength) return
    const file = await this.#openFile(offered.segment)
    await truncateEventFile(file, offered.dataLength, { kind: 'staging' })
    staged.length = offered.dataLength
    staged.copied = Math.min(staged.copied, staged.length)
  }

  async #finish(segment: SegmentSummary, staged: StagedFile): Promise<void> {
    await this.#sync(segment.segment)
    try {
      await verifySegment(this.options.fs, this.#path(segment.segment), segment)
      staged.verified = segment
    } catch (error) {
      if (staged.copied > 0) this.#distrusted.add(segment.segment)
      await this.#remove(segment.segment)
      this.options.log.warn(
        { segment: segment.segment, error },
        'received event segment is damaged; the peer must resend it'
      )
      throw error
    }
  }

  /** After a failed fsync, the file's content is unknown. The context stops, and discards the staged data when it is reopened. */
  async #sync(segment: number): Promise<void> {
    const file = await this.#openFile(segment)
    try {
      await file.sync()
    } catch (error) {
      this.options.onStorageFailure(error)
      throw error
    }
    await this.close()
  }

  #isPresent(segment: SegmentSummary, manifestIndex: number): boolean {
    if (this.#own.has(manifestIndex) || segment.fileLength === 0) return true
    const verified = this.#staged.get(segment.segment)?.verified
    return verified !== undefined && isSameSegment(verified, segment)
  }

  #stagedFile(segment: number): StagedFile {
    return this.#staged.getOrInsertComputed(segment, () => ({ length: 0, verified: undefined, copied: 0 }))
  }

  async #openFile(segment: number): Promise<OpenFile> {
    if (this.#open?.segment === segment) return this.#open.file
    await this.close()
    const path = this.#path(segment)
    const isThere = await this.options.fs.exists(path)
    const file = await this.options.fs.open(path, isThere ? 'write' : 'create')
    this.#open = { segment, file }
    return file
  }

  async #removeObsolete(offered: readonly SegmentSummary[]): Promise<void> {
    const versions = new Map(offered.map(({ segment, version = 0 }) => [segment, version]))
    for (const { segment, version = 0 } of this.offered)
      if (this.#staged.has(segment) && versions.get(segment) !== version) await this.#remove(segment)
  }

  async #remove(segment: number): Promise<void> {
    await this.close()
    this.#staged.delete(segment)
    await unlinkEventFile(this.options.fs, this.#path(segment), { kind: 'staging' })
  }

  #path(segment: number): string {
    return join(this.#directory, segmentFileName(segment, this.options.suffix))
  }
}

function ignoreCorruption(error: unknown): void {
  if (!(error instanceof StorageCorruptionError)) throw error
}
