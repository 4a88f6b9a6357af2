import type { HardState, LogCheckpoint } from '../log-storage.js'
import type { TermRun } from './record-format.js'
import { type EntryRun, type RecordPlace, RunList } from './run-list.js'

/** The index of one group's log in memory: where its entries are, their terms, and the hard state. */
export class GroupIndex {
  hardState: HardState | undefined
  /** Message for the operator. Set when the group lost data above its checkpoint, so that it must not continue. */
  damage: string | undefined
  /**
   * The journal is complete, but the state store is older than it or empty. The operator can still put the right state store in its place.
   * So this damage is not written to the journal, and the entries are kept.
   */
  isStateOlder = false
  /** Checksum of the group's newest record; 0 while there is none. */
  link = 0
  /** Serial number of the file with the newest record. Before this file is retired, the hard state must be written again. */
  newestSerial = 0
  /** A checkpoint has overruled entries, and no record on disk says so yet. Such a record must be written before a file is retired. */
  isEndUnwritten = false
  /** Counts the changes that removed entries from the end of the log. Entries that were read before one may be outdated. */
  truncations = 0
  readonly #runs = new RunList()
  #terms: TermRun[] = []
  #checkpoint: LogCheckpoint
  #lastIndex: number
  /** The log had another entry at the checkpoint's index, so the entries after it are overruled: they do not continue the checkpoint. */
  #isOverruled = false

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

  /** Bytes of the records that hold entries which are still needed. */
  get entryBytes(): number {
    return this.#runs.bytes
  }

  /** The first record with needed entries in the oldest file that has any. */
  get oldestRun(): EntryRun | undefined {
    return this.#runs.oldest
  }

  /** The first entries above the checkpoint that no record holds. */
  get firstGap(): { readonly from: number; readonly to: number } | undefined {
    return this.#runs.firstGap(this.firstIndex, this.#lastIndex)
  }

  /**
   * The hard state for a record that replaces older ones. Its commit index is raised to the checkpoint that freed the entries. A start
   * with an older checkpoint then finds that entries are missing, instead of taking the group for one without entries.
   */
  get hardStateToRewrite(): HardState | undefined {
    const { hardState } = this
    return hardState && { ...hardState, commit: Math.max(hardState.commit, this.#checkpoint.index) }
  }

  /** Entries replace all stored entries from `firstIndex` on. Without entries the log ends before `firstIndex`. */
  append(firstIndex: number, count: number, terms: readonly TermRun[], place: RecordPlace): void {
    this.#dropFrom(firstIndex)
    this.isEndUnwritten = false
    const last = firstIndex + count - 1
    if (firstIndex < this.firstIndex) this.#isOverruled = this.#differs(last, terms)
    this.#lastIndex = Math.max(last, this.#checkpoint.index)
    // All these entries are below the checkpoint. A start may read them again, but they are not needed.
    if (count === 0 || last < this.firstIndex) return
    this.#runs.push(firstIndex, count, place)
    for (const run of terms) if (this.#terms.at(-1)?.term !== run.term) this.#terms.push(run)
  }

  /** Entries were written again at this place. A checkpoint may have freed or overruled them during the write. */
  relocate(firstIndex: number, count: number, place: RecordPlace): void {
    const last = firstIndex + count - 1
    if (last < this.firstIndex || last > this.#lastIndex) return
    this.#runs.replace(firstIndex, count, place)
    this.#runs.dropThrough(this.#checkpoint.index)
  }

  /** Like `relocate`, for a start: the records from which these entries were copied may be retired. */
  restoreCopy(firstIndex: number, count: number, terms: readonly TermRun[], place: RecordPlace): void {
    const last = firstIndex + count - 1
    if (firstIndex < this.firstIndex && this.#differs(last, terms)) this.#isOverruled = true
    if (last < this.firstIndex) return
    this.relocate(firstIndex, count, place)
    this.#terms = [...this.#terms, ...terms]
      .sort((one, other) => one.index - other.index)
      .filter((run, i, all) => run.term !== all[i - 1]?.term)
  }

  /** Forgets all entries. Used when a record is lost or unusable, so that the entries before it do not connect to those after it. */
  breakOff(): void {
    this.#runs.clear()
    this.#terms = []
    this.#isOverruled = false
  }

  term(index: number): number | undefined {
    if (index === this.#checkpoint.index) return this.#checkpoint.term
    if (index < this.firstIndex || index > this.#lastIndex) return undefined
    return this.#terms.findLast(run => run.index <= index)?.term
  }

  /** Whether an entry up to this index is still needed. */
  holdsUpTo(index: number): boolean {
    return this.#runs.size > 0 && this.firstIndex <= index
  }

  /** The record that holds an entry. */
  runOf(index: number): EntryRun | undefined {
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
    this.#isOverruled = own !== undefined && own !== checkpoint.term
    this.dropOverruled()
  }

  /**
   * Drops the entries after the checkpoint if they do not continue it (Raft figure 8). This happens when the checkpoint came from another
   * node and the log had another entry at its index. Terms never decrease along a log, so a lower term after the checkpoint proves it too.
   */
  dropOverruled(): void {
    const following = this.term(this.firstIndex) ?? this.#checkpoint.term
    if (!this.#isOverruled && following >= this.#checkpoint.term) return
    this.#isOverruled = false
    this.isEndUnwritten = true
    this.#dropFrom(this.firstIndex)
    this.#lastIndex = this.#checkpoint.index
  }

  #differs(last: number, terms: readonly TermRun[]): boolean {
    const { index, term } = this.#checkpoint
    return last >= index && terms.findLast(run => run.index <= index)?.term !== term
  }

  #dropFrom(index: number): void {
    if (index > this.#lastIndex) return
    this.truncations++
    this.#runs.dropFrom(index)
    // What is left of a run may lie below the checkpoint.
    this.#runs.dropThrough(this.#checkpoint.index)
    while (this.#terms.length > 0 && this.#terms.at(-1)!.index >= index) this.#terms.pop()
  }
}
