import { token } from '../kernel/index.js'

/** Raft's persistent state of one group. A group of one node keeps term 1, vote 0. */
export interface HardState {
  readonly term: number
  readonly vote: number
  readonly commit: number
}

export interface LogEntry {
  readonly index: number
  readonly term: number
  /** Raft's entry kind: 0 normal, 1 and 2 configuration changes. */
  readonly kind: number
  readonly data: Buffer
}

/** A group's part of one batch; atomic. Entries follow each other without a gap. */
export interface GroupAppend {
  readonly group: number
  /** Entries replace all that the log holds from the first one's index on (Raft §5.3). May be empty: hard state only. */
  readonly entries: readonly LogEntry[]
  /** Always the whole hard state: without it a restarted node could forget its vote, or which entries are committed. */
  readonly hardState: HardState
}

/** The last entry that a group's log no longer needs, because a checkpoint contains its effect. */
export interface LogCheckpoint {
  readonly index: number
  readonly term: number
}

export interface RecoveredGroup {
  readonly group: number
  readonly hardState: HardState
  /** First index that is still stored (checkpoint index + 1 when empty), and last index. */
  readonly firstIndex: number
  readonly lastIndex: number
  /** Message for the operator when the group's log is damaged above its checkpoint. Such a group must refuse to work. */
  readonly damage?: string
}

/**
 * The log of all replication groups of a node. A batch costs one gathered write and one sync, whatever the number of groups. Group numbers
 * are unsigned 32-bit, never reused.
 */
export interface LogStorage {
  /**
   * A number up to 2^32 - 1 that was drawn when the log was created. It tells this log from an empty one in its place. Known after `open`.
   * Absent or 0 when no other node relies on what the log holds.
   */
  readonly identity?: number
  /** True when nothing was ever written to the log before it was opened. */
  readonly isNew?: boolean
  /**
   * Reads the stored log. `checkpoints` says for each group which entries are no longer needed: damage that affects only those is just
   * logged. A torn write at the end is cut. Damage followed by valid records sets `damage` of the affected groups.
   */
  open(checkpoints: ReadonlyMap<number, LogCheckpoint>): Promise<readonly RecoveredGroup[]>
  /**
   * Resolves when the batch is synced. Batches resolve in the order of the calls, and batches that wait are joined into one write. Rejects
   * with `StorageFullError` when the disk is full; nothing of the batch is kept then.
   */
  append(batch: readonly GroupAppend[]): Promise<void>
  /**
   * The error for new work while the disk is full. Work that has already begun is still appended as long as possible, so that its outcome
   * is known. Each call also makes the storage check for free space again.
   */
  refusal?(): StorageFullError | undefined
  /** Entries from..to (inclusive), at least one if there is any, otherwise at most `bytesMax` of data. */
  entries(group: number, from: number, to: number, bytesMax: number): Promise<readonly LogEntry[]>
  /** Term of an entry from the checkpoint's index up; undefined when not in the log. Synchronous: term runs are in memory. */
  term(group: number, index: number): number | undefined
  firstIndex(group: number): number
  lastIndex(group: number): number
  hardState(group: number): HardState | undefined
  /** Frees entries up to the checkpoint; files without any needed record are recycled. */
  dropPrefix(group: number, checkpoint: LogCheckpoint): void
  /**
   * Makes sure that the bytes of dropped entries and of removed groups leave the disk. With `group`, also those of all entries that this
   * group has so far, once they are dropped. The returned function tells whether they have left, and must be polled. Other groups do not
   * delay it. A restart forgets the request. Absent when dropped entries leave nothing behind.
   */
  beginErasure?(group?: number): Promise<() => Promise<boolean>>
  /** Forgets a group. Entries that are still appended for it are not written. */
  removeGroup(group: number): void
  /** Accepts entries for a removed group again: this node joins the group once more, with an empty log. */
  beginGroup(group: number): Promise<void>
  readonly stats: LogStorageStats
  close(): Promise<void>
}

export interface LogStorageStats {
  /** Bytes of the records that are still needed. */
  readonly liveBytes: number
  readonly batches: number
  readonly syncs: number
  /** The syncs among them that ran in the event loop, and blocked it for a moment. */
  readonly syncsInLoop?: number
  readonly writtenBytes: number
  readonly queuedBytes: number
  /** Size of the files that hold records, needed or not. */
  readonly fileBytes?: number
  /** Bytes of needed entries that were written again, so that their old files could be retired. Part of `writtenBytes`. */
  readonly carriedBytes?: number
}

/** The disk is full, or nearly: nothing was written, and the caller may try again when there is free space. */
export class StorageFullError extends Error {
  override readonly name = 'StorageFullError'
}

/** The operating system has refused a file operation, and not for lack of space. After a write or an fsync, the content of the file is unknown. */
export class StorageIoError extends Error {
  override readonly name = 'StorageIoError'
}

/** `open` has failed because the file does not exist (ENOENT). */
export class FileNotFoundError extends StorageIoError {}

/** More data waits than the limit allows: nothing was written, and the caller may try again. */
export class StorageBusyError extends Error {
  override readonly name = 'StorageBusyError'
}

/** Data on disk contradicts its own checksums or order. The message says which file, where, and what to do. */
export class StorageDamagedError extends Error {
  override readonly name = 'StorageDamagedError'
}

/** A state from the leader lacks something that this replica has applied. The replica stops, and keeps its own state. */
export class ForkedStateError extends Error {
  override readonly name = 'ForkedStateError'
}

export const LogStorage = token<LogStorage>('storage/LogStorage@1')
