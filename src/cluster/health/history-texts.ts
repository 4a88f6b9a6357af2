import type { LogHead } from '../../consensus/index.js'
import { formatList } from '../../kernel/index.js'
import { type Advice, advise, onlyIf, step } from './advice.js'
import { type ForkSide, findForkSides } from './fork-sides.js'
import type { ClusterObservation, ContextObservation, ForkObservation } from './observation.js'
import {
  type FindingDraft,
  type FindingText,
  findContexts,
  formatCommand,
  formatRegisterNodeCommand,
  outageTitle
} from './phrases.js'
import { areWritesBlocked } from './problems.js'

const FORKED_HISTORY = 'see docs/how-to/resolve-a-forked-history.md'
/** A finding lists the log positions of at most this many contexts, so as not to bury the remedy. The node logs all of them. */
const HEADS_MAX = 3

/** Describes a `historyForked` finding. One finding covers all contexts in which the same members have conflicting histories. */
export function describeFork(subject: FindingDraft, facts: ClusterObservation): FindingText {
  const contexts = findContexts(subject.contexts, facts)
  const { forks, outdated, own, other } = findForkSides(contexts[0]!)!
  if (outdated.length > 0) {
    const names = formatList(outdated)
    const peers = formatList([...new Set(forks.filter(fork => fork.isOutdated).map(({ peer }) => peer))])
    return {
      title: forkTitle(contexts, `has stopped on ${names} because of a fork that may no longer exist`),
      meaning: `The conflicting history was on ${peers}, whose replica has since been removed, wiped or restored. A stopped replica compares histories again only when its node restarts`,
      remedy: `Restart ${names}, and keep ${outdated.length === 1 ? 'its' : 'their'} data, which may be the only copy of acknowledged events`
    }
  }
  const { node, peer } = forks[0]!
  const isProven = forks.some(({ isIncomparable }) => !isIncomparable)
  const cause = isProven
    ? 'A node was restored from an older copy, and each side may have acknowledged events that the other lacks'
    : 'One side has missed so many elections that the histories cannot be compared. If no node was restored from an older copy, the longer history has all events'
  const sides = other.hasQuorum ? ([other, own] as const) : ([own, other] as const)
  const [first, second] = sides.map(({ nodes }) => formatList(nodes))
  const quorum = sides[0].hasQuorum
    ? `The history on ${first} has a quorum of the primaries; the history on ${second} does not`
    : 'Neither history is known to have a quorum of the primaries'
  const stopped = forks.filter(({ kind }) => kind === 'diverged').map(fork => fork.node)
  const effect =
    stopped.length === 0
      ? 'The two sides do not vote for each other, so there is no leader'
      : `The replicas on ${formatList(stopped)} have stopped, and their files are retained`
  const absent = contexts[0]!.members
    .filter(({ role, state }) => role === 'PRIMARY' && state === 'unreachable')
    .map(member => member.node)
  const opening =
    sides[0].hasQuorum || absent.length === 0
      ? 'Do not delete anything. Choose'
      : `Do not delete anything. Start ${formatList(absent)} if possible, which may give one side a quorum. Otherwise choose`
  const choices = [stepsToKeep(sides[0], sides[1], facts), stepsToKeep(sides[1], sides[0], facts)]
  return {
    title: forkTitle(contexts, `${isProven ? 'has' : 'may have'} forked between ${node} and ${peer}`),
    meaning: `${cause}. ${describeHeads(forksOf(node, subject.contexts, facts))}. ${quorum}. ${effect}`,
    remedy: onlyIf(
      'chosen',
      advise`${opening} which history to keep (${FORKED_HISTORY}). ${choices[0]}. ${choices[1]}`
    )
  }
}

function forkTitle(contexts: readonly ContextObservation[], predicate: string): string {
  const namesOf = (some: readonly ContextObservation[]) => some.map(({ context }) => context)
  const blocked = namesOf(contexts.filter(areWritesBlocked))
  const history = `history of ${formatList(namesOf(contexts))} ${predicate}`
  return blocked.length === 0 ? `The ${history}` : `${outageTitle(blocked)}: the ${history}`
}

/** Describes the steps that make all members adopt the history of `winner`. */
function stepsToKeep(winner: ForkSide, loser: ForkSide, facts: ClusterObservation): string | Advice {
  const goal = `To keep the history on ${formatList(winner.nodes)}`
  const isConnected = (node: string) => facts.nodes.some(({ name, connected }) => name === node && connected)
  // An unreachable node on the winning side may have been wiped. The losing side would then have the only remaining replicas.
  const unreachable = winner.nodes.filter(node => !isConnected(node))
  const survivor = facts.nodes.find(({ name }) => winner.nodes.includes(name) && isConnected(name))
  if (survivor === undefined) return `${goal}: start ${formatList(unreachable)}, and check the status again`
  if (!winner.hasQuorum)
    return advise`${goal}: stop all other nodes, move their directories aside and keep them, restart ${survivor.name}, run "${formatCommand(['continue-alone'], survivor.name, facts)}", then start the other nodes with empty directories and register them. In every context, only the data on ${survivor.name} survives`
  const names = formatList(loser.nodes)
  const [its, it] = loser.nodes.length === 1 ? ['its', 'it'] : ['their', 'them']
  const stopped = winner.nodes.filter(node =>
    facts.contexts.some(({ forks }) => forks?.some(fork => fork.node === node && fork.kind === 'diverged'))
  )
  const steps = [
    ...(facts.contexts.some(context => needsAnyOf(loser.nodes, context))
      ? [`add primaries on other nodes to every context that would lose its quorum without ${names}`]
      : []),
    `stop ${names}`,
    `move ${its} directories aside and keep them`,
    ...(stopped.length > 0 ? [`restart ${formatList(stopped)}`] : []),
    `start ${names} with empty directories`
  ]
  const commands = loser.nodes.map(node => advise`"${formatRegisterNodeCommand(node, survivor.name, facts)}"`)
  return step(
    `${goal}: ${steps.join(', ')}, and register ${it} again with ${formatList(commands.map(String))}`,
    ...commands.flatMap(({ actions }) => actions)
  )
}

function needsAnyOf(nodes: readonly string[], { members, primaries }: ContextObservation): boolean {
  const count = members.filter(({ node, role }) => role === 'PRIMARY' && nodes.includes(node)).length
  return count > 0 && 2 * count >= primaries
}

/** Describes a `replicaRolledBack` finding: a node has lost entries that it had acknowledged, but the group still has them. */
export function describeRollback({ nodes, contexts }: FindingDraft, facts: ClusterObservation): FindingText {
  const node = nodes[0]!
  return {
    title: `${node} has lost entries of ${formatList(contexts)} that it had acknowledged`,
    meaning: `The node was restored from an older copy, so it may also have lost its record of the votes that it cast. ${describeHeads(forksOf(node, contexts, facts))}. The affected replicas on ${node} have stopped`,
    remedy: step(
      `Stop ${node}, move only its journal directory elsewhere, and restart the node. It will keep its events and rejoin as a new member`,
      { kind: 'moveJournal', node }
    )
  }
}

/** Describes a `stateDiffers` finding: a node's applied state differs from the leader's, although their logs are identical. */
export function describeStateDivergence(
  { nodes, contexts }: FindingDraft,
  facts: ClusterObservation
): FindingText {
  const [node] = nodes
  const positions = findContexts(contexts, facts)
    .slice(0, HEADS_MAX)
    .map(({ context, leader, differingStates }) => {
      const { index } = differingStates!.find(other => other.node === node)!
      return `${context} differs from ${leader ?? 'its last leader'} at log entry ${index}`
    })
  return {
    title: `The state of ${formatList(contexts)} on ${node} differs from the leader's`,
    meaning: `The replicas applied the same log with different results, so they may return different responses. On ${node}, ${positions.join('; ')}`,
    remedy:
      'Keep all data, report this as a bug, and replace the replica that differs from the majority (see docs/how-to/replace-a-node.md)'
  }
}

function forksOf(node: string, contexts: readonly string[], facts: ClusterObservation) {
  return findContexts(contexts, facts).map(({ context, forks }) => ({
    context,
    ...forks!.find(fork => fork.node === node)!
  }))
}

function describeHeads(forks: readonly (ForkObservation & { readonly context: string })[]): string {
  const at = ({ index, term }: LogHead) => `${index} (term ${term})`
  return forks
    .slice(0, HEADS_MAX)
    .map(
      ({ context, node, head, peer, peerHead }) =>
        `In ${context}, ${node} is at log entry ${at(head)} and ${peer} was at ${at(peerHead)}`
    )
    .join('. ')
}
