import type { Fork } from '../../consensus/index.js'
import type { NodeInfo } from '../metadata/node-info.js'
import type { CorruptionReport, FailingChange, HeldStore } from '../rpc/protocol.js'

/** What a node knows of its cluster. The health report depends on nothing else. */
export interface ClusterFacts {
  /** Name of the node that knows this. */
  readonly node: string
  /** Why this node, which is to enter a cluster by itself, is in none yet. */
  readonly notJoined?: string | undefined
  readonly split?: SplitFacts | undefined
  readonly nodes: readonly NodeFacts[]
  readonly contexts: readonly ContextFacts[]
  /** `_admin`, which a node outside it does not have among `contexts`. It decides which remedies can work. */
  readonly admin?: ContextFacts | undefined
  readonly http?: HttpEndpoint | undefined
}

/** How operators reach this node, apart from host and port. Remedies assume the same of all nodes. */
export interface HttpEndpoint {
  readonly scheme: 'http' | 'https'
  /** Empty, or a path with a leading slash. */
  readonly contextPath: string
}

export interface SplitFacts {
  /** The nodes that are known to be in the other cluster. May be empty after a restart. */
  readonly rivals: readonly string[]
  /** The nodes that one cluster counts as its members, and that are in the other. */
  readonly strays: readonly string[]
  /** The id of this node's cluster, if it refuses appends because of the split. */
  readonly suspendedCluster: string | undefined
}

export interface NodeFacts extends NodeInfo {
  /** The node runs, and is in no cluster: it has lost its data. */
  readonly isEmpty: boolean
  readonly failing?: readonly FailingChange[]
  /** Why its scrub does not vouch for its data. */
  readonly scrubProblem?: string | undefined
}

export interface ContextFacts {
  readonly context: string
  /** Name of the leader's node. */
  readonly leader: string | null
  /** Primaries among the members that are in force. */
  readonly primaries: number
  /** Active backups that have to confirm every append. */
  readonly backupsNeeded: number
  /** Every replica that answers lacks events that were offloaded. */
  readonly lacksOldEvents?: boolean
  /** Why the leader does not delete expired events, and what to do. */
  readonly deletionSuspended?: string | undefined
  /** The desired members, and those that are still to leave. */
  readonly members: readonly MemberFacts[]
  /** What the nodes report, also those that only follow `_admin`. */
  readonly forks?: readonly ForkFacts[]
  /** Replicas whose applied state differs from the leader's, and the log index at which they noticed it. */
  readonly differingStates?: readonly { readonly node: string; readonly index: number }[]
}

export interface ForkFacts extends Fork {
  readonly node: string
  /** The peer has been removed, emptied or restored since, so the fork may be gone. */
  readonly isOutdated: boolean
}

export interface MemberFacts {
  readonly node: string
  readonly role: string
  readonly state: MemberState
  readonly held?: HeldStore | undefined
  readonly corrupt?: CorruptionReport | undefined
  /** An I/O error has stopped the replica. */
  readonly hasFailed?: boolean
  /** The member may have left the events before this token to a SECONDARY. */
  readonly offloadedBefore?: number | undefined
}

export type MemberState =
  /** Takes part. */
  | 'works'
  /** Takes part, and is far behind. */
  | 'late'
  /** Stores nothing more, because its disk is full. */
  | 'full'
  /** Its node is connected, and its replica does not follow the leader. */
  | 'stopped'
  /** Not in force yet: it still fetches the events. */
  | 'incomplete'
  /** Its node runs without its data. */
  | 'empty'
  /** Its node does not answer. */
  | 'silent'
