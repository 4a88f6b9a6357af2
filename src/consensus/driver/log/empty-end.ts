import { type Entry, EntryKind, type Index, type Term } from '../../core/index.js'

const ENTRIES_MAX = 16
const NO_DATA = Buffer.alloc(0)

/**
 * The entries without data at the end of a log, of which each new leader writes one. They stay in memory after a checkpoint, so that a
 * member that has only missed elections needs no transfer of the state. A restart would otherwise cause one for each idle group.
 */
export class EmptyEnd {
  /** The terms of the entry at `#before`, and of the empty ones after it. */
  #terms: Term[] = []
  #before: Index = 0

  /** Index of the first empty entry; Infinity: there is none. */
  get first(): Index {
    return this.#terms.length > 1 ? this.#before + 1 : Number.POSITIVE_INFINITY
  }

  /** Also knows the term of the entry before `first`. */
  term(index: Index): Term | undefined {
    return index < this.#before ? undefined : this.#terms[index - this.#before]
  }

  /** Entries in [from, to). `from` must be at least `first`. */
  slice(from: Index, to: Index): Entry[] {
    return this.#terms
      .slice(from - this.#before, to - this.#before)
      .map((term, i) => ({ index: from + i, term, kind: EntryKind.normal, data: NO_DATA }))
  }

  /** These entries are the end of `log` now. */
  put(entries: readonly Entry[], log: { term(index: Index): Term | undefined }): void {
    const kept = entries.findLastIndex(({ kind, data }) => data.length > 0 || kind !== EntryKind.normal) + 1
    if (kept === entries.length) {
      this.clear()
      return
    }
    const last = entries.at(-1)!.index
    const first = kept > 0 ? entries[kept]!.index : Math.min(this.first, entries[0]!.index)
    const before = Math.max(first - 1, last - ENTRIES_MAX)
    const terms = Array.from({ length: last - before + 1 }, (_, i) => log.term(before + i))
    this.#before = before
    this.#terms = terms.every(term => term !== undefined) ? terms : []
  }

  clear(): void {
    if (this.#terms.length > 0) this.#terms = []
  }
}
