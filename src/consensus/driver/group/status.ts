import { type Index, type MemberId, Role, type Term } from '../../core/index.js'
import { ProgressState } from '../../core/progress.js'
import type { Fork, Membership } from '../../ports.js'
import { isConfChangePending, memberById } from '../members/membership.js'
import type { Group } from './group.js'

/** The leader's view of another member. */
export interface PeerStatus {
  readonly id: MemberId
  readonly node: string | undefined
  readonly match: Index
  readonly next: Index
  readonly state: 'probe' | 'replicate' | 'snapshot'
  readonly isActive: boolean
  readonly isLearner: boolean
  /** The applied index that the member last reported. */
  readonly applied: Index | undefined
  /** Monotonic time of the member's last heartbeat response. */
  readonly lastContactMs?: number | undefined
  /** The number of consecutive failed state transfers to the member, and the last error message. */
  readonly transferFailures?: { readonly count: number; readonly message: string } | undefined
}

/** The current status of a group on this node. */
export interface GroupStatus {
  readonly group: number
  readonly self: MemberId
  readonly role: 'leader' | 'follower' | 'candidate' | 'preCandidate' | 'fatal' | 'removed'
  readonly term: Term
  /** The leader's node name. */
  readonly leader: string | undefined
  readonly commit: Index
  readonly applied: Index
  readonly first: Index
  readonly last: Index
  readonly lastTerm: Term
  /** Payload bytes written since the group was started on this node. */
  readonly writtenBytes: number
  readonly pendingProposals: number
  readonly pendingReads: number
  readonly gateRequired: number
  readonly membership: Membership
  /** On the leader, whether its log may hold a change that `membership` does not reflect yet. */
  readonly isChangePending: boolean
  readonly failure: string | undefined
  readonly fork: Fork | undefined
  /** The log index at which this replica's state was found to differ from the leader's. Always undefined on the leader. */
  readonly stateDiffersAt: Index | undefined
  /** The status of the other members. Empty unless this node is the leader. */
  readonly peers: readonly PeerStatus[]
}

const ROLE_NAMES = {
  [Role.follower]: 'follower',
  [Role.candidate]: 'candidate',
  [Role.leader]: 'leader',
  [Role.preCandidate]: 'preCandidate'
} as const

const STATE_NAMES = {
  [ProgressState.probe]: 'probe',
  [ProgressState.replicate]: 'replicate',
  [ProgressState.snapshot]: 'snapshot'
} as const

export function collectStatus(group: Group): GroupStatus {
  const { replica, peers } = group
  const { raft } = replica.core
  return {
    group: group.id,
    self: replica.membership.self,
    role: roleOf(group),
    term: raft.term,
    leader: peers.leaderNode,
    commit: raft.log.committed,
    applied: replica.applied.index,
    first: raft.log.firstIndex,
    last: raft.log.lastIndex,
    lastTerm: raft.log.term(raft.log.lastIndex) ?? replica.applied.term,
    writtenBytes: replica.view.writtenBytes,
    pendingProposals: group.proposals.count,
    pendingReads: group.reads.count,
    gateRequired: group.gate.required,
    membership: replica.membership,
    isChangePending: replica.isLeader && isConfChangePending(replica.core),
    failure: replica.failure?.message,
    fork: replica.fork ?? group.forkGuard.blockedElection,
    stateDiffersAt: replica.isLeader ? undefined : replica.stateDigest.differsAt,
    peers: replica.isLeader ? peersOf(group) : []
  }
}

function roleOf({ replica }: Group): GroupStatus['role'] {
  if (replica.isRemoved) return 'removed'
  return replica.failure === undefined ? ROLE_NAMES[replica.core.raft.role] : 'fatal'
}

function peersOf({ replica, peers, snapshots }: Group): PeerStatus[] {
  const { tracker } = replica.core.raft
  return tracker.ids
    .filter(id => id !== replica.membership.self)
    .map((id): PeerStatus => {
      const { match, next, state, isLearner } = tracker.progress.get(id)!
      return {
        id,
        node: memberById(replica.membership, id)?.node,
        match,
        next,
        state: STATE_NAMES[state],
        isActive: peers.isActive(id),
        isLearner,
        applied: peers.reportOf(id)?.applied,
        lastContactMs: peers.reportOf(id)?.lastContactMs,
        transferFailures: snapshots.failuresOf(id)
      }
    })
}
