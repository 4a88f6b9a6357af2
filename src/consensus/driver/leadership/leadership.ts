import { reasonOf } from '../../../kernel/index.js'
import { type MemberId, Message, MessageType, NONE } from '../../core/index.js'
import { MembershipError } from '../errors.js'
import type { Replica } from '../group/replica.js'
import type { GroupPeers } from '../members/group-peers.js'
import { memberById } from '../members/membership.js'
import type { SharedResources } from '../shared.js'

/** Transfers leadership of one group from this node to another member (dissertation §3.10). */
export class Leadership {
  #isTransferring = false

  constructor(
    private readonly replica: Replica,
    private readonly peers: GroupPeers,
    private readonly shared: SharedResources
  ) {}

  /**
   * Transfers leadership to `node`, or to the best candidate. Resolves with the new leader's node name. Rejects with `NotLeaderError` on a
   * follower, and with `MembershipError` if there is no suitable target or the transfer times out.
   */
  async transfer(node?: string): Promise<string> {
    const { replica, peers } = this
    const { metrics, timing } = this.shared
    if (!replica.isLeader) throw peers.notLeader()
    const target = node === undefined ? this.#bestTarget() : this.#namedTarget(node)
    metrics.transfersStarted++
    try {
      await this.#awaitReadiness(target)
      replica.withCore(core => core.transferLeadership(target))
      const hasMoved = () => !replica.isLeader && replica.core.raft.leader !== NONE
      // The core aborts the transfer after an election timeout, and this node then remains the leader.
      const wasAborted = () => replica.isLeader && replica.core.raft.leadTransferee === NONE
      await replica.waitUntil(timing.transferTimeoutMs, () => hasMoved() || wasAborted())
      if (!hasMoved()) {
        throw new MembershipError('AXONIQ-10003', `leadership transfer to member ${target} timed out`)
      }
      return peers.leaderNode ?? ''
    } catch (error) {
      metrics.transfersFailed++
      throw error
    }
  }

  /** Starts a transfer without waiting for it, and logs any failure. Does nothing while a previous call is in progress. */
  startTransfer(node?: string): void {
    const { logger } = this.shared
    if (this.#isTransferring) return
    this.#isTransferring = true
    this.transfer(node)
      .catch((error: unknown) =>
        logger.info({ group: this.replica.group, reason: reasonOf(error) }, 'leadership transfer failed')
      )
      .finally(() => {
        this.#isTransferring = false
      })
  }

  /** Starts a transfer only if the other members form a quorum. Otherwise the group would be left without a leader to serve reads. */
  transferIfQuorumRemains(): void {
    const { replica } = this
    if (replica.failure === undefined && replica.isLeader && this.#hasQuorumWithoutSelf())
      this.startTransfer()
  }

  /** Tries each eligible voter until one takes over. Starts no new attempt after `closeTimeoutMs`. */
  async transferToAnyVoter(): Promise<void> {
    const { replica, peers } = this
    const { logger, timing, now } = this.shared
    const untilMs = now() + timing.closeTimeoutMs
    const tried = new Set<MemberId>()
    while (replica.failure === undefined && replica.isLeader && now() < untilMs) {
      const target = this.findTarget(tried)
      if (target === undefined) return
      tried.add(target)
      const node = peers.nodeOf(target)
      try {
        await this.transfer(node)
      } catch (error) {
        logger.info({ group: replica.group, node, reason: reasonOf(error) }, 'leadership transfer failed')
      }
    }
  }

  /** Returns the best voter to take over, if any. Those that lack the active backups come last; then priority and log length decide. */
  findTarget(excluded: ReadonlySet<MemberId> = new Set()): MemberId | undefined {
    const { replica, peers } = this
    const { tracker } = replica.core.raft
    const rank = (id: MemberId) => memberById(replica.membership, id)?.priority ?? 0
    const fitness = (id: MemberId) => Number(peers.isFitToLead(id))
    const candidates = [...tracker.config.voters].filter(
      id => id !== replica.membership.self && !excluded.has(id) && peers.canTakeOver(id)
    )
    candidates.sort(
      (a, b) =>
        fitness(b) - fitness(a) ||
        rank(b) - rank(a) ||
        tracker.progress.get(b)!.match - tracker.progress.get(a)!.match ||
        a - b
    )
    return candidates[0]
  }

  /** Returns whether the other members can elect a leader and commit entries without this node. */
  #hasQuorumWithoutSelf(): boolean {
    const { replica, peers } = this
    const { self } = replica.membership
    const { voters, outgoing } = replica.core.raft.tracker.config
    return [voters, outgoing].every(half => {
      const able = [...half].filter(id => id !== self && peers.canTakeOver(id))
      return half.size === 0 || able.length * 2 > half.size
    })
  }

  #bestTarget(): MemberId {
    const target = this.findTarget()
    if (target !== undefined) return target
    throw new MembershipError('AXONIQ-2100', 'This replication group has no other active primary')
  }

  #namedTarget(node: string): MemberId {
    const { replica, peers } = this
    const member = replica.membership.members.find(candidate => candidate.node === node)
    const group = 'this replication group'
    if (member === undefined) throw new MembershipError('AXONIQ-2307', `${node} is not a member of ${group}`)
    if (!replica.core.raft.tracker.config.voters.has(member.id))
      throw new MembershipError(
        'AXONIQ-2307',
        `${node} is ${member.role} in ${group} and cannot become leader`
      )
    if (member.id === replica.membership.self)
      throw new MembershipError('AXONIQ-2307', `${node} is already the leader of ${group}`)
    if (!peers.isActive(member.id)) throw new MembershipError('AXONIQ-1500', `${node} is not responding`)
    return member.id
  }

  /**
   * Waits until the target is ready to take over. It must have responded since the last quorum check, or the core ignores the transfer. It
   * must also have a small apply backlog, or it could not serve clients right after taking over, and that backlog must not contain a
   * configuration change, or it would refuse to campaign.
   */
  async #awaitReadiness(target: MemberId): Promise<void> {
    const { replica, peers } = this
    const { raft } = replica.core
    const hasResponded = () => raft.tracker.progress.get(target)?.recentActive === true
    const isNear = () =>
      (peers.reportOf(target)?.applied ?? 0) >=
      Math.max(raft.log.committed - this.shared.limits.applyLagMax, raft.confIndex)
    if (!hasResponded() || !isNear()) replica.withCore(core => core.raft.step(new Message(MessageType.beat)))
    const isReady = () => !replica.isLeader || (hasResponded() && isNear())
    if (!(await replica.waitUntil(this.shared.timing.transferTimeoutMs, isReady))) {
      throw isNear()
        ? new MembershipError('AXONIQ-1500', `member ${target} is not responding`)
        : new MembershipError(
            'AXONIQ-10001',
            `member ${target} has too many unapplied entries to become leader`
          )
    }
    if (!replica.isLeader) throw peers.notLeader()
  }
}
