import type { LogHead } from '../../consensus/index.js'
import { formatList } from '../../kernel/index.js'
import type { ClusterFacts, ContextFacts, ForkFacts } from './facts.js'
import type { Finding } from './report.js'

type Texts = Pick<Finding, 'title' | 'meaning' | 'remedy'>

export interface HistorySubject {
  readonly node: string
  readonly contexts: readonly string[]
  /** The command that lets the node join again once it is empty. */
  readonly registration: string
}

const FORKED_HISTORY = 'see "A forked history" in docs/recovery.md'
/** More contexts than this would bury the remedy. The log of the node has the heads of all. */
const HEADS_MAX = 3

/** The texts for a node whose history contradicts that of another member. */
export function forkTexts({ node, contexts, registration }: HistorySubject, facts: ClusterFacts): Texts {
  const forks = forksOf(node, contexts, facts)
  const { peer, kind } = forks[0]!
  const effect =
    kind === 'blockedElection'
      ? 'They do not vote for each other, so there is no leader'
      : `These replicas have stopped on ${node}, which keeps its files`
  return {
    title: `The history of ${formatList(contexts)} has forked between ${node} and ${peer}`,
    meaning: `A node was restored from an older copy, and each side may have acknowledged events that the other lacks. ${headsOf(forks)}. ${effect}`,
    remedy: `Delete nothing, and choose one history (${FORKED_HISTORY}). To keep that of ${peer}: stop ${node}, move its directories aside and keep them, start it empty, and let it join again: ${registration}`
  }
}

/** The texts for a node that has lost entries that it had acknowledged. The group still has them. */
export function rollbackTexts({ node, contexts }: HistorySubject, facts: ClusterFacts): Texts {
  return {
    title: `${node} has lost entries of ${formatList(contexts)} that it had acknowledged`,
    meaning: `It was restored from an older copy, so it may also have forgotten its votes. ${headsOf(forksOf(node, contexts, facts))}. These replicas have stopped on ${node}`,
    remedy: `Stop ${node}, move only its journal away, and start it: it keeps its events, and joins again as a new member`
  }
}

/** The texts for a node whose applied state differs from the leader's, although their logs are equal. */
export function stateTexts({ node, contexts }: HistorySubject, facts: ClusterFacts): Texts {
  const places = named(contexts, facts)
    .slice(0, HEADS_MAX)
    .map(({ context, leader, differingStates }) => {
      const { index } = differingStates!.find(other => other.node === node)!
      return `${context} differs from ${leader ?? 'its last leader'} at log entry ${index}`
    })
  return {
    title: `The state of ${formatList(contexts)} on ${node} differs from the leader's`,
    meaning: `The replicas have applied the same log with different results, so they may give different answers. On ${node}, ${places.join('; ')}`,
    remedy:
      'Keep all data, report this as a bug, and replace the replica that differs from the majority: see "Replicas whose states differ" in docs/recovery.md'
  }
}

function named(contexts: readonly string[], facts: ClusterFacts): ContextFacts[] {
  return facts.contexts.filter(({ context }) => contexts.includes(context))
}

function forksOf(node: string, contexts: readonly string[], facts: ClusterFacts) {
  return named(contexts, facts).map(({ context, forks }) => ({
    context,
    ...forks!.find(fork => fork.node === node)!
  }))
}

function headsOf(forks: readonly (ForkFacts & { readonly context: string })[]): string {
  const at = ({ index, term }: LogHead) => `${index} (term ${term})`
  return forks
    .slice(0, HEADS_MAX)
    .map(
      ({ context, node, head, peer, peerHead }) =>
        `In ${context}, ${node} is at log entry ${at(head)} and ${peer} was at ${at(peerHead)}`
    )
    .join('. ')
}
