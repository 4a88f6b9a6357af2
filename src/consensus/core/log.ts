import { invariant } from './invariant.js'
import type { LogView } from './log-view.js'
import type { Trace } from './trace.js'
import {
  type Entry,
  EntryKind,
  entrySize,
  type Index,
  limitSize,
  type SnapshotMeta,
  type Term
} from './types.js'
import { UnstableLog } from './unstable.js'

export interface LogOptions {
  readonly view: LogView
  readonly trace: Trace
  readonly applyBytesMax: number
  /** Indexes of the stored configuration entries above the applied index. */
  readonly confIndexes: readonly Index[]
}

/**
 * The log of one group (Raft §5.3). It consists of the durable entries, which are read through `LogView`, and an unstable tail.
 * Invariant: firstIndex - 1 <= applied <= applying <= committed <= lastIndex.
 */
export class RaftLog {
  readonly unstable: UnstableLog
  committed: Index
  /** Index of the last entry that was handed to the driver to be applied. */
  applying: Index
  applied: Index
  /** Indexes of the configuration entries above `applied`, in ascending order. */
  confIndexes: Index[]
  #applyingBytes = 0
  #applyPaused = false
  #applyLoading = false

  constructor(private readonly options: LogOptions) {
    const { view, trace } = options
    const compacted = view.firstIndex() - 1
    this.unstable = new UnstableLog(view.lastIndex() + 1, trace)
    this.committed = compacted
    this.applying = compacted
    this.applied = compacted
    this.confIndexes = [...options.confIndexes]
  }

  get firstIndex(): Index {
    return this.unstable.firstIndex ?? this.options.view.firstIndex()
  }

  get lastIndex(): Index {
    return this.unstable.lastIndex ?? this.options.view.lastIndex()
  }

  get lastTerm(): Term {
    const term = this.term(this.lastIndex)
    invariant(term !== undefined, 'the term of the last entry is unknown')
    return term
  }

  get stableIndex(): Index {
    return this.unstable.offset - 1
  }

  get hasPendingSnapshot(): boolean {
    return this.unstable.snapshot !== undefined
  }

  /** Returns the term of an entry, or undefined if it is missing or compacted. The term of the last compacted entry is retained. */
  term(index: Index): Term | undefined {
    const unstable = this.unstable.term(index)
    if (unstable !== undefined) return unstable
    if (index + 1 < this.firstIndex || index > this.lastIndex) return undefined
    return this.options.view.term(index)
  }

  matches(index: Index, term: Term): boolean {
    return this.term(index) === term
  }

  /** Returns whether a candidate's log is at least as up-to-date as this one: the later term wins, then the longer log (Raft §5.4.1). */
  isUpToDate(lastIndex: Index, lastTerm: Term): boolean {
    const own = this.lastTerm
    return lastTerm > own || (lastTerm === own && lastIndex >= this.lastIndex)
  }

  /**
   * Appends the leader's entries to a follower's log (Raft figure 2, AppendEntries steps 2-5). Returns the index of the last new entry, or
   * undefined if the log does not contain `prev`.
   */
  maybeAppend(
    prev: { index: Index; term: Term },
    entries: readonly Entry[],
    committed: Index
  ): Index | undefined {
    if (!this.matches(prev.index, prev.term)) return undefined
    const lastNew = prev.index + entries.length
    const conflict = this.findConflict(entries)
    if (conflict !== 0) {
      invariant(conflict > this.committed, () => {
        return `entry ${conflict} conflict with committed entry [committed(${this.committed})]`
      })
      this.append(entries.slice(conflict - prev.index - 1))
    }
    this.commitTo(Math.min(committed, lastNew))
    return lastNew
  }

  append(entries: readonly Entry[]): Index {
    const first = entries[0]
    if (first === undefined) return this.lastIndex
    invariant(first.index > this.committed, () => {
      return `after(${first.index - 1}) is out of range [committed(${this.committed})]`
    })
    invariant(
      first.index <= this.lastIndex + 1,
      () => `entry ${first.index} leaves a gap after ${this.lastIndex}`
    )
    this.unstable.truncateAndAppend(entries)
    this.#noteConfChanges(entries)
    return this.lastIndex
  }

  /** Compares `entries` with the log. Returns the index of the first one that is missing or has a different term, or 0 if all match. */
  findConflict(entries: readonly Entry[]): Index {
    for (const { index, term } of entries) {
      if (this.matches(index, term)) continue
      if (index <= this.lastIndex) {
        const existing = this.term(index) ?? 0
        this.options.trace.info(
          () => `found conflict at index ${index} [existing term: ${existing}, conflicting term: ${term}]`
        )
      }
      return index
    }
    return 0
  }

  /**
   * Searches backward from `index` for an entry whose term is at most `term`. Returns its index and its term (0 if unknown). After a
   * rejected append, the leader and the follower use this search to backtrack by whole terms (Raft §5.3).
   */
  findConflictByTerm(index: Index, term: Term): { index: Index; term: Term } {
    for (let at = index; at > 0; at--) {
      const own = this.term(at)
      if (own === undefined) return { index: at, term: 0 }
      if (own <= term) return { index: at, term: own }
    }
    return { index: 0, term: 0 }
  }

  commitTo(index: Index): void {
    if (index <= this.committed) return
    invariant(index <= this.lastIndex, () => {
      return `tocommit(${index}) is out of range [lastIndex(${this.lastIndex})]. Was the raft log corrupted, truncated, or lost?`
    })
    this.committed = index
  }

  /** Whether a committed configuration change is still unapplied. If so, this node must not campaign: its voter set may be stale. */
  get hasUnappliedConfChange(): boolean {
    const first = this.confIndexes[0]
    return first !== undefined && first <= this.committed
  }

  hasNextCommitted(allowUnstable: boolean): boolean {
    if (this.#applyPaused || this.#applyLoading || this.hasPendingSnapshot) return false
    return this.applying < this.appliableIndex(allowUnstable)
  }

  /**
   * Returns the next committed entries to apply. The batch is limited so that at most `applyBytesMax` bytes are being applied at a time.
   * Returns an empty array while a snapshot is pending or the entries are being loaded.
   */
  nextCommitted(allowUnstable: boolean): readonly Entry[] {
    if (!this.hasNextCommitted(allowUnstable)) return []
    const bytesMax = this.options.applyBytesMax - this.#applyingBytes
    const entries = this.slice(this.applying + 1, this.appliableIndex(allowUnstable) + 1, bytesMax)
    if (entries === undefined) this.#applyLoading = true
    return entries ?? []
  }

  appliableIndex(allowUnstable: boolean): Index {
    return allowUnstable ? this.committed : Math.min(this.committed, this.stableIndex)
  }

  acceptApplying(index: Index, bytes: number, allowUnstable: boolean): void {
    invariant(index <= this.committed, () => {
      return `applying(${index}) is out of range [prevApplying(${this.applying}), committed(${this.committed})]`
    })
    this.applying = index
    this.#applyingBytes += bytes
    // If the size limit truncated this batch, pause until it is applied, even if a few bytes of the budget remain.
    this.#applyPaused =
      this.#applyingBytes >= this.options.applyBytesMax || index < this.appliableIndex(allowUnstable)
  }

  appliedTo(index: Index, bytes: number): void {
    invariant(index <= this.committed && index >= this.applied, () => {
      return `applied(${index}) is out of range [prevApplied(${this.applied}), committed(${this.committed})]`
    })
    this.applied = index
    this.applying = Math.max(this.applying, index)
    this.#applyingBytes = Math.max(0, this.#applyingBytes - bytes)
    this.#applyPaused = this.#applyingBytes >= this.options.applyBytesMax
    while (this.confIndexes.length > 0 && this.confIndexes[0]! <= index) this.confIndexes.shift()
  }

  /** Resumes applying after the view has loaded the requested entries. */
  entriesLoaded(): void {
    this.#applyLoading = false
  }

  /** Returns the entries starting at `from`, up to `bytesMax`, or undefined if they must be loaded first. `from` must not be compacted. */
  entries(from: Index, bytesMax: number): readonly Entry[] | undefined {
    return from > this.lastIndex ? [] : this.slice(from, this.lastIndex + 1, bytesMax)
  }

  slice(from: Index, to: Index, bytesMax: number): readonly Entry[] | undefined {
    invariant(from >= this.firstIndex && from <= to && to <= this.lastIndex + 1, () => {
      return `slice[${from},${to}) out of bound [${this.firstIndex},${this.lastIndex}]`
    })
    const { offset } = this.unstable
    if (from >= offset) return limitSize(this.unstable.slice(from, to), bytesMax)
    const stored = this.options.view.entries(from, Math.min(to, offset), bytesMax)
    if (stored === undefined || to <= offset || stored.length < offset - from) return stored
    return concatWithinLimit(stored, this.unstable.slice(offset, to), bytesMax)
  }

  stableTo(index: Index, term: Term): void {
    this.unstable.stableTo(index, term)
  }

  stableSnapshotTo(index: Index): void {
    this.unstable.stableSnapshotTo(index)
  }

  snapshot(peer: number): SnapshotMeta | undefined {
    return this.unstable.snapshot ?? this.options.view.snapshot(peer)
  }

  restore(snapshot: SnapshotMeta): void {
    this.options.trace.info(
      () =>
        `log [${this.toString()}] starts to restore snapshot [index: ${snapshot.index}, term: ${snapshot.term}]`
    )
    this.committed = snapshot.index
    this.unstable.restore(snapshot)
    this.confIndexes = []
  }

  toString(): string {
    const { offset, offsetInProgress, entries } = this.unstable
    return `committed=${this.committed}, applied=${this.applied}, applying=${this.applying}, unstable.offset=${offset}, unstable.offsetInProgress=${offsetInProgress}, len(unstable.Entries)=${entries.length}`
  }

  #noteConfChanges(entries: readonly Entry[]): void {
    const first = entries[0]!.index
    while (this.confIndexes.length > 0 && this.confIndexes.at(-1)! >= first) this.confIndexes.pop()
    for (const { index, kind } of entries) if (kind !== EntryKind.normal) this.confIndexes.push(index)
  }
}

function concatWithinLimit(
  stored: readonly Entry[],
  unstable: readonly Entry[],
  bytesMax: number
): readonly Entry[] {
  let bytes = 0
  for (const entry of stored) bytes += entrySize(entry)
  if (bytes >= bytesMax) return stored
  const more = limitSize(unstable, bytesMax - bytes)
  const isOverLimit = more.length === 1 && bytes + entrySize(more[0]!) > bytesMax
  return isOverLimit ? stored : [...stored, ...more]
}
