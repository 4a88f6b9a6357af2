import type { ContextObservation, ForkObservation } from './observation.js'

/** One side of a fork: the members that are known to share a history. */
export interface ForkSide {
  readonly nodes: readonly string[]
  /** Whether this side has enough reachable primaries to elect a leader. Primaries whose replicas have stopped count too. */
  readonly hasQuorum: boolean
}

/** The two sides of a forked context. */
export interface ForkSides {
  /** The reported forks, sorted by node so that all nodes give the same advice. Never empty. */
  readonly forks: readonly ForkObservation[]
  /**
   * The nodes whose replicas stopped because of a conflicting history that the peer no longer has. Until these nodes restart, `own` and
   * `other` are meaningless.
   */
  readonly outdated: readonly string[]
  /** The side of the node that reported the first fork. */
  readonly own: ForkSide
  /** The side of the peer named in the first fork. */
  readonly other: ForkSide
}

/** Splits a context's members into two sides, based on the reported forks. Assumes two histories. Returns undefined if there is no fork. */
export function findForkSides(facts: ContextObservation): ForkSides | undefined {
  const { forks: reported = [], members, leader, primaries } = facts
  const forks = reported
    .filter(({ kind }) => kind !== 'rolledBack')
    .sort((a, b) => (a.node < b.node ? -1 : 1))
  if (forks.length === 0) return undefined
  const isOwn = new Map<string, boolean>()
  for (const pending = [...forks]; pending.length > 0;) {
    const linked = pending.findIndex(({ node, peer }) => isOwn.has(node) || isOwn.has(peer))
    const { node, peer } = pending.splice(Math.max(0, linked), 1)[0]!
    if (!isOwn.has(node)) isOwn.set(node, isOwn.get(peer) !== true)
    if (!isOwn.has(peer)) isOwn.set(peer, !isOwn.get(node))
  }
  // A member that follows the leader has verified that it shares the leader's history. If there is no leader, members that are not named in
  // any fork cannot be assigned to a side.
  if (leader !== null) {
    const isLeadersOwn = isOwn.get(leader) ?? false
    for (const { node, role, state } of members) {
      const follows =
        node === leader || (role !== 'MESSAGING_ONLY' && (state === 'healthy' || state === 'lagging'))
      if (follows && !isOwn.has(node)) isOwn.set(node, isLeadersOwn)
    }
  }
  const side = (own: boolean): ForkSide => {
    const nodes = [...isOwn.keys()].filter(node => isOwn.get(node) === own).sort()
    const voters = members.filter(
      ({ node, role, state }) => role === 'PRIMARY' && state !== 'unreachable' && nodes.includes(node)
    )
    return { nodes, hasQuorum: 2 * voters.length > primaries }
  }
  const outdated = forks.filter(({ isOutdated }) => isOutdated).map(({ node }) => node)
  return { forks, outdated, own: side(true), other: side(false) }
}
