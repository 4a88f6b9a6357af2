import type { GroupAppend, HardState, Journal, LogCheckpoint, LogEntry } from '../../../src/storage/index.js'
import type { SeededRandom } from '../../../src/storage/testing.js'
import { entry, readAllEntries } from './fixture.js'

/** The content of a group's log after one of the submitted appends. */
interface GroupState {
  readonly entries: readonly LogEntry[]
  readonly hardState: HardState
}

const NOTHING: GroupState = { entries: [], hardState: { term: 0, vote: 0, commit: 0 } }

/** The log of one group as Raft writes it: terms, votes, appends, overwritten suffixes, checkpoints and installed snapshots. */
export class RaftGroupModel {
  checkpoint: LogCheckpoint = { index: 0, term: 0 }
  /** The states that the disk may contain, oldest first: the newest acknowledged state, then the unacknowledged ones. */
  #states: GroupState[] = [NOTHING]
  #confirmed = 0
  #dropped = 0

  constructor(
    readonly group: number,
    private readonly random: SeededRandom
  ) {}

  get newest(): GroupState {
    return this.#states.at(-1)!
  }

  /** The newest acknowledged state. */
  get confirmed(): GroupState {
    return this.#states[this.#confirmed]!
  }

  get lastIndex(): number {
    return lastOf(this.newest, this.checkpoint)
  }

  /** Returns the next append, and a function to call once it is acknowledged. */
  next(): { append: GroupAppend; confirm: () => void } {
    const next = this.#nextState()
    this.#states.push(next.state)
    const number = this.#dropped + this.#states.length - 1
    return {
      append: { group: this.group, entries: next.written, hardState: next.state.hardState },
      confirm: () => {
        this.#confirmed = Math.max(this.#confirmed, number - this.#dropped)
      }
    }
  }

  /** Rolls back a rejected append and all later ones. */
  rollBack(): void {
    this.#states.length = this.#confirmed + 1
  }

  /** Takes a checkpoint of the entries that are both committed and acknowledged. */
  takeCheckpoint(): LogCheckpoint | undefined {
    const { entries, hardState } = this.confirmed
    const contained = entries.filter(({ index }) => index <= hardState.commit)
    const chosen = contained[this.random.below(contained.length)]
    if (chosen === undefined || chosen.index <= this.checkpoint.index) return undefined
    this.checkpoint = { index: chosen.index, term: chosen.term }
    return this.checkpoint
  }

  /**
   * Replaces the whole log with a snapshot from the leader. Later entries conflict with it (Raft §5.4.2, Figure 8) and are discarded too.
   */
  installSnapshot(): LogCheckpoint {
    const { entries } = this.confirmed
    const hardState = this.#current()
    const overruled = entries.filter(({ index }) => index > hardState.commit)
    const conflict = overruled[this.random.below(overruled.length)]
    const index = conflict?.index ?? this.lastIndex + 1 + this.random.below(5)
    const term = conflict === undefined ? hardState.term : this.#otherTerm(index, conflict.term)
    this.checkpoint = { index, term }
    this.#states = this.#states.map(state => ({ ...state, entries: [] }))
    return this.checkpoint
  }

  /** Describes how the journal differs from the model. Returns undefined if it is in one of the possible states, and adopts that state. */
  async differenceOf(journal: Journal): Promise<string | undefined> {
    const found = describeEntries(await readAllEntries(journal, this.group))
    const hardState = journal.hardState(this.group) ?? NOTHING.hardState
    for (let at = this.#states.length - 1; at >= this.#confirmed; at--) {
      const state = this.#states[at]!
      if (found !== describeEntries(this.#above(state)) || !this.#isSame(hardState, state.hardState)) continue
      this.#states = [{ entries: this.#above(state), hardState }]
      this.#confirmed = 0
      this.#dropped = 0
      return undefined
    }
    const expected = this.#states
      .slice(this.#confirmed)
      .map(state => describe(this.#above(state), state.hardState))
    return `group ${this.group} holds ${describe(await readAllEntries(journal, this.group), hardState)}, expected ${expected.join(' or ')}`
  }

  /** Picks a next change that Raft could make. */
  #nextState(): { state: GroupState; written: LogEntry[] } {
    const { entries } = this.newest
    const hardState = this.#current()
    const { commit } = hardState
    const last = this.lastIndex
    const dice = this.random.next()
    // An election: the new term and the vote, without entries.
    if (dice < 0.2)
      return {
        state: { entries, hardState: { term: hardState.term + 1, vote: 1 + this.random.below(3), commit } },
        written: []
      }
    // Only the commit index changes.
    if (dice < 0.3)
      return {
        state: { entries, hardState: { ...hardState, commit: this.#between(commit, last) } },
        written: []
      }
    const isOverruled = dice < 0.55 && last > commit
    const term = isOverruled ? hardState.term + 1 : Math.max(1, hardState.term)
    const first = isOverruled ? commit + 1 + this.random.below(last - commit) : last + 1
    const written = Array.from({ length: 1 + this.random.below(3) }, (_, i) =>
      entry(first + i, term, this.random.below(this.random.chance(0.1) ? 9000 : 200))
    )
    const vote = isOverruled ? 0 : hardState.vote
    const retained = entries.filter(({ index }) => index < first)
    const state = {
      entries: [...retained, ...written],
      hardState: { term, vote, commit: this.#between(commit, first - 1) }
    }
    return { state, written }
  }

  /** Returns the current hard state. A node that has installed a snapshot knows its term, and that its entries are committed. */
  #current(): HardState {
    const { term, vote, commit } = this.newest.hardState
    const isNewTerm = this.checkpoint.term > term
    return {
      term: isNewTerm ? this.checkpoint.term : term,
      vote: isNewTerm ? 0 : vote,
      commit: Math.max(commit, this.checkpoint.index)
    }
  }

  #between(low: number, high: number): number {
    return low + this.random.below(Math.max(0, high - low) + 1)
  }

  /** Returns a different term that the winning log could have at this index, which is at least the checkpoint's term. */
  #otherTerm(index: number, term: number): number {
    const before =
      this.confirmed.entries.find(entry => entry.index === index - 1)?.term ?? this.checkpoint.term
    const lowest = Math.max(1, before)
    return lowest < term && this.random.chance(0.5) ? lowest : term + 1
  }

  #above({ entries }: GroupState): LogEntry[] {
    return entries.filter(({ index }) => index > this.checkpoint.index)
  }

  /** The journal may have raised the commit index to the checkpoint when it copied the record to a newer file. */
  #isSame(found: HardState, expected: HardState): boolean {
    if (found.term !== expected.term || found.vote !== expected.vote) return false
    return found.commit >= expected.commit && found.commit <= Math.max(expected.commit, this.checkpoint.index)
  }
}

function lastOf({ entries }: GroupState, checkpoint: LogCheckpoint): number {
  return Math.max(entries.at(-1)?.index ?? 0, checkpoint.index)
}

function describeEntries(entries: readonly LogEntry[]): string {
  return entries.map(({ index, term, data }) => `${index}@${term}:${data.length}:${data[0] ?? ''}`).join(' ')
}

function describe(entries: readonly LogEntry[], { term, vote, commit }: HardState): string {
  return `[${describeEntries(entries)} | term ${term}, vote ${vote}, commit ${commit}]`
}
