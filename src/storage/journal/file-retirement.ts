import type { GroupIndex } from './group-index.js'
import type { JournalFile, JournalFiles } from './journal-files.js'
import type { JournalWriter } from './journal-writer.js'
import { JournalRecord } from './record-format.js'

/** Retires files that hold no needed record, oldest first. */
export class FileRetirement {
  /** True when a checkpoint may have freed files, or when a running read kept a file from being retired. */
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
      const records = this.#restingIn(file)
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

  /** Hard states or damage of groups that have no newer record: they must be written again before the file is retired. */
  #restingIn({ serial }: JournalFile): JournalRecord[] {
    const records: JournalRecord[] = []
    for (const [number, group] of this.groups) {
      const { link, newestSerial, isEndUnwritten } = group
      const damage = group.isStateOlder ? undefined : group.damage
      if (link === 0 || (newestSerial > serial && !isEndUnwritten)) continue
      const hardState = group.hardStateToRewrite
      if (damage !== undefined) records.push(JournalRecord.damage(number, damage))
      else if (hardState !== undefined) records.push(JournalRecord.entries(number, hardState, []))
    }
    return records
  }
}
