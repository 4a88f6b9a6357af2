import type { Fork, GroupRole } from '../../consensus/index.js'
import { defineRpc, type PeerAddress } from '../../peers/index.js'
import type { TransactionStamp } from '../../storage/index.js'
import type { MetadataChange } from '../metadata/change.js'
import type { Continuation, NodeDescription } from '../metadata/records.js'

/** For calls that may have to wait for a leader on the other node. */
const CHANGE = { timeoutMs: 15_000 }

/** The methods that nodes call on each other to manage the cluster. `peer-service.ts` implements them. */
export const ClusterRpc = {
  join: defineRpc<JoinCall, JoinAnswer>('/myelin.Cluster/Join', CHANGE),
  rejoin: defineRpc<RejoinCall, RejoinAnswer>('/myelin.Cluster/Rejoin', CHANGE),
  /** Returns the index of the change in the log of `_admin`. */
  change: defineRpc<MetadataChange, { readonly index: number }>('/myelin.Cluster/Change', CHANGE),
  removal: defineRpc<RemovalCall, { readonly isRemoved: boolean; readonly hasConfiguration?: boolean }>(
    '/myelin.Cluster/Standing'
  ),
  store: defineRpc<StoreCall, StoreAnswer>('/myelin.Cluster/PreservedStore'),
  /** The other node may have to scan a whole segment. */
  history: defineRpc<HistoryCall, HistoryAnswer>('/myelin.Cluster/History', { timeoutMs: 60_000 }),
  clusterIdentity: defineRpc<ClusterIdentityCall, ClusterIdentityAnswer>('/myelin.Cluster/Fate', {
    inAnyCluster: true
  }),
  /** The timeout allows for waiting behind another caller, and for reading a 2 GiB segment from a slow disk. */
  attest: defineRpc<AttestCall, AttestAnswer>('/myelin.Cluster/Attest', {
    timeoutMs: 10 * 60_000,
    inAnyCluster: true
  }),
  replicas: defineRpc<object, readonly ReplicaSummary[]>('/myelin.Cluster/Copies', CHANGE),
  report: defineRpc<NodeReport, ReportAnswer>('/myelin.Cluster/Report'),
  /** Must be sent to the leader of the group. */
  transferLeadership: defineRpc<TransferCall, { readonly leader: string }>(
    '/myelin.Cluster/TransferLeadership',
    CHANGE
  )
}

/** Increase this when a new node of this version could not take part in a cluster of the previous version. */
export const CLUSTER_PROTOCOL = 1

export interface JoinCall {
  readonly protocol: number
  /** The newest feature version of `_admin` that the node knows; absent: 1. */
  readonly rulesMax?: number
  readonly node: NodeDescription
  readonly contexts: 'all' | readonly string[]
  /** The cluster that the calling node belongs to already. It only asks whether it is this one. */
  readonly cluster?: string | undefined
  /** The node asks by itself, and not on an operator's command. Release 0.3.0 ignores it. */
  readonly isAutomatic?: boolean | undefined
}

export interface JoinAnswer {
  readonly cluster: string
  readonly member: number
  readonly nodes: Readonly<Record<string, PeerAddress>>
}

/** A member that has lost its journal asks for a new id. */
export interface RejoinCall extends Pick<JoinCall, 'node' | 'rulesMax'> {
  /** Its former id in the group of `_admin`. */
  readonly member: number
}

export interface RejoinAnswer {
  /** Null: the node was removed from the cluster. */
  readonly member: number | null
}

/**
 * Asks whether this member of the calling node was removed from the group. A node confirms it only if it has applied the removal, or
 * the addition of a later member of the same node.
 */
export interface RemovalCall {
  readonly group: number
  readonly member: number
}

/** Asks whether this cluster, or some of its contexts, have continued with a single node. */
export interface ClusterIdentityCall {
  readonly cluster: string
}

export interface ClusterIdentityAnswer {
  /** The node that has continued the whole cluster, under a new name. */
  readonly survivor?: string | undefined
  readonly continued?: readonly (readonly [group: number, Continuation])[]
  /** The answering node, and its cluster; null: it is in none. Absent while it starts, and from release 0.3.0 and earlier. */
  readonly self?: { readonly node: string; readonly cluster: string | null } | undefined
}

/** Asks a node to vouch for the tokens from `from` up to, but not including, `to`, so that the caller can purge its own files of them. */
export interface AttestCall {
  readonly cluster: string
  readonly contextId: number
  /** The member id of the caller's former replica. */
  readonly member: number | undefined
  readonly from: number
  readonly to: number
  /** The caller's transaction that ends at `to`, if the node is to compare it with its own. */
  readonly last: TransactionStamp | undefined
  /** The tokens for which the caller has only placeholders; each range from its first token to the one after its last. */
  readonly placeholders?: readonly (readonly [from: number, to: number])[]
}

export type AttestAnswer =
  /** The node has just read the range intact, and has to keep it. `required` such answers of one revision of the members permit a purge. */
  | { readonly attestation: { readonly node: string; readonly revision: number; readonly required: number } }
  /** An operator has decided what becomes of the caller's files. */
  | { readonly order: 'erase' | 'preserve' }
  /** `isPlaceholder`: the refusal is for an event that the node has given up, and that is not among `placeholders`. */
  | { readonly refusal: string; readonly isPlaceholder?: boolean }

/** A change of a context that a node has not been able to carry out. */
export interface FailingChange {
  readonly context: string
  readonly reason: string
  /**
   * The background work that fails. Absent: the creation, change or removal of the node's own replica. `storage`: an I/O error has stopped
   * that replica. `open`: its data is missing or corrupt, so it stays closed.
   */
  readonly work?: 'storage' | 'open' | 'members' | 'retention' | 'transformation'
  /** What to do. Absent: remove the cause on the reporting node. */
  readonly remedy?: string
}

/** What a node has of a context. */
export interface ReplicaSummary {
  readonly context: string
  /** −1: no events. */
  readonly lastToken: number
  /** The highest timestamp that an application gave to an event, in milliseconds since the epoch. */
  readonly newestEventMs?: number
  /** The end of its log. */
  readonly lastEntry: { readonly index: number; readonly term: number }
  /** Entries after `lastToken` that may or may not have been confirmed. They count as confirmed if this replica continues. */
  readonly undecidedEntries: number
  /** Retention has left old events to a SECONDARY. */
  readonly hasDroppedEvents?: true
  /** The numbers are those of the last checkpoint, and the files may have more events. */
  readonly isJournalLost?: true
}

export interface TransferCall {
  readonly group: number
  /** The best member, unless given. */
  readonly to?: string | undefined
}

/** Asks for the newest preserved store with this name. A node answers once it has carried out the deletion of the context with this id. */
export interface StoreCall {
  readonly name: string
  readonly contextId: number
}

export interface StoreAnswer {
  readonly store?: StoreFacts
}

export interface StoreFacts {
  readonly contextId: number
  readonly dcb: boolean
  readonly logEnd: { readonly index: number; readonly term: number }
}

/** Asks which transaction of a running context holds the token. */
export interface HistoryCall {
  readonly name: string
  readonly group: number
  readonly token: number
}

export interface HistoryAnswer {
  readonly nextToken: number
  /** Absent: the node does not have that event. */
  readonly stamp?: TransactionStamp | undefined
}

/** A node takes no part in a context, because its preserved store is being checked, or was refused. */
export interface HeldStore {
  readonly group: number
  /** The context is to begin with this store. */
  readonly isFirst: boolean
  readonly reason: string
  /** Set if the store was refused. */
  readonly remedy?: string
}

export interface GroupReport {
  readonly group: number
  /** Member id and current term of the replica. Release 0.3.0 sends neither. */
  readonly member?: number | undefined
  readonly term?: number | undefined
  /** Term in which the node leads the group. */
  readonly leads?: number | undefined
  /** Current role of the node; none until it is added to the group. */
  readonly role?: GroupRole | undefined
  /** The replica has no entry from an elected leader. */
  readonly isNew?: true | undefined
  /** The replica of this node does not follow the leader, for example because its disk is full. */
  readonly isStuck?: true | undefined
  readonly fork?: Fork | undefined
  /** The log index at which the applied state was found to differ from the leader's. */
  readonly stateDiffersAt?: number | undefined
  /** This node reads some old events from other members. */
  readonly hasDropped?: true
  /** The token after the last of these. */
  readonly droppedBefore?: number
  /** Why expired events are not deleted, and what to do. */
  readonly deletionSuspended?: string | undefined
  /** What a change of the members waits for. */
  readonly waitsFor?: string | undefined
  /** Primaries among the members that are in force. */
  readonly primaries?: number | undefined
  /** Where the node leads: members that do not answer it, and members that are far behind. */
  readonly silent?: readonly string[] | undefined
  readonly late?: readonly string[] | undefined
  /** Where the node leads: active backups that have to confirm every append. */
  readonly backupsNeeded?: number | undefined
}

export type RetentionReport = Pick<GroupReport, 'hasDropped' | 'droppedBefore' | 'deletionSuspended'>

/** Sent to all other nodes whenever its content changes. */
export interface NodeReport {
  readonly groups: readonly GroupReport[]
  /** The newest feature version of `_admin` that the node knows; absent: 1. */
  readonly rulesMax?: number
  /** The node stores nothing more, because its disk is full or nearly full. */
  readonly isFull?: true | undefined
  readonly held?: readonly HeldStore[]
  readonly failing?: readonly FailingChange[]
  /** The sender has no report of the receiver. It forgets one when its own connection breaks, which the receiver may not notice. */
  readonly lacksReport?: true
  readonly integrity?: IntegrityReport | undefined
}

export interface IntegrityReport {
  readonly corrupt: readonly CorruptionReport[]
  /** Why the scrub of the node does not vouch for its data. */
  readonly scrubProblem?: string | undefined
}

/** A replica with corrupt events. */
export interface CorruptionReport {
  readonly group: number
  /** Ascending; each from its first token to the one after its last. */
  readonly ranges: readonly (readonly [from: number, to: number])[]
  /** The replica takes no part in its group until it is repaired. */
  readonly isClosed: boolean
  /** Why the last repair has failed. */
  readonly problem?: string | undefined
  /** All the files concerned are missing. */
  readonly isMissing?: boolean
  /** The corrupt events that are intact in folders which an operator has named on the node. */
  readonly supply?:
    | { readonly folders: readonly string[]; readonly ranges: CorruptionReport['ranges'] }
    | undefined
}

export interface ReportAnswer {
  /** False: the node is in no cluster, so it has lost its data or its journal. Absent: it is still starting, or of an earlier version. */
  readonly isMember?: boolean | undefined
}
