import { defaultNumber } from '../../kernel/index.js'

/** Times in milliseconds. Comments name the configuration property, where there is one. */
export interface Timing {
  /** min-election-timeout */
  readonly minElectionMs: number
  /** max-election-timeout; also how long a leader stays leader without answers from a majority */
  readonly maxElectionMs: number
  /** heartbeat-timeout */
  readonly heartbeatMs: number
  /** myelin.raft.commit-notice-delay: how long a commit may wait for an append that tells peers of it; 0 does not wait. */
  readonly commitNoticeMs: number
  /** initial-election-timeout: added to the first wait after a start */
  readonly initialElectionMs: number
  /** wait-for-leader-timeout: how long a proposal or a read waits for a leader */
  readonly waitForLeaderMs: number
  /** How long a proposal waits for its result in a group of several voters. */
  readonly proposalTimeoutMs: number
  /** How long a read waits for its confirmation. */
  readonly readTimeoutMs: number
  /** How long the leader waits until the target of a transfer has caught up, and then for the transfer itself. */
  readonly transferTimeoutMs: number
  /** How long a joining member may make no progress. */
  readonly catchUpTimeoutMs: number
  /** How long close may take to hand leaderships over and to see pending proposals answered. */
  readonly closeTimeoutMs: number
  /** The process ends if a write takes longer: the disk has probably failed. */
  readonly diskTimeoutMs: number
  /** How often a write that found no space is repeated. */
  readonly fullRetryMs: number
  /** How long a member of higher priority must be up to date before it gets the leadership, and the pause after a transfer. */
  readonly preferAfterMs: number
  readonly preferPauseMs: number
  /** myelin.raft.leader-balance-interval: how often a node that leads too many groups hands one over; 0: never. */
  readonly balanceMs: number
  /** How often the leader tells the primaries which events all secondaries have, and which may thus be deleted. */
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

export interface Ticks {
  readonly tickMs: number
  readonly electionTicks: number
  readonly electionTicksMax: number
  readonly heartbeatTicks: number
  readonly checkQuorumTicks: number
}

const TICK_MS_MIN = 10
const TICK_MS_MAX = 100

export function ticksOf({ minElectionMs, maxElectionMs, heartbeatMs }: Timing): Ticks {
  const tickMs = Math.max(TICK_MS_MIN, Math.min(TICK_MS_MAX, heartbeatMs, minElectionMs / 5))
  const heartbeatTicks = Math.max(1, Math.floor(heartbeatMs / tickMs))
  const electionTicks = Math.max(heartbeatTicks + 1, Math.ceil(minElectionMs / tickMs))
  const electionTicksMax = Math.max(electionTicks, Math.ceil(maxElectionMs / tickMs))
  return { tickMs, electionTicks, electionTicksMax, heartbeatTicks, checkQuorumTicks: electionTicksMax }
}
