import type { CommittedEntry } from '../../consensus/index.js'
import type {
  BeforeReadHook,
  EventSegments,
  RecordLocation,
  SegmentDirectory,
  TransactionRecord
} from '../../storage/index.js'
import { ServerError } from '../../wire/index.js'
import type { AppendLimits } from './append/append-limits.js'
import type { TransactionScan } from './append/transaction-scan.js'
import type { Checkpointer } from './checkpointer.js'
import type { ContextStats } from './context-stats.js'
import type { EntryHeader } from './entry.js'
import type { ContextOptions } from './event-store-options.js'
import type { AggregateIndex } from './index/aggregate-index.js'
import type { InterceptorFence } from './interceptor-fence.js'
import type { Cancellable, TimeSlicer } from './pacing/time-slicer.js'
import type { RepairSources } from './ports.js'
import type { EventTimestamps } from './read/event-timestamps.js'
import type { EventReader } from './read/out-of-range-detector.js'
import type { LiveState } from './state/replaceable-state.js'
import type { SegmentManifest } from './state/segment-manifest.js'
import type { StateOverlay } from './state/state-overlay.js'
import type { StateCut } from './state-cut.js'
import type { ContextCheckpoint } from './state-schema.js'

/**
 * One feature of the event store (ADR 11). Every context has all the features listed in `assemble.ts`. A feature consists of two objects
 * per context. Its `State` is replicated, and a state transfer replaces it. Its `Api` lives as long as the context is open.
 *
 * `Saved` is a small JSON value that is included in checkpoints and transfers. `StateDeps` and `ApiDeps` declare the dependencies of the
 * two objects: their `options`, and the states or APIs of earlier features. See `configureFeature`.
 */
export interface Feature<
  State = FeatureState<unknown>,
  Api = unknown,
  Saved = unknown,
  StateDeps = unknown,
  ApiDeps = unknown
> {
  /** The field that holds the feature's saved value in checkpoints and transfer manifests. It must never change. */
  readonly name: string
  /** The first byte of each kind of log entry that the feature owns. No other feature may use these values. */
  readonly entryKinds: Readonly<Record<string, number>>
  /** The subset of `entryKinds` that can carry a client's events or snapshots. The core refuses those that were not intercepted. */
  readonly interceptedKinds?: readonly number[]
  /** The first byte of each kind of key that the feature stores in the overlay. The core checkpoints, transfers and removes such keys. */
  readonly keyKinds?: Readonly<Record<string, number>>
  /** The subset of `keyKinds` whose values contain events. These keys are compacted when old event content is erased. */
  readonly eventKeyKinds?: readonly number[]
  /** The highest feature version that this feature's log entries require. Defaults to 1. */
  readonly featureVersion?: number
  /** The default saved value, for a new context or a checkpoint that predates the feature. */
  readonly initial?: Saved
  /** Opens the state as of a checkpoint, at startup or after a transfer. */
  open(context: StateServices, saved: Saved, deps: StateDeps): State | Promise<State>
  /** Creates the public API that `ContextStore.feature` returns. */
  serve(store: ApiServices, state: LiveState<State>, deps: ApiDeps): Api
  /**
   * Gives a recovered copy the feature's keys, and returns its saved value. Neither may refer to anything after the cut. Describe the result
   * in docs/reference/copies.md.
   */
  cut(cut: StateCut, saved: Saved): Saved | Promise<Saved>
  /** Starts the work that only the leader does. After a transfer, the work is restarted with the new state. */
  lead?(running: { readonly store: ApiServices; readonly state: State; readonly api: Api }): LeaderTask
  /** Deletes the feature's own files from a context's directory. The feature must be able to rebuild them from the event files. */
  removeFiles?(location: SegmentDirectory): Promise<void>
  /** Returns the token before which events are deleted. Only for features that delete events. */
  firstToken?(saved: Saved): number
  /** Rebuilds the saved value after the state was lost. The event files start at `firstToken`. Only for features that delete events. */
  recoverDeleted?(firstToken: number): Saved
  /**
   * Starts recovering entries that the log has lost, or resolves with undefined if there is nothing to recover. A feature needs this only
   * if its entries have other effects besides storing events.
   */
  recover?(lost: RecoveryInput, saved: Saved): Promise<FeatureRecovery<Saved> | undefined>
  /** Builds a plain append entry for a lost transaction that no feature claims during recovery. One feature must implement this. */
  restoreTransaction?(record: TransactionRecord): RestoredEntry
}

/** Returns its argument. It exists to infer the feature's type parameters from `open` and `serve`. */
export function defineFeature<State extends FeatureState<Saved>, Api, Saved, StateDeps, ApiDeps>(
  feature: Feature<State, Api, Saved, StateDeps, ApiDeps>
): Feature<State, Api, Saved, StateDeps, ApiDeps> {
  return feature
}

/** The replicated state of a feature. It receives only the entry kinds that the feature owns. A hook reaches a feature after those it uses. */
export interface FeatureState<Saved = undefined> {
  /** Loads the data that `apply` will read. Returns undefined if it is all in memory already. */
  prepare(header: EntryHeader, data: Buffer): Promise<void> | undefined
  /** Applies an entry deterministically, and returns the proposer's result. Return errors, because throwing stops the group. */
  apply(header: EntryHeader, entry: CommittedEntry): unknown
  /** Returns the value to save in a checkpoint. Called between two entries. */
  save?(): Saved
  /** Called during `apply` for each transaction that any feature stores. */
  eventsStored?(record: TransactionRecord, at: RecordLocation): void
  /** Called during `apply` when the first token has advanced. */
  eventsDeleted?(): void
  /** Called during `apply` when stored content has been replaced or made unreadable. */
  contentErased?(): void
  /** Called before placeholders replace lost events at or after `fromToken`. Must discard all data that was derived from those events. */
  eventsLost?(fromToken: number): Promise<void>
  /** Called when `options.dcb` has become true. May be called more than once. */
  contextConverted?(): Promise<void>
  /** Called once a checkpoint is durable. The feature may then delete files that only earlier checkpoints refer to. */
  checkpointed?(checkpoint: ContextCheckpoint): void
  /** Verifies and repairs the feature's own files during a scrub. */
  verifyFiles?(throttle: BeforeReadHook): Promise<void>
  /** The size of the feature's own files, in bytes. It counts towards the storage quota. */
  readonly fileBytes?: number
  /** Lists the immutable files that index only events before `nextToken`. A backup copies them, so that a restore need not rebuild them. */
  indexFiles?(nextToken: number): IndexFile[]
  /** Whether the feature still has to rewrite segment files of this replica. Only for features that modify events. */
  readonly isRewritingSegments?: boolean
  /** Returns the first token whose timestamp may have been changed to `instantMs` or later. Only for features that modify events. */
  firstPostdated?(instantMs: number): number | undefined
  /** Starts the background work that every member does on its own disk. Called once the context is running and included in checkpoints. */
  startWork?(services: BackgroundServices): void
  /** Stops all background work. Called before the event files are closed. */
  close?(): Promise<void>
}

/** A file that a feature has derived from the events. When it opens the file, the feature checks that it matches them. */
export interface IndexFile {
  /** A subdirectory of the context's directory and a file name, separated by `/`. */
  readonly name: string
  readonly bytes: number
}

/** The services that the core provides to a feature's state. */
export interface StateServices {
  readonly options: ContextOptions
  readonly segments: EventSegments
  readonly manifest: SegmentManifest
  readonly index: AggregateIndex
  readonly overlay: StateOverlay
  readonly keySpace: number
  /** The feature version that the group has adopted, as of the entry being applied. */
  readonly featureVersion: number
  /** The plugins that must have intercepted the entry being applied. Only the plugin feature changes it. */
  fence: InterceptorFence
  /** Assigns tokens to the events and stores them. Call it during `apply`, at most once per entry. */
  storeEvents(entry: CommittedEntry, transaction: Transaction): AppendResult
  /** Prepares and applies another feature's entry that is nested in the current one. */
  prepare(data: Buffer, header: EntryHeader): Promise<void> | undefined
  apply(entry: CommittedEntry, header: EntryHeader): unknown
  /** Seals the active segment, which must not be empty. */
  sealSegment(): void
  /** Deletes the events before `token`. Call it during `apply`, and return the same token from `Feature.firstToken`. */
  deleteEventsBefore(token: number): void
  /** Calls `FeatureState.contentErased` on every feature. Call it during `apply`. */
  announceErasure(): void
  /**
   * Returns the token of the first event whose timestamp is at least `instantMs`, the next token if all events are older, or -1 if the
   * context has never had an event.
   */
  tokenAt(instantMs: number): Promise<number>
}

/**
 * How the storage quota treats an entry (ADR 36). A `limited` entry is rejected at the quota. An entry with `headroom` may exceed the quota
 * slightly, because erasing data needs space at first. An `exempt` entry is never rejected, so repeating it must not use ever more space.
 */
export type QuotaRule = 'limited' | 'headroom' | 'exempt'

/** Replaces `ApiServices.propose` for an append, so that another feature can nest the entry in one of its own. */
export type Propose = (entry: Buffer) => Promise<unknown>

/** The services that the core provides to a feature's API. */
export interface ApiServices {
  readonly name: string
  readonly options: ContextOptions
  readonly limits: AppendLimits
  readonly stats: ContextStats
  readonly timestamps: EventTimestamps
  /** The feature version that the group has adopted, as of the last entry that this node has applied. */
  readonly featureVersion: number
  /** Aborted when all streams must end, because the node is stopping or the context is being removed. */
  readonly streamsEnded: AbortSignal
  /** The `InterceptorFence` as of the last entry that this node has applied. */
  readonly fence: InterceptorFence
  /**
   * Returns the header for a new entry, stamped with the current time. For one of the `interceptedKinds`, `interceptedBy` is the key of the
   * plugins that intercepted its content, and this throws AXONIQ-1400 if the context now has others.
   */
  header(kind: number, interceptedBy?: string): EntryHeader
  /**
   * Proposes an entry, and resolves with the result of `apply` once the entry is durable and this node has applied it. Rejects with
   * AXONIQ-9100 if the disk is full, and with AXONIQ-1900 if the storage quota forbids the entry. `rule` defaults to `limited`.
   * Rejects with AXONIQ-1400, having stored nothing, if the context's plugins changed before the entry was applied. Any error but
   * AXONIQ-10003 means that nothing was stored.
   */
  propose(entry: Buffer, rule?: QuotaRule): Promise<unknown>
  /** Waits up to 5 s for the group to adopt a feature version, then rejects with AXONIQ-2311. The error message starts with `subject`. */
  requireFeatureVersion(version: number, subject: string): Promise<void>
  /**
   * A new context has feature version 1 until all its members have reported theirs. Waits for that, for up to 5 s from the first call, and
   * never rejects. For writes that an older version accepts too, but records less about.
   */
  awaitFirstFeatureVersion(): Promise<void>
  /**
   * The read barrier. Resolves once this node has applied every write that was acknowledged, by any node, before the call. The next read is
   * then linearizable. A backup node without a leader skips the barrier and reads from its own replica.
   */
  caughtUp(): Promise<void> | undefined
  firstToken(): number
  /** Returns the last token that this node has applied, or -1 if the store is empty. */
  lastToken(): number
  /** Returns `lastToken` after a read barrier (EventStore.GetLastToken). */
  currentLastToken(): Promise<number>
  /** Returns `StateServices.tokenAt` after a read barrier (EventStore.GetTokenAt). */
  tokenAt(instantMs: number): Promise<number>
  /** Creates a time slicer for one long search. All searches of a context share CPU time through their slicers. */
  createTimeSlicer(caller: Cancellable): TimeSlicer
  /** Like `createTimeSlicer`, for a search that decides about an append. It calls `requireReadable` for each event that it has to read. */
  createWriteSlicer(caller: Cancellable): TimeSlicer
  /**
   * Rejects with AXONIQ-7000 if the event is offloaded and no node can supply it right now. A write calls this before it reads an event.
   * The read itself would wait for a SECONDARY for longer than a client waits for a write, which would then have an unknown outcome.
   */
  requireReadable(token: number): Promise<void>
  /** Whether `requireReadable` has failed for a search of `createWriteSlicer` within the last minute. */
  readonly hasRefusedAppends: boolean
  /** Counts the calls of `invalidateReads`. Events must not be sent if it has changed since they were read. */
  readonly contentGeneration: number
  /**
   * Call this when stored content has been replaced or made unreadable. The reads in progress start again from where they are. Resolves
   * once no queue holds what this replica has served before, and never rejects.
   */
  invalidateReads(): Promise<void> | undefined
  /** Ends every open stream, and rejects all calls with AXONIQ-6000, until the replica is reopened under its context's next name. */
  giveUpName(): void
  /** Registers an open stream as a reader of the context. Call the returned function to unregister it. */
  addReader(reader: EventReader, fromToken: number): () => void
}

/** The services that the core provides for a feature's background work (see `FeatureState.startWork`). */
export interface BackgroundServices {
  readonly store: ApiServices
  readonly checkpointer: Checkpointer
  /** Removes what earlier transfers left behind: staged data, and the keys of a replaced state. */
  readonly discardReceived: () => Promise<void>
  /** Returns whether this node's quarantine holds, or may hold, events of the context. */
  readonly hasQuarantinedFiles: () => Promise<boolean>
  /** Returns whether a backup or a transfer of any context is using this node's files and keys. */
  readonly isCopying: () => boolean
  /** Resolves once the repairs that this node has started, in any context, have ended. */
  readonly repairsEnded: () => Promise<void>
  /** Returns the sources from which a corrupt or outdated segment can be rebuilt. */
  readonly repairSources: () => Promise<RepairSources>
}

/** A handle to work that a feature does only on the leader. */
export interface LeaderTask {
  stop(): void
}

/** Events that are stored atomically. */
export interface Transaction {
  readonly storedAtMs: number
  readonly frames: Buffer
  readonly scan: TransactionScan
}

/** The tokens that were assigned to a transaction: `count` consecutive tokens, starting at `firstToken`. */
export interface AppendResult {
  readonly firstToken: number
  readonly count: number
}

/** The input for recovering lost log entries from the events that they left in the event files (docs/reference/start-up-checks.md). */
export interface RecoveryInput {
  readonly options: Pick<ContextOptions, 'name'>
  readonly keySpace: number
  /** The keys as of the checkpoint. Changes are persisted only after `FeatureRecovery.finish`. */
  readonly overlay: StateOverlay
  /** Iterates over the entries after the checkpoint that are still in the log. */
  readonly remaining: () => AsyncIterable<CommittedEntry>
  /** The indexes of those remaining entries that have stored events. */
  readonly storing: ReadonlySet<number>
  /** The time at which the newest lost transaction was stored, in milliseconds since the epoch. */
  readonly newestAtMs: number
}

/** The kind and body of a log entry, reconstructed from the transaction that the entry stored. */
export interface RestoredEntry {
  readonly kind: number
  readonly body: Buffer
}

/** One feature's participation in the recovery of lost log entries. */
export interface FeatureRecovery<Saved> {
  /** Set if the context may have an `InterceptorFence`. The lost transactions have already passed it once. */
  readonly bypassesFence?: boolean
  /** Called for each lost transaction, in order. If one of this feature's entries stored the transaction, returns that entry. */
  claim(record: TransactionRecord): RestoredEntry | undefined
  /** Applies the other effects of the claimed entries, and returns the value to save. Called only if those entries will not be replayed. */
  finish(): Promise<Saved>
}

/** Throws `result` if it is a `ServerError`. Validation and `apply` return their errors instead of throwing them. */
export function throwIfServerError(result: unknown): void {
  if (result instanceof ServerError) throw result
}
