import { formatList } from '../../kernel/index.js'
import type { ReplicaSummary } from '../rpc/protocol.js'
import { isLogMoreUpToDate } from './replica-summaries.js'

/** The expected outcome of quorum-loss recovery with this node as the survivor. */
export interface RecoveryPreview {
  readonly node: string
  readonly cluster: string
  /** The nodes that would be removed. */
  readonly without: readonly string[]
  /** The replicas that would survive. */
  readonly copies: readonly ReplicaSummary[]
  /** Warnings for the operator about data that may be lost. */
  readonly warnings: readonly string[]
}

/** The state of the replicas on this node and on the nodes that a recovery would remove. */
export interface ReplicaComparison {
  /** The contexts that would be recovered or lost. */
  readonly contexts: readonly string[]
  /** The subset of `contexts` that still has a quorum. */
  readonly contextsWithQuorum: readonly string[]
  readonly replicas: readonly ReplicaSummary[]
  /** Returns the contexts whose replicas on `node` are closed because of an I/O error or corruption. These have no `ReplicaSummary`. */
  readonly stoppedOn: (node: string) => readonly string[]
  /** The contexts in which this node has corrupt events. */
  readonly corrupt: readonly string[]
  readonly node: string
  /** The replicas on each node that would be removed, or undefined if the node did not respond. */
  readonly others: ReadonlyMap<string, readonly ReplicaSummary[] | undefined>
}

/** Compares this node's replicas with those of the other nodes, and returns warnings for the operator. */
export function recoveryWarnings(comparison: ReplicaComparison): string[] {
  const { contexts, contextsWithQuorum, replicas, others, stoppedOn, corrupt } = comparison
  const stopped = stoppedOn(comparison.node)
  const own = new Map(replicas.map(replica => [replica.context, replica]))
  const about = (names: readonly string[], text: (list: string) => string) =>
    names.length === 0 ? [] : [text(formatList(names))]
  const namesOf = (some: readonly ReplicaSummary[]) => some.map(({ context }) => context)
  const isBetter = (replica: ReplicaSummary) =>
    own.has(replica.context)
      ? isLogMoreUpToDate(replica, own.get(replica.context)!)
      : contexts.includes(replica.context)
  const unreachable = [...others.keys()].filter(node => others.get(node) === undefined)
  return [
    'The other nodes may have acknowledged events after these tokens. Those events will be lost, and their tokens will be reused.',
    ...about(
      unreachable,
      nodes =>
        `No response from ${nodes}. If this is only a network partition, stop now: both sides would accept events.`
    ),
    ...[...others].flatMap(([node, theirs = []]) =>
      about(
        namesOf(theirs.filter(isBetter)),
        names => `${node} has more data for ${names}, and may be a better survivor.`
      )
    ),
    ...[...others.keys()].flatMap(node =>
      about(
        stoppedOn(node),
        names =>
          `${node} has a stopped replica of ${names}, which may have more data. Consider repairing it first.`
      )
    ),
    ...about(
      stopped,
      names =>
        `This node has a stopped replica of ${names}. The replica stays stopped until its files are repaired. After the recovery, they can no longer be repaired from the other nodes.`
    ),
    ...about(
      corrupt,
      names =>
        `This node has corrupt events in ${names}. Wait until the node has repaired them, or choose a survivor whose events are intact.`
    ),
    ...about(
      contexts.filter(name => !own.has(name) && !stopped.includes(name)),
      names => `This node has no usable replica of ${names}: ALL of those events will be lost.`
    ),
    ...about(
      namesOf(replicas.filter(replica => replica.hasDroppedEvents)),
      names =>
        `The OLD events of ${names} were offloaded to a SECONDARY, and will be unreadable until it rejoins with its files. Consider choosing the SECONDARY as the survivor.`
    ),
    ...about(
      contextsWithQuorum,
      names =>
        `These contexts still have a quorum, but will also lose their replicas on all other nodes: ${names}.`
    ),
    ...about(
      namesOf(replicas.filter(replica => replica.isJournalLost)),
      names =>
        `The journal of ${names} is lost. If the event files contain later events, those events will also be recovered.`
    )
  ]
}
