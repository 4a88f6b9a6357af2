import { type Entry, EntryKind, type Index, type Term } from '../../core/index.js'

const ENTRIES_MAX = 16
const NO_DATA = Buffer.alloc(0)

/**
 * The empty entries at the end of a log, one from each new leader. These entries stay in memory after compaction, so that a member can
 * catch up from the log if it has missed only elections. Otherwise a restart would trigger a state transfer for every idle group.
 */
export class TrailingNoOps {
  /** The term of the entry at `#before`, followed by the terms of the empty entries. */
  #terms: Term[] = []
  #before: Index = 0

  /** Index of the first empty entry, or Infinity if there is none. */
  get first(): Index {
    return this.#terms.length > 1 ? this.#before + 1 : Number.POSITIVE_INFINITY
  }

  /** Returns the term of an empty entry, or of the entry immediately before `first`. */
  term(index: Index): Term | undefined {
    return index < this.#before ? undefined : this.#terms[index - this.#before]
  }

  /** Returns the entries in [from, to). `from` must be at least `first`. */
  slice(from: Index, to: Index): Entry[] {
    return this.#terms
      .slice(from - this.#before, to - this.#before)
      .map((term, i) => ({ index: from + i, term, kind: EntryKind.normal, data: NO_DATA }))
  }

  /** Updates the suffix after `entries` have been appended to `log`. */
  put(entries: readonly Entry[], log: { term(index: Index): Term | undefined }): void {
    const suffixStart =
      entries.findLastIndex(({ kind, data }) => data.length > 0 || kind !== EntryKind.normal) + 1
    if (suffixStart === entries.length) {
      this.clear()
      return
    }
    const last = entries.at(-1)!.index
    const first = suffixStart > 0 ? entries[suffixStart]!.index : Math.min(this.first, entries[0]!.index)
    const before = Math.max(first - 1, last - ENTRIES_MAX)
    const terms = Array.from({ length: last - before + 1 }, (_, i) => log.term(before + i))
    this.#before = before
    this.#terms = terms.every(term => term !== undefined) ? terms : []
  }

  clear(): void {
    if (this.#terms.length > 0) this.#terms = []
  }
}
