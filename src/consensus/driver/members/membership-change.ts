import { type Index, type MemberId, NONE } from '../../core/index.js'
import type { Membership } from '../../ports.js'
import { MembershipError, NotLeaderError } from '../errors.js'
import type { Replica } from '../group/replica.js'
import type { Leadership } from '../leadership/leadership.js'
import type { SharedResources } from '../shared.js'
import type { SnapshotSender } from '../snapshots/snapshot-sender.js'
import type { CommitGate } from './commit-gate.js'
import type { DiskIdentities } from './disk-identities.js'
import type { GroupPeers } from './group-peers.js'
import { isConfChangePending, memberName } from './membership.js'
import { type ChangePlan, computeConfChange, type MemberChange, planChange } from './membership-plan.js'

/**
 * Changes the membership of a group, one change at a time (dissertation §4). New members catch up as learners before they count towards
 * commits. If the change removes the leader, leadership is transferred first.
 */
export class MembershipChange {
  #isRunning = false

  constructor(
    private readonly replica: Replica,
    private readonly peers: GroupPeers,
    private readonly leadership: Leadership,
    private readonly gate: CommitGate,
    private readonly disks: DiskIdentities,
    private readonly snapshots: SnapshotSender,
    private readonly shared: SharedResources
  ) {}

  get isRunning(): boolean {
    return this.#isRunning
  }

  async run(changes: readonly MemberChange[]): Promise<Membership> {
    if (this.#isRunning) {
      throw new MembershipError(
        'AXONIQ-2107',
        `a membership change is already in progress in replication group ${this.replica.group}`
      )
    }
    this.#isRunning = true
    try {
      return await this.#change(changes)
    } finally {
      this.#isRunning = false
    }
  }

  async #change(changes: readonly MemberChange[]): Promise<Membership> {
    const { replica, peers } = this
    if (!replica.isLeader) throw peers.notLeader()
    const intended = planChange(replica.membership, changes)
    if (intended.departing.has(replica.membership.self)) await this.#transferLeadership(intended)
    await this.#awaitPreviousChange(intended)
    // Plan again, because a change proposed by an earlier leader may have been applied in the meantime.
    const plan = planChange(replica.membership, changes)
    const planned = plan.staged === undefined ? replica.membership : await this.#propose(plan, plan.staged)
    for (const id of plan.mustCatchUp) await this.#catchUp(id)
    const demoted = plan.demoted === undefined ? planned : await this.#step(plan, planned, plan.demoted)
    return this.#step(plan, demoted, plan.final)
  }

  async #step(plan: ChangePlan, from: Membership, to: Membership): Promise<Membership> {
    // The periodic maintenance may have just proposed a metadata update, which is also a configuration change.
    await this.#awaitPreviousChange(plan)
    this.#checkUnchanged(from)
    return this.#propose(plan, to)
  }

  #checkUnchanged({ members, removed }: Membership): void {
    const { replica } = this
    const current = replica.membership
    if (JSON.stringify([members, removed]) === JSON.stringify([current.members, current.removed])) return
    throw new MembershipError(
      'AXONIQ-10002',
      `the membership of replication group ${replica.group} was changed concurrently: try again`
    )
  }

  /**
   * Transfers leadership, because a leader must not remove or demote itself. If the remaining voters did not learn of the commit, they
   * would still need the former leader's vote. It would deny that vote because its log is longer, so no node could be elected.
   */
  async #transferLeadership({ departing }: ChangePlan): Promise<never> {
    const { replica, peers, leadership } = this
    const target = leadership.findTarget(departing)
    const node = target === undefined ? undefined : peers.nodeOf(target)
    if (node === undefined) {
      throw new MembershipError(
        'AXONIQ-10003',
        `this node cannot leave replication group ${replica.group}: it is the leader, and no other active primary can take over`
      )
    }
    throw new NotLeaderError(replica.group, await leadership.transfer(node))
  }

  async #awaitPreviousChange(plan: ChangePlan): Promise<void> {
    const { replica, peers, gate } = this
    const { raft } = replica.core
    const isOver = () => !replica.isLeader || (!isConfChangePending(replica.core) && raft.hasCommittedInTerm)
    const isOverSoon = () => replica.waitUntil(this.shared.timing.transferTimeoutMs, isOver)
    let isUsable = await isOverSoon()
    // The previous change may be blocked by a dead backup that this change removes. Waiting first lets a new leader detect dead members.
    if (!isUsable && gate.relaxForUnresponsive(plan.departing)) isUsable = await isOverSoon()
    if (!replica.isLeader) throw peers.notLeader()
    if (isUsable) return
    throw raft.hasCommittedInTerm
      ? new MembershipError(
          'AXONIQ-10002',
          `the previous membership change of replication group ${replica.group} is not committed yet`
        )
      : new MembershipError(
          'AXONIQ-10007',
          `the leader of replication group ${replica.group} has not committed anything yet`
        )
  }

  /** Proposes the desired membership, and resolves once it is applied locally. */
  async #propose(plan: ChangePlan, desired: Membership): Promise<Membership> {
    const { replica, gate, disks } = this
    const { timing } = this.shared
    gate.relaxForUnresponsive(plan.departing)
    const { raft } = replica.core
    const { term } = raft
    const step = computeConfChange(replica.membership, { ...desired, disks: disks.known })
    let index: Index = NONE
    replica.withCore(core => {
      const before = core.raft.pendingConfIndex
      if (core.proposeConfChange(step) === undefined && core.raft.pendingConfIndex > before) {
        index = core.raft.pendingConfIndex
      }
    })
    if (index === NONE) {
      throw new MembershipError(
        'AXONIQ-10002',
        `replication group ${replica.group} cannot accept a membership change right now: try again`
      )
    }
    const isApplied = () => replica.applied.index >= index && !raft.tracker.config.isJoint
    const isLost = () => raft.term !== term && replica.applied.index < index
    let isOver = false
    for (let leftMs = timing.catchUpTimeoutMs; leftMs > 0 && !isOver; leftMs -= timing.transferTimeoutMs) {
      // Check again after each wait, because a backup that has only just died still counts as active.
      if (leftMs < timing.catchUpTimeoutMs && replica.isLeader && raft.term === term)
        gate.relaxForUnresponsive(plan.departing)
      isOver = await replica.waitUntil(
        Math.min(leftMs, timing.transferTimeoutMs),
        () => isApplied() || isLost()
      )
    }
    if (isOver && isApplied() && replica.view.term(index) === term) return replica.membership
    throw new MembershipError(
      'AXONIQ-10003',
      `outcome unknown: the membership change of replication group ${replica.group} was not committed in time`
    )
  }

  /**
   * Waits for a member to catch up. Replication is timed in rounds, and each round covers the entries that existed when it started. The
   * member has caught up once a round takes less than an election timeout (dissertation §4.2.1).
   */
  async #catchUp(id: MemberId): Promise<void> {
    const { replica } = this
    const { replicationRoundsMax, timing, now } = this.shared
    for (let round = 0; round < replicationRoundsMax; round++) {
      const startedMs = now()
      await this.#reach(id, replica.core.raft.log.lastIndex)
      if (now() - startedMs < timing.minElectionMs) return
    }
    throw new MembershipError(
      'AXONIQ-10001',
      `${memberName(replica.membership, id)} did not catch up with replication group ${replica.group} within ${replicationRoundsMax} rounds; it remains a passive backup`
    )
  }

  async #reach(id: MemberId, index: number): Promise<void> {
    const { replica, peers, snapshots } = this
    const matchOf = () => replica.core.raft.tracker.progress.get(id)?.match ?? 0
    const { timing, now } = this.shared
    let movedMs = now()
    while (matchOf() < index) {
      const last = matchOf()
      const isMoving = await replica.waitUntil(
        timing.maxElectionMs,
        () => !replica.isLeader || matchOf() > last
      )
      if (replica.failure !== undefined) throw replica.failure
      if (!replica.isLeader) throw peers.notLeader()
      if (isMoving || snapshots.isSendingTo(id)) movedMs = now()
      // Do not wait for an unreachable member. The next change may be the one that lets the group commit again.
      if (now() - movedMs < timing.catchUpTimeoutMs && (isMoving || !peers.isUnreachable(id))) continue
      throw new MembershipError(
        'AXONIQ-10003',
        `${memberName(replica.membership, id)} is making no progress catching up with replication group ${replica.group}; it remains a passive backup`
      )
    }
  }
}
