import type { PinnedLeader } from '../consensus/index.js'
import { token } from '../kernel/index.js'
import type { ReplicaCount } from './health/corruption.js'
import type { ReplicaStatus } from './health/replication-monitor.js'
import type { HealthReport } from './health/report.js'
import type { JoinOptions } from './membership/joiner.js'
import type { NodeInfo } from './metadata/node-info.js'
import type { NodeAndRole } from './metadata/records.js'

/** The status of a membership change that has been accepted but has not yet taken effect everywhere. */
export interface PendingChangeStatus {
  readonly changePending: boolean
  /** When the change was accepted, in milliseconds since the epoch, or 0 if none is pending. */
  readonly pendingSince: number
  /** Describes what the change is waiting for, and on which node. */
  readonly waitsFor?: string | undefined
}

/** A replication group, as reported to operators. */
export interface GroupInfo extends PendingChangeStatus {
  readonly name: string
  /** The name of the leader's node, or null if there is no leader. */
  readonly leader: string | null
  /** The node that an operator has chosen as the leader. */
  readonly pinnedLeader?: PinnedLeader
  /** The desired roles. */
  readonly roles: readonly NodeAndRole[]
  readonly contexts: readonly string[]
}

/** A context, as reported to operators. */
export interface ContextDescription extends PendingChangeStatus {
  readonly context: string
  readonly replicationGroup: string
  readonly metaData: Readonly<Record<string, string>>
  readonly dcbContext?: true
  readonly leader: string | null
  /** The node that an operator has chosen as the leader. */
  readonly pinnedLeader?: PinnedLeader
  readonly roles: readonly NodeAndRole[]
}

export interface CreateContextOptions {
  readonly context: string
  /** The context's replication group, which is created with `roles` if it does not exist. Defaults to the name of the context. */
  readonly replicationGroup?: string | undefined
  /** The members of a new group. Defaults to the primaries of `_admin`. */
  readonly roles?: readonly NodeAndRole[] | undefined
  readonly metaData?: Readonly<Record<string, string>> | undefined
  readonly dcbContext?: boolean
}

export interface RemovalOptions {
  /** Whether the nodes keep their event files. The files are reused if the context is recreated or the node is re-added. */
  readonly preserveEventStore: boolean
}

/**
 * The operator API for inspecting and changing the cluster. Every change is an entry in the `_admin` log, and can be submitted to any
 * member of `_admin`. A change resolves once it is committed. If it rejects with a `ServerError`, nothing was changed,
 * with two exceptions: AXONIQ-10003 means that the outcome is unknown, and AXONIQ-7000 that the change is committed but has not yet taken
 * effect on this node. The read methods use local state and never wait for other nodes.
 */
export interface Administration {
  /** The name of this node. */
  readonly node: string
  /** The random id assigned to the cluster at bootstrap, or undefined if this node is not in a cluster. */
  readonly cluster: string | undefined
  /** Whether this node has bootstrapped or joined a cluster. */
  readonly isInitialised: boolean
  /** Whether this node is a member of `_admin`. */
  readonly isAdminNode: boolean
  /** Whether this node is waiting to join a cluster automatically, or has just joined one and its roles have not all taken effect yet. */
  readonly isJoining: boolean
  /** Whether this node started without its journal and has not yet regained all its roles. */
  readonly isRejoining: boolean

  /** Bootstraps a single-node cluster with `contexts`. The names also listed in `dcbContexts` become DCB contexts. Idempotent. */
  initialise(contexts: readonly string[], dcbContexts?: readonly string[]): Promise<void>
  /** Joins this node to a cluster. Resolves once it has been admitted. Joins run in turn, and `signal` cancels one that has not started. */
  join(request: JoinOptions, signal?: AbortSignal): Promise<void>
  /** Removes a node from every group, and then from the cluster. */
  removeNode(name: string): Promise<void>
  /** Sets the role that a node gets in new replication groups. Unless `futureOnly` is set, it takes that role in the existing ones too. */
  setNodeRole(node: NodeAndRole, options?: { readonly futureOnly?: boolean | undefined }): Promise<void>

  /** Creates a replication group. A node that has a role of its own joins it too, unless `roles` gives the node another one. */
  createGroup(name: string, roles: readonly NodeAndRole[]): Promise<void>
  /** Deletes a replication group and its contexts. */
  deleteGroup(name: string, removal?: RemovalOptions): Promise<void>
  /** Adds a node to a group, or changes its role. */
  setMember(group: string, member: NodeAndRole): Promise<void>
  removeMember(group: string, node: string, removal?: RemovalOptions): Promise<void>

  /** Creates a context. If an event store was preserved under the same name, the new context starts with its events. */
  createContext(request: CreateContextOptions): Promise<void>
  /** Irreversibly converts a context to a DCB context. Each node then indexes the events in the background. Idempotent. */
  convertContext(name: string): Promise<void>
  /** Sets the given properties of a context, and leaves the others unchanged. */
  updateContext(name: string, metaData: Readonly<Record<string, string>>): Promise<void>
  deleteContext(name: string, removal?: RemovalOptions): Promise<void>
  /** Deletes all events and snapshots of a context. Handlers stay connected. */
  purgeContext(name: string): Promise<void>

  /** Returns the nodes of the cluster, or just this node if it is not in a cluster. */
  nodes(): readonly NodeInfo[]
  groups(): readonly GroupInfo[]
  contexts(): readonly ContextDescription[]
  /** Returns the Raft group id of every context in the cluster, including `_admin`, by name. An id is never reused. */
  groupIds(): ReadonlyMap<string, number>
  /** Returns the status of every replica on this node. */
  replicas(): readonly ReplicaStatus[]
  /** Returns the cluster's health report. If `isVisible` is given, the report omits the contexts for which it returns false. */
  health(isVisible?: (context: string) => boolean): HealthReport
  /** Returns the number of intact and of desired replicas of each context. */
  replicaCounts(): ReplicaCount[]
  /** Calls `listener` whenever nodes, groups or contexts may have changed. It is not called when a context merely changes leader. */
  onChange(listener: () => void): void

  /** Transfers the leadership of a context to `node`, or to the best primary. Resolves with the name of the new leader's node. */
  transferLeadership(context: string, node?: string): Promise<string>
}

export const Administration = token<Administration>('cluster/Administration@1')
