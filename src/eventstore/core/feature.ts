import type { CommittedEntry } from '../../consensus/index.js'
import type { RecordLocation, TransactionRecord } from '../../storage/index.js'
import type { Checkpointer } from './checkpoint/checkpointer.js'
import type { ContextCheckpoint, ContextState } from './context-state.js'
import type { ContextStore } from './context-store.js'
import type { EntryHeader } from './entry.js'
import type { RepairSources } from './integrity/replica-files.js'
import type { StateOverlay } from './state/state-overlay.js'
import type { ContextTransfer } from './transfer/context-transfer.js'
import type { SegmentPlace } from './transfer/segment-install.js'

/**
 * One feature of the event store. Every context has every part (`../assemble.ts`). `Saved` is a small JSON value that checkpoints and
 * transfers carry under the name of the part.
 */
export interface Feature<State extends FeatureState<Saved>, Calls, Saved = undefined> {
  /** First bytes of its log entries. No other part may use them. */
  readonly entryKinds: Readonly<Record<string, number>>
  /** First bytes of its keys in `ContextState.overlay`. Checkpoints store these keys, transfers send them, and a removal deletes them. */
  readonly keyKinds?: Readonly<Record<string, number>>
  /** The newest version of the rules of `apply` that its entries need; absent: 1. */
  readonly featureVersion?: number
  /** Stands in for the saved value in a new context, and in a checkpoint from before the part existed. */
  readonly initial?: Saved
  /** Opens its state at a checkpoint: at the start, and after a transfer. The events and the parts before it in the list are open. */
  open(context: ContextState, saved: Saved): State | Promise<State>
  /** Creates the operations of clients. They outlive transfers, so they must not keep `store.state`. */
  serve(store: ContextStore): Calls
  /** Begins the work that only the leader does. After a transfer it is stopped and begun again. */
  lead?(store: ContextStore): LeaderWork
  /** For a part whose entries store events and change something else too. Undefined when it has nothing to recover. */
  recover?(lost: LostEntries, saved: Saved): Promise<FeatureRecovery<Saved> | undefined>
  /** Deletes its own files in the directory of a context that is removed. */
  removeFiles?(place: SegmentPlace): Promise<void>
}

/** The replicated state of a part. It gets only entries of its own kinds. */
export interface FeatureState<Saved = undefined> {
  /** Loads what `apply` will read; undefined when all of it is in memory. */
  prepare(header: EntryHeader, data: Buffer): Promise<void> | undefined
  /** Depends only on applied state and the entry. Returns the answer for the proposer, also a refusal: a throw stops the group. */
  apply(header: EntryHeader, entry: CommittedEntry): unknown
  /** Called within `apply` for each transaction that any part stores. */
  eventsStored?(record: TransactionRecord, at: RecordLocation): void
  /** Its value for a checkpoint that is taken now, between two entries. */
  save?(): Saved
  /** This checkpoint is durable: files that only earlier states need may be deleted. */
  checkpointed?(checkpoint: ContextCheckpoint): void
  /** The context runs, and takes part in checkpoints. Work that every member does on its own disk may begin; `close` ends it. */
  beginWork?(services: MemberServices): void
  /** Called before the event files are closed. */
  close?(): Promise<void>
}

export interface MemberServices {
  readonly store: ContextStore
  readonly checkpointer: Checkpointer
  readonly transfer: ContextTransfer
  /** True while a backup or a transfer of any context uses files and keys of this node. */
  readonly isCopying: () => boolean
  /** Where a corrupt or outdated segment can be rebuilt from. */
  readonly repairSources: () => Promise<RepairSources>
}

export interface LeaderWork {
  stop(): void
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

export interface FeatureRecovery<Saved> {
  /** Gets the lost transactions in order. Returns the entry that stored one, if it was an entry of this part. */
  claim(record: TransactionRecord): { readonly kind: number; readonly body: Buffer } | undefined
  /** Called when the claimed entries will not be applied again: makes their other changes, and returns the value to save. */
  finish(): Promise<Saved>
}
