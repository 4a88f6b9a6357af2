import assert from 'node:assert'
import type { Logger } from '../../kernel/index.js'
import { type LogEntry, StorageFullError } from '../log-storage.js'
import type { EntryReader } from './entry-reader.js'
import type { GroupIndex } from './group-index.js'
import type { JournalFiles } from './journal-files.js'
import type { JournalWriter } from './journal-writer.js'
import { JournalRecord } from './record-format.js'

export interface CarryForwardParts {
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
interface Piece {
  readonly number: number
  readonly group: GroupIndex
  readonly truncations: number
  readonly entries: readonly LogEntry[]
  readonly bytes: number
}

const PIECES_PER_FILE = 16
const PIECE_ENTRIES_MAX = 16_384
/** How many files' worth of obsolete records are tolerated, on top of an amount equal to the live data. */
const SLACK_FILES = 3

/**
 * Copies the live entries that pin the oldest file to the end of the journal, so that a group that never checkpoints does not keep every
 * other group's records on disk (ADR 30). Entries are read in the background, and an append waits for at most one bounded write.
 */
export class CarryForward {
  carriedBytes = 0
  /** Files below this serial number must be freed, because an erasure is waiting for them. */
  erasingBelow = 0
  /** Set after a failed round, to avoid a busy loop on a persistent failure. The next checkpoint or erasure poll clears it. */
  isPaused = false
  /** The next round waits until the journal has written this many bytes, so that copies never exceed new records in volume. */
  #notBeforeWrittenBytes = 0
  #warnedAtSerial = 0
  /** The current round. It stops once it has processed the files that existed when it started, or is no longer needed. */
  #running: Promise<void> | undefined
  #isStopped = false

  constructor(private readonly parts: CarryForwardParts) {}

  startIfDue(): void {
    const { writer } = this.parts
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
    const { writer, betweenWrites } = this.parts
    const carriedBefore = this.carriedBytes
    for (let serial = this.#nextSerial(below); serial !== undefined; serial = this.#nextSerial(below)) {
      const pieces = await this.#read(serial)
      await betweenWrites(() => this.#write(pieces))
    }
    this.#notBeforeWrittenBytes = writer.writtenBytes + this.carriedBytes - carriedBefore
  }

  /** Returns the serial number of the oldest file with live entries, if they should be carried forward now. */
  #nextSerial(below: number): number | undefined {
    const { groups, files, writer, fileBytes } = this.parts
    let oldest = below
    let liveBytes = 0
    for (const group of groups.values()) {
      oldest = Math.min(oldest, group.oldestRun?.serial ?? below)
      liveBytes += group.entryBytes
    }
    if (this.#isStopped || oldest === below) return undefined
    // The reserve is meant for in-flight appends. Spend it on a copy only if a single step frees every file.
    if (writer.isFull && liveBytes > fileBytes / PIECES_PER_FILE) return undefined
    const isWasteful = files.bytesFrom(oldest) > 2 * liveBytes + SLACK_FILES * fileBytes
    const isPaidFor = writer.writtenBytes >= this.#notBeforeWrittenBytes
    return oldest < this.erasingBelow || (isWasteful && isPaidFor) ? oldest : undefined
  }

  /** Reads one chunk from each group that pins the file, until there is enough for one write. */
  async #read(serial: number): Promise<Piece[]> {
    const bytesMax = this.parts.fileBytes / PIECES_PER_FILE
    const pieces: Piece[] = []
    let bytes = 0
    for (const [number, group] of this.parts.groups) {
      const run = group.oldestRun
      if (run?.serial !== serial) continue
      const piece = await this.#readPiece(number, group, Math.max(run.firstIndex, group.firstIndex), bytesMax)
      pieces.push(piece)
      bytes += piece.bytes
      if (bytes >= bytesMax) break
    }
    return pieces
  }

  /** Continues into newer files, because a chunk that reaches the end of the log becomes an ordinary record that release 0.3.0 can read. */
  async #readPiece(number: number, group: GroupIndex, first: number, bytesMax: number): Promise<Piece> {
    assert(group.runOf(first) !== undefined, `group ${number} pins a record that has no live entries`)
    const { truncations } = group
    const entries: LogEntry[] = []
    let bytes = 0
    while (bytes < bytesMax && entries.length < PIECE_ENTRIES_MAX) {
      const from = first + entries.length
      const run = group.runOf(from)
      if (run === undefined) break
      const range = { from, to: run.firstIndex + run.count - 1, bytesMax: bytesMax - bytes }
      for (const entry of await this.parts.reader.read(number, group, range)) {
        // Copy the data, because a view would keep the whole block in memory.
        entries.push({ ...entry, data: Buffer.from(entry.data) })
        bytes += entry.data.length
      }
    }
    return { number, group, truncations, entries, bytes }
  }

  async #write(pieces: readonly Piece[]): Promise<void> {
    const { writer } = this.parts
    const records = pieces.flatMap(piece => this.#recordOf(piece) ?? [])
    if (records.length === 0) return
    const bytes = records.reduce((sum, record) => sum + record.bytes, 0)
    if (writer.failure !== undefined) throw writer.failure
    if (!writer.hasRoom(bytes)) throw new StorageFullError('the journal disk is full')
    await writer.write(records)
    this.carriedBytes += bytes
  }

  /** Returns undefined if the chunk is obsolete: the group may have been removed, truncated or checkpointed since it was read. */
  #recordOf({ number, group, truncations, entries }: Piece): JournalRecord | undefined {
    if (this.parts.groups.get(number) !== group || group.truncations !== truncations) return undefined
    const needed = entries.filter(({ index }) => index >= group.firstIndex)
    if (needed.length === 0) return undefined
    return JournalRecord.carried(number, group.hardStateToRewrite!, needed, group.lastIndex)
  }

  /** Warns only once per journal file, because every checkpoint triggers a retry. */
  #warn(error: unknown): void {
    const { writer, log } = this.parts
    if (this.#isStopped || writer.failure !== undefined || this.#warnedAtSerial === writer.lastSerial) return
    this.#warnedAtSerial = writer.lastSerial
    log.warn(
      { error },
      'failed to copy live entries out of old journal files, so the journal keeps growing; if they are corrupt, restart this node'
    )
  }
}
