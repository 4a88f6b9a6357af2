import type { CommittedEntry, GroupPosition, OpenedGroup, StateMachine } from '../../consensus/index.js'
import { token } from '../../kernel/index.js'

/** The log at the start of the node, before any group runs. The event store compares its own files with it. */
export interface RecoveredLog {
  /** A number that identifies this log; 0 when it has none. */
  readonly identity: number
  /** Nothing was ever written to it. */
  readonly isNew: boolean
  lastIndex(group: number): number
  lastTerm(group: number): number
  /** Entries `from` to `to` that are meant for the state machine, without those that only Raft uses. */
  entries(group: number, from: number, to: number): AsyncIterable<CommittedEntry>
  /**
   * True when this node is the only member of the group, whose state is at `position`. Then no other node relies on entries that the log
   * has lost.
   */
  isSingleMember(position: GroupPosition): boolean
  /** Lets a group have a log again if one with its number was removed. `Sequencer.start` does this too. */
  reuse?(group: number): Promise<void>
  /** Stores durably that the entries up to this one, which the log has, are committed. */
  markCommitted(group: number, index: number): Promise<void>
  /** Appends entries that the log has lost, and marks them as committed. Indexes that `entries` leaves out get empty entries. */
  restore(group: number, entries: readonly CommittedEntry[]): Promise<void>
}

/** Orders proposals and gives the committed entries to the state machines. `src/consensus` implements it with Raft. */
export interface Sequencer {
  /** Opens the log. `checkpoints` gives, by group, the last log position that the state already contains. */
  open(checkpoints: ReadonlyMap<number, GroupPosition>): Promise<readonly OpenedGroup[]>
  /** Available once the log is open. Absent when the log cannot be older or newer than the state. */
  readonly recoveredLog?: RecoveredLog
  /** Applies the log entries after `applied`, then accepts proposals. */
  start(group: number, machine: StateMachine, applied: GroupPosition): Promise<void>
  /** Resolves with the result of `apply`. Rejects when the entry was certainly not stored, or when its outcome stays unknown. */
  propose(group: number, data: Buffer): Promise<unknown>
  /** Stops a group for good. Its log stays readable until `remove`. */
  halt?(group: number): void
  /** Stops a group and deletes its log. */
  remove(group: number): void
  /** The checkpoint is durable: entries up to it are not needed any more. */
  checkpointed(group: number, position: GroupPosition): void
  /** See `LogStorage.beginErasure`. */
  beginErasure?(group?: number): Promise<() => Promise<boolean>> | undefined
  applied(group: number): GroupPosition
  /** True while the first entries of a new group count as applied, and are not on disk yet. */
  isBootstrapPending?(group: number): boolean
  /**
   * Resolves when this node has applied everything that any node confirmed before the call. Rejects, on every role, unless a quorum has
   * confirmed the read index. Absent where there are no other nodes.
   */
  readBarrier?(group: number): Promise<void>
  /** Name of the node that leads the group, as far as this node knows. */
  leaderOf?(group: number): string | undefined
  /** True on a backup node that has had no leader for as long as a read waits for one. It then answers reads from its own copy. */
  isLeaderlessBackup?(group: number): boolean
  /** Bytes of log that a restart would have to read again. */
  readonly replayBytes: number
  /** Finishes running operations and closes the log. */
  close(): Promise<void>
}

export const Sequencer = token<Sequencer>('eventstore/Sequencer@1')
