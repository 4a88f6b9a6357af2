import type { AccessState } from '../../access/index.js'
import type { GroupRole, Member } from '../../consensus/index.js'

/** Member id of the first node, in every group that existed when it got its record. */
export const FOUNDER = 1

export interface NodeAndRole {
  readonly node: string
  readonly role: string
}

/** What a node reports about itself when it joins, and after a change. */
export interface NodeDescription {
  readonly name: string
  /** Address for clients. */
  readonly host: string
  readonly grpcPort: number
  readonly httpPort: number
  /** Address for other nodes. */
  readonly internalHost: string
  readonly internalPort: number
  readonly tags: Readonly<Record<string, string>>
  /** Identity of its journal: tells a node that has lost its disk from one that has only been restarted. */
  readonly disk: number
}

/** Where other nodes look for a node. */
export type NodeAddress = Pick<NodeDescription, 'name' | 'internalHost' | 'internalPort'>

export interface NodeRecord extends NodeDescription {
  /** Its id in the group of `_admin`, which every node follows. */
  readonly member: number
  /**
   * Set while the node is being removed. By context id, the revision of the members without it: when all of these are in force, the
   * record is deleted. Until then other nodes have to reach the node, because removing a member needs the old members.
   */
  readonly leaving?: Readonly<Record<number, number>>
}

/** The desired members. The members that are in force are in the log of each context's own Raft group. */
export interface GroupRecord {
  readonly name: string
  readonly members: readonly Member[]
  /** Grows with every change of the members. */
  readonly revision: number
  /** Milliseconds since the epoch. */
  readonly changedAtMs: number
  /** Created with its first context, and deleted with its last. */
  readonly isImplicit: boolean
  /** Ids of removed members that keep their event stores. */
  readonly preserving?: readonly number[]
}

export interface ContextRecord {
  readonly name: string
  /** Never given twice in a cluster, also not to a context of the same name. */
  readonly contextId: number
  /** Number of its Raft group: every context has one of its own. */
  readonly group: number
  /** Name of its directory below the event storage. */
  readonly directory: string
  readonly replicationGroup: string
  readonly metaData: Readonly<Record<string, string>>
  /** True: its events have tags instead of aggregates (dynamic consistency boundary). */
  readonly dcb?: boolean
  /** The members with which its log begins. Absent: only `FOUNDER`, on the only node of that time. */
  readonly founders?: readonly Member[]
  /** Its one founder begins with the preserved store of the context that had this id. */
  readonly firstStore?: number
  /** Revision of the group's members that is known to be in force in this context. */
  readonly settled: number
  /** Set if the context has lost its majority once. */
  readonly continued?: Continuation
  /** The event processors whose segments are kept balanced. */
  readonly balanced?: readonly { readonly name: string; readonly tokenStoreIdentifier: string }[]
}

/** A deleted context whose event stores were kept. */
export interface PreservedContext {
  readonly name: string
  readonly contextId: number
  /** Its stores may not say so, if their nodes have missed a conversion, or knew it only by its label. */
  readonly dcb: boolean
  /** Nodes that were its primaries. Empty: not known, because the members were changing. */
  readonly primaries: readonly string[]
}

/** One replica of a context has continued alone. */
export interface Continuation {
  /** The id of this replica. */
  readonly member: number
  /** Members from this id on were added afterwards. */
  readonly firstNewId: number
  /** The other desired members of that time. The log of the replica may not know all of them. */
  readonly dropped: readonly number[]
}

/** An operator's decision to give up a majority. */
export interface RecoveryOrder {
  /** Milliseconds since the epoch. */
  readonly atMs: number
  readonly by: string
  /** Up to these tokens nothing is missing. */
  readonly contexts: readonly { readonly name: string; readonly lastToken: number }[]
}

/** The record that `node` has continued alone, `without` these nodes. */
export interface Recovery extends RecoveryOrder {
  readonly node: string
  readonly without: readonly string[]
  /** The former name of the cluster. Absent: only the contexts were concerned. */
  readonly lostCluster?: string
}

/** A role from the cluster template, which waits until its node joins. */
export interface PlannedRole {
  readonly group: string
  readonly node: string
  /** Absent: the node is to leave the group. */
  readonly role?: string
  /** The node is the founder, and stays PRIMARY until a planned one joins. */
  readonly isStandIn?: true
}

/** The desired configuration of a cluster, as JSON. */
export interface MetadataState {
  readonly initialised: boolean
  /** Random name that the cluster got when it was founded. Absent before that, and on a standalone node of an earlier version. */
  readonly cluster?: string
  readonly nextId: number
  readonly nextMember: number
  readonly nodes: readonly NodeRecord[]
  readonly groups: readonly GroupRecord[]
  /** Those that store events, by name; `_admin` is not among them. */
  readonly contexts: readonly ContextRecord[]
  /** Revision of the members of `_admin` that is in force. */
  readonly adminSettled: number
  /** Absent: there are no applications and users yet. */
  readonly access?: AccessState
  /** Absent: the cluster was formed without a template. */
  readonly planned?: readonly PlannedRole[]
  /** Until their names get new contexts. */
  readonly preserved?: readonly PreservedContext[]
  /** Ids of all contexts that were ever preserved, because a node may learn of a deletion at any later time. */
  readonly preservedIds?: readonly number[]
  /** Members that were removed with the order to preserve their replicas, of contexts that were deleted afterwards. That order stands. */
  readonly preservedMembers?: readonly { readonly contextId: number; readonly members: readonly number[] }[]
  /** The oldest first. */
  readonly recoveries?: readonly Recovery[]
  /** How many contexts of a name there have been: their directories must differ. */
  readonly generations: Readonly<Record<string, number>>
}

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

/** True if a member with this role has a replica. */
export function storesEvents(role: GroupRole): boolean {
  return role !== 'MESSAGING_ONLY'
}
