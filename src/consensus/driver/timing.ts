import { defaultNumber } from '../../kernel/index.js'

/** The driver's timeouts and intervals, in milliseconds. The corresponding property, if there is one, is given in parentheses. */
export interface Timing {
  /** Minimum election timeout (`min-election-timeout`). */
  readonly minElectionMs: number
  /** Maximum election timeout, and the interval at which a leader checks its quorum (`max-election-timeout`). */
  readonly maxElectionMs: number
  /** Interval between heartbeats (`heartbeat-timeout`). */
  readonly heartbeatMs: number
  /** How long the leader waits for an append to carry a new commit index. 0 sends it immediately (`myelin.raft.commit-notice-delay`). */
  readonly commitNoticeMs: number
  /** Extra delay before the first election after startup (`initial-election-timeout`). */
  readonly initialElectionMs: number
  /** How long a proposal or a read waits for a leader (`wait-for-leader-timeout`). */
  readonly waitForLeaderMs: number
  /** How long a proposal waits for its result if the commit depends on other members. */
  readonly proposalTimeoutMs: number
  /** How long a read waits for confirmation. */
  readonly readTimeoutMs: number
  /** Timeout for each phase of a leadership transfer: waiting for the target to catch up, and the transfer itself. */
  readonly transferTimeoutMs: number
  /** How long a joining member may go without making progress. */
  readonly catchUpTimeoutMs: number
  /** Timeout for each phase of shutdown: transferring leadership, and waiting for pending proposals. */
  readonly closeTimeoutMs: number
  /** The process exits if a write takes longer than this, because the disk has probably failed. */
  readonly diskTimeoutMs: number
  /** Interval for retrying a write while the disk is full. */
  readonly fullRetryMs: number
  /** How long a higher-priority member must keep up before it is made leader, and the cooldown after that transfer. */
  readonly preferAfterMs: number
  readonly preferPauseMs: number
  /** Interval for rebalancing leadership across nodes, or 0 to disable it (`myelin.raft.leader-balance-interval`). */
  readonly balanceMs: number
  /** Interval at which the leader advances the purge floor (`Membership.purgeFloor`). */
  readonly purgeFloorMs: number
}

export const TIMING_DEFAULTS: Timing = {
  minElectionMs: defaultNumber('axoniq.axonserver.replication.min-election-timeout'),
  maxElectionMs: defaultNumber('axoniq.axonserver.replication.max-election-timeout'),
  heartbeatMs: defaultNumber('axoniq.axonserver.replication.heartbeat-timeout'),
  commitNoticeMs: defaultNumber('myelin.raft.commit-notice-delay'),
  initialElectionMs: defaultNumber('axoniq.axonserver.replication.initial-election-timeout'),
  waitForLeaderMs: defaultNumber('axoniq.axonserver.replication.max-election-timeout'),
  proposalTimeoutMs: 10_000,
  readTimeoutMs: 5000,
  transferTimeoutMs: 2000,
  catchUpTimeoutMs: 30_000,
  closeTimeoutMs: 2000,
  diskTimeoutMs: 20_000,
  fullRetryMs: 250,
  preferAfterMs: 5000,
  preferPauseMs: 60_000,
  balanceMs: defaultNumber('myelin.raft.leader-balance-interval'),
  purgeFloorMs: 60_000
}

export interface TickSettings {
  readonly tickMs: number
  readonly electionTicks: number
  readonly electionTicksMax: number
  readonly heartbeatTicks: number
  readonly checkQuorumTicks: number
}

const TICK_MS_MIN = 10
const TICK_MS_MAX = 100

/** Derives the tick length, between 10 and 100 ms, and converts the timeouts to ticks. */
export function computeTicks({ minElectionMs, maxElectionMs, heartbeatMs }: Timing): TickSettings {
  const tickMs = Math.max(TICK_MS_MIN, Math.min(TICK_MS_MAX, heartbeatMs, minElectionMs / 5))
  const heartbeatTicks = Math.max(1, Math.floor(heartbeatMs / tickMs))
  const electionTicks = Math.max(heartbeatTicks + 1, Math.ceil(minElectionMs / tickMs))
  const electionTicksMax = Math.max(electionTicks, Math.ceil(maxElectionMs / tickMs))
  return { tickMs, electionTicks, electionTicksMax, heartbeatTicks, checkQuorumTicks: electionTicksMax }
}
