import {
  type GroupAppend,
  type HardState,
  type LogCheckpoint,
  type LogEntry,
  type LogStorage,
  type LogStorageStats,
  NO_HARD_STATE,
  type RecoveredGroup
} from '../log-storage.js'
import { StorageBusyError, StorageCorruptionError, StorageFullError } from '../storage-errors.js'
import { AppendQueue, PendingBatch } from './append-queue.js'
import { EntryReader } from './entry-reader.js'
import { FileRecycler } from './file-recycler.js'
import { GroupIndex } from './group-index.js'
import { loadOrCreateIdentity } from './identity.js'
import { JournalCompactor } from './journal-compactor.js'
import { JournalFiles } from './journal-files.js'
import type { JournalOptions } from './journal-options.js'
import { JournalRecovery } from './journal-recovery.js'
import { JournalWriter } from './journal-writer.js'
import { JournalRecord, RecordKind } from './record-format.js'
import { TailCache } from './tail-cache.js'

export type { JournalOptions }

const TAIL_BYTES_MAX = 4 * 1024 * 1024

/** The write-ahead log shared by all groups of a node. For the format, see `block-format.ts`, `record-format.ts` and `manifest.ts`. */
export class Journal implements LogStorage {
  isNew = false
  readonly #groups = new Map<number, GroupIndex>()
  readonly #removed = new Set<number>()
  #identity = 0
  readonly #files: JournalFiles
  readonly #reader: EntryReader
  readonly #writer: JournalWriter
  readonly #retirement: FileRecycler
  readonly #carry: JournalCompactor
  readonly #queue: AppendQueue
  /** Tasks to run between writes: at most one for `JournalCompactor`, and one for each caller of `beginErasure`. */
  readonly #tasks: (() => Promise<void>)[] = []
  #writing: Promise<void> | undefined
  #isClosed = false
  #batches = 0

  constructor(private readonly options: JournalOptions) {
    const tail = new TailCache(options.tailBytesMax ?? TAIL_BYTES_MAX)
    const groups = this.#groups
    this.#files = new JournalFiles(options)
    this.#reader = new EntryReader(this.#files, tail)
    this.#writer = new JournalWriter(options, { files: this.#files, tail, groups, removed: this.#removed })
    this.#retirement = new FileRecycler(this.#files, groups, this.#writer)
    this.#carry = new JournalCompactor({
      ...options,
      files: this.#files,
      groups,
      reader: this.#reader,
      writer: this.#writer,
      betweenWrites: task =>
        this.#betweenWrites(async () => {
          await task()
          this.#retirement.isDue = true
        })
    })
    this.#queue = new AppendQueue(options)
  }

  get identity(): number {
    return this.#identity
  }

  get stats(): LogStorageStats {
    let liveBytes = 0
    for (const group of this.#groups.values()) liveBytes += group.entryBytes
    const { syncs, syncDurations, writtenBytes } = this.#writer
    return {
      liveBytes,
      batches: this.#batches,
      syncs,
      syncDurations,
      writtenBytes,
      queuedBytes: this.#queue.bytes,
      fileBytes: this.#files.bytesFrom(0),
      carriedBytes: this.#carry.carriedBytes
    }
  }

  async open(checkpoints: ReadonlyMap<number, LogCheckpoint>): Promise<readonly RecoveredGroup[]> {
    const files = await this.#files.open()
    const recovered = await new JournalRecovery(checkpoints, this.options.log, this.options.clock).read(files)
    this.isNew = recovered.lastWrite.serial === 0
    this.#identity = await loadOrCreateIdentity(this.options, recovered.identity)
    if (this.#identity !== 0) this.#writer.identity = JournalRecord.identity(this.#identity)
    for (const [number, group] of recovered.groups) this.#groups.set(number, group)
    for (const number of recovered.removed) this.#removed.add(number)
    await this.#writer.open(files.at(-1), recovered)
    await this.#recordCorruption(recovered.corruptGroups)
    return [...this.#groups].map(([number, group]) => describe(number, group))
  }

  append(batch: readonly GroupAppend[]): Promise<void> {
    return this.#enqueue(
      batch.map(append => JournalRecord.entries(append.group, append.hardState, append.entries))
    )
  }

  refusal(): StorageFullError | undefined {
    if (!this.#writer.isFull) return undefined
    this.#kick()
    return new StorageFullError(
      `The disk that holds ${this.options.directory} is full: free up some space. Reads are not affected`
    )
  }

  async entries(group: number, from: number, to: number, bytesMax: number): Promise<readonly LogEntry[]> {
    const index = this.#groups.get(group)
    if (index === undefined) return []
    if (index.corruption !== undefined) throw new StorageCorruptionError(index.corruption)
    const entries = await this.#reader.read(group, index, { from, to, bytesMax })
    if (this.#retirement.isDue) this.#kick()
    return entries
  }

  term(group: number, index: number): number | undefined {
    return this.#groups.get(group)?.term(index)
  }

  firstIndex(group: number): number {
    return this.#groups.get(group)?.firstIndex ?? 1
  }

  lastIndex(group: number): number {
    return this.#groups.get(group)?.lastIndex ?? 0
  }

  liveBytes(group: number): number {
    return this.#groups.get(group)?.entryBytes ?? 0
  }

  hardState(group: number): HardState | undefined {
    return this.#groups.get(group)?.hardState
  }

  dropPrefix(group: number, checkpoint: LogCheckpoint): void {
    if (this.#removed.has(group)) return
    const index = this.#groups.get(group)
    // A group that starts from another node's checkpoint has no record yet.
    if (index === undefined) this.#groups.set(group, new GroupIndex(checkpoint))
    else index.dropPrefix(checkpoint)
    this.#carry.isPaused = false
    this.#retirement.isDue = true
    this.#kick()
  }

  async beginErasure(group?: number): Promise<() => Promise<boolean>> {
    const index = group === undefined ? undefined : this.#groups.get(group)
    const last = await this.#betweenWrites(async () => index?.lastIndex ?? 0)
    let firstClean: number | undefined
    // Wait until the entries to be erased have been dropped. Until then, compaction could copy them into the new file.
    const rollOverToCleanFile = async () => {
      const isPresent = index !== undefined && index === this.#groups.get(group!)
      if (firstClean !== undefined || (isPresent && index.hasLiveEntriesUpTo(last))) return
      await this.#files.eraseThrough(this.#writer.lastSerial)
      await this.#writer.rollOver()
      firstClean = this.#writer.lastSerial
    }
    await this.#betweenWrites(rollOverToCleanFile)
    return () =>
      this.#betweenWrites(async () => {
        await rollOverToCleanFile()
        if (firstClean === undefined) return false
        this.#carry.erasingBelow = Math.max(this.#carry.erasingBelow, firstClean)
        this.#carry.isPaused = false
        await this.#runMaintenance()
        return this.#files.isErasedBelow(firstClean)
      })
  }

  removeGroup(group: number): void {
    if (!this.#groups.delete(group)) return
    this.#removed.add(group)
    // A failure is harmless. Either the next complete manifest omits the group, or the next startup removes the group again.
    this.#enqueue([JournalRecord.tombstone(group)]).catch((error: unknown) =>
      this.options.log.warn({ group, error }, 'failed to record the removal of a group in the journal')
    )
  }

  /** Writes a tombstone before any new record. Otherwise recovery would read the old and the new log as a single corrupt log. */
  async recreateGroup(group: number): Promise<void> {
    if (!this.#removed.has(group)) return
    await this.#enqueue([JournalRecord.tombstone(group)])
    this.#removed.delete(group)
  }

  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    await this.#carry.stop()
    while (this.#writing !== undefined) await this.#writing
    await this.#writeEndMarker()
    await this.#files.close()
  }

  #enqueue(records: readonly JournalRecord[]): Promise<void> {
    return new Promise((resolve, reject) => {
      const batch = new PendingBatch(records, resolve, reject)
      const refusal = this.#refusal(batch)
      if (refusal !== undefined) return reject(refusal)
      this.#queue.add(batch)
      this.#kick()
    })
  }

  #refusal({ bytes, records }: PendingBatch): unknown {
    const { directory } = this.options
    if (this.#writer.failure !== undefined) return this.#writer.failure
    if (this.#isClosed) return new Error(`the journal in ${directory} is closed`)
    if (!this.#writer.tryClaimSpace(bytes)) return this.refusal()
    for (const { group } of records) {
      const corruption = this.#groups.get(group)?.corruption
      if (corruption !== undefined) return new StorageCorruptionError(corruption)
    }
    if (this.#queue.hasCapacity(bytes)) return undefined
    return new StorageBusyError(
      `The journal queue is full (${this.#queue.bytes} bytes; see myelin.journal.queue-bytes-max): try again later`
    )
  }

  #betweenWrites<T>(task: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) return reject(new Error(`the journal in ${this.options.directory} is closed`))
      this.#tasks.push(() => task().then(resolve, reject))
      this.#kick()
    })
  }

  get #hasWork(): boolean {
    return !this.#queue.isEmpty || this.#tasks.length > 0
  }

  #kick(): void {
    this.#writing ??= this.#run()
      .catch((error: unknown) => this.#onMaintenanceError(error))
      .finally(() => {
        this.#writing = undefined
        if (this.#hasWork) this.#kick()
      })
  }

  async #run(): Promise<void> {
    while (this.#hasWork) {
      if (!this.#queue.isEmpty) await this.#writeNext()
      if (this.#tasks.length > 0) await this.#tasks.shift()!()
      // Run this between writes, so that constant load cannot postpone it forever.
      if (this.#retirement.isDue) await this.#runMaintenance()
    }
    if (this.#retirement.isDue || this.#writer.isFull) await this.#runMaintenance()
  }

  async #runMaintenance(): Promise<void> {
    // A checkpoint drops the prefixes of all groups in one tick. Wait until every group is done before checking the files.
    await Promise.resolve()
    if (this.#writer.failure !== undefined) return
    if (this.#writer.isFull) await this.#writer.createReserve()
    await this.#retirement.run()
    this.#carry.startIfDue()
  }

  async #writeNext(): Promise<void> {
    const batches = this.#queue.take()
    const gaps = this.#findGaps(batches)
    const accepted = gaps.size === 0 ? batches : batches.filter(batch => !gaps.has(batch))
    let failure: unknown
    try {
      if (this.#writer.failure !== undefined) throw this.#writer.failure
      if (accepted.length > 0) await this.#writer.write(this.#recordsOf(accepted))
      this.#batches += accepted.length
    } catch (error) {
      failure = error
    }
    for (const batch of batches) {
      this.#queue.release(batch)
      const error = gaps.get(batch) ?? failure
      if (error === undefined) batch.resolve()
      else batch.reject(error)
    }
  }

  /** Finds batches that would leave a gap in a log, because an earlier batch was rejected. Recovery would treat the gap as corruption. */
  #findGaps(batches: readonly PendingBatch[]): ReadonlyMap<PendingBatch, Error> {
    const gaps = new Map<PendingBatch, Error>()
    const lastIndexes = new Map<number, number>()
    for (const batch of batches) {
      for (const { group, entries } of batch.records) {
        const last = lastIndexes.get(group) ?? this.lastIndex(group)
        const first = entries[0]?.index ?? last + 1
        if (first > last + 1 && !this.#removed.has(group)) {
          gaps.set(
            batch,
            new Error(`entry ${first} does not follow entry ${last} of replication group ${group}`)
          )
        }
      }
      if (gaps.has(batch)) continue
      for (const { group, entries } of batch.records) {
        if (entries.length > 0) lastIndexes.set(group, entries.at(-1)!.index)
      }
    }
    return gaps
  }

  /** Skips records that were queued for a group that has been removed. Writing them would resurrect the group. */
  #recordsOf(batches: readonly PendingBatch[]): JournalRecord[] {
    const records: JournalRecord[] = []
    for (const batch of batches) {
      for (const record of batch.records) {
        if (record.kind === RecordKind.tombstone || !this.#removed.has(record.group)) records.push(record)
      }
    }
    return records
  }

  /** Records corruption before anything else is written: once the corrupt files are retired, these records are the only evidence of it. */
  async #recordCorruption(groups: readonly number[]): Promise<void> {
    if (groups.length === 0) return
    await this.#writer.write(
      groups.map(group => JournalRecord.corruption(group, this.#groups.get(group)?.corruption ?? ''))
    )
  }

  /** Best effort: without the end marker, the next startup merely has to search for records beyond the last one. */
  async #writeEndMarker(): Promise<void> {
    const { directory, log } = this.options
    await this.#writer
      .close()
      .catch((error: unknown) =>
        log.warn({ directory, error }, 'failed to write the end marker of the journal')
      )
  }

  /** Handles a failure to recreate the reserve file or to retire files, which is retried later. Append errors go to the callers. */
  #onMaintenanceError(error: unknown): void {
    this.#retirement.isDue = true
    if (this.#writer.failure !== undefined) return
    this.options.log.warn(
      { directory: this.options.directory, error },
      'failed to recycle old journal files; will retry after the next write'
    )
  }
}

function describe(group: number, index: GroupIndex): RecoveredGroup {
  const { hardState = NO_HARD_STATE, firstIndex, lastIndex, corruption } = index
  return { group, hardState, firstIndex, lastIndex, ...(corruption === undefined ? {} : { corruption }) }
}
