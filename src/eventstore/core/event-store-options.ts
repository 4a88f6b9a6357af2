import type { GroupPosition, Membership } from '../../consensus/index.js'
import type { Clock, Logger } from '../../kernel/index.js'
import type { FileSystem, KeyValueStore, OffloadedReader, ReadCache } from '../../storage/index.js'
import type { AppendLimits } from './append/append-limits.js'
import type { IndexMemory, IndexMemoryOptions } from './index/index-memory.js'
import type { Sequencer } from './ports.js'
import type { TrackerOptions } from './read/event-tracker.js'
import type { TailNotifier } from './read/tail-notifier.js'
import type { StateSchema } from './state-schema.js'

/** The options of the event store's core. `assemble.ts` adds those of the features. */
export interface CoreOptions {
  /** axoniq.axonserver.event.storage */
  readonly directory: string
  /** axoniq.axonserver.event.events-suffix */
  readonly suffix: string
  readonly segmentBytesMax: number
  readonly tailBytesMax: number
  /** Size of a segment part. Only tests set it, because they have less data. It must not change for existing data of a context. */
  readonly extentBytes?: number
  readonly readCacheBytesMax: number
  readonly index?: IndexMemoryOptions
  readonly unwrittenBytesMax: number
  readonly limits: AppendLimits
  readonly tracker: TrackerOptions
  /** axoniq.axonserver.metrics-interval */
  readonly metricsWindowMs?: number
  readonly checkpointIntervalMs: number
  readonly replayBytesMax: number
  readonly freeBytesMin: number
  /** Checked for free space, like `directory`. */
  readonly otherDirectories: OtherDirectories
  /** Absolute paths of files and directories that the server uses for other things, or may use later. */
  readonly usedPaths?: readonly string[]
  /** myelin.event.take-over-unknown */
  readonly takeOverUnknown?: boolean
  readonly scrub?: ScrubOptions
  /** How long a read waits for the repair of corrupt events: myelin.event.secondary-timeout */
  readonly repairWaitMs?: number
}

export interface ScrubOptions {
  /** myelin.scrub.interval: the time that a background pass aims to take. */
  readonly intervalMs: number
  /** myelin.scrub.rate-max; also the rate of a pass that an operator has asked for. */
  readonly bytesPerSecondMax: number
}

export interface OtherDirectories {
  readonly state?: string
  readonly journal?: string
}

export interface EventStorePorts {
  readonly fs: FileSystem
  readonly store: KeyValueStore
  readonly sequencer: Sequencer
  readonly clock: Clock
  readonly log: Logger
  readonly randomId: () => string
  /** Called after an error of the state store. The process must end. */
  readonly onFatal: (error: unknown) => void
}

/** The ports as the core passes them around. */
export interface CorePorts extends EventStorePorts {
  readonly schema: StateSchema
}

/** A context as the cluster metadata defines it. `directory` is unique among all contexts that ever existed. */
export interface ContextDefinition {
  readonly name: string
  /** Id of the cluster. Without it, the directory gets no label. */
  readonly cluster?: string | undefined
  readonly contextId: number
  readonly group: number
  readonly directory: string
  /** True: its events have tags instead of aggregates (dynamic consistency boundary). */
  readonly dcb?: boolean
  /** Members of its group. Needed when this node has neither a log nor a checkpoint of the group yet. */
  readonly membership?: Membership
  /** Replaces the position of the last checkpoint, for a new member. Later events are cut off, so other members must have them. */
  readonly resumeAt?: GroupPosition
}

/** What the state and the features of one context work with. It stays the same when a state from a peer replaces the state. */
export interface ContextOptions extends CoreOptions, CorePorts, ContextDefinition {
  /** Path of the directory with the context's event files. */
  readonly directory: string
  /** Becomes true when the context is converted. `DcbCalls.isActive` says whether it already serves DCB calls. */
  dcb?: boolean
  readonly cache: ReadCache
  readonly indexMemory: IndexMemory
  readonly readOffloaded?: OffloadedReader | undefined
  readonly tail: TailNotifier
  /** Called after an I/O error that leaves the content of its event files unknown. The context stops on this node. */
  readonly onStorageFailure: (error: unknown) => void
}
