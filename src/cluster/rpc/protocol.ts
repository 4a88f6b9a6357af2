import type { Fork, GroupRole, PinnedLeader } from '../../consensus/index.js'
import type { ContextPlugins, Note, RecoverableEvents } from '../../eventstore/index.js'
import type { Problem } from '../../kernel/index.js'
import { defineRpc, type PeerAddress } from '../../peers/index.js'
import type { TokenRange, TransactionHeader } from '../../storage/index.js'
import type { MetadataChange } from '../metadata/change.js'
import type { ContextRecovery, NodeDescription } from '../metadata/records.js'
import type { RemedyAction } from './remedy-action.js'

/** A longer timeout, for calls in which the remote node may have to wait for a leader. */
const WAITS_FOR_LEADER = { timeoutMs: 15_000 }

/** The node-to-node RPCs for cluster management, implemented in `peer-service.ts`. The paths are fixed, whatever the code calls them. */
export const ClusterRpc = {
  join: defineRpc<JoinRequest, JoinResponse>('/myelin.Cluster/Join', WAITS_FOR_LEADER),
  rejoin: defineRpc<RejoinRequest, RejoinResponse>('/myelin.Cluster/Rejoin', WAITS_FOR_LEADER),
  /** Proposes a metadata change, and returns its index in the `_admin` log. */
  change: defineRpc<MetadataChange, { readonly index: number }>('/myelin.Cluster/Change', WAITS_FOR_LEADER),
  removal: defineRpc<RemovalStatusRequest, { readonly isRemoved: boolean }>('/myelin.Cluster/Standing'),
  store: defineRpc<PreservedStoreRequest, PreservedStoreResponse>('/myelin.Cluster/PreservedStore'),
  /** The timeout is long, because the remote node may have to scan a whole segment. */
  history: defineRpc<TransactionLookupRequest, TransactionLookupResponse>('/myelin.Cluster/History', {
    timeoutMs: 60_000
  }),
  clusterIdentity: defineRpc<RecoveryStatusRequest, RecoveryStatusResponse>('/myelin.Cluster/Fate', {
    inAnyCluster: true
  }),
  /** The timeout is long, because the call may queue behind another one and then read a 2 GiB segment from a slow disk. */
  attest: defineRpc<AttestRequest, AttestResponse>('/myelin.Cluster/Attest', {
    timeoutMs: 10 * 60_000,
    inAnyCluster: true
  }),
  /** The timeout is long, because the remote node may have to scan a whole segment to find the first transaction. */
  compare: defineRpc<CompareRequest, CompareResponse>('/myelin.Cluster/Compare', {
    timeoutMs: 60_000,
    inAnyCluster: true
  }),
  replicas: defineRpc<object, readonly ReplicaSummary[]>('/myelin.Cluster/Copies', WAITS_FOR_LEADER),
  report: defineRpc<NodeReport, NodeReportResponse>('/myelin.Cluster/Report'),
  /** Transfers the leadership of a group. Must be sent to its current leader. */
  transferLeadership: defineRpc<TransferLeadershipRequest, { readonly leader: string }>(
    '/myelin.Cluster/TransferLeadership',
    WAITS_FOR_LEADER
  ),
  /** Pins the leadership of a group to the called node, which must be its leader. */
  pinLeader: defineRpc<PinLeaderRequest, void>('/myelin.Cluster/PinLeader', WAITS_FOR_LEADER)
}

/** The version of the join protocol. Increment it if a node of this release could not join a cluster of the previous release. */
export const CLUSTER_PROTOCOL_VERSION = 2

/** Asks a cluster member to admit the calling node. */
export interface JoinRequest {
  readonly protocol: number
  /** The highest `_admin` feature version that the caller supports. Defaults to 1. */
  readonly rulesMax?: number
  readonly node: NodeDescription
  readonly contexts: 'all' | readonly string[]
  /** The role that the caller asks for. See `JoinOptions`. */
  readonly role?: string | undefined
  /** The id of the caller's current cluster, if any. If set, the receiver only verifies that both nodes are in the same cluster. */
  readonly cluster?: string | undefined
  /** Whether autocluster sent the request, rather than an operator. */
  readonly isAutomatic?: boolean | undefined
}

/** The cluster id, the caller's member id in `_admin`, and the addresses of the other nodes. */
export interface JoinResponse {
  readonly cluster: string
  readonly member: number
  readonly nodes: Readonly<Record<string, PeerAddress>>
}

/** Requests a new member id for a node that has lost its journal. */
export interface RejoinRequest extends Pick<JoinRequest, 'node' | 'rulesMax'> {
  /** The caller's previous member id in `_admin`. */
  readonly member: number
}

export interface RejoinResponse {
  /** The new member id, or null if the node has been removed from the cluster. */
  readonly member: number | null
}

/**
 * Asks whether a member on the calling node has been removed from a group. The receiver confirms this only if it has applied either the
 * removal, or a change that adds a newer member on the calling node.
 */
export interface RemovalStatusRequest {
  readonly group: number
  readonly member: number
}

/** Asks whether this cluster, or any of its contexts, has been through quorum-loss recovery. */
export interface RecoveryStatusRequest {
  readonly cluster: string
}

export interface RecoveryStatusResponse {
  /** The node that recovered the whole cluster under a new id, if any. */
  readonly survivor?: string | undefined
  readonly continued?: readonly (readonly [group: number, ContextRecovery])[]
  /** The responding node's name and cluster id, which is null if it is not in a cluster. The whole field is absent during startup. */
  readonly self?: { readonly node: string; readonly cluster: string | null } | undefined
}

/** Asks a node to attest that it has the tokens in the range [`from`, `to`), so that the caller can purge its quarantined files. */
export interface AttestRequest {
  readonly cluster: string
  readonly contextId: number
  /** The rest of the context's identity. */
  readonly name: string
  readonly uid?: string | undefined
  /** The member id of the caller's former replica. */
  readonly member: number | undefined
  readonly from: number
  readonly to: number
  /** The caller's transaction that ends at `to`. If given, the responding node compares it with its own transaction at that token. */
  readonly last: TransactionHeader | undefined
  /** The half-open token ranges for which the caller has only placeholders. */
  readonly placeholders?: readonly TokenRange[]
}

export type AttestResponse =
  /** The node has just verified the range and must retain it. A purge needs `required` attestations, all with the same `revision`. */
  | { readonly attestation: { readonly node: string; readonly revision: number; readonly required: number } }
  /** An operator has decided that the caller's files are erased or preserved. Without `isRecorded`, `erase` is only inferred, and does not count. */
  | { readonly order: 'erase' | 'preserve'; readonly isRecorded?: true }
  /** The node cannot attest. `isPlaceholder` means that the node has only a placeholder for an event that the caller has in full. */
  | { readonly refusal: string; readonly isPlaceholder?: boolean }

/** Asks which events of the caller's quarantined transactions a node has, in the context that now has this name. */
export interface CompareRequest {
  readonly cluster: string
  readonly name: string
  /** The half-open token range of the transactions. */
  readonly from: number
  readonly to: number
  /** The `transactionKey` of each. */
  readonly transactions: readonly string[]
  /** The `eventDigest` of some events, by token. An identical event also counts in another transaction, as after an import. */
  readonly digests?: Readonly<Record<number, string>>
}

export type CompareResponse =
  | {
      readonly node: string
      /** The members of the context that store events. Empty if there is no such context. */
      readonly members: readonly string[]
      /** All tokens of the node's replica. */
      readonly tokens: TokenRange
      /** The caller's events that the node has just read intact. */
      readonly held: readonly TokenRange[]
      /** The requested tokens that are corrupt or offloaded in the node's replica. */
      readonly gaps: readonly TokenRange[]
      /** Whether the replica ends within the range, and no leader has confirmed that it is up to date. */
      readonly mayBeBehind: boolean
    }
  | { readonly refusal: string }

/** A task that keeps failing for one context on a node. */
export interface ContextFailure {
  readonly context: string
  readonly reason: string
  /**
   * The kind of work that is failing. If absent, the node is failing to create, change or remove its replica. `storage` means that an I/O
   * error has stopped the replica. `open` means that the replica cannot be opened because its data is missing or corrupt.
   * `quarantine` means that a quarantine entry is waiting for an operator, and `unclaimed` that a directory is.
   */
  readonly work?: 'storage' | 'open' | 'quarantine' | 'unclaimed' | 'members' | 'retention' | 'transformation'
  /** What the operator should do. The default is to fix the cause on the reporting node. */
  readonly remedy?: string
  readonly remedyAction?: RemedyAction | undefined
}

/** Summarises a node's replica of a context, for choosing a survivor after quorum loss. */
export interface ReplicaSummary {
  readonly context: string
  /** The token of the last event, or -1 if there are no events. */
  readonly lastToken: number
  /** The highest client-assigned event timestamp, in milliseconds since the epoch. */
  readonly newestEventMs?: number
  /** The last entry in the replica's log. */
  readonly lastEntry: { readonly index: number; readonly term: number }
  /** The number of log entries after `lastToken` whose commit status is unknown. Recovery commits them if this replica survives. */
  readonly undecidedEntries: number
  /** Set if old events have been offloaded to a SECONDARY. */
  readonly hasDroppedEvents?: true
  /** Set if the journal is lost. The other fields then describe the last checkpoint, and the event files may contain more events. */
  readonly isJournalLost?: true
}

export interface TransferLeadershipRequest {
  readonly group: number
  /** The node that should become leader. Defaults to the best candidate. */
  readonly to?: string | undefined
}

export interface PinLeaderRequest {
  readonly group: number
  /** How long the pin holds. Defaults to indefinitely. */
  readonly forMs?: number | undefined
}

/** Requests the newest preserved store called `name`. The node responds only after it has finished deleting the context `contextId`. */
export interface PreservedStoreRequest {
  readonly name: string
  readonly contextId: number
}

export interface PreservedStoreResponse {
  readonly store?: PreservedStoreInfo
}

/** Identifies a preserved event store, and the log position at which it ends. */
export interface PreservedStoreInfo {
  readonly contextId: number
  readonly dcb: boolean
  readonly logEnd: { readonly index: number; readonly term: number }
  /** Only for a store that was restored from a backup. The metadata has the plugins of a preserved one. */
  readonly plugins?: ContextPlugins
  readonly source?: Note['source']
}

/** Asks a running replica for the transaction that contains a token. */
export interface TransactionLookupRequest {
  readonly name: string
  readonly group: number
  readonly token: number
}

export interface TransactionLookupResponse {
  readonly nextToken: number
  /** Identifies the transaction. Absent if the node does not have that event. */
  readonly stamp?: TransactionHeader | undefined
}

/** A preserved store that is being verified or has been rejected. Meanwhile, the node that holds it cannot join the context. */
export interface UnverifiedStore {
  readonly group: number
  /** Whether the context is to be initialised from this store. */
  readonly isFirst: boolean
  readonly reason: string
  /** What the operator should do. Set only if the store was rejected. */
  readonly remedy?: string
  readonly remedyAction?: RemedyAction | undefined
}

/** The state of one Raft group on the reporting node. */
export interface GroupReport {
  readonly group: number
  /** The replica's member id and current term. */
  readonly member: number
  readonly term: number
  /** The term in which the node is the leader. Absent on followers. */
  readonly leads?: number | undefined
  /** The leader that the replica hears from. Absent on the leader, and in release 0.5. */
  readonly follows?: string | undefined
  /** The node's actual role. Absent until it has been added to the group. */
  readonly role?: GroupRole | undefined
  /** Set if the replica has no entry from an elected leader. */
  readonly isNew?: true | undefined
  /** Set if the replica has stopped following the leader, for example because its disk is full. */
  readonly isStuck?: true | undefined
  /** Set if the replica has stopped because its journal is older than its events. It can rejoin once the journal is moved away. */
  readonly hasStaleJournal?: true | undefined
  readonly fork?: Fork | undefined
  /** The log index at which the applied state was found to diverge from the leader's. */
  readonly stateDiffersAt?: number | undefined
  /** Set if the replica has offloaded segments, which it reads from other members. */
  readonly hasDropped?: true
  /** The token after the last offloaded event. */
  readonly droppedBefore?: number
  /** Set if some appends would need offloaded events while this replica is the leader. */
  readonly appendsNeedOldEvents?: true
  /** Why deletion by age is suspended, and what to do about it. */
  readonly deletionSuspended?: string | undefined
  /** What the pending membership change is waiting for. */
  readonly waitsFor?: string | undefined
  /** The number of primaries among the actual members. */
  readonly primaries?: number | undefined
  /** The unresponsive members (`silent`) and the lagging members (`late`). Reported only by the leader. */
  readonly silent?: readonly string[] | undefined
  readonly late?: readonly string[] | undefined
  /** The members on which a read would have to wait. Reported only by the leader. */
  readonly behind?: readonly string[] | undefined
  /** The members because of which nothing can be committed, if that is so. Reported only by the leader, and not by release 0.5. */
  readonly blockedBy?: readonly Blocker[] | undefined
  /** The number of active backups that must acknowledge every append. Reported only by the leader. */
  readonly backupsNeeded?: number | undefined
  /** The nodes of the actual active backups. Reported only by the leader. */
  readonly gate?: readonly string[] | undefined
  /** Reported only by the leader. */
  readonly pinnedLeader?: PinnedLeader | undefined
}

/** A member that a group's next commit waits for. */
export interface Blocker {
  readonly node: string
  /**
   * - `silent`: it does not respond to the leader.
   * - `transfer`: it needs a state transfer before it can store entries.
   * - `stuck`: its disk is full or stalled, or its replica has stopped.
   * - `slow`: it responds, but has not stored the entry. For the leader: it has not stored or applied it.
   */
  readonly cause: 'silent' | 'transfer' | 'stuck' | 'slow'
}

export type RetentionReport = Pick<
  GroupReport,
  'hasDropped' | 'droppedBefore' | 'appendsNeedOldEvents' | 'deletionSuspended'
>

/** A node's status, which it sends to all other nodes whenever it changes. */
export interface NodeReport {
  readonly groups: readonly GroupReport[]
  /** The highest `_admin` feature version that the node supports. Defaults to 1. */
  readonly rulesMax?: number
  /** Set if the node rejects writes because its disk is full or nearly full. */
  readonly isFull?: true | undefined
  readonly held?: readonly UnverifiedStore[]
  readonly failing?: readonly ContextFailure[]
  /** Asks the receiver to resend its report. The sender discarded it after a disconnect that the receiver may not have noticed. */
  readonly lacksReport?: true
  readonly integrity?: IntegrityReport | undefined
  /** The problems of the node's health components. */
  readonly problems?: readonly ProblemReport[] | undefined
  readonly http?: HttpEndpoint | undefined
  readonly version?: string | undefined
  readonly split?: SplitBrainReport | undefined
  readonly plugins?: PluginReport | undefined
  /** The node's `min-active-backups`. */
  readonly minActiveBackups?: number
  /** The ways in which the node restricts its callers, such as "access control". */
  readonly restrictions?: readonly string[] | undefined
  readonly hasBackupSchedule?: boolean | undefined
}

/** The plugins of a node, apart from the default ones. */
export interface PluginReport {
  readonly loaded: readonly LoadedPluginReport[]
  /** Only the contexts that have ever had a plugin. */
  readonly contexts: readonly ContextPluginReport[]
}

export interface LoadedPluginReport {
  readonly name: string
  readonly version: string
  readonly isNodeWide: boolean
  readonly isPerContext: boolean
}

export interface ContextPluginReport {
  readonly contextId: number
  /** The revision whose plugins the node runs or has failed to start, or 0 while they are starting. */
  readonly running: number
  /** The revision in the node's replica. */
  readonly stored: number
  /** `isBlocking` means that the node does not serve the context because of the plugin. */
  readonly failing: readonly {
    readonly plugin: string
    readonly reason: string
    /** The error of the plugin's work, or an empty text. Release 0.5 has no such member, and may put that error into `reason`. */
    readonly quote?: string
    readonly isBlocking: boolean
  }[]
  /** What the running plugins say about themselves. */
  readonly notes?: readonly { readonly plugin: string; readonly note: string }[]
}

/** A split brain: two clusters that both claim the same node. */
export interface SplitBrainReport {
  /** The nodes known to be in the other cluster. May be empty after a restart. */
  readonly otherClusterNodes: readonly string[]
  /** The nodes that belong to one cluster while the other cluster lists them as members. */
  readonly disputedNodes: readonly string[]
  /** The id of the reporting node's cluster. Set only while that node rejects appends because of the split brain. */
  readonly suspendedCluster: string | undefined
}

/** The scheme and context path of a node's HTTP URL. */
export interface HttpEndpoint {
  readonly scheme: 'http' | 'https'
  /** Either empty, or a path with a leading slash. */
  readonly contextPath: string
  /** The bound port. With `server.port=0`, the cluster metadata does not have it. */
  readonly port?: number | undefined
}

/** A `Problem` of a health component, within the bounds of `limitProblems`. */
export interface ProblemReport extends Pick<Problem, 'severity' | 'context' | 'isClusterWide' | 'symptomOf'> {
  readonly component: string
  /** A newer release may send a kind that this release does not know. */
  readonly kind: string
  /** Absent if the node has too many problems to describe them all. */
  readonly text?: Pick<
    Problem,
    | 'subject'
    | 'title'
    | 'meaning'
    | 'quote'
    | 'quoteSource'
    | 'remedy'
    | 'command'
    | 'commandNode'
    | 'isCommandOptional'
  >
  /** The number of further problems with the same component, kind and context that the report leaves out. */
  readonly omitted?: number
}

/** The corrupt replicas on a node, and the health of its scrub. */
export interface IntegrityReport {
  readonly corrupt: readonly CorruptionReport[]
  /** Why the node's scrub is failing or overdue. */
  readonly scrubProblem?: string | undefined
}

/** Describes a replica that has corrupt events. */
export interface CorruptionReport {
  readonly group: number
  /** The half-open token ranges of the corrupt events, in ascending order. */
  readonly ranges: readonly TokenRange[]
  /** Whether the replica is closed until it is repaired. */
  readonly isClosed: boolean
  /** Why the last repair attempt failed. */
  readonly problem?: string | undefined
  /** Whether all affected files are missing. */
  readonly isMissing?: boolean
  /** The directories that an operator has supplied for repair on the node, and which corrupt events can be recovered from them. */
  readonly supply?: RecoverableEvents | undefined
  /** The node's last backup, if it includes the context. */
  readonly backup?: BackupLocation | undefined
}

/** A complete backup on a node's own disk. */
export interface BackupLocation {
  /** The absolute path on that node. */
  readonly directory: string
  readonly takenAtMs: number
}

export interface NodeReportResponse {
  /** Whether the receiver is a cluster member. If not, it has lost its data or journal. Absent during startup. */
  readonly isMember?: boolean | undefined
  /** Why the receiver has not joined, if it is trying to. A node that is not a member sends no reports, so it says this and `http` here. */
  readonly notJoined?: string | undefined
  readonly http?: HttpEndpoint | undefined
  /** The disk identity of a receiver that is not a member. Absent in release 0.5. */
  readonly disk?: number | undefined
}
