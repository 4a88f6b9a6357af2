import { type Clock, type Logger, systemClock, yieldToEventLoop } from '../../kernel/index.js'
import type { OpenFile } from '../file-system.js'
import type { LogCheckpoint } from '../log-storage.js'
import { JournalBlockReader, type ReadResult } from './block-reader.js'
import type { GroupIndex } from './group-index.js'
import { GroupRecovery } from './group-recovery.js'
import type { JournalFile } from './journal-files.js'
import { decodeManifest, JOURNAL_FORMAT } from './manifest.js'
import { decodeHeader, RecordKind, recordBody, type WriteAddress } from './record-format.js'

export interface RecoveredJournal {
  readonly groups: Map<number, GroupIndex>
  readonly removed: Set<number>
  /** Groups in which this recovery found new corruption. Excludes groups whose corruption was already recorded in the journal. */
  readonly corruptGroups: readonly number[]
  /** Offset just past the last valid record of the last file. */
  readonly end: number
  /** Whether the last file has its end marker, which means that the journal was closed cleanly. */
  readonly hasEndMarker: boolean
  readonly lastWrite: WriteAddress
  /** The journal identity from the newest identity record, or 0 if no file has such a record. */
  readonly identity: number
}

const NO_WRITE: WriteAddress = { serial: 0, offset: 0 }
/** Size of the first read from each file. If it contains the end marker, the rest of the file is not read. */
const FIRST_READ_BYTES = 1024 * 1024

/**
 * Replays all journal files at startup. Invalid bytes after the last valid write are a torn write and are discarded. This is safe because
 * every acknowledged write was fsynced before the next one started. Invalid bytes that precede a later write are corruption, and a group
 * that lost a record there must not be started.
 */
export class JournalRecovery {
  readonly #groups: GroupRecovery
  #lastWrite = NO_WRITE
  #identity = 0
  /** Reused for all files, because allocating this much memory is slow and triggers garbage collection. */
  #buffer = Buffer.alloc(0)
  #hasEndMarker = false
  /** Location of the most recent corruption, for error messages. */
  #corruptAt: string | undefined

  constructor(
    checkpoints: ReadonlyMap<number, LogCheckpoint>,
    private readonly log: Logger,
    private readonly clock: Clock = systemClock
  ) {
    this.#groups = new GroupRecovery(checkpoints)
  }

  async read(files: readonly JournalFile[]): Promise<RecoveredJournal> {
    let end = 0
    let before: JournalFile | undefined
    for (const file of files) {
      if (before !== undefined && file.serial !== before.serial + 1) this.#reportMissingFiles(before, file)
      end = await this.#readFile(file, file === files.at(-1))
      before = file
      await yieldToEventLoop(this.clock)
    }
    const corruptGroups = this.#groups.finish(this.#corruptAt)
    for (const group of corruptGroups) {
      this.log.error(
        { group, words: this.#groups.groups.get(group)?.corruption },
        'replication group is corrupt'
      )
    }
    const { groups, removed } = this.#groups
    const [hasEndMarker, lastWrite, identity] = [this.#hasEndMarker, this.#lastWrite, this.#identity]
    return { groups, removed, corruptGroups, end, hasEndMarker, lastWrite, identity }
  }

  async #readFile(journalFile: JournalFile, isLast: boolean): Promise<number> {
    const { serial, file } = journalFile
    const size = await file.size()
    journalFile.bytes = size
    let isWhole = size <= FIRST_READ_BYTES
    let reader = new JournalBlockReader(serial, await this.#load(file, Math.min(size, FIRST_READ_BYTES)))
    this.#hasEndMarker = false
    for (let position = 0; ;) {
      const found = reader.read(position)
      if (found.kind === 'endOfFile') {
        this.#hasEndMarker = true
        return found.position
      }
      if (found.kind === 'invalid' && !isWhole) {
        isWhole = true
        reader = new JournalBlockReader(serial, await this.#load(file, size))
        continue
      }
      if (found.kind === 'record') {
        this.#record(serial, found, file.path)
        position = found.end
        continue
      }
      const next = findResumeOffset(reader, serial, found.position)
      // Every file but the last must have an end marker, because its final write was fsynced.
      if (next === undefined && isLast) return found.position
      this.#reportCorruption(journalFile, found.position)
      if (next === undefined) return found.position
      position = next
    }
  }

  async #load(file: OpenFile, bytes: number): Promise<Buffer> {
    if (bytes > this.#buffer.length) this.#buffer = Buffer.allocUnsafe(bytes)
    return this.#buffer.subarray(0, await file.read(this.#buffer.subarray(0, bytes), 0))
  }

  #record(serial: number, found: ReadResult & { kind: 'record' }, path: string): void {
    const header = decodeHeader(found.bytes)
    if (header === undefined) return
    const { write } = header
    const isNewWrite = !isSame(write, this.#lastWrite)
    if (header.kind === RecordKind.manifest) this.#manifest(found.bytes, path)
    // This write's manifest is lost, so the earlier records cannot be checked against it.
    else if (isNewWrite) this.#groups.markAllSuspect()
    this.#lastWrite = write
    if (header.kind === RecordKind.manifest) return
    if (header.kind === RecordKind.identity) {
      this.#identity = recordBody(found.bytes).readUInt32BE(0)
      return
    }
    const address = { serial, position: found.position, length: found.end - found.position }
    this.#groups.record(header, found.bytes, address)
  }

  #manifest(record: Buffer, path: string): void {
    const manifest = decodeManifest(recordBody(record))
    if (manifest.format !== JOURNAL_FORMAT) {
      throw new Error(
        `${path} was written by a different version of Myelin (journal format ${manifest.format}, but this version reads format ${JOURNAL_FORMAT}): leave the data unchanged, and run the version that wrote it`
      )
    }
    // This is the first write of the oldest file. Earlier records have been retired, so there is nothing to compare.
    if (isSame(this.#lastWrite, NO_WRITE) && this.#corruptAt === undefined) return
    if (!isSame(manifest.previous, this.#lastWrite)) this.#groups.markAllSuspect()
    this.#groups.compare(manifest)
  }

  #reportCorruption(file: JournalFile, position: number): void {
    file.isCorrupt = true
    this.#corruptAt = `${file.file.path} at byte ${position}`
    this.log.error(
      { file: file.file.path, position },
      'journal is corrupt: no valid record at this position, although later writes exist'
    )
  }

  #reportMissingFiles(before: JournalFile, after: JournalFile): void {
    this.#corruptAt = `files between ${before.file.path} and ${after.file.path} are missing`
    this.log.error({ before: before.file.path, after: after.file.path }, 'journal files are missing')
  }
}

/** Returns the offset at which to resume after invalid bytes, or undefined if everything that follows belongs to a torn write. */
function findResumeOffset(reader: JournalBlockReader, serial: number, position: number): number | undefined {
  let firstValid: number | undefined
  for (let found = reader.findAfter(position); found !== undefined; found = reader.findAfter(found.end - 1)) {
    firstValid ??= found.position
    const write = decodeHeader(found.bytes)?.write
    if (write?.serial === serial && write.offset > position) return firstValid
  }
  return undefined
}

function isSame(one: WriteAddress, other: WriteAddress): boolean {
  return one.serial === other.serial && one.offset === other.offset
}
