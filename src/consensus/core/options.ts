import { invariant } from './invariant.js'
import type { LogView } from './log-view.js'
import type { TraceSink } from './trace.js'
import { type ConfState, type HardState, type Index, type MemberId, UNLIMITED } from './types.js'

/**
 * Times are in ticks. Sizes are in bytes: of `entrySize` for `messageBytesMax` and `applyBytesMax`, of `payloadSize` for the
 * others. Limits are at least 1: with 0, the group would stall without an error.
 */
export interface RaftOptions {
  readonly id: MemberId
  readonly log: LogView
  readonly hardState: HardState
  /** Last entry that the state machine contains, and the configuration at that entry. */
  readonly applied: Index
  readonly conf: ConfState
  /** Indexes of the configuration entries that the stored log holds above `applied`, ascending. */
  readonly confIndexes?: readonly Index[]
  /** Numbers in [0, 1), from a seed. */
  readonly random: () => number
  readonly trace?: TraceSink
  /** A follower without messages from a leader campaigns after a random number of ticks in [electionTicks, electionTicksMax]. */
  readonly electionTicks: number
  readonly electionTicksMax: number
  readonly heartbeatTicks: number
  /** How often a leader checks whether a majority still answers. A leadership transfer is limited by `electionTicks`. */
  readonly checkQuorumTicks: number
  readonly messageBytesMax: number
  readonly messageEntriesMax: number
  readonly inflightMessagesMax: number
  readonly inflightBytesMax: number
  /** Proposals above this limit are refused while other entries of this leader wait to be applied. */
  readonly uncommittedBytesMax: number
  /** Limit for entries that are handed out and not yet reported as applied. */
  readonly applyBytesMax: number
  readonly asyncStorageWrites: boolean
  readonly preVote: boolean
  readonly checkQuorum: boolean
  readonly stepDownOnRemoval: boolean
  readonly proposalForwarding: boolean
  readonly validateConfChanges: boolean
  /** The driver may report that the leader is gone. This would be unsafe if leaders answered reads by lease; here they never do. */
  readonly forgetsLeader: boolean
  /** Reads that wait for their confirmation; more are refused. */
  readonly waitingReadsMax: number
  /** Vote messages contain a committed position. Otherwise a member that may not lead can block all elections (raft-rs #411). */
  readonly commitInVotes: boolean
  /**
   * Vote requests are sent only after the candidate's term and vote are on disk. Otherwise the candidate could win by the votes
   * of others, crash before its own vote is on disk, and be elected again in the same term with another log.
   */
  readonly votesAfterAppend: boolean
  /**
   * True: peers learn the commit of a single entry with the next append or heartbeat, or by `tellCommit`. False: each commit is
   * sent at once, which costs a message to every peer and its answer.
   */
  readonly holdsCommits: boolean
}

export type RaftDefaults = Omit<
  RaftOptions,
  'id' | 'log' | 'hardState' | 'applied' | 'conf' | 'confIndexes' | 'random' | 'trace'
>

/** The production settings. Pre-vote, check-quorum and step-down on removal each prevent a known outage. */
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
  forgetsLeader: true,
  waitingReadsMax: 10_000,
  commitInVotes: true,
  votesAfterAppend: true,
  holdsCommits: false
}

export function checkOptions(options: RaftOptions): void {
  invariant(Number.isInteger(options.id) && options.id > 0, `${options.id} is no node id`)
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
