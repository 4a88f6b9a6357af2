import { NONE } from '../../core/index.js'
import type { Replica } from '../group/replica.js'
import type { GroupPeers } from '../members/group-peers.js'
import { memberById } from '../members/membership.js'
import type { Leadership } from './leadership.js'
import type { PreferredLeader } from './preferred-leader.js'

/** Number of groups that a node may lead beyond its fair share. With a lower limit, leadership would move back and forth. */
const EXCESS_MAX = 2
/** On each check, a node transfers this fraction of the groups that it leads beyond its fair share, and at least one. */
const EXCESS_FRACTION = 1 / 4

export interface BalanceableGroup {
  readonly replica: Pick<Replica, 'core' | 'membership' | 'isLeader' | 'failure'>
  readonly peers: Pick<GroupPeers, 'leaderNode' | 'canTakeOver'>
  readonly preferredLeader: Pick<PreferredLeader, 'isSettled'>
  readonly leadership: Pick<Leadership, 'startTransfer'>
}

interface Transfer {
  readonly group: BalanceableGroup
  readonly node: string
}

/**
 * Balances leadership across the nodes. A node that leads too many groups hands some of them to the nodes that lead the fewest. It moves
 * only a few at a time, because other nodes rebalance concurrently and each node sees only its own groups.
 */
export class LeaderBalancer {
  #nextMs = 0

  constructor(
    /** Interval between checks, or 0 to disable balancing. */
    private readonly intervalMs: number,
    private readonly applyLagMax: number
  ) {}

  check(groups: Iterable<{ readonly components: BalanceableGroup }>, nowMs: number): void {
    if (this.intervalMs === 0 || nowMs < this.#nextMs) return
    this.#nextMs = nowMs + this.intervalMs
    const shared = Array.from(groups, ({ components }) => components).filter(
      ({ replica: { failure, core } }) => failure === undefined && core.raft.tracker.voterIds.length > 1
    )
    const own = shared.filter(({ replica }) => replica.isLeader)
    const offers = own.flatMap(group => findTransfers(group, this.applyLagMax))
    const ledBy = countLedGroups(shared, new Set(offers.map(({ node }) => node)))
    let others = 0
    for (const count of ledBy.values()) others += count
    const share = (own.length + others) / (ledBy.size + 1)
    if (own.length <= share + EXCESS_MAX) return
    let remaining = offers.filter(({ group }) => group.preferredLeader.isSettled(nowMs))
    const count = Math.max(1, Math.floor((own.length - share) * EXCESS_FRACTION))
    for (let i = 0; i < count && remaining.length > 0; i++) {
      const best = remaining.reduce((a, b) => (ledBy.get(b.node)! < ledBy.get(a.node)! ? b : a))
      best.group.leadership.startTransfer(best.node)
      ledBy.set(best.node, ledBy.get(best.node)! + 1)
      remaining = remaining.filter(({ group }) => group !== best.group)
    }
  }
}

/**
 * Returns the possible leadership transfers for a group. A target must be an active voter, have a working disk, and not be far behind. A
 * target with a lower priority than this node is excluded, because it would transfer leadership straight back.
 */
function findTransfers(group: BalanceableGroup, applyLagMax: number): Transfer[] {
  const { core, membership } = group.replica
  const { tracker, log, leadTransferee } = core.raft
  if (leadTransferee !== NONE) return []
  const own = memberById(membership, membership.self)?.priority ?? 0
  return membership.members
    .filter(({ id, priority }) => {
      const isVoter = id !== membership.self && tracker.config.voters.has(id)
      const isNear = (tracker.progress.get(id)?.match ?? 0) + applyLagMax >= log.committed
      return isVoter && priority >= own && isNear && group.peers.canTakeOver(id)
    })
    .map(({ node }) => ({ group, node }))
}

function countLedGroups(
  groups: readonly BalanceableGroup[],
  nodes: ReadonlySet<string>
): Map<string, number> {
  const ledBy = new Map([...nodes].map(node => [node, 0]))
  for (const { peers } of groups) {
    const { leaderNode = '' } = peers
    const count = ledBy.get(leaderNode)
    if (count !== undefined) ledBy.set(leaderNode, count + 1)
  }
  return ledBy
}
