import type { DurationHistogram } from '../../kernel/index.js'
import { StorageFullError } from '../storage-errors.js'
import { BLOCK_BYTES, BlockWriter, encodedBytesMax } from './block-format.js'
import { GroupIndex } from './group-index.js'
import type { JournalFile, JournalFiles } from './journal-files.js'
import type { JournalOptions } from './journal-options.js'
import type { RecoveredJournal } from './journal-recovery.js'
import type { JournalRecord, WriteAddress } from './record-format.js'
import { ReserveFile } from './reserve-file.js'
import { SyncPolicy } from './sync-policy.js'
import type { TailCache } from './tail-cache.js'
import { ManifestWriter, ScratchBuffer, WriteEncoder, writeBytesMax } from './write-encoder.js'

/** Larger writes go through the thread pool, because copying them into the page cache would block the event loop. */
const BLOCKING_WRITE_BYTES = 256 * 1024
const FILL_BYTES = 256 * 1024

export interface JournalWriterDeps {
  readonly files: JournalFiles
  readonly tail: TailCache
  readonly groups: Map<number, GroupIndex>
  /** Groups that have been removed. Any further records for these groups have no effect. */
  readonly removed: ReadonlySet<number>
}

/** Appends to the newest journal file, one write and one fsync at a time. */
export class JournalWriter {
  syncs = 0
  writtenBytes = 0
  /** Whether the disk is full. No new work should start until the reserve file has been recreated. */
  isFull = false
  /** The identity record, which is written at the start of each file. */
  identity: JournalRecord | undefined
  /** The first fatal error. Once it is set, nothing more is written. */
  failure: unknown
  /** How many more bytes may be written while the disk is full. The space comes from removing the reserve file. */
  #reserveLeft = 0
  readonly #reserve: ReserveFile
  readonly #manifests: ManifestWriter
  readonly #policy: SyncPolicy
  readonly #scratch = new ScratchBuffer()
  #current: JournalFile | undefined
  #position = 0
  #lastSerial = 0
  #lastWrite: WriteAddress = { serial: 0, offset: 0 }

  constructor(
    private readonly options: JournalOptions,
    private readonly dependencies: JournalWriterDeps
  ) {
    this.#reserve = new ReserveFile(options)
    this.#manifests = new ManifestWriter(dependencies.groups)
    this.#policy = new SyncPolicy(options.quickSync, options.clock)
  }

  get syncDurations(): DurationHistogram {
    return this.#policy.durations
  }

  get lastSerial(): number {
    return this.#lastSerial
  }

  /** Seals the last file. Every restart writes to a new file, so that the remains of a torn write are never mistaken for new records. */
  async open(
    last: JournalFile | undefined,
    { end, hasEndMarker, lastWrite }: Pick<RecoveredJournal, 'end' | 'hasEndMarker' | 'lastWrite'>
  ): Promise<void> {
    this.#lastWrite = lastWrite
    if (last !== undefined) {
      this.#lastSerial = last.serial
      if (!hasEndMarker) await this.#writeEndMarker(last, end)
    }
    await this.createReserve()
  }

  async close(): Promise<void> {
    if (this.#current !== undefined && this.failure === undefined) {
      await this.#writeEndMarker(this.#current, this.#position)
    }
  }

  /** Returns whether `bytes` may be written. While the disk is full, this deducts them from the remaining reserve. */
  tryClaimSpace(bytes: number): boolean {
    if (!this.isFull) return true
    if (bytes > this.#reserveLeft) return false
    this.#reserveLeft -= bytes
    return true
  }

  /** Writes and fsyncs the records, then updates the group indexes. If it rejects with StorageFullError, none of the records is stored. */
  async write(records: readonly JournalRecord[]): Promise<void> {
    const manifest = this.#manifests.next(this.#lastWrite)
    const { identity } = this
    const bytesMax =
      writeBytesMax(records, manifest) + (identity === undefined ? 0 : encodedBytesMax(identity.bytes))
    const file = await this.#fileFor(bytesMax)
    const address = { serial: file.serial, offset: this.#position }
    const memory = { target: this.dependencies.tail.reserve(bytesMax), scratch: this.#scratch }
    const layout = new WriteEncoder(address, memory, this.dependencies.groups)
    layout.add(manifest)
    if (this.#position === 0 && identity !== undefined) layout.add(identity)
    for (const record of records) layout.add(record)
    const { bytes, end } = layout
    await this.#writeSynced(file, bytes, this.#position)
    this.dependencies.tail.commit(file.serial, this.#position, bytes)
    this.#position = end
    file.bytes = Math.max(file.bytes, end)
    this.#lastWrite = address
    this.#manifests.markWritten(layout.groupNumbers, bytes.length)
    layout.applyToIndexes(group => this.#groupOf(group))
    this.dependencies.files.preallocateNext(file, end)
  }

  /** Rolls over to a new file, so that the current one can be retired. An empty write stamps the new file with the journal's identity. */
  async rollOver(): Promise<void> {
    if (this.failure !== undefined) throw this.failure
    await this.#nextFile()
    await this.write([])
  }

  /** Creates the reserve file. If the disk was full, does nothing until the free space is at least twice the size of the reserve. */
  async createReserve(): Promise<void> {
    const { fs, directory, reserveBytes } = this.options
    if (this.isFull && (await fs.freeBytes(directory)) < reserveBytes * 2) return
    try {
      await this.#reserve.create()
      this.isFull = false
    } catch (error) {
      if (!(error instanceof StorageFullError)) throw error
      this.isFull = true
      // Use whatever free space remains, because a starting node has to write a few records before it can serve reads.
      this.#reserveLeft = Math.min(reserveBytes, await fs.freeBytes(directory))
    }
  }

  #groupOf(number: number): GroupIndex | undefined {
    if (this.dependencies.removed.has(number)) {
      this.#manifests.makeNextComplete()
      return undefined
    }
    let group = this.dependencies.groups.get(number)
    if (group === undefined) {
      group = new GroupIndex({ index: 0, term: 0 })
      this.dependencies.groups.set(number, group)
    }
    if (group.lastChecksum === 0) this.#manifests.makeNextComplete()
    return group
  }

  async #fileFor(bytes: number): Promise<JournalFile> {
    const current = this.#current
    const endsAt = this.#position + bytes + BLOCK_BYTES
    if (current !== undefined && (this.#position === 0 || endsAt <= current.bytesMax)) return current
    return this.#nextFile()
  }

  async #nextFile(): Promise<JournalFile> {
    if (this.#current !== undefined) await this.#writeEndMarker(this.#current, this.#position)
    this.#current = await this.#activateNext()
    this.#lastSerial = this.#current.serial
    this.#position = 0
    this.#manifests.makeNextComplete()
    return this.#current
  }

  async #activateNext(): Promise<JournalFile> {
    const activate = () => this.dependencies.files.activate(this.#lastSerial + 1)
    try {
      return await activate().catch((error: unknown) => this.#onFull(error, activate))
    } catch (error) {
      throw error instanceof StorageFullError ? error : this.#fail(error)
    }
  }

  async #writeEndMarker(file: JournalFile, position: number): Promise<void> {
    const writer = new BlockWriter(
      file.serial,
      position,
      Buffer.allocUnsafe(BLOCK_BYTES + encodedBytesMax(0))
    )
    writer.endOfFile()
    await this.#writeSynced(file, writer.bytes, position)
  }

  async #writeSynced(journalFile: JournalFile, bytes: Buffer, position: number): Promise<void> {
    const { file } = journalFile
    const write = async () => {
      if (bytes.length <= BLOCKING_WRITE_BYTES) file.writeNow([bytes], position)
      else await file.write([bytes], position)
    }
    try {
      await write().catch((error: unknown) => this.#onFull(error, write))
    } catch (error) {
      if (!(error instanceof StorageFullError)) throw this.#fail(error)
      await this.#rollBack(journalFile, position)
      throw error
    }
    try {
      fillAhead(journalFile, position + bytes.length, this.options.fillBytes)
      await this.#policy.sync(file, bytes.length)
    } catch (error) {
      throw this.#fail(error)
    }
    this.syncs++
    this.writtenBytes += bytes.length
  }

  /** Releases the reserve file and retries, so that in-flight work can complete. */
  async #onFull<T>(error: unknown, retry: () => Promise<T>): Promise<T> {
    if (!(error instanceof StorageFullError)) throw error
    if (!this.isFull) this.#reserveLeft = this.options.reserveBytes
    this.isFull = true
    await this.#reserve.release()
    return retry()
  }

  /** Truncates whatever a failed write left in the file, so that recovery does not replay it. */
  async #rollBack(journalFile: JournalFile, position: number): Promise<void> {
    try {
      await journalFile.file.truncate(position)
      await journalFile.file.sync()
      journalFile.allocatedTo = Math.min(journalFile.allocatedTo, position)
    } catch (error) {
      throw this.#fail(error)
    }
  }

  /** After a failed write or fsync the kernel may have dropped dirty pages, so nothing more can be acknowledged. */
  #fail(error: unknown): unknown {
    if (this.failure === undefined) {
      this.failure = error
      this.options.onFatal(error)
    }
    return error
  }
}

/** If the file was not preallocated, extends it with zeros. The steps are large, so that few fsyncs have to persist a new file length. */
function fillAhead(journalFile: JournalFile, end: number, fillBytes = FILL_BYTES): void {
  if (end <= journalFile.allocatedTo) return
  const to = Math.min(end + fillBytes, journalFile.bytesMax)
  try {
    if (to > end) journalFile.file.writeNow([Buffer.alloc(to - end)], end)
    journalFile.allocatedTo = Math.max(to, end)
  } catch (error) {
    if (!(error instanceof StorageFullError)) throw error
    // Save the little remaining space for records.
    journalFile.allocatedTo = Number.POSITIVE_INFINITY
  }
}
