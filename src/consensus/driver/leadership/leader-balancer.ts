import { NONE } from '../../core/index.js'
import { ProgressState } from '../../core/progress.js'
import type { Group } from '../group/group.js'
import { memberById } from '../members/membership.js'
import type { SharedResources } from '../shared.js'

/** On each check, a node transfers this fraction of the groups that it leads beyond its fair share, and at least one. */
const EXCESS_FRACTION = 1 / 4
/** The target of a transfer must lead at least this many fewer groups. With a difference of one, the two nodes would just swap counts. */
const DIFFERENCE_MIN = 2

interface Transfer {
  readonly group: Group
  readonly node: string
}

/** Returns whether this node leads the group, and the group counts toward the node's share. */
export function isCountedLeader({ replica }: Group): boolean {
  const { isLeader, failure, machine } = replica
  return isLeader && failure === undefined && !replica.isSoleVoter && !machine.isLightweight
}

/**
 * Balances leadership across the nodes, until no group can move to a node that leads two groups fewer (docs/adr/0046-fast-failover.md). It
 * uses the counts that the nodes report, because they may lead groups of which this node is not a member.
 */
export class LeaderBalancer {
  #nextMs = 0
  /** The number of consecutive checks in which this node has let other nodes go first. */
  #waitedChecks = 0

  constructor(private readonly shared: SharedResources) {}

  check(groups: Iterable<Group>, nowMs: number): void {
    const { node: self, timing, limits } = this.shared
    if (timing.balanceMs === 0 || nowMs < this.#nextMs) return
    this.#nextMs = nowMs + timing.balanceMs
    const own = [...groups].filter(isCountedLeader)
    const ledBy = collectCounts(own)
    const offers = own
      .filter(group => isMovable(group, nowMs))
      .flatMap(group => findTransfers(group, limits.applyLagMax))
      .filter(({ node }) => own.length - (ledBy.get(node) ?? own.length) >= DIFFERENCE_MIN)
    // Busier nodes go first, or they would all choose the same target. The wait is bounded, because their groups may be pinned.
    const busier = [...ledBy].filter(([node, led]) => led > own.length || (led === own.length && node < self))
    const mustWait = offers.length > 0 && this.#waitedChecks < busier.length
    this.#waitedChecks = mustWait ? this.#waitedChecks + 1 : 0
    if (!mustWait) this.#transfer(offers, own.length, ledBy)
  }

  #transfer(offers: readonly Transfer[], ownCount: number, ledBy: Map<string, number>): void {
    let total = ownCount
    for (const led of ledBy.values()) total += led
    const count = Math.max(1, Math.floor((ownCount - total / (ledBy.size + 1)) * EXCESS_FRACTION))
    let remaining = offers
    for (let moved = 0; moved < count && remaining.length > 0; moved++) {
      const best = remaining.reduce((a, b) => (ledBy.get(b.node)! < ledBy.get(a.node)! ? b : a))
      if (ownCount - moved - ledBy.get(best.node)! < DIFFERENCE_MIN) return
      this.shared.metrics.balancingTransfers++
      best.group.leadership.startTransfer(best.node)
      ledBy.set(best.node, ledBy.get(best.node)! + 1)
      remaining = remaining.filter(({ group }) => group !== best.group)
    }
  }
}

/** A group stays where it is during work that a new leader would have to start again: a membership change or a state transfer. */
function isMovable({ replica, preferredLeader, membershipChange }: Group, nowMs: number): boolean {
  const { id, leadTransferee, tracker } = replica.core.raft
  const isSendingState = [...tracker.progress.values()].some(({ state }) => state === ProgressState.snapshot)
  const isBusy = leadTransferee !== NONE || membershipChange.isRunning || isSendingState
  return !isBusy && preferredLeader.isSettled(nowMs) && preferredLeader.pin?.member !== id
}

/**
 * Returns the possible leadership transfers for a group. A target must be a voter that is not far behind. It must be stable, because a
 * flapping node leads the fewest groups whenever it returns. A target with a lower priority than this node is excluded, because it would
 * transfer leadership straight back.
 */
function findTransfers(group: Group, applyLagMax: number): Transfer[] {
  const { core, membership } = group.replica
  const { tracker, log } = core.raft
  const own = memberById(membership, membership.self)?.priority ?? 0
  return membership.members
    .filter(({ id, priority }) => {
      const isVoter = id !== membership.self && tracker.config.voters.has(id)
      const progress = tracker.progress.get(id)
      const keepsUp =
        progress?.state === ProgressState.replicate && progress.match + applyLagMax >= log.committed
      return isVoter && priority >= own && keepsUp && group.peers.isStable(id) && group.peers.isFitToLead(id)
    })
    .map(({ node }) => ({ group, node }))
}

/** Returns how many groups each node leads, according to its latest report. Covers the voters that could take over one of these groups. */
function collectCounts(groups: readonly Group[]): Map<string, number> {
  const ledBy = new Map<string, number>()
  const reportedMs = new Map<string, number>()
  for (const { replica, peers } of groups) {
    for (const { id, node } of replica.membership.members) {
      const report = peers.reportOf(id)
      if (report === undefined || report.lastContactMs < (reportedMs.get(node) ?? 0)) continue
      if (!replica.core.raft.tracker.config.voters.has(id) || !peers.canTakeOver(id)) continue
      ledBy.set(node, report.ledGroups)
      reportedMs.set(node, report.lastContactMs)
    }
  }
  return ledBy
}
