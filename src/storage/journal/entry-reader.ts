import assert from 'node:assert'
import type { LogEntry } from '../log-storage.js'
import { REPLACE_NODE_ADVICE, RESTORE_ADVICE, StorageCorruptionError } from '../storage-errors.js'
import { BLOCK_BYTES } from './block-format.js'
import { JournalBlockReader } from './block-reader.js'
import type { EntryRun } from './entry-run-list.js'
import type { GroupIndex } from './group-index.js'
import type { JournalFiles } from './journal-files.js'
import { decodeEntries } from './record-format.js'
import type { TailCache } from './tail-cache.js'

/** An inclusive range of log indexes, with a limit on the size of the entry data. */
export interface EntryRange {
  readonly from: number
  readonly to: number
  readonly bytesMax: number
}

/** Reads a group's entries, from the in-memory tail if possible and otherwise from disk. Verifies the checksum of every record. */
export class EntryReader {
  constructor(
    private readonly files: JournalFiles,
    private readonly tail: TailCache
  ) {}

  async read(
    group: number,
    index: GroupIndex,
    { from, to, bytesMax }: EntryRange
  ): Promise<readonly LogEntry[]> {
    const found: LogEntry[] = []
    let bytes = 0
    for (let next = from; next <= to;) {
      const run = index.findRun(next)
      if (run === undefined) break
      // Later appends may have overwritten the last entries of this record.
      const last = Math.min(to, run.firstIndex + run.count - 1)
      const record = this.tail.find(run) ?? (await this.#readFile(group, run))
      for (const entry of decodeEntries(record, next, last, bytesMax - bytes)) {
        bytes += entry.data.length
        if (found.length > 0 && bytes > bytesMax) return found
        found.push(entry)
        next = entry.index + 1
      }
      if (next <= last) break
    }
    return found
  }

  async #readFile(group: number, run: EntryRun): Promise<Buffer> {
    const journalFile = this.files.get(run.serial)
    assert(
      journalFile !== undefined,
      `journal file ${run.serial} was retired but still holds entries of group ${group}`
    )
    const start = run.position - (run.position % BLOCK_BYTES)
    const bytes = Buffer.allocUnsafe(run.position + run.length - start)
    journalFile.readers++
    try {
      await journalFile.file.read(bytes, start)
    } finally {
      journalFile.readers--
    }
    const found = new JournalBlockReader(run.serial, bytes, start).read(run.position)
    if (found.kind === 'record') return found.bytes
    throw new StorageCorruptionError(
      `The journal of replication group ${group} is corrupt: ${journalFile.file.path} has no valid record at byte ${run.position}. Restore this node from a backup. ${RESTORE_ADVICE}. ${REPLACE_NODE_ADVICE}`
    )
  }
}
