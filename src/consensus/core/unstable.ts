import { invariant } from './invariant.js'
import type { Trace } from './trace.js'
import type { Entry, Index, SnapshotMeta, Term } from './types.js'

/**
 * The tail of the log that is not known to be durable yet (`unstable` in etcd). `entries[i]` has index `offset + i`. Entries below
 * `offsetInProgress` are being written.
 */
export class UnstableLog {
  /** An incoming snapshot that replaces the entire stored log, held here until it is durable. */
  snapshot: SnapshotMeta | undefined
  snapshotInProgress = false
  entries: Entry[] = []
  offset: Index
  offsetInProgress: Index

  constructor(
    offset: Index,
    private readonly trace: Trace
  ) {
    this.offset = offset
    this.offsetInProgress = offset
  }

  /** The first index after the pending snapshot. Undefined if no snapshot is pending; the stored log then determines the first index. */
  get firstIndex(): Index | undefined {
    return this.snapshot === undefined ? undefined : this.snapshot.index + 1
  }

  get lastIndex(): Index | undefined {
    if (this.entries.length > 0) return this.offset + this.entries.length - 1
    return this.snapshot?.index
  }

  term(index: Index): Term | undefined {
    if (index < this.offset) return this.snapshot?.index === index ? this.snapshot.term : undefined
    return this.entries[index - this.offset]?.term
  }

  get hasNextEntries(): boolean {
    return this.offset + this.entries.length > this.offsetInProgress
  }

  /** Returns the entries that are not being written yet. */
  nextEntries(): Entry[] {
    const inProgress = this.offsetInProgress - this.offset
    if (inProgress === 0) return this.entries.slice()
    return inProgress >= this.entries.length ? [] : this.entries.slice(inProgress)
  }

  nextSnapshot(): SnapshotMeta | undefined {
    return this.snapshotInProgress ? undefined : this.snapshot
  }

  /** Marks all entries and the snapshot as being written. */
  acceptInProgress(): void {
    if (this.entries.length > 0) this.offsetInProgress = this.offset + this.entries.length
    if (this.snapshot !== undefined) this.snapshotInProgress = true
  }

  /**
   * Marks the entries up to and including (`index`, `term`) as durable, and removes them from the unstable log. Does nothing if that entry
   * was truncated or overwritten while it was being written.
   */
  stableTo(index: Index, term: Term): void {
    if (index < this.offset) {
      const reason =
        this.snapshot?.index === index ? 'matched unstable snapshot' : 'missing from unstable log'
      this.trace.info(() => `entry at index ${index} ${reason}; ignoring`)
      return
    }
    const own = this.term(index)
    if (own === undefined) {
      this.trace.info(() => `entry at index ${index} missing from unstable log; ignoring`)
      return
    }
    if (own !== term) {
      this.trace.info(
        () =>
          `entry at (index,term)=(${index},${term}) mismatched with entry at (${index},${own}) in unstable log; ignoring`
      )
      return
    }
    this.entries = this.entries.slice(index + 1 - this.offset)
    this.offset = index + 1
    this.offsetInProgress = Math.max(this.offsetInProgress, this.offset)
  }

  stableSnapshotTo(index: Index): void {
    if (this.snapshot?.index !== index) return
    this.snapshot = undefined
    this.snapshotInProgress = false
  }

  restore(snapshot: SnapshotMeta): void {
    this.offset = snapshot.index + 1
    this.offsetInProgress = this.offset
    this.entries = []
    this.snapshot = snapshot
    this.snapshotInProgress = false
  }

  /** Appends entries, first truncating any that they overlap. Those indexes are written again, even if a write is already in progress. */
  truncateAndAppend(entries: readonly Entry[]): void {
    const first = entries[0]!.index
    if (first === this.offset + this.entries.length) {
      for (const entry of entries) this.entries.push(entry)
    } else if (first <= this.offset) {
      this.trace.info(() => `replace the unstable entries from index ${first}`)
      this.entries = entries.slice()
      this.offset = first
      this.offsetInProgress = first
    } else {
      this.trace.info(() => `truncate the unstable entries before index ${first}`)
      this.entries = [...this.slice(this.offset, first), ...entries]
      this.offsetInProgress = Math.min(this.offsetInProgress, first)
    }
  }

  /** Returns the entries in [from, to). */
  slice(from: Index, to: Index): Entry[] {
    const end = this.offset + this.entries.length
    invariant(
      from >= this.offset && from <= to && to <= end,
      () => `unstable.slice[${from},${to}) out of bound`
    )
    return this.entries.slice(from - this.offset, to - this.offset)
  }
}
