import { type Index, type MemberId, NONE } from '../../core/index.js'
import { NotLeaderError } from '../errors.js'
import type { Replica } from '../group/replica.js'
import type { HeartbeatReport } from '../messages/extensions.js'
import type { SharedResources } from '../shared.js'
import { memberById } from './membership.js'

/** A peer's latest report, with the monotonic time at which it was received. */
export interface PeerReport extends HeartbeatReport {
  readonly isQuiescent: boolean
  readonly lastContactMs: number
}

/** Maximum size of `#learned`. Larger than any group. */
const LEARNED_MAX = 64

/** This node's view of the other members of a group: their node names, their health, and which of them is the leader. */
export class GroupPeers {
  /** Node names learned from senders that are not in the membership yet. This is how a new member can respond to the leader. */
  readonly #learned = new Map<MemberId, string>()
  readonly #reports = new Map<MemberId, PeerReport>()
  /** When each member's current run of reports began. A lost connection, a gap or a stalled disk ends the run. */
  readonly #healthySinceMs = new Map<MemberId, number>()

  constructor(
    private readonly replica: Replica,
    private readonly shared: SharedResources
  ) {}

  get leaderNode(): string | undefined {
    const { leader } = this.replica.core.raft
    return leader === NONE ? undefined : this.nodeOf(leader)
  }

  /** See `Consensus.isInContact`. It changes seconds before a follower campaigns, or CheckQuorum makes a leader step down. */
  get isInContact(): boolean {
    const { isLeader, core } = this.replica
    const { liveness } = this.shared
    if (!isLeader) return liveness.isLive(this.leaderNode)
    const { voters } = core.raft.tracker.config
    const live = [...voters].filter(id => id === core.raft.id || liveness.isLive(this.nodeOf(id)))
    return 2 * live.length > voters.size
  }

  /** Returns the error that redirects a caller to the leader. */
  notLeader(): NotLeaderError {
    return new NotLeaderError(this.replica.group, this.leaderNode)
  }

  nodeOf(id: MemberId): string | undefined {
    const member = memberById(this.replica.membership, id)
    if (member === undefined) return this.#learned.get(id)
    return this.shared.locatedNodes.get(id) ?? member.node
  }

  idsOn(node: string): MemberId[] {
    return this.replica.membership.members.filter(({ id }) => this.nodeOf(id) === node).map(({ id }) => id)
  }

  learn(id: MemberId, node: string): void {
    if (memberById(this.replica.membership, id) !== undefined) return
    this.#learned.set(id, node)
    if (this.#learned.size <= LEARNED_MAX) return
    const [oldest] = this.#learned.keys()
    this.#learned.delete(oldest!)
  }

  noteReport(
    id: MemberId,
    { applied, featureVersionMax, isDiskStalled, ledGroups, reach }: HeartbeatReport,
    isQuiescent = false
  ): void {
    if (isDiskStalled) this.#healthySinceMs.delete(id)
    else if (!this.#healthySinceMs.has(id) || !this.#hasRecentReport(id))
      this.#healthySinceMs.set(id, this.shared.now())
    this.#reports.set(id, {
      applied,
      featureVersionMax,
      isDiskStalled,
      ledGroups,
      reach,
      isQuiescent,
      lastContactMs: this.shared.now()
    })
  }

  noteUnreachable(id: MemberId): void {
    this.#healthySinceMs.delete(id)
  }

  reportOf(id: MemberId): PeerReport | undefined {
    return this.#reports.get(id)
  }

  /** Returns whether the member has responded recently. The core's `recentActive` is not enough, because each quorum check resets it. */
  isActive(id: MemberId): boolean {
    const progress = this.replica.core.raft.tracker.progress.get(id)
    return progress?.recentActive === true || this.#hasRecentReport(id)
  }

  /** Returns whether the member's node is known to be unreachable: this node has no connection to it, and hears nothing from it. */
  isUnreachable(id: MemberId): boolean {
    const { transport, liveness } = this.shared
    const node = this.nodeOf(id)
    return node !== undefined && !liveness.isLive(node) && transport?.reaches?.(node) === false
  }

  /** Returns whether the member can take over as leader. A member with a stalled disk cannot, because it could not store its own vote. */
  canTakeOver(id: MemberId): boolean {
    return this.isActive(id) && this.#reports.get(id)?.isDiskStalled !== true
  }

  /** Returns whether it is worth replacing a working leader with this member: it can take over, and does not lack the active backups. */
  isFitToLead(id: MemberId): boolean {
    const reach = this.#reports.get(id)?.reach
    return this.canTakeOver(id) && reach?.backups !== 0 && !reach?.wasUnanswered
  }

  /** Returns whether the member has been able to take over, without interruption, for at least `preferPauseMs`. */
  isStable(id: MemberId): boolean {
    const sinceMs = this.#healthySinceMs.get(id)
    if (sinceMs === undefined || !this.#hasRecentReport(id)) return false
    return this.#reports.get(id)!.lastContactMs - sinceMs >= this.shared.timing.preferPauseMs
  }

  /** Returns the index up to which every active member has stored the log, capped at `indexMax`. A follower returns `indexMax`. */
  storedByActive(indexMax: Index): Index {
    const { isLeader, core, membership } = this.replica
    if (!isLeader) return indexMax
    let stored = indexMax
    for (const [id, { match }] of core.raft.tracker.progress) {
      if (id !== membership.self && this.isActive(id)) stored = Math.min(stored, match)
    }
    return stored
  }

  membershipChanged(): void {
    const { members } = this.replica.membership
    for (const { id } of members) this.#learned.delete(id)
    for (const id of this.#reports.keys()) {
      if (members.some(member => member.id === id)) continue
      this.#reports.delete(id)
      this.#healthySinceMs.delete(id)
    }
  }

  #hasRecentReport(id: MemberId): boolean {
    const { now, timing } = this.shared
    const lastContactMs = this.#reports.get(id)?.lastContactMs
    return lastContactMs !== undefined && now() - lastContactMs < timing.maxElectionMs
  }
}
