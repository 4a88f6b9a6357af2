import assert from 'node:assert'
import type { Logger } from '../../kernel/index.js'
import type { LogEntry } from '../log-storage.js'
import { StorageFullError } from '../storage-errors.js'
import type { EntryReader } from './entry-reader.js'
import type { GroupIndex } from './group-index.js'
import type { JournalFiles } from './journal-files.js'
import type { JournalWriter } from './journal-writer.js'
import { JournalRecord } from './record-format.js'

export interface CompactorOptions {
  readonly files: JournalFiles
  readonly groups: ReadonlyMap<number, GroupIndex>
  readonly reader: EntryReader
  readonly writer: JournalWriter
  /** Runs a task while no other write is in progress, and then retires obsolete files. */
  readonly betweenWrites: (task: () => Promise<void>) => Promise<void>
  /** Size of a journal file (`myelin.journal.segment-size`). */
  readonly fileBytes: number
  readonly log: Logger
}

/** Consecutive entries of one group, with the group's state at the time they were read. */
interface Chunk {
  readonly number: number
  readonly group: GroupIndex
  readonly truncations: number
  readonly entries: readonly LogEntry[]
  readonly bytes: number
}

const CHUNKS_PER_FILE = 16
const CHUNK_ENTRIES_MAX = 16_384
/** How much obsolete data is tolerated, in journal files. The total allowance is this much plus the size of the live data. */
const SLACK_FILES = 3

/**
 * Copies the live entries of the oldest file to the end of the journal, so that the file can be retired. Otherwise, a group that never
 * checkpoints would keep every other group's records on disk (ADR 30). Entries are read in the background, so an append is delayed by at
 * most one write of bounded size.
 */
export class JournalCompactor {
  carriedBytes = 0
  /** Files below this serial number must be freed, because an erasure is waiting for them. */
  erasingBelow = 0
  /** Set after a failed round, so that a persistent failure causes no busy loop. Cleared by a checkpoint or by polling an erasure. */
  isPaused = false
  /** The next round waits until `writer.writtenBytes` reaches this value. This keeps the copy rate at or below the append rate. */
  #notBeforeWrittenBytes = 0
  #warnedAtSerial = 0
  /** The current round. It processes only the files that existed when it started, and stops early if no more copying is needed. */
  #running: Promise<void> | undefined
  #isStopped = false

  constructor(private readonly options: CompactorOptions) {}

  startIfDue(): void {
    const { writer } = this.options
    if (this.isPaused || this.#running !== undefined || this.#nextSerial(writer.lastSerial) === undefined)
      return
    this.#running = this.#round(writer.lastSerial)
      .catch((error: unknown) => {
        this.isPaused = true
        this.#warn(error)
      })
      .finally(() => {
        this.#running = undefined
      })
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#running
  }

  async #round(below: number): Promise<void> {
    const { writer, betweenWrites } = this.options
    const carriedBefore = this.carriedBytes
    for (let serial = this.#nextSerial(below); serial !== undefined; serial = this.#nextSerial(below)) {
      const chunks = await this.#read(serial)
      await betweenWrites(() => this.#write(chunks))
    }
    this.#notBeforeWrittenBytes = writer.writtenBytes + this.carriedBytes - carriedBefore
  }

  /** Returns the serial number of the oldest file with live entries, or undefined if nothing should be carried forward now. */
  #nextSerial(below: number): number | undefined {
    const { groups, files, writer, fileBytes } = this.options
    let oldest = below
    let liveBytes = 0
    for (const group of groups.values()) {
      oldest = Math.min(oldest, group.oldestRun?.serial ?? below)
      liveBytes += group.entryBytes
    }
    if (this.#isStopped || oldest === below) return undefined
    // The reserved disk space is meant for in-flight appends. Use it for copying only if a single write frees every old file.
    if (writer.isFull && liveBytes > fileBytes / CHUNKS_PER_FILE) return undefined
    const isWasteful = files.bytesFrom(oldest) > 2 * liveBytes + SLACK_FILES * fileBytes
    const isWithinBudget = writer.writtenBytes >= this.#notBeforeWrittenBytes
    return oldest < this.erasingBelow || (isWasteful && isWithinBudget) ? oldest : undefined
  }

  /** Reads one chunk from each group that pins the file, until there is enough for one write. */
  async #read(serial: number): Promise<Chunk[]> {
    const bytesMax = this.options.fileBytes / CHUNKS_PER_FILE
    const chunks: Chunk[] = []
    let bytes = 0
    for (const [number, group] of this.options.groups) {
      const run = group.oldestRun
      if (run?.serial !== serial) continue
      const chunk = await this.#readChunk(number, group, Math.max(run.firstIndex, group.firstIndex), bytesMax)
      chunks.push(chunk)
      bytes += chunk.bytes
      if (bytes >= bytesMax) break
    }
    return chunks
  }

  /**
   * Reads consecutive entries from `first` onward, even if they continue in newer files. A chunk that reaches the end of the log can be
   * written as an ordinary record.
   */
  async #readChunk(number: number, group: GroupIndex, first: number, bytesMax: number): Promise<Chunk> {
    assert(group.findRun(first) !== undefined, `group ${number} pins a record that has no live entries`)
    const { truncations } = group
    const entries: LogEntry[] = []
    let bytes = 0
    while (bytes < bytesMax && entries.length < CHUNK_ENTRIES_MAX) {
      const from = first + entries.length
      const run = group.findRun(from)
      if (run === undefined) break
      const range = { from, to: run.firstIndex + run.count - 1, bytesMax: bytesMax - bytes }
      for (const entry of await this.options.reader.read(number, group, range)) {
        // Copy the data, because a view would keep the whole block in memory.
        entries.push({ ...entry, data: Buffer.from(entry.data) })
        bytes += entry.data.length
      }
    }
    return { number, group, truncations, entries, bytes }
  }

  async #write(chunks: readonly Chunk[]): Promise<void> {
    const { writer } = this.options
    const records = chunks.flatMap(chunk => this.#toRecord(chunk) ?? [])
    if (records.length === 0) return
    const bytes = records.reduce((sum, record) => sum + record.bytes, 0)
    if (writer.failure !== undefined) throw writer.failure
    if (!writer.tryClaimSpace(bytes)) throw new StorageFullError('the journal disk is full')
    await writer.write(records)
    this.carriedBytes += bytes
  }

  /** Returns undefined if the chunk is obsolete: the group may have been removed, truncated or checkpointed since it was read. */
  #toRecord({ number, group, truncations, entries }: Chunk): JournalRecord | undefined {
    if (this.options.groups.get(number) !== group || group.truncations !== truncations) return undefined
    const needed = entries.filter(({ index }) => index >= group.firstIndex)
    if (needed.length === 0) return undefined
    return JournalRecord.carried(number, group.hardStateToRewrite!, needed, group.lastIndex)
  }

  /** Warns only once per journal file, because every checkpoint triggers a retry. */
  #warn(error: unknown): void {
    const { writer, log } = this.options
    if (this.#isStopped || writer.failure !== undefined || this.#warnedAtSerial === writer.lastSerial) return
    this.#warnedAtSerial = writer.lastSerial
    log.warn(
      { error },
      'failed to copy live entries out of old journal files, so the journal keeps growing; if those files are corrupt, restart this node'
    )
  }
}
