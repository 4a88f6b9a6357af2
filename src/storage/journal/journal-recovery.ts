import type { Logger } from '../../kernel/index.js'
import { type Clock, systemClock, yieldToEventLoop } from '../../kernel/index.js'
import type { OpenFile } from '../file-system.js'
import type { LogCheckpoint } from '../log-storage.js'
import { BlockReader, type Found } from './block-reader.js'
import type { GroupIndex } from './group-index.js'
import { GroupRecovery } from './group-recovery.js'
import type { JournalFile } from './journal-files.js'
import { decodeManifest, JOURNAL_FORMAT } from './manifest.js'
import { decodeHeader, RecordKind, recordBody, type WritePlace } from './record-format.js'

export interface RecoveredJournal {
  readonly groups: Map<number, GroupIndex>
  readonly removed: Set<number>
  /** Groups whose damage was found by this start, not by an earlier one. */
  readonly damaged: readonly number[]
  /** First byte of the last file after its last valid record. */
  readonly end: number
  /** The last file already has its end mark, because the journal was closed properly. */
  readonly isEnded: boolean
  readonly lastWrite: WritePlace
  /** From the newest file that holds it; 0 when no file does. */
  readonly identity: number
}

const NO_WRITE: WritePlace = { serial: 0, offset: 0 }
/** These bytes of a file are read first. If they contain the end mark, the rest of the file is not needed. */
const BEGINNING_BYTES = 1024 * 1024

/**
 * Reads all files once. Invalid bytes without a later write after them are a torn write, and are cut: a confirmed write was synced
 * completely before the next one began. Invalid bytes before a later write are damage, and every group that lost a record there must refuse
 * to work.
 */
export class JournalRecovery {
  readonly #groups: GroupRecovery
  #lastWrite = NO_WRITE
  #identity = 0
  /** Shared by all files: allocating this much memory is slow, and makes the garbage collector run. */
  #buffer = Buffer.alloc(0)
  #isEnded = false
  /** Where the newest damage is, for messages. */
  #damagedAt: string | undefined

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
      if (before !== undefined && file.serial !== before.serial + 1) this.#noteMissingFiles(before, file)
      end = await this.#readFile(file, file === files.at(-1))
      before = file
      await yieldToEventLoop(this.clock)
    }
    const damaged = this.#groups.finish(this.#damagedAt)
    for (const group of damaged) {
      this.log.error(
        { group, words: this.#groups.groups.get(group)?.damage },
        'a replication group is damaged'
      )
    }
    const { groups, removed } = this.#groups
    const [isEnded, lastWrite, identity] = [this.#isEnded, this.#lastWrite, this.#identity]
    return { groups, removed, damaged, end, isEnded, lastWrite, identity }
  }

  async #readFile(journalFile: JournalFile, isLast: boolean): Promise<number> {
    const { serial, file } = journalFile
    const size = await file.size()
    journalFile.bytes = size
    let isWhole = size <= BEGINNING_BYTES
    let reader = new BlockReader(serial, await this.#load(file, Math.min(size, BEGINNING_BYTES)))
    this.#isEnded = false
    for (let position = 0; ; ) {
      const found = reader.read(position)
      if (found.kind === 'endOfFile') {
        this.#isEnded = true
        return found.position
      }
      if (found.kind === 'invalid' && !isWhole) {
        isWhole = true
        reader = new BlockReader(serial, await this.#load(file, size))
        continue
      }
      if (found.kind === 'record') {
        this.#record(serial, found, file.path)
        position = found.end
        continue
      }
      const next = nextOfLaterWrite(reader, serial, found.position)
      // A file that is followed by another one must have an end mark, because its last write was synced.
      if (next === undefined && isLast) return found.position
      this.#noteDamage(journalFile, found.position)
      if (next === undefined) return found.position
      position = next
    }
  }

  async #load(file: OpenFile, bytes: number): Promise<Buffer> {
    if (bytes > this.#buffer.length) this.#buffer = Buffer.allocUnsafe(bytes)
    return this.#buffer.subarray(0, await file.read(this.#buffer.subarray(0, bytes), 0))
  }

  #record(serial: number, found: Found & { kind: 'record' }, path: string): void {
    const header = decodeHeader(found.bytes)
    if (header === undefined) return
    const { write } = header
    const isNewWrite = !isSame(write, this.#lastWrite)
    if (header.kind === RecordKind.manifest) this.#manifest(found.bytes, path)
    // The manifest of this write is lost, and with it the information about earlier records.
    else if (isNewWrite) this.#groups.suspectAll()
    this.#lastWrite = write
    if (header.kind === RecordKind.manifest) return
    if (header.kind === RecordKind.identity) {
      this.#identity = recordBody(found.bytes).readUInt32BE(0)
      return
    }
    const place = { serial, position: found.position, length: found.end - found.position }
    this.#groups.record(header, found.bytes, place)
  }

  #manifest(record: Buffer, path: string): void {
    const manifest = decodeManifest(recordBody(record))
    if (manifest.format !== JOURNAL_FORMAT) {
      throw new Error(
        `${path} was written by another version of Myelin (journal format ${manifest.format}, this version reads ${JOURNAL_FORMAT}): start that version, and keep the data as it is`
      )
    }
    // This is the first write of the oldest file. The records before it are not needed any more and can't be compared.
    if (isSame(this.#lastWrite, NO_WRITE) && this.#damagedAt === undefined) return
    if (!isSame(manifest.previous, this.#lastWrite)) this.#groups.suspectAll()
    this.#groups.compare(manifest)
  }

  #noteDamage(file: JournalFile, position: number): void {
    file.isDamaged = true
    this.#damagedAt = `${file.file.path} at byte ${position}`
    this.log.error(
      { file: file.file.path, position },
      'the journal is damaged: there is no valid record at this position, but later writes exist'
    )
  }

  #noteMissingFiles(before: JournalFile, after: JournalFile): void {
    this.#damagedAt = `files between ${before.file.path} and ${after.file.path} are missing`
    this.log.error({ before: before.file.path, after: after.file.path }, 'files of the journal are missing')
  }
}

/** Where reading can continue after damage; undefined when everything that follows belongs to the torn write. */
function nextOfLaterWrite(reader: BlockReader, serial: number, position: number): number | undefined {
  let firstValid: number | undefined
  for (let found = reader.findAfter(position); found !== undefined; found = reader.findAfter(found.end - 1)) {
    firstValid ??= found.position
    const write = decodeHeader(found.bytes)?.write
    if (write?.serial === serial && write.offset > position) return firstValid
  }
  return undefined
}

function isSame(one: WritePlace, other: WritePlace): boolean {
  return one.serial === other.serial && one.offset === other.offset
}
