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
import { checkProgress } from './progress-rules.js'
import { type GateInForce, isGatePassed, isMajorityOfBoth, quorumIndex } from './quorum-rules.js'

interface Seen {
  term: Term
  commit: Index
  applied: Index
  first: Index
  role: number
  gate: GateInForce
}

export interface ObserverOptions {
  /** The disk of a node, even while the node is down. */
  disk(node: MemberId): DurableLog | undefined
  isBackup(node: MemberId): boolean
  readonly entryBytesMax: number
}

/**
 * Sees the memory and the disk of all nodes, and checks the rules of Raft after every step. (The names in Raft's TLA+
 * specification: LogInv, MoreThanOneLeaderInv, ElectionSafetyInv, LogMatchingInv, QuorumLogInv, LeaderCompletenessInv,
 * CommittedIsDurableInv.)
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
      'no way back',
      () => `node ${id} starts with term ${term}, on disk is ${disk.hardState.term}`
    )
    demand(raft.log.committed >= disk.hardState.commit, 'no way back', () => {
      return `node ${id} starts with commit ${raft.log.committed}, on disk is ${disk.hardState.commit}`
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

  /** The node returns with an empty disk. It may vote again in a term; if a candidate counted that vote, other rules would break. */
  wiped(node: MemberId): void {
    this.#votes.delete(node)
    this.#diskTerms.delete(node)
  }

  /** Called after every step of a node. */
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

  /** Adds entries that are about to be written. `previousTerm` is the term of the entry before them. */
  stored(entries: readonly Entry[], previousTerm: Term | undefined): void {
    if (entries.length > 0) this.known.saw(entries, previousTerm)
  }

  /**
   * Called when a batch is on disk. Each batch with entries contains the commit index, so no disk has two configuration entries above
   * it. A node that restarts with two of them could campaign among voters that were replaced long ago.
   */
  persisted(node: MemberId, disk: DurableLog, confEntriesAboveCommit: number): void {
    const { term, vote, commit } = disk.hardState
    const before = this.#diskTerms.get(node) ?? { term: 0, commit: 0 }
    demand(
      term >= before.term,
      'no way back',
      () => `the disk of node ${node} goes from term ${before.term} to ${term}`
    )
    demand(
      commit >= before.commit,
      'no way back',
      () => `the disk of node ${node} goes from commit ${before.commit} to ${commit}`
    )
    this.#diskTerms.set(node, { term, commit })
    if (vote !== 0) this.#voted(node, term, vote)
    demand(confEntriesAboveCommit <= 1, 'one open change on disk', () => {
      return `the disk of node ${node} has ${confEntriesAboveCommit} configuration entries above commit ${commit}`
    })
  }

  /** Checks that entries are on the node's own disk before they are applied. */
  handedToApply(node: MemberId, entries: readonly Entry[], disk: DurableLog): void {
    for (const { index, term } of entries) {
      demand(
        holds(disk, index, term),
        'applied from disk',
        () => `node ${node} is to apply ${index}, which is not on its disk`
      )
    }
  }

  #checkMonotonic(raft: Raft, seen: Seen): void {
    const { id, term, log } = raft
    demand(term >= seen.term, 'no way back', () => `node ${id} goes from term ${seen.term} to ${term}`)
    demand(
      log.committed >= seen.commit,
      'no way back',
      () => `node ${id} goes from commit ${seen.commit} to ${log.committed}`
    )
    demand(
      log.applied >= seen.applied,
      'no way back',
      () => `node ${id} goes from applied ${seen.applied} to ${log.applied}`
    )
    demand(
      log.firstIndex >= seen.first,
      'no way back',
      () => `node ${id} goes from first ${seen.first} to ${log.firstIndex}`
    )
    const { applied, applying, committed, lastIndex, firstIndex } = log
    // The state machine and its checkpoint may be ahead of the position that the core knows.
    const isOrdered =
      firstIndex <= applying + 1 && applied <= applying && applying <= committed && committed <= lastIndex
    demand(isOrdered || log.hasPendingSnapshot, 'ordered positions', () => {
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
      () => `nodes ${before} and ${id} both lead in term ${term}`
    )
    this.#leaders.set(term, id)
    demand(isVoter(tracker.config, id), 'configuration', () => `node ${id} leads and is no voter`)
    const hasVoted = (node: MemberId) => {
      const hard = this.options.disk(node)?.hardState
      return hard !== undefined && (hard.term > term || (hard.term === term && hard.vote === id))
    }
    demand(isMajorityOfBoth(tracker.config, hasVoted), 'elected on disk', () => {
      return `node ${id} leads in term ${term} without a majority of votes on disk`
    })
    this.known.checkCompleteness(term, raft.log.firstIndex, index => raft.log.term(index))
  }

  #committed(raft: Raft, seen: Seen): void {
    const { id, term, log, role } = raft
    if (role === Role.leader) this.#checkCommit(raft, seen.gate)
    else {
      demand(log.committed <= this.known.committedIndex, 'state machine safety', () => {
        return `node ${id} commits ${log.committed}, no leader has committed more than ${this.known.committedIndex}`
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

  #checkCommit(raft: Raft, gateBefore: GateInForce): void {
    const { id, term, log, tracker } = raft
    const commit = log.committed
    const quorum = quorumIndex(tracker)
    demand(
      log.term(quorum) === term,
      'commit by quorum',
      () => `leader ${id} of term ${term} commits ${commit} by counting an old term`
    )
    demand(
      commit <= quorum,
      'commit by quorum',
      () => `leader ${id} commits ${commit}, a quorum has acknowledged ${quorum}`
    )
    const entryTerm = log.term(commit)!
    const isStored = (node: MemberId) => {
      const disk = this.options.disk(node)
      return disk !== undefined && holds(disk, commit, entryTerm)
    }
    demand(isMajorityOfBoth(tracker.config, isStored), 'committed on disk', () => {
      return `leader ${id} of term ${term} commits ${commit}, which is not on the disks of a majority`
    })
    // A step that changes the configuration is checked with the gate from before it, but the node already has the new gate.
    const isPassed = [gateBefore, raft.gate].some(gate => isGatePassed(gate, isStored))
    demand(
      isPassed,
      'committed on disk',
      () => `leader ${id} commits ${commit}, which is not on the disks of enough backups`
    )
  }

  #checkLeader(raft: Raft): void {
    const { tracker, log, id } = raft
    demand(isVoter(tracker.config, id), 'configuration', () => `node ${id} leads and is no voter`)
    demand(
      !this.options.isBackup(id) || !tracker.config.learners.has(id),
      'configuration',
      () => `backup ${id} leads`
    )
    const pending = log.confIndexes.filter(index => index > log.committed).length
    demand(pending <= 1, 'configuration', () => `leader ${id} has ${pending} configuration changes under way`)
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

/** Includes voters that will leave with the joint configuration. */
function isVoter({ voters, outgoing }: GroupConfig, id: MemberId): boolean {
  return voters.has(id) || outgoing.has(id)
}

export function countConfEntries(entries: readonly Entry[]): number {
  return entries.filter(({ kind }) => kind !== EntryKind.normal).length
}
