import type { CommittedEntry, GroupFoundInLog, GroupPosition, StateMachine } from '../../consensus/index.js'
import { token } from '../../kernel/index.js'

/** The log as found at startup, before any group runs. The event store checks its own files against it. */
export interface RecoveredLog {
  /** A number that identifies this log, or 0 if it has none. */
  readonly identity: number
  /** Whether the log has never been written to. */
  readonly isNew: boolean
  lastIndex(group: number): number
  lastTerm(group: number): number
  /** Yields the state machine entries from `from` to `to`, inclusive. Entries that only Raft uses are skipped. */
  entries(group: number, from: number, to: number): AsyncIterable<CommittedEntry>
  /** Returns whether this node is the group's only member as of `position`. If so, no peer can depend on entries lost from this log. */
  isSingleMember(position: GroupPosition): boolean
  /** Allows a new log to be created for a group id whose previous log was removed. `Sequencer.start` also does this. */
  reuse?(group: number): Promise<void>
  /** Durably records that the entries up to and including `index`, which must be in the log, are committed. */
  markCommitted(group: number, index: number): Promise<void>
  /** Appends entries that the log has lost, and marks them as committed. Gaps in `entries` are filled with empty entries. */
  restore(group: number, entries: readonly CommittedEntry[]): Promise<void>
}

/** Orders proposals and delivers committed entries to the state machines. `src/consensus` implements it with Raft. */
export interface Sequencer {
  /** Opens the log. `checkpoints` maps each group to the last log position that its state already includes. */
  open(checkpoints: ReadonlyMap<number, GroupPosition>): Promise<readonly GroupFoundInLog[]>
  /** Available once the log is open. Absent in implementations whose log is always consistent with the state. */
  readonly recoveredLog?: RecoveredLog
  /** Replays the log entries after `applied`, then starts accepting proposals. */
  start(group: number, machine: StateMachine, applied: GroupPosition): Promise<void>
  /** Proposes an entry, and resolves with the result of `apply`. Rejects if the entry was not stored, or if its outcome is unknown. */
  propose(group: number, data: Buffer): Promise<unknown>
  /** Stops a group permanently. Its log stays readable until `remove`. */
  halt?(group: number): void
  /** Stops a group and deletes its log. */
  remove(group: number): void
  /** Reports that a checkpoint is durable, so the entries up to `position` are no longer needed. */
  checkpointed(group: number, position: GroupPosition): void
  /** See `LogStorage.beginErasure`. */
  beginErasure?(group?: number): Promise<() => Promise<boolean>> | undefined
  applied(group: number): GroupPosition
  /** Returns whether a new group's bootstrap entries are reported as applied, but have not been written to disk yet. */
  isBootstrapPending?(group: number): boolean
  /**
   * Resolves once this node has applied every write that was acknowledged, by any node, before the call. Even on the leader, it rejects if
   * no quorum confirms the read index. Absent in single-node implementations.
   */
  readBarrier?(group: number): Promise<void>
  /** Returns the name of the group's leader, as far as this node knows. */
  leaderOf?(group: number): string | undefined
  /**
   * Returns whether this is a backup node that has been without a leader for longer than the read timeout. The node then serves reads from
   * its own replica.
   */
  isLeaderlessBackup?(group: number): boolean
  /** Number of log bytes that a restart would have to replay. */
  readonly replayBytes: number
  /** Waits for in-flight operations, and closes the log. */
  close(): Promise<void>
}

export const Sequencer = token<Sequencer>('eventstore/Sequencer@1')
