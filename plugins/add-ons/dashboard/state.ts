// The JSON that the server sends to the dashboard. An unknown value is undefined, never 0.
// This file is also compiled for the browser, so it imports only types, from files that do not depend on Node.js.

import type { ProcessorProgress, ScrubStatus } from '../../../src/api/index.js'
import type { FindingKind } from '../../../src/cluster/health/finding-kinds.js'
import type { Finding, HealthReport, Severity } from '../../../src/cluster/health/report.js'
import type { NodeInfo } from '../../../src/cluster/metadata/node-info.js'
import type {
  ParkedStatus,
  PersistentStreamSummary,
  Suspect
} from '../../../src/eventstore/features/streams/stream-summary.js'
import type {
  TransformationRow,
  TransformationSummary
} from '../../../src/eventstore/features/transformations/transformation-summary.js'
import type { FailedMessages } from '../../../src/messaging/handlers/failed-messages.js'
import type { ProcessorWarning } from '../../../src/messaging/processor/processor-warning.js'
import type { Role } from '../../../src/wire/access/role.js'

export type {
  FailedMessages,
  Finding,
  FindingKind,
  PersistentStreamSummary,
  ProcessorWarning,
  Role,
  Severity,
  TransformationRow
}

/** Everything that the dashboard shows to one user at one moment. */
export interface State {
  readonly nowMs: number
  /** Name of the node that serves the page. */
  readonly node: string
  readonly isInitialised: boolean
  readonly isAdminNode: boolean
  /** Why this node has not joined its cluster yet. Set only if the node is configured to join automatically. */
  readonly notJoined: string | undefined
  /** The name of the logged-in user, or undefined if access control is disabled. */
  readonly user: string | undefined
  readonly mayAdminister: boolean
  readonly mayListPlugins: boolean
  /** Whether the user may list the users and the registered applications. */
  readonly mayListAccounts: boolean
  /** The health report of the cluster, limited to the contexts that the user may see. */
  readonly health: HealthReport
  readonly nodes: readonly NodeState[]
  readonly contexts: readonly ContextState[]
  readonly groups: readonly Group[]
  readonly connections: readonly ConnectionStats[]
  readonly processors: readonly Processor[]
  readonly streams: readonly StreamStats[]
  /** The potentially long lists of clients, handlers, failures and persistent streams. Present only on request. */
  readonly details:
    | {
        readonly clients: readonly Client[]
        readonly handlers: readonly Handler[]
        readonly failures: readonly FailedMessages[]
        readonly streams: readonly PersistentStreamSummary[]
      }
    | undefined
}

export interface NodeState extends NodeInfo {
  /** Undefined if the node did not respond, in which case its applications and stats are missing from all lists. */
  readonly process: NodeProcess | undefined
}

export interface NodeProcess {
  readonly version: string
  readonly startedAtMs: number
  /** Resident set size. */
  readonly memoryBytes?: number
  readonly isAdminNode: boolean
  readonly plugins: readonly string[]
  /** Undefined if the node does not have the backup plugin. `ageSeconds` is undefined until the first backup. */
  readonly backup?:
    | { readonly ageSeconds: number | undefined; readonly hasFailed: boolean; readonly isStale?: boolean }
    | undefined
}

/** A member of a context or replication group, with its replication lag if known. */
export interface Member {
  readonly node: string
  readonly role: string
  readonly behindEntries?: number | undefined
  readonly behindMs?: number | undefined
}

/** The fields that contexts and replication groups have in common. */
export interface ReplicationState {
  readonly name: string
  readonly roles: readonly Member[]
  /** The node that an operator has chosen as the leader. */
  readonly pinnedLeader?: { readonly node: string }
  readonly changePending: boolean
  /** When the pending change started, in milliseconds since the epoch. */
  readonly pendingSince: number
  readonly waitsFor?: string | undefined
}

export interface Group extends ReplicationState {
  readonly contexts: readonly string[]
}

export interface ContextState extends ReplicationState {
  readonly replicationGroup: string
  readonly dcbContext?: true
  readonly leader: string | null
  readonly metaData: Readonly<Record<string, string>>
  readonly store: StoreStats | undefined
  /** Undefined if the context has no transformations or the user may not see them. */
  readonly transformations?: Transformations | undefined
  readonly mayReadEvents: boolean
  readonly mayListErasures: boolean
  /** Whether the user may control event processors and ask clients to reconnect. */
  readonly maySteer: boolean
}

export interface Transformations {
  readonly newest: readonly TransformationRow[]
  readonly work: readonly TransformationProgress[]
}

/** The progress of one node in applying the transformations of a context. */
export interface TransformationProgress extends Omit<TransformationSummary, 'context' | 'newest'> {
  readonly node: string
  /** The newest transformation that the node knows, to which its progress refers. `myelin erase` reads it. */
  readonly newestId?: string | undefined
}

/** The size and append rate of one replica of a context. */
export interface StoreStats {
  readonly context: string
  readonly firstToken: number
  readonly lastToken: number
  readonly bytes: number
  /** The usage that counts towards the storage quota, and that quota. Absent if the context has none. */
  readonly quota?: { readonly usedBytes: number; readonly quotaBytes: number } | undefined
  readonly eventsPerSecond: number
}

/** Identifies the application, context and node of a client instance. */
export interface ClientLocation {
  readonly application: string
  readonly context: string
  readonly node: string
}

/** The instances of one application in the same context and on the same node. Includes stats on the messages they send and handle. */
export interface ConnectionStats extends ClientLocation {
  readonly instances: number
  readonly sentPerSecond: number
  readonly handledPerSecond: number
  readonly errorsPerSecond: number
}

export interface Client extends ClientLocation {
  readonly id: string
  readonly version: string
  readonly tags: Readonly<Record<string, string>>
}

/** The stats of one command or query, summed over all instances of an application. */
export interface Handler {
  readonly kind: 'command' | 'query'
  readonly name: string
  readonly application: string
  readonly context: string
  readonly instances: number
  /** Number of messages queued on the nodes because their handler has no permits left. Undefined if the user may not see it. */
  readonly waiting: number | undefined
  readonly count: number
  readonly errors: number
  readonly perSecond: number
  readonly totalMs: number
  /** The worst 99th-percentile latency between any sender and any handler instance. */
  readonly p99Ms: number
}

/** A persistent stream in a list. It has neither segments nor error texts. */
export interface StreamStats
  extends Omit<PersistentStreamSummary, 'policy' | 'filter' | 'owner' | 'clientIds' | 'segments' | 'parked'> {
  /** The applications that have the stream open, on whichever node. */
  readonly applications: readonly string[]
  readonly errorsPerSecond: number
  /** The number of events at which a segment fails, or that are parked after a failure. */
  readonly failedEvents: number
}

/** An event that a persistent stream has parked, or at which one of its segments is stuck. */
export type UnhandledEvent = { readonly stream: string } & (
  | (ParkedStatus & { readonly state: 'parked' })
  | (Suspect & { readonly state: 'stuck'; readonly segment: number; readonly error: string })
)

/** An event processor, combined from the reports of all its instances. */
export interface Processor extends ProcessorProgress {
  readonly name: string
  readonly context: string
  readonly tokenStoreIdentifier: string
  readonly applications: readonly string[]
  readonly mode: string
  readonly isStreaming: boolean
  readonly isInError: boolean
  /** Whether the cluster automatically balances the segments across the instances. */
  readonly isKeptBalanced: boolean
  readonly warnings: readonly ProcessorWarning[]
  readonly freeThreadInstances: readonly string[]
  readonly canPause: boolean
  readonly canPlay: boolean
  readonly canSplit: boolean
  readonly canMerge: boolean
  readonly segments: readonly Segment[]
}

export interface Segment {
  readonly segmentId: number
  readonly clientId: string
  readonly onePartOf: number
  readonly tokenPosition: number
  readonly replaying: boolean
  readonly errorState: string
  readonly lag: number | undefined
}

/** What one node reports to administrators. Nodes of different versions exchange it as JSON, so new members must be optional. */
export interface NodeReport {
  readonly node: string
  readonly volumes: readonly Volume[]
  /** Why the volumes could not be measured. */
  readonly volumeError?: string | undefined
  /** The certificates of the ports that use TLS, by port name. */
  readonly certificates: Readonly<Record<string, PortCertificate>>
  readonly replicas: readonly Replica[]
  readonly scrub: ScrubStatus
  readonly quarantine: { readonly entries: number; readonly bytes: number }
}

/** A file system that holds data of a node. */
export interface Volume {
  /** The mount point. */
  readonly path: string
  readonly holds: readonly string[]
  readonly freeBytes: number
  readonly totalBytes: number
  /** Whether the free space is below `management.health.diskspace.threshold`. */
  readonly isLow: boolean
}

/** A port's entry in the `tls` health component. Dates have the form `2030-01-31`. */
export interface PortCertificate {
  readonly names: readonly string[]
  readonly issuer: string
  readonly validUntil: string
  readonly daysLeft: number
  readonly authoritiesUntil?: string
  /** Set if the certificate, its chain or its CA has expired or expires soon. */
  readonly expiry?: 'expired' | 'soon'
  /** Why the updated certificate files were rejected. */
  readonly refused?: string
}

/** One node's replica of a context. `applied` is a Raft log index. */
export interface Replica {
  readonly context: string
  readonly state: string
  readonly term: number
  readonly applied: number
  readonly failure?: string | undefined
  /** Undefined if the replica has no open event store. */
  readonly lastToken?: number | undefined
  readonly bytes?: number | undefined
}

export type Relation = 'Cause' | 'Effect' | 'Same cause' | 'Same request'

/** A page of consecutive events. A position is a token when browsing a context, and a sequence number when browsing an aggregate. */
export interface EventPage {
  readonly firstPosition: number
  readonly lastPosition: number
  /** First positions of the previous and next pages. Present only if positions can have gaps. */
  readonly previousPage?: number
  readonly nextPage?: number
  readonly events: readonly StoredEvent[]
  /** The first unhandled events of the whole tag or aggregate, and their number. Only on request, and not from a node of release 0.5. */
  readonly unhandled?: { readonly count: number; readonly events: readonly UnhandledEvent[] }
}

export interface StoredEvent {
  /** Only in a list of related events. */
  readonly relation?: Relation
  readonly position: number
  readonly id: string
  readonly aggregate: string
  readonly aggregateType: string
  readonly sequence: number
  readonly timestampMs: number
  readonly type: string
  readonly revision: string
  /** The current tags of the event, each as `key=value`. Empty outside DCB contexts. */
  readonly tags: readonly string[]
  readonly metaData: readonly (readonly [key: string, value: string])[]
  /** Size of the full payload. `payloadBase64` may be truncated. */
  readonly payloadBytes: number
  readonly payloadBase64: string
}
