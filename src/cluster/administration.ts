import { token } from '../kernel/index.js'
import type { ReplicaStatus } from './health/replication-monitor.js'
import type { HealthReport } from './health/report.js'
import type { JoinRequest } from './membership/joiner.js'
import type { NodeInfo } from './metadata/node-info.js'
import type { NodeAndRole } from './metadata/records.js'

/** Roles of a node in a replication group. */
export const NODE_ROLES = [
  'PRIMARY',
  'MESSAGING_ONLY',
  'ACTIVE_BACKUP',
  'PASSIVE_BACKUP',
  'SECONDARY'
] as const

/** A change that was accepted, and is not carried out everywhere yet. */
export interface PendingChange {
  readonly changePending: boolean
  /** Milliseconds since the epoch; 0 when nothing is pending. */
  readonly pendingSince: number
  /** Text for operators: what the change waits for, and for which node. */
  readonly waitsFor?: string | undefined
}

export interface GroupInfo extends PendingChange {
  readonly name: string
  /** Name of the leader's node. */
  readonly leader: string | null
  /** The desired roles. */
  readonly roles: readonly NodeAndRole[]
  readonly contexts: readonly string[]
}

export interface ContextDescription extends PendingChange {
  readonly context: string
  readonly replicationGroup: string
  readonly metaData: Readonly<Record<string, string>>
  /** Present for a DCB context. */
  readonly dcbContext?: true
  readonly leader: string | null
  readonly roles: readonly NodeAndRole[]
}

export interface CreateContext {
  readonly context: string
  /** The group of the context, which is created with `roles` if it does not exist. Absent: a group with the name of the context. */
  readonly replicationGroup?: string | undefined
  /** Members of a new group. Absent: the primaries of `_admin`, as primaries. */
  readonly roles?: readonly NodeAndRole[] | undefined
  readonly metaData?: Readonly<Record<string, string>> | undefined
  readonly dcbContext?: boolean
}

export interface Removal {
  /** The nodes keep their files, and take them up again if the context or the node comes back. */
  readonly preserveEventStore: boolean
}

/**
 * How operators read and change the cluster, on any node. Every change is an entry in the log of `_admin`, and any node of `_admin`
 * takes it. It resolves when it is accepted, and rejects with a `ServerError` (docs/errors.md) when nothing has changed, or with
 * AXONIQ-10003 when that is not known. AXONIQ-7000 means that the change is committed, and this node has yet to carry it out.
 * The lists never wait for other nodes.
 */
export interface Administration {
  /** Name of this node. */
  readonly node: string
  /** Random name that the cluster got when it was founded; undefined while this node is in none. */
  readonly cluster: string | undefined
  /** False: this node has neither founded a cluster nor joined one. */
  readonly isInitialised: boolean
  /** This node is a member of `_admin`. */
  readonly isAdminNode: boolean
  /** This node was started without its journal, and does not have all its roles again yet. */
  readonly isRejoining: boolean

  /** Founds a cluster with these contexts, of which `dcbContexts` are DCB contexts; this node leads them. Repeating it changes nothing. */
  initialise(contexts: readonly string[], dcbContexts?: readonly string[]): Promise<void>
  /** Lets this node join a cluster. Resolves when it is admitted. */
  join(request: JoinRequest): Promise<void>
  /** Removes a node from every group, and then from the cluster. */
  removeNode(name: string): Promise<void>

  createGroup(name: string, roles: readonly NodeAndRole[]): Promise<void>
  /** Deletes the group and its contexts. */
  deleteGroup(name: string, removal?: Removal): Promise<void>
  /** Adds a node to a group, or changes its role there. */
  setMember(group: string, member: NodeAndRole): Promise<void>
  removeMember(group: string, node: string, removal?: Removal): Promise<void>

  /** If the name has a preserved event store, the context begins with it. */
  createContext(request: CreateContext): Promise<void>
  /** Makes it a DCB context, for good. Each node then indexes its events in the background. Repeating it changes nothing. */
  convertContext(name: string): Promise<void>
  /** Adds to the properties of a context, or changes them. */
  updateContext(name: string, metaData: Readonly<Record<string, string>>): Promise<void>
  deleteContext(name: string, removal?: Removal): Promise<void>
  /** Removes all events and snapshots; handlers stay connected. */
  purgeContext(name: string): Promise<void>

  /** Contains this node even before it is in a cluster. */
  nodes(): readonly NodeInfo[]
  groups(): readonly GroupInfo[]
  contexts(): readonly ContextDescription[]
  /** Every context that has a log on this node. */
  replicas(): readonly ReplicaStatus[]
  /** Whether all is well. `isVisible`: the contexts that it may name; all unless given. */
  health(isVisible?: (context: string) => boolean): HealthReport
  /** Called after the lists may have changed, but not for a new leader of a context. */
  onChange(listener: () => void): void

  /** Hands the leadership of a context over, to the best primary unless one is named. Resolves with the name of the new leader's node. */
  transferLeadership(context: string, node?: string): Promise<string>
}

export const Administration = token<Administration>('cluster/Administration@1')
