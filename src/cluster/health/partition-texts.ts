/** The texts that say which applications a failed node or a network partition affects. */
import { formatAddress, formatList } from '../../kernel/index.js'
import { ADMIN_CONTEXT } from '../metadata/names.js'
import type { ClusterObservation, ContextObservation, MemberObservation } from './observation.js'
import {
  type FindingDraft,
  type FindingText,
  findContexts,
  findNode,
  formatBlockedOperations,
  outageTitle
} from './phrases.js'
import { quorumSize } from './problems.js'

const GUIDE = 'see docs/concepts/network-partitions.md'

/** Describes a `nodeCutOff` finding. */
export function describeCutOff({ contexts, nodes }: FindingDraft, facts: ClusterObservation): FindingText {
  const node = nodes[0]!
  const members = membersOn(node, contexts, facts)
  const effect = members.some(({ cutOff }) => cutOff !== undefined)
    ? `Applications on ${node} cannot append or read the latest events, so it sends them to other nodes. ${describeRemaining(members)}`
    : `${outageTitle(contexts)} on ${node}`
  const isCertain =
    members.some(({ cutOff }) => cutOff?.isCertain) ||
    findContexts(contexts, facts).some(one => one.leader !== null || one.leaderElsewhere !== undefined)
  const others = isCertain ? 'The other nodes still have a leader' : 'The other nodes may well have a leader'
  return {
    title: `${node} ${isCertain ? 'is cut off from the' : 'does not hear from a'} leader of ${formatList(contexts)}`,
    meaning: `${effect}. ${others}${node === facts.node ? describeUnheard(facts) : ''}`,
    remedy: `Repair the network between ${node} and the other nodes, in both directions (${GUIDE})`
  }
}

/** Returns a sentence that names the nodes that accept the observing node's connections, but do not connect to it. */
function describeUnheard(facts: ClusterObservation): string {
  const unheard = facts.nodes.filter(({ isUnheard }) => isUnheard).map(({ name }) => name)
  const own = findNode(facts.node, facts)
  if (unheard.length === 0 || own === undefined) return ''
  const address = formatAddress(own.internalHostName, own.grpcInternalPort)
  return `. ${own.name} reaches ${formatList(unheard)}, but no connection from there arrives at ${address}. A firewall or an outdated DNS record can cause that`
}

/** Returns a sentence with the addresses at which these nodes were dialled in vain, if there are any. */
export function describeAttempts(nodes: readonly string[], facts: ClusterObservation): string {
  const failures = nodes.flatMap(node => findNode(node, facts)?.whyUnreachable ?? [])
  return failures.length === 0 ? '' : `. When ${facts.node} last tried, ${failures.join('; ')}`
}

/** Returns the sentences to add to a lost quorum, if the observing node may instead be cut off from a majority that works. */
export function describePossibleCutOff(contexts: readonly string[], facts: ClusterObservation): string {
  const { node } = facts
  const own = membersOn(node, contexts, facts)
  if (own.every(({ cutOff }) => cutOff === undefined)) return ''
  return `. If the unreachable nodes are running, then ${node} is cut off, and only its own applications are affected. It has asked them to try other nodes. ${describeRemaining(own)}`
}

/** Says who is affected by a degraded node while all its contexts have a leader. */
export function describeRisk({ kind, nodes, atRisk }: FindingDraft, facts: ClusterObservation): string {
  const node = nodes[0]!
  const risk =
    atRisk.length === 0 ? '' : `, but one more node failure would block ${formatBlockedOperations(atRisk)}`
  if (mayAppendsFail(facts)) return `${node} is not fully available${risk}`
  const all = facts.contexts.map(({ context }) => context)
  const hasClients = membersOn(node, all, facts).some(
    ({ role }) => role === 'PRIMARY' || role === 'MESSAGING_ONLY'
  )
  const others = `Applications on the other nodes can append and read events${risk}`
  if (hasClients && kind === 'nodeSilent')
    return `${others}. If ${node} is running, its applications exchange no commands and queries with those on ${facts.node}, and are sent away unless it reaches the leader`
  if (hasClients && (kind === 'replicaUnhealthy' || kind === 'copyLate'))
    return `${others}. Those on ${node} may be delayed`
  return `Service is not affected${risk}`
}

/** Returns whether appends may fail although no outage is known: at a storage quota, or just after a leader or a quorum was lost. */
function mayAppendsFail({ nodes, contexts }: ClusterObservation): boolean {
  const away = new Set<string | null>(nodes.filter(({ connected }) => !connected).map(({ name }) => name))
  const lacksQuorum = ({ members, primaries }: ContextObservation) =>
    primaries - members.filter(({ node, role }) => role === 'PRIMARY' && away.has(node)).length <
    quorumSize(primaries)
  return (
    contexts.some(lacksQuorum) ||
    contexts.some(one => away.has(one.leader) || (one.lacksOldEvents && one.appendsNeedOldEvents)) ||
    nodes.some(({ problems = [] }) => problems.some(({ severity }) => severity === 'broken'))
  )
}

function describeRemaining(members: readonly MemberObservation[]): string {
  const count = members.reduce((sum, { cutOff }) => sum + (cutOff?.clients ?? 0), 0)
  if (count === 0) return 'No client is connected to it'
  return `${count === 1 ? '1 client is' : `${count} clients are`} still connected to it`
}

/** Returns a node's memberships in these contexts, apart from `_admin`, which has no clients. */
function membersOn(
  node: string,
  contexts: readonly string[],
  facts: ClusterObservation
): MemberObservation[] {
  return findContexts(contexts, facts).flatMap(({ context, members }) =>
    context === ADMIN_CONTEXT ? [] : members.filter(member => member.node === node)
  )
}
