import type { AccessState } from '../../access/index.js'
import type { GroupRole, Member } from '../../consensus/index.js'
import type { ContextPlugins, RenamedDirectory } from '../../eventstore/index.js'
import type { KnownProcessor } from '../../messaging/index.js'
import type { PeerAddress } from '../../peers/index.js'
import type { NodeInfo } from './node-info.js'
import type { RestoreInventory } from './restore-inventory.js'

/** The member id of the node that bootstrapped the cluster. Used in `_admin`, and in groups created before node records were introduced. */
export const BOOTSTRAP_MEMBER_ID = 1

/** A node name, and the node's role in a replication group. */
export interface NodeAndRole {
  readonly node: string
  readonly role: string
}

/** A node's addresses, tags and disk identity. The node reports them when it joins and whenever they change. */
export interface NodeDescription {
  readonly name: string
  /** The host name that clients connect to. */
  readonly host: string
  readonly grpcPort: number
  readonly httpPort: number
  /** The host name that other nodes connect to. */
  readonly internalHost: string
  readonly internalPort: number
  readonly tags: Readonly<Record<string, string>>
  /** The id of the node's journal. It changes when the node loses its disk, but not when the node merely restarts. */
  readonly disk: number
}

/** The name and internal address by which other nodes reach a node. */
export type NodeAddress = Pick<NodeDescription, 'name' | 'internalHost' | 'internalPort'>

export interface NodeRecord extends NodeDescription {
  /** The node's member id in `_admin`. */
  readonly member: number
  /** The role that the node gets in every new replication group (ADR 49). Absent for PRIMARY, which joins only where it is named. */
  readonly role?: Exclude<GroupRole, 'PRIMARY'>
  /**
   * Set while the node is being removed. Maps each context id to the first membership revision that excludes the node. The node's record is
   * deleted once all these revisions have taken effect. Until then the node must remain reachable, because a membership change needs a
   * quorum of the old members.
   */
  readonly leaving?: Readonly<Record<number, number>>
}

/** A replication group and its desired members. The actual members are stored in the Raft log of each context. */
export interface GroupRecord {
  readonly name: string
  readonly members: readonly Member[]
  /** Incremented on every membership change. */
  readonly revision: number
  /** The time of the last membership change, in milliseconds since the epoch. */
  readonly changedAtMs: number
  /** Whether the group was created along with its first context. If so, it is deleted along with its last context. */
  readonly isImplicit: boolean
  /** The ids of removed members whose event stores are to be preserved. */
  readonly preserving?: readonly number[]
}

export interface ContextRecord {
  readonly name: string
  /** Unique within the cluster, even among contexts with the same name. Only a rollback of the metadata can reissue it. */
  readonly contextId: number
  /** A random id, which not even a rollback reissues. Older contexts have none, or the name that they had until a switch-over. */
  readonly uid?: string | undefined
  /** The number of the context's Raft group. Each context has its own. */
  readonly group: number
  /** The name of the context's directory in the event storage. */
  readonly directory: string
  readonly replicationGroup: string
  readonly metaData: Readonly<Record<string, string>>
  /** Whether this is a dynamic consistency boundary (DCB) context, whose events have tags instead of aggregates. */
  readonly dcb?: boolean
  /** The stored name of what `initialMembersOf` returns. */
  readonly founders?: readonly Member[]
  /** Set if the context was initialised from a preserved store. Holds the id of the deleted context that the store belonged to. */
  readonly firstStore?: number
  /** The latest membership revision that is known to have taken effect in this context. Revisions are counted per replication group. */
  readonly settled: number
  /** Set if the context has been recovered from quorum loss. */
  readonly continued?: ContextRecovery
  /** The event processors whose segments are balanced automatically. */
  readonly balanced?: readonly { readonly name: string; readonly tokenStoreIdentifier: string }[]
  /** The streaming event processors that have run in this context, and that no operator has dismissed. */
  readonly processors?: readonly KnownProcessor[]
  /** Absent until a plugin is first registered for the context. */
  readonly plugins?: ContextPlugins
  /** Increases with each switch-over that the context takes part in. */
  readonly nameRevision?: number
  /** Set while the context has a step of a switch-over to take. */
  readonly switchOver?: SwitchOverStep
  /** Set if the context has its name from a switch-over: the name that it had before, and the one that its source was given. */
  readonly switched?: { readonly from: string; readonly keptAs: string }
}

/** The next step of a switch-over (ADR 78). `arms` is false if the source was a disarmed copy itself. */
export type SwitchOverStep =
  /** The source gives up its name, for the context with the id `copyId`. */
  | { readonly kind: 'retire'; readonly copyId: number; readonly keepAs: string; readonly arms: boolean }
  /** The context has got the name, and starts to serve it. */
  | { readonly kind: 'takeOver'; readonly arms: boolean }

/** The fields of a context that its creator chooses. */
export type ContextSettings = Pick<ContextRecord, 'name' | 'replicationGroup' | 'metaData' | 'dcb'>

/** An operator's deletion of a context. Nothing else permits a node to erase a context. */
export interface DeletionRecord {
  readonly contextId: number
  /** What `identityOf` returned for the context. */
  readonly identity: string
}

/** A deleted context whose event stores were preserved. */
export interface PreservedContext {
  readonly name: string
  readonly contextId: number
  /** Whether it was a DCB context. The store's own flag may be wrong if its node missed a conversion or had only the directory label. */
  readonly dcb: boolean
  /** The nodes that were its primaries. Empty if a membership change was in progress, because the primaries are then unknown. */
  readonly primaries: readonly string[]
  /** The store has them too, but the nodes that route messages must know them before it is open. */
  readonly plugins?: ContextRecord['plugins']
}

/** Describes a context's recovery from quorum loss, which left it with a single replica. */
export interface ContextRecovery {
  /** The member id of the surviving replica. */
  readonly member: number
  /** The first member id assigned after the recovery. */
  readonly firstNewId: number
  /** The other desired members at the time of the recovery. The survivor's log may not list all of them. */
  readonly dropped: readonly number[]
}

/** An operator's decision to recover from quorum loss. */
export interface RecoveryDecision {
  /** The time of the decision, in milliseconds since the epoch. */
  readonly atMs: number
  readonly by: string
  /** The recovered contexts. Each has all its events up to and including `lastToken`. */
  readonly contexts: readonly { readonly name: string; readonly lastToken: number }[]
}

/** A completed quorum-loss recovery, in which `node` survived and the nodes in `without` were removed. */
export interface RecoveryRecord extends RecoveryDecision {
  readonly node: string
  readonly without: readonly string[]
  /** The cluster's previous id. Absent if only individual contexts were recovered. */
  readonly lostCluster?: string
}

/** A role that the cluster template gives to a node, or that it had before a restore. The role is assigned when the node joins. */
export interface PlannedRole {
  readonly group: string
  readonly node: string
  /** The role to assign. If absent, the node is removed from the group. */
  readonly role?: string
  /** Set for the bootstrap node, which is a temporary PRIMARY until planned primaries take over. */
  readonly isStandIn?: true
  /** The role that a node of the backed-up cluster had as its own. Each has one such plan, for `_admin`. */
  readonly nodeRole?: string
}

/** What a restore has installed, from a backup that was taken at `takenAtMs`. */
export interface UnconfirmedRestore extends RestoreInventory {
  readonly takenAtMs: number
}

/** The desired state of a cluster, in the JSON form that checkpoints store. */
export interface MetadataState {
  readonly initialised: boolean
  /** The random id assigned at bootstrap. Absent before bootstrap, and on a standalone node initialised by an early release. */
  readonly cluster?: string
  readonly nextId: number
  readonly nextMember: number
  readonly nodes: readonly NodeRecord[]
  readonly groups: readonly GroupRecord[]
  /** All contexts except `_admin`, sorted by name. */
  readonly contexts: readonly ContextRecord[]
  /** The latest membership revision of `_admin` that has taken effect. */
  readonly adminSettled: number
  /** The properties of `_admin`. Absent until one is set. */
  readonly adminMetaData?: Readonly<Record<string, string>>
  /** The applications and users. Absent until the first one is created. */
  readonly access?: AccessState
  /** The roles that have not been assigned yet. Absent if the cluster was formed without a template or a restore. */
  readonly planned?: readonly PlannedRole[]
  /** Set if the cluster was restored. Requires feature version 5. */
  readonly restore?: {
    /** The names of the groups from the backup. */
    readonly groups: readonly string[]
    /** Whether this restore or an earlier one has left out or renamed a context. */
    readonly isPartial: boolean
    readonly unconfirmed?: UnconfirmedRestore
  }
  /** The most recent deletions, oldest first. Absent until a context is deleted under feature version 4. */
  readonly deletions?: readonly DeletionRecord[]
  /** Deleted contexts with preserved stores. An entry is removed when its name is reused. */
  readonly preserved?: readonly PreservedContext[]
  /** The ids of all contexts that were ever preserved. Never pruned, because a node may learn of a deletion arbitrarily late. */
  readonly preservedIds?: readonly number[]
  /** For each deleted context, the members that had already been removed with `preserve`. Their replicas are not erased. */
  readonly preservedMembers?: readonly { readonly contextId: number; readonly members: readonly number[] }[]
  /** The most recent quorum-loss recoveries, oldest first. */
  readonly recoveries?: readonly RecoveryRecord[]
  /** The directories that are not named after their contexts. Never pruned, because a preserved store may stay in one. */
  readonly renamedDirectories?: readonly RenamedDirectory[]
  /** Counts how many contexts have ever had each name, so that a recreated context gets a new directory. */
  readonly generations: Readonly<Record<string, number>>
}

/** The metadata of a node that has not been initialised. */
export const EMPTY_STATE: MetadataState = {
  initialised: false,
  nextId: 1,
  nextMember: 2,
  nodes: [],
  groups: [],
  contexts: [],
  adminSettled: 0,
  generations: {}
}

/** Returns whether a member with this role holds a replica. */
export function storesEvents(role: GroupRole): boolean {
  return role !== 'MESSAGING_ONLY'
}

/** Returns whether a node with this role is a backup-only node, which is expected to store every context. */
export function isBackupRole(role: string | undefined): boolean {
  return role === 'ACTIVE_BACKUP' || role === 'PASSIVE_BACKUP'
}

/** Returns the address at which other nodes reach a node. */
export function peerAddress({ internalHost, internalPort }: NodeAddress): PeerAddress {
  return { host: internalHost, port: internalPort }
}

/** Returns the `peerAddress` of each node, by name. */
export function peerAddresses(nodes: readonly NodeAddress[]): Record<string, PeerAddress> {
  return Object.fromEntries(nodes.map(node => [node.name, peerAddress(node)]))
}

export function toNodeInfo(node: NodeDescription & Pick<NodeRecord, 'role'>, connected: boolean): NodeInfo {
  const { name, host, grpcPort, httpPort, internalHost, internalPort, tags, role } = node
  return {
    name,
    hostName: host,
    grpcPort,
    httpPort,
    internalHostName: internalHost,
    grpcInternalPort: internalPort,
    connected,
    tags,
    ...(role && { role })
  }
}

/** Returns the initial members of a context's Raft group. Empty if the only initial member was `BOOTSTRAP_MEMBER_ID`. */
export function initialMembersOf(context: ContextRecord): readonly Member[] {
  return context.founders ?? []
}
