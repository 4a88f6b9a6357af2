import type { GroupPosition, Membership } from '../../consensus/index.js'
import { type Clock, type Logger, token } from '../../kernel/index.js'
import type {
  FileSystem,
  KeyValueStore,
  OffloadedRead,
  OffloadedReader,
  ReadResources,
  ReadWorkers
} from '../../storage/index.js'
import type { Interception } from '../../wire/index.js'
import type { AppendLimits } from './append/append-limits.js'
import type { IndexMemory, IndexMemoryOptions } from './index/index-memory.js'
import type { ContextPlugins } from './interceptor-fence.js'
import type { RepairSources, Sequencer } from './ports.js'
import type { EventTrackerOptions } from './read/event-tracker.js'
import type { TailNotifier } from './read/tail-notifier.js'
import type { ChangeLog } from './state/change-log.js'
import type { StateSchema } from './state-schema.js'

/** Options of the event store's core. `assemble.ts` adds the options of the features. */
export interface CoreOptions {
  /** Root directory of the event storage (axoniq.axonserver.event.storage). */
  readonly directory: string
  /** File name suffix of event segments (axoniq.axonserver.event.events-suffix). */
  readonly suffix: string
  readonly segmentBytesMax: number
  readonly tailBytesMax: number
  /** Extent size, in bytes. Tests lower it so that a little data fills several extents. It must not change once a context has data. */
  readonly extentBytes?: number
  readonly readCacheBytesMax: number
  /** See `ReadResourceOptions.cacheInitialBytes`. */
  readonly readCacheInitialBytes?: number | undefined
  readonly index?: IndexMemoryOptions
  /** The apply loop waits for the disk when more than this many applied bytes have not been written yet. */
  readonly unwrittenBytesMax: number
  readonly limits: AppendLimits
  readonly tracker: EventTrackerOptions
  /** Length of the window for latency metrics (axoniq.axonserver.metrics-interval). */
  readonly metricsWindowMs?: number
  readonly checkpointIntervalMs: number
  readonly replayBytesMax: number
  readonly freeBytesMin: number
  /** Directories whose free space is monitored in addition to `directory`. */
  readonly otherDirectories: StorageDirectories
  /** Absolute paths of files and directories that the server uses, or may later use, for other purposes. */
  readonly usedPaths?: readonly string[]
  /** Whether to adopt event files that are unknown to both the state store and the journal (myelin.event.take-over-unknown). */
  readonly takeOverUnknown?: boolean
  readonly scrub?: ScrubOptions
  /** How long a read waits for corrupt events to be repaired (myelin.event.secondary-timeout). */
  readonly repairWaitMs?: number
}

export interface ScrubOptions {
  /** Target duration of one background pass (myelin.scrub.interval). */
  readonly intervalMs: number
  /** Maximum read rate (myelin.scrub.rate-max). A pass that an operator requests runs at this rate. */
  readonly bytesPerSecondMax: number
}

/** How long a context keeps a receipt, and how many it keeps (the context properties receipts.window and receipts.max). */
export interface ReceiptLimits {
  readonly windowMs: number
  readonly countMax: number
}

/** The directories of the state store and the journal. */
export interface StorageDirectories {
  readonly state?: string
  readonly journal?: string
}

/** A directory whose context has got another name in a switch-over. It counts as this generation of that name. Stored as JSON. */
export interface RenamedDirectory {
  /** See `ContextDefinition.directory`. */
  readonly directory: string
  readonly name: string
  readonly generation: number
}

/** What the event store needs from the cluster layer, which opens and closes its replicas. */
export interface ReplicaManager {
  /** Returns the current storage quota of a context, in bytes. */
  quotaOf(context: string): number | undefined
  receiptLimitsOf(context: string): ReceiptLimits
  renamedDirectories(): readonly RenamedDirectory[]
  /** Returns the reason why this node must not write to any context at the moment, if there is one. */
  writeSuspension(): string | undefined
  /** Returns whether this node cannot run the plugins that the context requires. */
  lacksPlugins(context: ContextDefinition): boolean
  /** Reads offloaded segments from other nodes. */
  readOffloaded(context: ContextDefinition, read: OffloadedRead): Promise<void>
  /** Returns the other members of a context as sources for one repair attempt. */
  repairSources(context: ContextRef): RepairSources
  /** Resolves once the content that a context has served so far has reached its readers' connections, or has been discarded. */
  flushReaders(context: string): Promise<void> | undefined
  /** Called during `apply`, and when a state is opened, before any later event can be read. */
  onPluginsChanged(context: ContextDefinition, plugins: ContextPlugins): void
  /** Called when `IntegrityManager.corrupt` may have changed. */
  onCorruptionChanged(): void
  /** Called when an I/O error has stopped a context. */
  onContextFailed(): void
}

export const ReplicaManager = token<ReplicaManager>('eventstore/ReplicaManager@1')

export interface EventStoreDeps {
  readonly fs: FileSystem
  readonly store: KeyValueStore
  readonly sequencer: Sequencer
  readonly clock: Clock
  readonly log: Logger
  readonly randomId: () => string
  /** A function, because the cluster layer is created with the event store. It is not called before the event store has been opened. */
  readonly getManager: () => ReplicaManager
  /** Runs the plugins of the contexts. A function, because an interceptor may use the event store. */
  readonly getInterception?: (() => Pick<Interception, 'repeat'> | undefined) | undefined
  /** The threads that read event files. Without them, the same reads run in process. */
  readonly readWorkers?: ReadWorkers | undefined
  /** Called after a state store error. The process must exit. */
  readonly onFatal: (error: unknown) => void
}

/** The external dependencies plus the state schema. The core passes this object around internally. */
export interface CoreDeps extends EventStoreDeps {
  readonly schema: StateSchema
  readonly changeLog: ChangeLog
}

/** A context as defined in the cluster metadata. `directory` is unique among all contexts that have ever existed. */
export interface ContextDefinition {
  readonly name: string
  /** The cluster id. If it is absent, the directory is not labeled. */
  readonly cluster?: string | undefined
  readonly contextId: number
  /** A random id that tells the context from one that got the same `contextId` after a rollback. Older contexts have none. */
  readonly uid?: string | undefined
  readonly group: number
  readonly directory: string
  /** Increases with each switch-over that the context takes part in. Default: 0. */
  readonly nameRevision?: number | undefined
  /** Set if the context has its name from a switch-over. `from` is the name that it had as a copy. */
  readonly switched?: { readonly from: string }
  /** Whether this is a DCB (dynamic consistency boundary) context, whose events have tags instead of aggregates. */
  readonly dcb?: boolean
  /** The members of the context's group. Required if this node has neither a log nor a checkpoint for the group yet. */
  readonly membership?: Membership
  /** For a new member, replaces the checkpoint's log position. Peers must have all later events, because they are truncated here. */
  readonly resumeAt?: GroupPosition
}

/** Identifies a context. The group distinguishes it from an earlier context with the same name. */
export type ContextRef = Pick<ContextDefinition, 'name' | 'group'>

/** The configuration and dependencies of one context's state and features. A state transfer does not change them. */
export interface ContextOptions extends CoreOptions, CoreDeps, ReadResources, ContextDefinition {
  /** Path of the directory that holds the context's event files. */
  readonly directory: string
  /** Becomes true when the context is converted to DCB. `DcbApi.isActive` reports whether the context serves DCB calls yet. */
  dcb?: boolean
  readonly indexMemory: IndexMemory
  readonly manager: ReplicaManager
  /** Its `refusal` is set while a disk of this node is nearly full. */
  readonly diskGuard: { readonly refusal: string | undefined }
  readonly readOffloaded: OffloadedReader
  readonly tail: TailNotifier
  /**
   * Called when a state received from a peer is corrupt, and after any I/O error in the context's directory. It may also be called while
   * the context is opening or closing. The context must then be closed, and may be reopened.
   */
  readonly onStorageFailure: (error: unknown) => void
}
