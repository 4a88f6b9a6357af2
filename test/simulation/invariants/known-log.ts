import { type Entry, EntryKind, type Index, type Term } from '../../../src/consensus/core/types.js'
import { demand } from '../world/violation.js'

interface Version {
  readonly term: Term
  readonly kind: number
  readonly data: Buffer
  previousTerm: Term | undefined
}

interface Committed {
  readonly term: Term
  /** The term of the leader that committed it. */
  readonly byTerm: Term
}

/** Tracks every entry that any node has ever had in its log, and which of them are committed. */
export class KnownLog {
  readonly #versions: Version[][] = []
  readonly #committed: Committed[] = []
  #base: Index = 0

  /** Starts the log after this index. All initial members have the entries up to it. */
  startAt(index: Index): void {
    this.#base = index
  }

  get committedIndex(): Index {
    return this.#base + this.#committed.length
  }

  get baseIndex(): Index {
    return this.#base
  }

  /** Whether an entry is internal to Raft and never reaches a state machine: a new leader's empty entry, or a configuration change. */
  isInternal(index: Index): boolean {
    if (index <= this.#base) return true
    const term = this.committedTerm(index)
    const entry = this.#versions[index]?.find(version => version.term === term)
    return entry !== undefined && (entry.kind !== EntryKind.normal || entry.data.length === 0)
  }

  /** Records entries that are about to be written. `previousTerm` is the term of the preceding entry. */
  record(entries: readonly Entry[], previousTerm: Term | undefined): void {
    let before = previousTerm
    for (const entry of entries) {
      this.#recordOne(entry, before)
      before = entry.term
    }
  }

  committedTerm(index: Index): Term | undefined {
    return this.#committed[index - this.#base - 1]?.term
  }

  /** Records that a node has committed an entry. Only a leader may extend the committed prefix. */
  commit(index: Index, term: Term, byTerm: Term): void {
    if (index <= this.#base) return
    const known = this.#committed[index - this.#base - 1]
    if (known === undefined) {
      demand(
        index === this.committedIndex + 1,
        'state machine safety',
        () => `entry ${index} was committed before entry ${this.committedIndex + 1}`
      )
      this.#committed.push({ term, byTerm })
      return
    }
    demand(
      known.term === term,
      'state machine safety',
      () => `entry ${index} was committed with term ${term}, but earlier with term ${known.term}`
    )
  }

  /** Checks that a new leader has all entries that were committed in earlier terms. */
  checkCompleteness(leaderTerm: Term, firstIndex: Index, termAt: (index: Index) => Term | undefined): void {
    for (let index = this.committedIndex; index >= firstIndex && index > this.#base; index--) {
      const { term, byTerm } = this.#committed[index - this.#base - 1]!
      if (byTerm >= leaderTerm) continue
      const own = termAt(index)
      demand(own === term, 'leader completeness', () => {
        return `the leader of term ${leaderTerm} has term ${own} at index ${index}, but the committed entry has term ${term}`
      })
    }
  }

  #recordOne({ index, term, kind, data }: Entry, previousTerm: Term | undefined): void {
    this.#versions[index] ??= []
    const versions = this.#versions[index]!
    const known = versions.find(version => version.term === term)
    if (known === undefined) {
      versions.push({ term, kind, data, previousTerm })
      return
    }
    const isSame = known.kind === kind && (known.data === data || known.data.equals(data))
    demand(isSame, 'log matching', () => `two different entries have index ${index} and term ${term}`)
    if (previousTerm === undefined) return
    known.previousTerm ??= previousTerm
    demand(known.previousTerm === previousTerm, 'log matching', () => {
      return `entry ${index} of term ${term} follows term ${previousTerm} in one log and term ${known.previousTerm} in another`
    })
  }
}
