import { type Clock, type Logger, reasonOf } from '../../../kernel/index.js'
import {
  type Index,
  type LogView,
  NONE,
  RaftCore,
  type RaftDefaults,
  Role,
  type Term,
  TraceLevel,
  type TraceSink
} from '../../core/index.js'
import type { Fork, GroupPosition, LogHead, Membership } from '../../ports.js'
import { describeFork, GroupFailedError } from '../errors.js'
import type { EventHub } from '../event-hub.js'
import type { LogHistory } from '../history/log-history.js'
import { StateDigest } from '../history/state-digest.js'
import type { InitialState } from '../lifecycle/initial-state.js'
import { isSoleVoter, memberById } from '../members/membership.js'
import type { ConsensusMetrics } from '../metrics.js'

export interface ReplicaDeps {
  readonly view: LogView
  readonly raft: RaftDefaults
  readonly random: () => number
  readonly clock: Pick<Clock, 'after'>
  readonly events: Pick<EventHub, 'removed'>
  readonly logger: Logger
  readonly metrics: ConsensusMetrics
  /** Schedules a step of the group on the loop. */
  readonly wake: () => void
  /** Called when the replica fails. Must close the group, including this replica. */
  readonly failed: (failure: GroupFailedError) => void
}

/**
 * This node's replica of one group: its Raft core, its applied position and its failure state. The group's other components depend on it,
 * and it depends on none of them.
 */
export class Replica {
  readonly core: RaftCore
  /** The last applied entry. Only `AppliedState` updates it, always together with `membership` and `stateDigest`. */
  applied: LogHead
  membership: Membership
  readonly stateDigest: StateDigest
  readonly history: LogHistory
  /** The reason why the group has stopped on this node, if it has. */
  failure: GroupFailedError | undefined
  /** Set if the failure was caused by a fork. */
  fork: Fork | undefined
  /** Whether startup has completed and proposals are accepted. */
  isRunning = false
  isRemoved = false
  /** Schedules a step of the group, which handles the core's output. */
  readonly wake: () => void
  readonly #watchers = new Set<() => void>()

  constructor(
    readonly group: number,
    { position, membership, hardState, confEntries, history }: InitialState,
    private readonly deps: ReplicaDeps
  ) {
    this.applied = { index: position.index, term: position.term }
    this.membership = membership
    this.history = history
    this.stateDigest = new StateDigest(position.index, position.stateDigest, (index, isEqual) =>
      this.#stateCompared(index, isEqual)
    )
    this.wake = deps.wake
    this.core = new RaftCore({
      id: membership.self,
      // The spread must not come first. V8 would give each group's options a separate hidden class, which slows down every tick.
      ...deps.raft,
      log: deps.view,
      hardState,
      applied: position.index,
      conf: membership.conf,
      confIndexes: confEntries.map(({ index }) => index),
      random: () => biasByPriority(deps.random(), this.membership),
      trace: traceTo(deps.logger, group)
    })
  }

  get isLeader(): boolean {
    return this.core.raft.role === Role.leader
  }

  get hasLeader(): boolean {
    return this.core.raft.leader !== NONE
  }

  /** Whether this node is the only voter, and so forms a quorum by itself. */
  get isSoleVoter(): boolean {
    return isSoleVoter(this.membership)
  }

  /** Whether reads can skip the barrier: this node is the sole voter and leader, and has applied an entry from its current term. */
  get canSkipReadBarrier(): boolean {
    const { raft } = this.core
    return this.isSoleVoter && this.isLeader && this.applied.term === raft.term
  }

  /** The position to store with a checkpoint. */
  get position(): GroupPosition {
    const { index, term } = this.applied
    const { membership, history, stateDigest } = this
    return { index, term, membership, ...history.summary(index), stateDigest: stateDigest.current }
  }

  /** Returns the term of an entry, even after compaction. Returns undefined if the index is beyond the log or the term is unknown. */
  termAt(index: Index): Term | undefined {
    const term = this.core.raft.log.term(index)
    return term ?? (index <= this.applied.index ? this.history.appliedTermAt(index) : undefined)
  }

  /** Extends `history` over the core's newly appended entries. Must be called before they are handed to storage. */
  extendHistory(): void {
    this.history.extend(this.core.raft.log.unstable.entries)
  }

  /** Runs an action on the core outside a step, and schedules a step to handle its output. Does nothing if the group has stopped. */
  withCore(action: (core: RaftCore) => void): void {
    if (this.failure !== undefined) return
    this.guarded(action)
    this.wake()
  }

  /** Runs an action on the core. If it throws, for example on a violated invariant, stops the group and returns undefined. */
  guarded<T>(action: (core: RaftCore) => T): T | undefined {
    try {
      return action(this.core)
    } catch (error) {
      this.fail(
        `${reasonOf(error)}. The group's data is unchanged. Restart the node, and report this error along with the server log`,
        error
      )
      return undefined
    }
  }

  /** Notifies the watchers that the leader, term, membership, log or applied index may have changed. */
  changed(): void {
    if (this.#watchers.size > 0) for (const watcher of this.#watchers) watcher()
  }

  /** Calls `watcher` after each change, until the returned function is called. */
  watch(watcher: () => void): () => void {
    this.#watchers.add(watcher)
    return () => this.#watchers.delete(watcher)
  }

  /** Resolves to true once the condition holds, rechecking after every change. Resolves to false on timeout or if the group stops. */
  waitUntil(withinMs: number, condition: () => boolean): Promise<boolean> {
    if (condition()) return Promise.resolve(true)
    return new Promise(resolve => {
      const finish = (result: boolean) => {
        timer.cancel()
        unwatch()
        resolve(result)
      }
      const check = () => {
        if (condition()) finish(true)
        else if (this.failure !== undefined) finish(false)
      }
      const timer = this.deps.clock.after(withinMs, () => finish(condition()))
      const unwatch = this.watch(check)
    })
  }

  markRemoved(): void {
    if (this.isRemoved) return
    this.isRemoved = true
    this.deps.logger.info({ group: this.group }, 'this node was removed from the replication group')
    this.deps.events.removed(this.group)
    this.changed()
  }

  failOnFork(fork: Fork): void {
    if (this.failure !== undefined) return
    this.fork = fork
    this.deps.metrics.forks++
    this.fail(describeFork(fork), undefined)
  }

  /** Logs the reason and stops the group on this node only. The replica no longer votes or acknowledges, and its data is left untouched. */
  fail(reason: string, cause: unknown): void {
    if (this.failure !== undefined) return
    this.deps.logger.error(
      { group: this.group, reason, error: cause },
      'stopping replication group on this node'
    )
    this.stop(new GroupFailedError(`Replication group ${this.group} has stopped: ${reason}`, cause))
  }

  /** Like `fail`, for callers that have already logged the reason. */
  stop(failure: GroupFailedError): void {
    if (this.failure === undefined) this.deps.failed(failure)
  }

  /** Logs a digest mismatch. The replica keeps running, because a comparison of two members cannot show which one is wrong. */
  #stateCompared(index: Index, isEqual: boolean): void {
    const { metrics, logger } = this.deps
    metrics.digestComparisons++
    if (isEqual) return
    metrics.digestMismatches++
    if (this.stateDigest.differsAt === undefined)
      logger.error(
        { group: this.group, index },
        "the applied state of this replica differs from the leader's: see docs/how-to/replace-a-node.md"
      )
  }
}

/**
 * Biases a random number in [0, 1) so that the members with the highest priority usually campaign first. Their election timeout falls in
 * the first third of the range, and other members' timeouts fall in the rest. Priority never affects how a member votes.
 */
function biasByPriority(random: number, membership: Membership): number {
  const own = memberById(membership, membership.self)?.priority ?? 0
  let highest = 0
  let lowest = 255
  for (const { id, priority } of membership.members) {
    if (!membership.conf.voters.includes(id)) continue
    highest = Math.max(highest, priority)
    lowest = Math.min(lowest, priority)
  }
  if (highest <= lowest) return random
  return own === highest ? random / 3 : (1 + 2 * random) / 3
}

/** Forwards the core's errors to the logger at error level, and its warnings at debug level. */
function traceTo(logger: Logger, group: number): TraceSink {
  return {
    level: TraceLevel.warn,
    write: (level, text) => {
      if (level === TraceLevel.error) logger.error({ group, text }, 'raft')
      else logger.debug({ group, text }, 'raft')
    }
  }
}
