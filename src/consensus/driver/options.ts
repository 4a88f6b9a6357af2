import { type Clock, defaultBoolean, defaultNumber, type Logger } from '../../kernel/index.js'
import type { LogStorage } from '../../storage/index.js'
import { RAFT_DEFAULTS, type RaftCore, type RaftDefaults } from '../core/index.js'
import type { Transport } from '../ports.js'
import type { TransferLimits } from '../transfer/index.js'
import { TIMING_DEFAULTS, type Ticks, type Timing, ticksOf } from './timing.js'

/** Turns of the event loop as a port, so that a simulator decides when they come. */
export interface Runtime {
  /** Runs `task` in a later turn of the event loop, after the data in the sockets was read. */
  defer(task: () => void): void
}

export interface Limits {
  /** Bytes of unanswered proposals, of all groups. More proposals are refused. */
  readonly queueBytesMax: number
  /** A batch to the log accepts new proposals up to this size. */
  readonly batchBytesMax: number
  /** Log bytes read at a time. */
  readonly loadBytesMax: number
  /** Reads of the log that run at the same time. */
  readonly loadsMax: number
  /** Bytes of entries in memory, of all groups. Entries that are not yet stored and applied are kept in any case. */
  readonly cacheBytesMax: number
  /** Messages from peers that wait for their turn, per group; more are dropped, and Raft sends again. */
  readonly inboxMessagesMax: number
  /** Messages that one group may handle before the next one has its turn. */
  readonly sliceMessagesMax: number
  readonly sliceMs: number
  /** Reads that wait for a confirmation, per group. */
  readonly readsMax: number
  /** How many committed entries the target of a leadership transfer may still have to apply. */
  readonly applyLagMax: number
  /** Of the groups that this node leads, so many never rest, for each node with followers. */
  readonly awakeGroupsMin: number
}

export const LIMITS_DEFAULTS: Limits = {
  queueBytesMax: defaultNumber('myelin.journal.queue-bytes-max'),
  batchBytesMax: defaultNumber('myelin.journal.batch-bytes-max'),
  loadBytesMax: 1024 * 1024,
  loadsMax: 4,
  cacheBytesMax: 256 * 1024 * 1024,
  inboxMessagesMax: 4096,
  sliceMessagesMax: 64,
  sliceMs: 2,
  readsMax: 10_000,
  applyLagMax: 1000,
  awakeGroupsMin: 16
}

export interface ConsensusEvents {
  /** Called before the core gets any input. */
  created?(group: number, core: RaftCore): void
  leaderChanged?(group: number, leader: string | undefined, term: number): void
  /** This node is no member of the group any more. */
  removed?(group: number): void
  failed?(group: number, error: Error): void
}

export interface ConsensusOptions {
  /** This node's name, as in `Member.node`. */
  readonly node: string
  readonly log: LogStorage
  readonly clock: Clock
  readonly runtime: Runtime
  /** Numbers in [0, 1). */
  readonly random: () => number
  readonly logger: Logger
  /** Must end the process, because its state can't be trusted any more. */
  readonly onFatal: (error: unknown) => void
  /** Absent on a node without peers. */
  readonly transport?: Transport
  readonly timing?: Partial<Timing>
  readonly limits?: Partial<Limits>
  /** min-active-backups */
  readonly minActiveBackups?: number
  /** max-replication-round */
  readonly replicationRoundsMax?: number
  /** force-snapshot-on-join */
  readonly stateOnJoin?: boolean
  readonly transfer?: Partial<TransferLimits>
  /** For tests and the simulator. */
  readonly raft?: Partial<RaftDefaults>
  readonly events?: ConsensusEvents
}

/** The values among the options, with their defaults. */
export interface DriverSettings {
  readonly node: string
  readonly limits: Limits
  readonly timing: Timing
  readonly ticks: Ticks
  readonly raft: RaftDefaults
  readonly minActiveBackups: number
  readonly replicationRoundsMax: number
  readonly stateOnJoin: boolean
}

export function settingsOf(options: ConsensusOptions): DriverSettings {
  const timing = { ...TIMING_DEFAULTS, ...options.timing }
  const ticks = ticksOf(timing)
  const { tickMs: _, ...raftTicks } = ticks
  return {
    node: options.node,
    limits: limitsOf(options),
    timing,
    ticks,
    raft: { ...RAFT_DEFAULTS, ...raftTicks, holdsCommits: timing.commitNoticeMs > 0, ...options.raft },
    minActiveBackups:
      options.minActiveBackups ?? defaultNumber('axoniq.axonserver.replication.min-active-backups'),
    replicationRoundsMax:
      options.replicationRoundsMax ?? defaultNumber('axoniq.axonserver.replication.max-replication-round'),
    stateOnJoin: options.stateOnJoin ?? defaultBoolean('axoniq.axonserver.replication.force-snapshot-on-join')
  }
}

function limitsOf({ limits = {} }: ConsensusOptions): Limits {
  const all = { ...LIMITS_DEFAULTS, ...limits }
  for (const [name, value] of Object.entries(all)) {
    if (!(value > 0)) throw new Error(`${name} must be greater than 0`)
  }
  return all
}
