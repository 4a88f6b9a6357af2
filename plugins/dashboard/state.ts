// What the server sends to the page. A figure that is not known is undefined, never 0.
// Both sides compile this file, so it imports only types, from files that need nothing of Node.

import type { Finding, HealthReport, Severity } from '../../src/cluster/health/report.js'
import type { NodeInfo } from '../../src/cluster/metadata/node-info.js'
import type { PersistentStream } from '../../src/eventstore/features/streams/stream-summary.js'
import type {
  TransformationRow,
  TransformationSummary
} from '../../src/eventstore/features/transformations/transformation-summary.js'
import type { ProcessorWarning } from '../../src/messaging/processor/processor-warning.js'

export type { Finding, PersistentStream, ProcessorWarning, Severity, TransformationRow }

export interface State {
  readonly nowMs: number
  /** Name of the node that serves the page. */
  readonly node: string
  readonly isInitialised: boolean
  readonly isAdminNode: boolean
  /** Why this node, which is to enter a cluster by itself, is not in it yet. */
  readonly notJoined: string | undefined
  /** Undefined: access control is off. */
  readonly user: string | undefined
  readonly mayAdminister: boolean
  readonly verdict: HealthReport
  readonly nodes: readonly NodeState[]
  readonly contexts: readonly ContextState[]
  readonly groups: readonly Group[]
  readonly connections: readonly Connection[]
  readonly processors: readonly Processor[]
  /** The long lists, if the page has asked for them. */
  readonly details:
    | {
        readonly clients: readonly Client[]
        readonly handlers: readonly Handler[]
        readonly streams: readonly PersistentStream[]
      }
    | undefined
}

export interface NodeState extends NodeInfo {
  /** Undefined: the node has not answered, so its applications and figures are missing in all lists. */
  readonly process: NodeProcess | undefined
}

export interface NodeProcess {
  readonly version: string
  readonly startedAtMs: number
  /** Resident memory. */
  readonly memoryBytes?: number
  readonly isAdminNode: boolean
  readonly plugins: readonly string[]
  /** Undefined: the node makes no backups. Without an age, it has none yet. */
  readonly backup?:
    | { readonly ageSeconds: number | undefined; readonly hasFailed: boolean; readonly isStale?: boolean }
    | undefined
}

export interface Member {
  readonly node: string
  readonly role: string
  readonly behindEntries?: number | undefined
  readonly behindMs?: number | undefined
}

/** What a context and a replication group have in common. */
export interface Replicated {
  readonly name: string
  readonly roles: readonly Member[]
  readonly changePending: boolean
  /** Milliseconds since the epoch. */
  readonly pendingSince: number
  readonly waitsFor?: string | undefined
}

export interface Group extends Replicated {
  readonly contexts: readonly string[]
}

export interface ContextState extends Replicated {
  readonly replicationGroup: string
  readonly dcbContext?: true
  readonly leader: string | null
  readonly metaData: Readonly<Record<string, string>>
  readonly store: Store | undefined
  /** Undefined: it has none, or the user may not see them. */
  readonly transformations?: Transformations | undefined
  readonly mayReadEvents: boolean
  /** The user may control processors, and ask clients to reconnect. */
  readonly maySteer: boolean
}

export interface Transformations {
  readonly newest: readonly TransformationRow[]
  readonly work: readonly TransformationWork[]
}

/** How far one node is with the transformations of a context. */
export interface TransformationWork extends Omit<TransformationSummary, 'context' | 'newest'> {
  readonly node: string
}

export interface Store {
  readonly context: string
  readonly firstToken: number
  readonly lastToken: number
  readonly bytes: number
  readonly eventsPerSecond: number
}

/** Where an instance belongs. */
export interface Place {
  readonly application: string
  readonly context: string
  readonly node: string
}

/** The instances of one application in one context on one node, with the commands and queries that they send and handle. */
export interface Connection extends Place {
  readonly instances: number
  readonly sentPerSecond: number
  readonly handledPerSecond: number
  readonly errorsPerSecond: number
}

export interface Client extends Place {
  readonly id: string
  readonly version: string
  readonly tags: Readonly<Record<string, string>>
}

/** One command or query in all instances of one application. */
export interface Handler {
  readonly kind: 'command' | 'query'
  readonly name: string
  readonly application: string
  readonly context: string
  readonly instances: number
  /** Messages of this name that are queued in a node, because their instance takes no more at the moment. */
  readonly waiting: number | undefined
  readonly count: number
  readonly errors: number
  readonly perSecond: number
  readonly totalMs: number
  /** The highest 99th percentile between any sender and any instance. */
  readonly p99Ms: number
}

export interface Processor {
  readonly name: string
  readonly context: string
  readonly tokenStoreIdentifier: string
  readonly applications: readonly string[]
  readonly mode: string
  readonly isStreaming: boolean
  readonly isInError: boolean
  /** The cluster keeps its segments spread over its instances. */
  readonly isKeptBalanced: boolean
  readonly warnings: readonly ProcessorWarning[]
  readonly freeThreadInstances: readonly string[]
  readonly canPause: boolean
  readonly canPlay: boolean
  readonly canSplit: boolean
  readonly canMerge: boolean
  readonly segments: readonly Segment[]
  /** Of the slowest segment. */
  readonly behindEvents: number | undefined
  /** Age of the first event that the slowest segment has not handled. */
  readonly behindMs: number | undefined
}

export interface Segment {
  readonly segmentId: number
  readonly clientId: string
  readonly onePartOf: number
  readonly tokenPosition: number
  readonly replaying: boolean
  readonly errorState: string
  readonly behindEvents: number | undefined
}

/** Consecutive events of a context or of an aggregate. A position is a token in a context, and a sequence number in an aggregate. */
export interface EventPage {
  readonly firstPosition: number
  readonly lastPosition: number
  /** Where the pages before and after this one begin. Absent when positions have no gaps. */
  readonly previousPage?: number
  readonly nextPage?: number
  readonly events: readonly StoredEvent[]
}

export interface StoredEvent {
  readonly position: number
  readonly id: string
  readonly aggregate: string
  readonly aggregateType: string
  readonly sequence: number
  readonly timestampMs: number
  readonly type: string
  readonly revision: string
  /** In a DCB context: the tags that the event has now, each as `key=value`. */
  readonly tags: readonly string[]
  readonly metaData: readonly (readonly [key: string, value: string])[]
  /** Size of the whole payload. `payloadBase64` may hold only its beginning. */
  readonly payloadBytes: number
  readonly payloadBase64: string
}
