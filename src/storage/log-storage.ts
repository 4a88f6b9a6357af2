import { type DurationHistogram, token } from '../kernel/index.js'
import type { StorageFullError } from './storage-errors.js'

/** The persistent Raft state of one group. A single-node group stays at term 1 and vote 0. */
export interface HardState {
  readonly term: number
  readonly vote: number
  readonly commit: number
}

export const NO_HARD_STATE: HardState = { term: 0, vote: 0, commit: 0 }

export interface LogEntry {
  readonly index: number
  readonly term: number
  /** Raft entry type: 0 for a normal entry, 1 and 2 for configuration changes. */
  readonly kind: number
  readonly data: Buffer
}

/** One group's share of a batch, applied atomically. The entries must be contiguous. */
export interface GroupAppend {
  readonly group: number
  /** These replace all stored entries at or after the first entry's index (Raft §5.3). Empty if only the hard state changes. */
  readonly entries: readonly LogEntry[]
  /** The complete hard state. Without it, a restarted node could forget its vote or its commit index. */
  readonly hardState: HardState
}

/** Identifies the last entry that a checkpoint covers. The group's log no longer needs this entry or any earlier one. */
export interface LogCheckpoint {
  readonly index: number
  readonly term: number
}

/** The state of a group's log as recovered by `LogStorage.open`. */
export interface RecoveredGroup {
  readonly group: number
  readonly hardState: HardState
  /** Inclusive range of the stored entries. In an empty log, `firstIndex` is the checkpoint index + 1. */
  readonly firstIndex: number
  readonly lastIndex: number
  /** Message for the operator if the log is corrupt above its checkpoint. Such a group must not be started. */
  readonly corruption?: string
}

/**
 * The write-ahead log shared by all replication groups of a node. It uses group commit: a batch costs one write and one fsync, regardless
 * of the number of groups. Group numbers are unsigned 32-bit integers and are never reused.
 */
export interface LogStorage {
  /**
   * A random 32-bit number, chosen when the log was created, that distinguishes this log from an empty replacement. Available after `open`.
   * Undefined or 0 if no other node depends on the content of the log.
   */
  readonly identity?: number
  /** Whether the log had never been written to when it was opened. */
  readonly isNew?: boolean
  /**
   * Recovers the stored log and returns the state of each group. `checkpoints` specifies which entries each group no longer needs.
   * Corruption in those entries is merely logged, and a torn write at the end is discarded. If other corrupt data is followed by valid
   * records, `corruption` is set on the affected groups.
   */
  open(checkpoints: ReadonlyMap<number, LogCheckpoint>): Promise<readonly RecoveredGroup[]>
  /**
   * Appends a batch and resolves once it is fsynced. Batches resolve in call order, and queued batches are combined into one write. If the
   * disk is full, rejects with `StorageFullError` and stores nothing from the batch.
   */
  append(batch: readonly GroupAppend[]): Promise<void>
  /**
   * While the disk is full, returns the error with which callers should reject new work. Otherwise returns undefined. In-flight work is
   * still appended for as long as possible, so that its outcome is known. Each call also triggers a new check for free space.
   */
  refusal?(): StorageFullError | undefined
  /** Returns the entries from `from` to `to` (inclusive), up to `bytesMax` bytes of data. The first entry is returned even if larger. */
  entries(group: number, from: number, to: number, bytesMax: number): Promise<readonly LogEntry[]>
  /** Returns the term of an entry or of the checkpoint, or undefined for any other index. Served from memory. */
  term(group: number, index: number): number | undefined
  firstIndex(group: number): number
  lastIndex(group: number): number
  /** Returns the group's share of `LogStorageStats.liveBytes`. */
  liveBytes(group: number): number
  hardState(group: number): HardState | undefined
  /** Discards the entries up to and including the checkpoint. Files without live records are recycled. */
  dropPrefix(group: number, checkpoint: LogCheckpoint): void
  /**
   * Starts erasing dropped entries and removed groups from the disk. If `group` is given, the erasure also covers that group's current
   * entries, and waits for them to be dropped. Poll the returned function until it reports that the erasure is complete. Other groups
   * cannot delay the erasure. An erasure is not resumed after a restart. A log whose dropped entries leave no trace omits this method.
   */
  beginErasure?(group?: number): Promise<() => Promise<boolean>>
  /** Removes a group. Later appends for the group are ignored. */
  removeGroup(group: number): void
  /** Recreates a removed group with an empty log, so that this node can rejoin it. */
  recreateGroup(group: number): Promise<void>
  readonly stats: LogStorageStats
  close(): Promise<void>
}

export interface LogStorageStats {
  /** Size of the live records, which are those that are still needed. */
  readonly liveBytes: number
  readonly batches: number
  readonly syncs: number
  readonly syncDurations?: DurationHistogram
  readonly writtenBytes: number
  readonly queuedBytes: number
  /** Total size of the log files, including obsolete records. */
  readonly fileBytes?: number
  /** Size of the live entries that were rewritten so that old files could be retired. Included in `writtenBytes`. */
  readonly carriedBytes?: number
}

export const LogStorage = token<LogStorage>('storage/LogStorage@1')
