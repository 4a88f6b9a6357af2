import type { CommittedEntry, GroupFoundInLog, GroupPosition, StateMachine } from '../../consensus/index.js'
import { token } from '../../kernel/index.js'
import type { RecordSource, SegmentSummary, TokenRange } from '../../storage/index.js'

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
  /** Stops a group immediately. Its log stays readable until `remove`. */
  halt?(group: number): void
  /** Stops a group and deletes its log. */
  remove(group: number): void
  /** Reports that a checkpoint is durable, so the entries up to `position` are no longer needed. */
  checkpointed(group: number, position: GroupPosition): void
  /** Discards the checkpointed entries that the log has kept for members that lag. */
  releaseLog?(): void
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

/** The sources, other than the replica itself, that one repair attempt can read records from. */
export interface RepairSources {
  readonly records: readonly RecordSource[]
  /** Returns the members that this attempt could not reach, each with the reason. */
  unavailable(): readonly string[]
  /** Excludes members whose history has diverged from this replica's. From then on, `unavailable` lists them. */
  excludeForked(): Promise<void>
  /** Asks the other members to verify their copies of these events. Until a member does so, it may report a corrupt replica as intact. */
  check(ranges: readonly TokenRange[]): Promise<void>
  /** Returns, for each node including this one, the corrupt events that were found intact in its repair directories. */
  recoverableEvents(): Promise<ReadonlyMap<string, RecoverableEvents>>
  /** Returns the segments overlapping `range` that other members have offloaded. */
  stubs(range: TokenRange): Promise<readonly SegmentSummary[]>
  /**
   * Returns summaries of the files that start at token `segment` on other members, highest version first. If `nextToken` is given, each
   * member describes the file that it would build for exactly that token range. If `rewrite` is given, each member, including this one,
   * also describes the files with which it rejoined the context, provided that they have been rewritten.
   */
  summaries(segment: number, nextToken?: number, rewrite?: SegmentRewrite): Promise<readonly SegmentSummary[]>
}

/** What a transformation does to a segment. Sent to peers as JSON. */
export interface SegmentRewrite {
  /** The number of the transformation, which is the version of each file that it rewrites. */
  readonly versionMin: number
  /** The token of the last event in the segment that it changes. */
  readonly lastChanged: number
}

/** Corrupt events that have an intact but unverified copy in repair directories (`folders`). Sent to peers as JSON. */
export interface RecoverableEvents {
  readonly folders: readonly string[]
  readonly ranges: readonly TokenRange[]
}
