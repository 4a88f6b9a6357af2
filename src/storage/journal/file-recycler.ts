import type { GroupIndex } from './group-index.js'
import type { JournalFile, JournalFiles } from './journal-files.js'
import type { JournalWriter } from './journal-writer.js'
import { JournalRecord } from './record-format.js'

/** Retires (recycles or removes) journal files that have no live entries, oldest first. */
export class FileRecycler {
  /** Whether another run is needed. Set when a checkpoint may have freed files, or when a file was still being read during the last run. */
  isDue = true

  constructor(
    private readonly files: JournalFiles,
    private readonly groups: ReadonlyMap<number, GroupIndex>,
    private readonly writer: JournalWriter
  ) {}

  async run(): Promise<void> {
    this.isDue = false
    for (const file of this.files.below(this.writer.lastSerial)) {
      if (this.#holdsEntries(file)) return
      if (file.readers > 0) {
        this.isDue = true
        return
      }
      const records = this.#recordsToRewrite(file)
      if (records.length > 0) await this.writer.write(records)
      await this.files.retire(file)
    }
  }

  #holdsEntries({ serial }: JournalFile): boolean {
    for (const { oldestRun } of this.groups.values()) {
      if (oldestRun !== undefined && oldestRun.serial <= serial) return true
    }
    return false
  }

  /** Returns the hard state records and corruption records that exist only in this file. They must be rewritten before it is retired. */
  #recordsToRewrite({ serial }: JournalFile): JournalRecord[] {
    const records: JournalRecord[] = []
    for (const [number, group] of this.groups) {
      const { lastChecksum, newestSerial, isTruncationUnwritten } = group
      const corruption = group.isStateStoreOutdated ? undefined : group.corruption
      if (lastChecksum === 0 || (newestSerial > serial && !isTruncationUnwritten)) continue
      const hardState = group.hardStateToRewrite
      if (corruption !== undefined) records.push(JournalRecord.corruption(number, corruption))
      else if (hardState !== undefined) records.push(JournalRecord.entries(number, hardState, []))
    }
    return records
  }
}
