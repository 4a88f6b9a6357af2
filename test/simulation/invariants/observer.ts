import type { GroupConfig } from '../../../src/consensus/core/group-config.js'
import type { Raft } from '../../../src/consensus/core/raft.js'
import {
  type Entry,
  EntryKind,
  type Index,
  type MemberId,
  Role,
  type Term
} from '../../../src/consensus/core/types.js'
import { demand } from '../world/violation.js'
import { AppliedLog } from './applied-log.js'
import { type DurableLog, holds } from './durable-log.js'
import { KnownLog } from './known-log.js'
import { checkProgress } from './progress-checks.js'
import { type CommitGate, isGatePassed, isMajorityOfBoth, quorumIndex } from './quorum-model.js'

interface Seen {
  term: Term
  commit: Index
  applied: Index
  first: Index
  role: number
  gate: CommitGate
}

export interface ObserverOptions {
  /** Returns the durable log of a node, even while the node is down. */
  disk(node: MemberId): DurableLog | undefined
  isBackup(node: MemberId): boolean
  readonly entryBytesMax: number
}

/**
 * Inspects the memory and the disks of all nodes, and checks Raft's invariants after every step. In Raft's TLA+ specification these are
 * LogInv, MoreThanOneLeaderInv, ElectionSafetyInv, LogMatchingInv, QuorumLogInv, LeaderCompletenessInv and CommittedIsDurableInv.
 */
export class Observer {
  readonly known = new KnownLog()
  readonly applied = new AppliedLog(this.known)
  elections = 0
  readonly #seen = new Map<MemberId, Seen>()
  readonly #leaders = new Map<Term, MemberId>()
  readonly #votes = new Map<MemberId, Map<Term, MemberId>>()
  readonly #diskTerms = new Map<MemberId, { term: Term; commit: Index }>()

  constructor(private readonly options: ObserverOptions) {}

  started(raft: Raft, disk: DurableLog): void {
    const { id, term } = raft
    demand(
      term >= disk.hardState.term,
      'monotonicity',
      () => `node ${id} started with term ${term}, but its disk has term ${disk.hardState.term}`
    )
    demand(raft.log.committed >= disk.hardState.commit, 'monotonicity', () => {
      return `node ${id} started with commit index ${raft.log.committed}, but its disk has ${disk.hardState.commit}`
    })
    this.#seen.set(id, {
      term,
      commit: raft.log.committed,
      applied: raft.log.applied,
      first: raft.log.firstIndex,
      role: raft.role,
      gate: { ...raft.gate }
    })
  }

  /**
   * Records that a node's disk was wiped. The node may now vote twice in a term; if that vote were counted, other invariants would fail.
   */
  wiped(node: MemberId): void {
    this.#votes.delete(node)
    this.#diskTerms.delete(node)
  }

  /** Checks a node. Must be called after each of its steps. */
  observe(raft: Raft): void {
    const seen = this.#seen.get(raft.id)!
    const { term, role, log } = raft
    this.#checkMonotonic(raft, seen)
    if (role === Role.leader && (seen.role !== Role.leader || seen.term !== term)) this.#elected(raft)
    if (log.committed > seen.commit) this.#committed(raft, seen)
    if (role === Role.leader) this.#checkLeader(raft)
    seen.term = term
    seen.commit = log.committed
    seen.applied = log.applied
    seen.first = log.firstIndex
    seen.role = role
    if (role === Role.leader) seen.gate = { members: raft.gate.members, required: raft.gate.required }
  }

  /** Records entries that are about to be written. `previousTerm` is the term of the preceding entry. */
  stored(entries: readonly Entry[], previousTerm: Term | undefined): void {
    if (entries.length > 0) this.known.record(entries, previousTerm)
  }

  /**
   * Checks a disk after a batch has become durable. Every batch with entries includes the commit index, so no disk has two configuration
   * entries above it. A node that restarted with two could campaign among voters that were replaced long ago.
   */
  persisted(node: MemberId, disk: DurableLog, confEntriesAboveCommit: number): void {
    const { term, vote, commit } = disk.hardState
    const before = this.#diskTerms.get(node) ?? { term: 0, commit: 0 }
    demand(
      term >= before.term,
      'monotonicity',
      () => `the term on the disk of node ${node} decreased from ${before.term} to ${term}`
    )
    demand(
      commit >= before.commit,
      'monotonicity',
      () => `the commit index on the disk of node ${node} decreased from ${before.commit} to ${commit}`
    )
    this.#diskTerms.set(node, { term, commit })
    if (vote !== 0) this.#voted(node, term, vote)
    demand(confEntriesAboveCommit <= 1, 'one uncommitted change on disk', () => {
      return `the disk of node ${node} has ${confEntriesAboveCommit} configuration entries above commit index ${commit}`
    })
  }

  /** Checks that entries are on the node's own disk before they are applied. */
  handedToApply(node: MemberId, entries: readonly Entry[], disk: DurableLog): void {
    for (const { index, term } of entries) {
      demand(
        holds(disk, index, term),
        'durable before apply',
        () => `node ${node} is about to apply entry ${index}, which is not on its disk`
      )
    }
  }

  #checkMonotonic(raft: Raft, seen: Seen): void {
    const { id, term, log } = raft
    demand(
      term >= seen.term,
      'monotonicity',
      () => `the term of node ${id} decreased from ${seen.term} to ${term}`
    )
    demand(
      log.committed >= seen.commit,
      'monotonicity',
      () => `the commit index of node ${id} decreased from ${seen.commit} to ${log.committed}`
    )
    demand(
      log.applied >= seen.applied,
      'monotonicity',
      () => `the applied index of node ${id} decreased from ${seen.applied} to ${log.applied}`
    )
    demand(
      log.firstIndex >= seen.first,
      'monotonicity',
      () => `the first index of node ${id} decreased from ${seen.first} to ${log.firstIndex}`
    )
    const { applied, applying, committed, lastIndex, firstIndex } = log
    // The state machine and its checkpoint may be ahead of the applied index that the core knows about.
    const isOrdered =
      firstIndex <= applying + 1 && applied <= applying && applying <= committed && committed <= lastIndex
    demand(isOrdered || log.hasPendingSnapshot, 'ordered indexes', () => {
      return `node ${id}: first ${firstIndex}, applied ${applied}, applying ${applying}, commit ${committed}, last ${lastIndex}`
    })
  }

  #elected(raft: Raft): void {
    const { id, term, tracker } = raft
    this.elections++
    const before = this.#leaders.get(term)
    demand(
      before === undefined || before === id,
      'one leader per term',
      () => `nodes ${before} and ${id} are both leaders in term ${term}`
    )
    this.#leaders.set(term, id)
    demand(isVoter(tracker.config, id), 'configuration', () => `node ${id} is the leader but not a voter`)
    const hasVoted = (node: MemberId) => {
      const hard = this.options.disk(node)?.hardState
      return hard !== undefined && (hard.term > term || (hard.term === term && hard.vote === id))
    }
    demand(isMajorityOfBoth(tracker.config, hasVoted), 'durable election', () => {
      return `node ${id} became leader in term ${term} without a majority of durable votes`
    })
    this.known.checkCompleteness(term, raft.log.firstIndex, index => raft.log.term(index))
  }

  #committed(raft: Raft, seen: Seen): void {
    const { id, term, log, role } = raft
    if (role === Role.leader) this.#checkCommit(raft, seen.gate)
    else {
      demand(log.committed <= this.known.committedIndex, 'state machine safety', () => {
        return `node ${id} committed index ${log.committed}, but no leader has committed beyond ${this.known.committedIndex}`
      })
    }
    for (let index = Math.max(seen.commit + 1, log.firstIndex); index <= log.committed; index++) {
      const own = log.term(index)
      demand(
        own !== undefined,
        'state machine safety',
        () => `node ${id} has no term for its committed entry ${index}`
      )
      this.known.commit(index, own, term)
    }
  }

  #checkCommit(raft: Raft, gateBefore: CommitGate): void {
    const { id, term, log, tracker } = raft
    const commit = log.committed
    const quorum = quorumIndex(tracker)
    demand(
      log.term(quorum) === term,
      'commit by quorum',
      () =>
        `leader ${id} of term ${term} committed index ${commit} by counting replicas of an entry from an earlier term`
    )
    demand(
      commit <= quorum,
      'commit by quorum',
      () => `leader ${id} committed index ${commit}, but a quorum has acknowledged only ${quorum}`
    )
    const entryTerm = log.term(commit)!
    const isStored = (node: MemberId) => {
      const disk = this.options.disk(node)
      return disk !== undefined && holds(disk, commit, entryTerm)
    }
    demand(isMajorityOfBoth(tracker.config, isStored), 'durable commit', () => {
      return `leader ${id} of term ${term} committed index ${commit}, which is not durable on a majority`
    })
    // A step that changes the configuration commits under the previous gate, but by now the node has the new one.
    const isPassed = [gateBefore, raft.gate].some(gate => isGatePassed(gate, isStored))
    demand(
      isPassed,
      'durable commit',
      () => `leader ${id} committed index ${commit}, which is not durable on enough backups`
    )
  }

  #checkLeader(raft: Raft): void {
    const { tracker, log, id } = raft
    demand(isVoter(tracker.config, id), 'configuration', () => `node ${id} is the leader but not a voter`)
    demand(
      !this.options.isBackup(id) || !tracker.config.learners.has(id),
      'configuration',
      () => `backup ${id} is the leader`
    )
    const pending = log.confIndexes.filter(index => index > log.committed).length
    demand(pending <= 1, 'configuration', () => `leader ${id} has ${pending} pending configuration changes`)
    checkProgress(raft, this.options.entryBytesMax)
  }

  #voted(node: MemberId, term: Term, vote: MemberId): void {
    const votes = this.#votes.get(node) ?? new Map<Term, MemberId>()
    this.#votes.set(node, votes)
    const before = votes.get(term)
    demand(before === undefined || before === vote, 'one vote per term', () => {
      return `node ${node} votes for ${before} and for ${vote} in term ${term}`
    })
    votes.set(term, vote)
  }
}

/** Whether a member is a voter in either half of the configuration. */
function isVoter({ voters, outgoing }: GroupConfig, id: MemberId): boolean {
  return voters.has(id) || outgoing.has(id)
}

export function countConfEntries(entries: readonly Entry[]): number {
  return entries.filter(({ kind }) => kind !== EntryKind.normal).length
}
