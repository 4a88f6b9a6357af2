import type { LogView } from '../../../../src/consensus/core/log-view.js'
import {
  type ConfState,
  type Entry,
  type HardState,
  type Index,
  limitSize,
  type SnapshotMeta,
  type Term
} from '../../../../src/consensus/core/types.js'

/** The simulated disk of one node. Its content is durable, and survives a restart. */
export class MemoryLog implements LogView {
  hardState: HardState = { term: 0, vote: 0, commit: 0 }
  /** The snapshot offered to peers that are behind the first index. */
  offered: SnapshotMeta | undefined
  /** Entries below this index are not in memory until `load()` is called. */
  cachedFrom: Index = 0
  loadsAsked = 0
  #compacted: { index: Index; term: Term } = { index: 0, term: 0 }
  #entries: Entry[] = []

  firstIndex(): Index {
    return this.#compacted.index + 1
  }

  lastIndex(): Index {
    return this.#compacted.index + this.#entries.length
  }

  term(index: Index): Term | undefined {
    if (index === this.#compacted.index) return this.#compacted.term
    return this.#entries[index - this.firstIndex()]?.term
  }

  entries(from: Index, to: Index, bytesMax: number): readonly Entry[] | undefined {
    if (from < this.cachedFrom) {
      this.loadsAsked++
      return undefined
    }
    const first = this.firstIndex()
    if (from < first || to > this.lastIndex() + 1)
      throw new Error(`read [${from},${to}) outside the stored log`)
    return limitSize(this.#entries.slice(from - first, to - first), bytesMax)
  }

  snapshot(): SnapshotMeta | undefined {
    return this.offered
  }

  load(): void {
    this.cachedFrom = 0
  }

  /** Appends entries, overwriting any existing ones from the first new index onward. */
  append(entries: readonly Entry[]): void {
    const first = entries[0]
    if (first === undefined) return
    if (first.index > this.lastIndex() + 1) throw new Error(`write at ${first.index} leaves a gap`)
    const retained = this.#entries.slice(0, Math.max(0, first.index - this.firstIndex()))
    const skipped = Math.max(0, this.firstIndex() - first.index)
    this.#entries = [...retained, ...entries.slice(skipped)]
  }

  /** Replaces the log with a snapshot. */
  install({ index, term }: SnapshotMeta): void {
    this.#compacted = { index, term }
    this.#entries = []
  }

  /** Discards the entries up to `index`. If `conf` is given, also offers a snapshot at that position. */
  compact(index: Index, conf?: ConfState): void {
    const term = this.term(index)
    if (term === undefined) throw new Error(`${index} is not in the log`)
    this.#entries = this.#entries.slice(index - this.#compacted.index)
    this.#compacted = { index, term }
    if (conf !== undefined) this.offered = { index, term, conf }
  }

  all(): readonly Entry[] {
    return this.#entries
  }
}
