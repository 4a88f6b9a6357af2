import { formatList } from '../../kernel/index.js'
import type { ReplicaSummary } from '../rpc/protocol.js'
import { isAhead } from './replica-summaries.js'

/** What would happen if a node continued alone. */
export interface RecoveryPreview {
  readonly node: string
  readonly cluster: string
  /** The nodes that would be dropped. */
  readonly without: readonly string[]
  /** The replicas that would continue. */
  readonly copies: readonly ReplicaSummary[]
  /** What may be missing afterwards, as sentences for operators. */
  readonly warnings: readonly string[]
}

export interface Comparison {
  /** Contexts that would continue, or be lost. */
  readonly contexts: readonly string[]
  /** Those of them that still have a majority. */
  readonly working: readonly string[]
  readonly copies: readonly ReplicaSummary[]
  /** By node, also this one: the contexts whose replicas an I/O error or corruption keeps closed. They are not among the replicas. */
  readonly stoppedOn: (node: string) => readonly string[]
  /** The contexts of which this node has corrupt events. */
  readonly corrupt: readonly string[]
  readonly node: string
  /** The replicas of the nodes that would be dropped. Undefined: the node has not answered. */
  readonly others: ReadonlyMap<string, readonly ReplicaSummary[] | undefined>
}

/** Compares the replicas of this node with what the others have. */
export function warningsOf(comparison: Comparison): string[] {
  const { contexts, working, copies, others, stoppedOn, corrupt } = comparison
  const stopped = stoppedOn(comparison.node)
  const own = new Map(copies.map(replica => [replica.context, replica]))
  const about = (names: readonly string[], text: (list: string) => string) =>
    names.length === 0 ? [] : [text(formatList(names))]
  const namesOf = (some: readonly ReplicaSummary[]) => some.map(({ context }) => context)
  const isBetter = (replica: ReplicaSummary) =>
    own.has(replica.context)
      ? isAhead(replica, own.get(replica.context)!)
      : contexts.includes(replica.context)
  const silent = [...others.keys()].filter(node => others.get(node) === undefined)
  return [
    'Events after these tokens may have been confirmed by the other nodes. They will be missing, and their tokens are given again.',
    ...about(
      silent,
      nodes =>
        `No answer from ${nodes}. If only the network is broken, stop here: both sides would store events.`
    ),
    ...[...others].flatMap(([node, theirs = []]) =>
      about(
        namesOf(theirs.filter(isBetter)),
        names => `${node} has more of ${names}: it may be the better survivor.`
      )
    ),
    ...[...others.keys()].flatMap(node =>
      about(
        stoppedOn(node),
        names => `${node} has a stopped replica of ${names}, which may have more. Better repair it first.`
      )
    ),
    ...about(
      stopped,
      names =>
        `This node has a stopped replica of ${names}. It continues only when its files are repaired, and the other nodes cannot help with that afterwards.`
    ),
    ...about(
      corrupt,
      names =>
        `This node has corrupt events in ${names}. Let it repair them first, or let a node with intact events continue.`
    ),
    ...about(
      contexts.filter(name => !own.has(name) && !stopped.includes(name)),
      names => `This node has no usable copy of ${names}: ALL these events will be missing.`
    ),
    ...about(
      namesOf(copies.filter(replica => replica.hasDroppedEvents)),
      names =>
        `The OLD events of ${names} are on a SECONDARY, and will be unreadable until it is a member again, with its files. Better let the SECONDARY continue.`
    ),
    ...about(working, names => `Not lost, and given up on all other nodes too: ${names}.`),
    ...about(
      namesOf(copies.filter(replica => replica.isJournalLost)),
      names => `The journal of ${names} is lost. Later events that are in the files are taken over too.`
    )
  ]
}
