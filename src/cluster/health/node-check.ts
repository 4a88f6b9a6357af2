import { formatRanges, subtractRanges } from '../../eventstore/index.js'
import type { TokenRange } from '../../storage/index.js'
import { canBeRead, lackingRanges } from './corruption.js'
import type { ClusterObservation, ContextObservation } from './observation.js'
import { canAcknowledge, quorumSize } from './problems.js'

const ALL_EVENTS: readonly TokenRange[] = [[0, Number.MAX_SAFE_INTEGER]]

/** Returns what the contexts would lose with a node's data, in one sentence each. Only replicas that are known to work count as copies. */
export function findDependenciesOn(node: string, { nodes, contexts }: ClusterObservation): string[] {
  const connected = nodes.filter(({ connected }) => connected).map(({ name }) => name)
  return contexts.flatMap(context => describeDependency(node, context, connected) ?? [])
}

function describeDependency(
  node: string,
  facts: ContextObservation,
  connected: readonly string[]
): string | undefined {
  const { context, members, primaries, isChanging } = facts
  const replicas = members.filter(({ role }) => role !== 'MESSAGING_ONLY')
  const own = replicas.find(member => member.node === node)
  // During a membership change, a node that is no longer listed may still be handing over its events.
  if (own === undefined && !isChanging) return undefined
  const others = replicas.filter(member => member !== own)
  if (others.length === 0)
    return `${context} has its only replica on ${node}. While ${node} is running with its data, add other nodes with "myelin add-node-to-context"`
  const voters = others.filter(member => member.role === 'PRIMARY' && canAcknowledge(member))
  if (own === undefined && voters.length < quorumSize(primaries))
    return `${context} may still depend on ${node}. Wait until "myelin contexts" shows no pending change`
  if (voters.length < quorumSize(primaries))
    return `${context} has no quorum without ${node}, so its newest events may be nowhere else, and a replica could not be rebuilt. Start the other primaries, or add some, and wait until they have caught up`
  const unique = others
    // Only a member's own report says which events it lacks.
    .filter(other => canBeRead(other) && connected.includes(other.node))
    .reduce(
      (ranges, other) => subtractRanges(ranges, subtractRanges(ALL_EVENTS, lackingRanges(other))),
      subtractRanges(ALL_EVENTS, own === undefined ? [] : lackingRanges(own))
    )
  if (unique.length === 0) return undefined
  return `The events ${formatRanges(unique)} of ${context} are offloaded or corrupt on all other reachable nodes. Add another SECONDARY or a backup node, or repair the events, and wait until they are copied`
}
