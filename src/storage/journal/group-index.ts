import type { HardState, LogCheckpoint } from '../log-storage.js'
import { type EntryRun, EntryRunList, type RecordAddress } from './entry-run-list.js'
import type { TermRun } from './record-format.js'

/** The in-memory index of one group's log: the locations and terms of its entries, and its hard state. */
export class GroupIndex {
  hardState: HardState | undefined
  /** Message for the operator. If it is set, the group has lost data above its checkpoint and must not continue. */
  corruption: string | undefined
  /**
   * Whether the journal is intact but the state store is outdated or empty. The operator can still restore the right state store, so this
   * condition is not recorded in the journal and the entries are retained.
   */
  isStateStoreOutdated = false
  /** Checksum of the group's newest record, or 0 if it has none. */
  lastChecksum = 0
  /** Serial number of the file with the newest record. The hard state must be rewritten before that file is retired. */
  newestSerial = 0
  /** Whether a checkpoint has truncated the log in memory only. No file may be retired until the truncation has been written. */
  isTruncationUnwritten = false
  /** Number of times the log's suffix was truncated. Entries that were read before a truncation may be stale. */
  truncations = 0
  readonly #runs = new EntryRunList()
  #terms: TermRun[] = []
  #checkpoint: LogCheckpoint
  #lastIndex: number
  /** Whether the log had a different term at the checkpoint's index, which invalidates all entries after it. */
  #hasConflict = false

  constructor(checkpoint: LogCheckpoint) {
    this.#checkpoint = checkpoint
    this.#lastIndex = checkpoint.index
  }

  get firstIndex(): number {
    return this.#checkpoint.index + 1
  }

  get lastIndex(): number {
    return this.#lastIndex
  }

  /** Total size of the records that hold live entries. */
  get entryBytes(): number {
    return this.#runs.bytes
  }

  /** The group's first live run in the oldest file that it still needs. */
  get oldestRun(): EntryRun | undefined {
    return this.#runs.oldest
  }

  /** The first range of indexes (inclusive) above the checkpoint whose entries are missing from the journal. */
  get firstGap(): { readonly from: number; readonly to: number } | undefined {
    return this.#runs.firstGap(this.firstIndex, this.#lastIndex)
  }

  /**
   * The hard state for a record that supersedes older records. The commit index is raised to the checkpoint index. If recovery later starts
   * from an older checkpoint, it then detects that entries are missing, instead of assuming that the group never had any.
   */
  get hardStateToRewrite(): HardState | undefined {
    const { hardState } = this
    return hardState && { ...hardState, commit: Math.max(hardState.commit, this.#checkpoint.index) }
  }

  /** Replaces all entries from `firstIndex` onward. If `count` is 0, the log ends just before `firstIndex`. */
  append(firstIndex: number, count: number, terms: readonly TermRun[], address: RecordAddress): void {
    this.#dropFrom(firstIndex)
    this.isTruncationUnwritten = false
    const last = firstIndex + count - 1
    if (firstIndex < this.firstIndex) this.#hasConflict = this.#conflictsWithCheckpoint(last, terms)
    this.#lastIndex = Math.max(last, this.#checkpoint.index)
    // None of these entries is above the checkpoint. Recovery may replay them, but they are not needed.
    if (count === 0 || last < this.firstIndex) return
    this.#runs.push(firstIndex, count, address)
    for (const run of terms) if (this.#terms.at(-1)?.term !== run.term) this.#terms.push(run)
  }

  /** Records the new address of entries that were carried forward. A checkpoint may have freed or invalidated them during the write. */
  relocate(firstIndex: number, count: number, address: RecordAddress): void {
    const last = firstIndex + count - 1
    if (last < this.firstIndex || last > this.#lastIndex) return
    this.#runs.replace(firstIndex, count, address)
    this.#runs.dropThrough(this.#checkpoint.index)
  }

  /** Like `relocate`, but for recovery. The original records of these entries may no longer exist, because their file was retired. */
  restoreCopy(firstIndex: number, count: number, terms: readonly TermRun[], address: RecordAddress): void {
    const last = firstIndex + count - 1
    if (firstIndex < this.firstIndex && this.#conflictsWithCheckpoint(last, terms)) this.#hasConflict = true
    if (last < this.firstIndex) return
    this.relocate(firstIndex, count, address)
    this.#terms = [...this.#terms, ...terms]
      .sort((one, other) => one.index - other.index)
      .filter((run, i, all) => run.term !== all[i - 1]?.term)
  }

  /** Discards all entries. Called when a record is lost or unusable, which leaves a gap between the earlier and the later entries. */
  discardEntries(): void {
    this.#runs.clear()
    this.#terms = []
    this.#hasConflict = false
  }

  term(index: number): number | undefined {
    if (index === this.#checkpoint.index) return this.#checkpoint.term
    if (index < this.firstIndex || index > this.#lastIndex) return undefined
    return this.#terms.findLast(run => run.index <= index)?.term
  }

  /** Returns whether any entry up to and including this index is still live. */
  hasLiveEntriesUpTo(index: number): boolean {
    return this.#runs.size > 0 && this.firstIndex <= index
  }

  /** Returns the run that contains the entry, or undefined if the entry is not in the log. */
  findRun(index: number): EntryRun | undefined {
    return index < this.firstIndex ? undefined : this.#runs.find(index)
  }

  dropPrefix(checkpoint: LogCheckpoint): void {
    if (checkpoint.index <= this.#checkpoint.index) return
    const own = this.term(checkpoint.index)
    this.#checkpoint = checkpoint
    this.#lastIndex = Math.max(this.#lastIndex, checkpoint.index)
    this.#runs.dropThrough(checkpoint.index)
    const current = this.#terms.findLastIndex(run => run.index <= checkpoint.index + 1)
    if (current > 0) this.#terms = this.#terms.slice(current)
    this.#hasConflict = own !== undefined && own !== checkpoint.term
    this.dropConflicting()
  }

  /**
   * Drops the entries after the checkpoint if they conflict with it (Raft Figure 8). This happens when the checkpoint came from another
   * node and the log had a different entry at its index. Terms never decrease within a log, so a lower term after the checkpoint also
   * proves a conflict.
   */
  dropConflicting(): void {
    const following = this.term(this.firstIndex) ?? this.#checkpoint.term
    if (!this.#hasConflict && following >= this.#checkpoint.term) return
    this.#hasConflict = false
    this.isTruncationUnwritten = true
    this.#dropFrom(this.firstIndex)
    this.#lastIndex = this.#checkpoint.index
  }

  #conflictsWithCheckpoint(last: number, terms: readonly TermRun[]): boolean {
    const { index, term } = this.#checkpoint
    return last >= index && terms.findLast(run => run.index <= index)?.term !== term
  }

  #dropFrom(index: number): void {
    if (index > this.#lastIndex) return
    this.truncations++
    this.#runs.dropFrom(index)
    // The remainder of a truncated run may lie entirely below the checkpoint.
    this.#runs.dropThrough(this.#checkpoint.index)
    while (this.#terms.length > 0 && this.#terms.at(-1)!.index >= index) this.#terms.pop()
  }
}
