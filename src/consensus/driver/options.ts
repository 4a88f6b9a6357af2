import { type Clock, defaultBoolean, defaultNumber, type Logger } from '../../kernel/index.js'
import type { LogStorage } from '../../storage/index.js'
import { RAFT_DEFAULTS, type RaftCore, type RaftDefaults } from '../core/index.js'
import type { Transport } from '../ports.js'
import type { TransferLimits } from '../transfer/index.js'
import { computeTicks, TIMING_DEFAULTS, type Timing } from './timing.js'

/** Abstracts event loop scheduling, so that a simulator can control it. */
export interface TaskDeferrer {
  /** Runs `task` in a later iteration of the event loop, after pending socket I/O. */
  defer(task: () => void): void
}

export interface Limits {
  /** Maximum total size of pending proposals across all groups. Further proposals are rejected. */
  readonly queueBytesMax: number
  /** Size at which a log batch stops accepting new proposals. */
  readonly batchBytesMax: number
  /** Maximum size of a single log read. */
  readonly loadBytesMax: number
  /** Maximum number of concurrent log reads. */
  readonly loadsMax: number
  /** Maximum size of the cached entries across all groups. Entries are never evicted before they are stored and applied. */
  readonly cacheBytesMax: number
  /** Maximum size of a log that is kept beyond a checkpoint, so that a member can catch up from it. May be 0. */
  readonly catchUpBytesMax: number
  /** Maximum number of queued peer messages per group. Further messages are dropped, and Raft resends them. */
  readonly inboxMessagesMax: number
  /** Maximum number of messages that a group handles before yielding to the next group. */
  readonly sliceMessagesMax: number
  readonly sliceMs: number
  /** Maximum number of pending reads per group. */
  readonly readsMax: number
  /** A member can become the target of a leadership transfer only if at most this many of its committed entries are unapplied. */
  readonly applyLagMax: number
  /** A leader keeps this many groups awake (not quiescent) for each follower node. */
  readonly awakeGroupsMin: number
  /** Maximum number of campaigns that a node starts per round of the `FailoverScheduler`. */
  readonly campaignsPerRoundMax: number
}

export const LIMITS_DEFAULTS: Limits = {
  queueBytesMax: defaultNumber('myelin.journal.queue-bytes-max'),
  batchBytesMax: defaultNumber('myelin.journal.batch-bytes-max'),
  loadBytesMax: 1024 * 1024,
  loadsMax: 4,
  cacheBytesMax: 256 * 1024 * 1024,
  catchUpBytesMax: defaultNumber('myelin.raft.catch-up-bytes-max'),
  inboxMessagesMax: 4096,
  sliceMessagesMax: 64,
  sliceMs: 2,
  readsMax: 10_000,
  applyLagMax: 1000,
  awakeGroupsMin: 16,
  campaignsPerRoundMax: 64
}

export interface ConsensusEvents {
  /** Called before the core receives any input. */
  created?(group: number, core: RaftCore): void
  leaderChanged?(group: number, leader: string | undefined, term: number): void
  /** Called when this node has been removed from the group. */
  removed?(group: number): void
  failed?(group: number, error: Error): void
}

export interface ConsensusOptions {
  /** This node's name, as in `Member.node`. */
  readonly node: string
  readonly log: LogStorage
  readonly clock: Clock
  readonly runtime: TaskDeferrer
  /** Returns a random number in [0, 1). */
  readonly random: () => number
  readonly logger: Logger
  /** Called on an unrecoverable error. Must exit the process, because its state can no longer be trusted. */
  readonly onFatal: (error: unknown) => void
  /** Omitted on a node without peers. */
  readonly transport?: Transport
  readonly timing?: Partial<Timing>
  readonly limits?: Partial<Limits>
  /** Number of active backups that must store an entry before it is committed (`min-active-backups`). */
  readonly minActiveBackups?: number
  /** Maximum number of catch-up rounds for a new member (`max-replication-round`). */
  readonly replicationRoundsMax?: number
  /** Whether new members receive a state transfer even if they could catch up from the log (`force-snapshot-on-join`). */
  readonly stateOnJoin?: boolean
  readonly transfer?: Partial<TransferLimits>
  /** Overrides for the core's options, mainly for tests and the simulator. */
  readonly raft?: Partial<RaftDefaults>
  readonly events?: ConsensusEvents
}

/** Returns the settings in `ConsensusOptions`, with defaults applied. */
export function resolveSettings(options: ConsensusOptions) {
  const timing = { ...TIMING_DEFAULTS, ...options.timing }
  const ticks = computeTicks(timing)
  const { tickMs: _, ...raftTicks } = ticks
  return {
    node: options.node,
    limits: resolveLimits(options),
    timing,
    ticks,
    raft: { ...RAFT_DEFAULTS, ...raftTicks, deferCommitNotices: timing.commitNoticeMs > 0, ...options.raft },
    minActiveBackups:
      options.minActiveBackups ?? defaultNumber('axoniq.axonserver.replication.min-active-backups'),
    replicationRoundsMax:
      options.replicationRoundsMax ?? defaultNumber('axoniq.axonserver.replication.max-replication-round'),
    stateOnJoin: options.stateOnJoin ?? defaultBoolean('axoniq.axonserver.replication.force-snapshot-on-join')
  }
}

function resolveLimits({ limits = {} }: ConsensusOptions): Limits {
  const all = { ...LIMITS_DEFAULTS, ...limits }
  for (const [name, value] of Object.entries(all)) {
    if (!(value > 0) && name !== 'catchUpBytesMax') throw new Error(`${name} must be greater than 0`)
  }
  return all
}
