import { invariant } from './invariant.js'
import type { LogView } from './log-view.js'
import type { TraceSink } from './trace.js'
import { type ConfState, type HardState, type Index, type MemberId, UNLIMITED } from './types.js'

/**
 * Configures a Raft core (`Config` in etcd). Times are in ticks and sizes in bytes. `messageBytesMax` and `applyBytesMax` are measured by
 * `entrySize`, and all other sizes by `payloadSize`. Limits must be at least 1, because 0 would silently stall the group.
 */
export interface RaftOptions {
  readonly id: MemberId
  readonly log: LogView
  readonly hardState: HardState
  /** Index of the last entry applied to the state machine. `conf` is the configuration at that index. */
  readonly applied: Index
  readonly conf: ConfState
  /** Indexes of the stored configuration entries above `applied`, in ascending order. */
  readonly confIndexes?: readonly Index[]
  /** Returns a random number in [0, 1). Seed it to make a run reproducible. */
  readonly random: () => number
  readonly trace?: TraceSink
  /** A follower campaigns if it has no contact with a leader for a random number of ticks in [electionTicks, electionTicksMax]. */
  readonly electionTicks: number
  readonly electionTicksMax: number
  readonly heartbeatTicks: number
  /** Interval at which a leader checks that a quorum is still active. Leadership transfers time out after `electionTicks` instead. */
  readonly checkQuorumTicks: number
  readonly messageBytesMax: number
  readonly messageEntriesMax: number
  readonly inflightMessagesMax: number
  readonly inflightBytesMax: number
  /** Limit on the size of the leader's unapplied entries. Proposals that would exceed it are dropped, unless no entries are pending. */
  readonly uncommittedBytesMax: number
  /** Limit on the total size of the entries that the driver is applying at any one time. */
  readonly applyBytesMax: number
  readonly asyncStorageWrites: boolean
  readonly preVote: boolean
  readonly checkQuorum: boolean
  readonly stepDownOnRemoval: boolean
  readonly proposalForwarding: boolean
  readonly validateConfChanges: boolean
  /** Whether the driver may call `forgetLeader`. The call would be unsafe with lease-based reads, which this core does not implement. */
  readonly allowForgetLeader: boolean
  /** Maximum number of reads awaiting confirmation. Further reads are dropped. */
  readonly waitingReadsMax: number
  /** Whether vote messages carry the sender's commit index. Without it, a demoted leader can block every election (raft-rs #411). */
  readonly commitInVotes: boolean
  /**
   * Whether vote requests wait until the candidate's term and vote are durable. Otherwise a candidate could win with the other members'
   * votes, crash before its own vote is stored, and be elected again in the same term with a different log.
   */
  readonly votesAfterAppend: boolean
  /**
   * Whether to defer notifying peers when a single entry commits. They then learn of it from the next append, heartbeat or
   * `sendCommitIndex` call. If false, every commit is broadcast immediately, at the cost of a round trip to each peer.
   */
  readonly deferCommitNotices: boolean
}

export type RaftDefaults = Omit<
  RaftOptions,
  'id' | 'log' | 'hardState' | 'applied' | 'conf' | 'confIndexes' | 'random' | 'trace'
>

/** The production settings. Pre-vote, CheckQuorum and step-down on removal each prevent a known type of outage. */
export const RAFT_DEFAULTS: RaftDefaults = {
  electionTicks: 10,
  electionTicksMax: 25,
  heartbeatTicks: 3,
  checkQuorumTicks: 25,
  messageBytesMax: 64 * 1024,
  messageEntriesMax: UNLIMITED,
  inflightMessagesMax: 1000,
  inflightBytesMax: 8 * 1024 * 1024,
  uncommittedBytesMax: 32 * 1024 * 1024,
  applyBytesMax: 4 * 1024 * 1024,
  asyncStorageWrites: true,
  preVote: true,
  checkQuorum: true,
  stepDownOnRemoval: true,
  proposalForwarding: false,
  validateConfChanges: true,
  allowForgetLeader: true,
  waitingReadsMax: 10_000,
  commitInVotes: true,
  votesAfterAppend: true,
  deferCommitNotices: false
}

/** Throws `InvariantError` if an option is out of range. */
export function checkOptions(options: RaftOptions): void {
  invariant(Number.isInteger(options.id) && options.id > 0, `${options.id} is not a valid member id`)
  const positive = [
    'electionTicks',
    'heartbeatTicks',
    'checkQuorumTicks',
    'messageBytesMax',
    'messageEntriesMax',
    'inflightMessagesMax',
    'inflightBytesMax',
    'uncommittedBytesMax',
    'applyBytesMax',
    'waitingReadsMax'
  ] as const
  for (const name of positive)
    invariant(Number.isSafeInteger(options[name]) && options[name] >= 1, `${name} must be at least 1`)
  invariant(
    options.electionTicks > options.heartbeatTicks,
    'electionTicks must be greater than heartbeatTicks'
  )
  invariant(
    options.electionTicksMax >= options.electionTicks,
    'electionTicksMax must not be less than electionTicks'
  )
}
