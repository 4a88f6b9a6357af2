import type { CommittedEntry } from '../../consensus/index.js'
import type { BeforeRead, EventSegments, RecordLocation, TransactionRecord } from '../../storage/index.js'
import type { AppendLimits } from './append/append-limits.js'
import type { TransactionScan } from './append/transaction-scan.js'
import type { Checkpointer } from './checkpoint/checkpointer.js'
import type { ContextStats } from './context-stats.js'
import type { EntryHeader } from './entry.js'
import type { ContextOptions } from './event-store-options.js'
import type { AggregateIndex } from './index/aggregate-index.js'
import type { RepairSources } from './integrity/replica-files.js'
import type { SegmentManifest } from './integrity/segment-manifest.js'
import type { Caller, Pace } from './read/pace.js'
import type { EventReader } from './read/readers-ahead.js'
import type { LiveState } from './state/replaceable-state.js'
import type { StateOverlay } from './state/state-overlay.js'
import type { ContextCheckpoint, SegmentPlace } from './state-schema.js'

/**
 * One feature of the event store (ADR 11). Every context has every feature that `assemble.ts` lists, as two objects: a `State`, which is
 * replicated and which a state transfer replaces, and an `Api`, which lives as long as the context is open.
 *
 * `Saved` is a small JSON value that checkpoints and transfers carry. `StateNeeds` and `ApiNeeds` declare what the two objects use of the
 * states and the APIs of other features, and their `options`; see `wire`.
 */
export interface Feature<
  State = FeatureState<unknown>,
  Api = unknown,
  Saved = unknown,
  StateNeeds = unknown,
  ApiNeeds = unknown
> {
  /** The field of checkpoints and manifests that holds its saved value. It must never change. */
  readonly name: string
  /** First bytes of its log entries. No other feature may use them. */
  readonly entryKinds: Readonly<Record<string, number>>
  /** First bytes of its keys in `StateCore.overlay`. Checkpoints store these keys, transfers send them, and a removal deletes them. */
  readonly keyKinds?: Readonly<Record<string, number>>
  /** Those of `keyKinds` whose values contain events. Erasing the old content of events compacts them. */
  readonly eventKeyKinds?: readonly number[]
  /** The newest feature version that its entries need. Default: 1. */
  readonly featureVersion?: number
  /** The oldest format of a transfer manifest that may carry its saved value. Releases that only know older formats reject the state. */
  readonly manifestFormat?: number
  /** Stands in for the saved value in a new context, and in a checkpoint from before the feature existed. */
  readonly initial?: Saved
  /** Opens its state at a checkpoint: at startup, and after a transfer. Until this returns, `needs` has only the earlier features. */
  open(context: StateCore, saved: Saved, needs: StateNeeds): State | Promise<State>
  /** Creates its public API, which callers get from `ContextStore.feature`. Until this returns, `needs` has only the earlier features. */
  serve(store: StoreCore, state: LiveState<State>, needs: ApiNeeds): Api
  /** Starts the work that only the leader does. After a transfer, it is stopped and started again with the new state. */
  lead?(running: { readonly store: StoreCore; readonly state: State; readonly api: Api }): LeaderWork
  /** Deletes its own files in the directory of a context. It must be able to rebuild them from the event files. */
  removeFiles?(place: SegmentPlace): Promise<void>
  /** For a feature that deletes events: returns the token before which they are deleted. */
  firstToken?(saved: Saved): number
  /** For a feature that deletes events: returns its value for a context whose state is lost, and whose event files start at this token. */
  recoverDeleted?(firstToken: number): Saved
  /** For a feature whose entries store events and change something else too. Resolves with undefined if it has nothing to recover. */
  recover?(lost: LostEntries, saved: Saved): Promise<FeatureRecovery<Saved> | undefined>
  /** Returns an entry that only stores this transaction. Recovery needs one such feature, for the transactions that none claims. */
  restoreTransaction?(record: TransactionRecord): RestoredEntry
}

/** Infers the type parameters of a feature from its `open` and `serve`. */
export function defineFeature<State extends FeatureState<Saved>, Api, Saved, StateNeeds, ApiNeeds>(
  feature: Feature<State, Api, Saved, StateNeeds, ApiNeeds>
): Feature<State, Api, Saved, StateNeeds, ApiNeeds> {
  return feature
}

/** The replicated state of a feature. It receives only entries of its own kinds. The core calls each hook in the order of the features. */
export interface FeatureState<Saved = undefined> {
  /** Loads what `apply` will read. Returns undefined if all of it is in memory. */
  prepare(header: EntryHeader, data: Buffer): Promise<void> | undefined
  /** Depends only on applied state and the entry. Returns the result for the proposer, even an error: a throw stops the group. */
  apply(header: EntryHeader, entry: CommittedEntry): unknown
  /** Returns its value for a checkpoint that is taken now, between two entries. */
  save?(): Saved
  /** Called within `apply` for each transaction that any feature stores. */
  eventsStored?(record: TransactionRecord, at: RecordLocation): void
  /** Called within `apply` when the first token has advanced. */
  eventsDeleted?(): void
  /** Called before placeholders replace lost events at or after this token. Resolves when all that was derived from them is discarded. */
  eventsLost?(fromToken: number): Promise<void>
  /** Called when `options.dcb` has become true, and possibly again later. */
  contextConverted?(): Promise<void>
  /** Called when a checkpoint is durable: files that only earlier states need may be deleted. */
  checkpointed?(checkpoint: ContextCheckpoint): void
  /** Reads its own files for a scrub, and repairs them. */
  verifyFiles?(throttle: BeforeRead): Promise<void>
  /** For a feature that changes events: whether it still has to replace segment files of this replica. */
  readonly isRewritingSegments?: boolean
  /** For a feature that changes events: returns the first token whose timestamp it may have raised to `instantMs` or later, if any. */
  firstPostdated?(instantMs: number): number | undefined
  /** Called when the context runs and takes part in checkpoints. Starts the work that every member does on its own disk. */
  beginWork?(services: MemberServices): void
  /** Stops its work. Called before the event files are closed. */
  close?(): Promise<void>
}

/** What the core offers to the state of a feature. Each class picks the members that it uses. */
export interface StateCore {
  readonly options: ContextOptions
  readonly segments: EventSegments
  readonly manifest: SegmentManifest
  readonly index: AggregateIndex
  readonly overlay: StateOverlay
  readonly keySpace: number
  /** The feature version that the group has adopted, as of the entry being applied. */
  readonly featureVersion: number
  /** Assigns tokens to the events, and stores them. Call this at most once per entry, within `apply`. */
  storeEvents(entry: CommittedEntry, transaction: Transaction): AppendResult
  /** Seals the active segment, which must have events. */
  sealSegment(): void
  /** Deletes the events before this token. Call this within `apply`, and report the token in `Feature.firstToken`. */
  deleteEventsBefore(token: number): void
  /** Finds the first event whose timestamp is at least `instantMs`: the next token if all are older, −1 if there never was an event. */
  tokenAt(instantMs: number): Promise<number>
}

/** What the core offers to the API of a feature. Each class picks the members that it uses. */
export interface StoreCore {
  readonly name: string
  readonly options: ContextOptions
  readonly limits: AppendLimits
  readonly stats: ContextStats
  /** The feature version that the group has adopted, as far as this node has applied its log. */
  readonly featureVersion: number
  /** Aborted when all streams must end, because the node stops or the context is removed. */
  readonly streamsEnded: AbortSignal
  /** Returns the header for an entry that is proposed now. */
  header(kind: number): EntryHeader
  /** Resolves with the result of `apply`, when the entry is durable and applied on this node. A full disk fails with AXONIQ-9100. */
  propose(entry: Buffer): Promise<unknown>
  /** Waits up to 5 s until the group has adopted a feature version, and otherwise rejects with AXONIQ-2311. `subject` starts the message. */
  requireFeatureVersion(version: number, subject: string): Promise<void>
  /**
   * The read barrier: resolves when this node has applied everything that any node confirmed before the call, which makes the next read
   * linearizable. A backup node without a leader reads from its own replica.
   */
  caughtUp(): Promise<void> | undefined
  firstToken(): number
  /** Returns the last token that this node has applied; −1 for an empty store. */
  lastToken(): number
  /** EventStore.GetLastToken: `lastToken` after a read barrier. */
  currentLastToken(): Promise<number>
  /** EventStore.GetTokenAt: `StateCore.tokenAt` after a read barrier. */
  tokenAt(instantMs: number): Promise<number>
  /** Returns the pace for one long search, which shares its time with the other searches of the context. */
  pace(caller: Caller): Pace
  /** Lists an open stream among the readers of the context, until the returned function is called. */
  addReader(reader: EventReader, fromToken: number): () => void
}

/** What the state of a feature needs for the work that every member does on its own disk. */
export interface MemberServices {
  readonly store: StoreCore
  readonly checkpointer: Checkpointer
  /** Removes what earlier transfers have left: the data of an interrupted one, and the keys of a replaced state. */
  readonly discardReceived: () => Promise<void>
  /** Returns whether a backup or a transfer of any context is using files and keys of this node. */
  readonly isCopying: () => boolean
  /** Returns the sources from which a corrupt or outdated segment can be rebuilt. */
  readonly repairSources: () => Promise<RepairSources>
}

export interface LeaderWork {
  stop(): void
}

/** Events that are stored together. */
export interface Transaction {
  readonly storedAtMs: number
  readonly frames: Buffer
  readonly scan: TransactionScan
}

export interface AppendResult {
  readonly firstToken: number
  readonly count: number
}

/** What is left when the log has lost entries whose events are still in the event files (docs/recovery.md). */
export interface LostEntries {
  readonly keySpace: number
  /** The keys at the checkpoint. Changes are stored only after `FeatureRecovery.finish`. */
  readonly overlay: StateOverlay
  /** The entries after the checkpoint that the log still has. */
  readonly remaining: () => AsyncIterable<CommittedEntry>
  /** When the newest lost transaction was stored. */
  readonly newestAtMs: number
}

/** A log entry without its header, rebuilt from the transaction that it stored. */
export interface RestoredEntry {
  readonly kind: number
  readonly body: Buffer
}

export interface FeatureRecovery<Saved> {
  /** Receives the lost transactions in order. Returns the entry that stored one, if it was an entry of this feature. */
  claim(record: TransactionRecord): RestoredEntry | undefined
  /** Called when the claimed entries will not be applied again: makes their other changes, and returns the value to save. */
  finish(): Promise<Saved>
}
