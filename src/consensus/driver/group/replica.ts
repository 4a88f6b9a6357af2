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
import type { Fork, GroupPosition, Membership } from '../../ports.js'
import { StateDigest } from '../apply/state-digest.js'
import { describeFork, GroupFailedError } from '../errors.js'
import type { EventHub } from '../event-hub.js'
import type { History } from '../history/history.js'
import type { Foundation } from '../lifecycle/foundation.js'
import { isSoleVoter, memberById, type Position } from '../members/membership.js'
import type { ConsensusMetrics } from '../metrics.js'

export interface ReplicaNeeds {
  readonly view: LogView
  readonly raft: RaftDefaults
  readonly random: () => number
  readonly clock: Pick<Clock, 'after'>
  readonly events: Pick<EventHub, 'removed'>
  readonly logger: Logger
  readonly metrics: ConsensusMetrics
  /** Asks the loop for a turn of the group. */
  readonly wake: () => void
  /** Must close the group, and with it this replica. */
  readonly failed: (failure: GroupFailedError) => void
}

/**
 * This node's member of one group: its Raft core, what it has applied, and whether it still works. The other parts of the group
 * build on it, and it knows none of them.
 */
export class Replica {
  readonly core: RaftCore
  /** The last applied entry. Only `AppliedState` changes it, and keeps `membership` and `stateDigest` at the same entry. */
  applied: Position
  membership: Membership
  readonly stateDigest: StateDigest
  readonly history: History
  /** Why the group has stopped on this node. */
  failure: GroupFailedError | undefined
  /** Set if the failure is a fork. */
  fork: Fork | undefined
  /** The start is over, and proposals are accepted. */
  isRunning = false
  isRemoved = false
  /** Asks the loop for a turn, in which the core's output is handled. */
  readonly wake: () => void
  readonly #watchers = new Set<() => void>()

  constructor(
    readonly group: number,
    { position, membership, hardState, confEntries, history }: Foundation,
    private readonly needs: ReplicaNeeds
  ) {
    this.applied = { index: position.index, term: position.term }
    this.membership = membership
    this.history = history
    this.stateDigest = new StateDigest(position.index, position.stateDigest, (index, isEqual) =>
      this.#stateCompared(index, isEqual)
    )
    this.wake = needs.wake
    this.core = new RaftCore({
      id: membership.self,
      // Not in the first place: V8 would give the options of each group a class of their own, which makes every tick slow.
      ...needs.raft,
      log: needs.view,
      hardState,
      applied: position.index,
      conf: membership.conf,
      confIndexes: confEntries.map(({ index }) => index),
      random: () => shapedTimeout(needs.random(), this.membership),
      trace: traceTo(needs.logger, group)
    })
  }

  get isLeader(): boolean {
    return this.core.raft.role === Role.leader
  }

  get hasLeader(): boolean {
    return this.core.raft.leader !== NONE
  }

  /** This node is the only voter: it needs no other voter to commit. */
  get isSoleVoter(): boolean {
    return isSoleVoter(this.membership)
  }

  /** All confirmed entries are applied: this sole voter leads, and has applied an entry of its term, which follows all older ones. */
  get isCurrent(): boolean {
    const { raft } = this.core
    return this.isSoleVoter && this.isLeader && this.applied.term === raft.term
  }

  /** What a checkpoint stores of the group. */
  get position(): GroupPosition {
    const { index, term } = this.applied
    const { membership, history, stateDigest } = this
    return { index, term, membership, ...history.summary(index), stateDigest: stateDigest.current }
  }

  /** The term of an entry, also of a compacted one. Undefined: the log does not reach the index, or the term is forgotten. */
  termAt(index: Index): Term | undefined {
    const term = this.core.raft.log.term(index)
    return term ?? (index <= this.applied.index ? this.history.appliedTermAt(index) : undefined)
  }

  /** Lets `history` cover the entries that the core has appended. Must be called before the core hands them out to be stored. */
  extendHistory(): void {
    this.history.extend(this.core.raft.log.unstable.entries)
  }

  /** Calls the core between two turns, and asks for the next turn. */
  tell(action: (core: RaftCore) => void): void {
    if (this.failure !== undefined) return
    this.guarded(action)
    this.wake()
  }

  /** Calls the core. Undefined: an invariant did not hold, and the group has stopped. */
  guarded<T>(action: (core: RaftCore) => T): T | undefined {
    try {
      return action(this.core)
    } catch (error) {
      this.fail(
        `${reasonOf(error)}. Its data is kept as it is; restart the node, and report this error with the log`,
        error
      )
      return undefined
    }
  }

  /** Leader, term, members, log or applied index may have changed. */
  changed(): void {
    if (this.#watchers.size > 0) for (const watcher of this.#watchers) watcher()
  }

  /** Calls `watcher` after each change, until the returned function is called. */
  watch(watcher: () => void): () => void {
    this.#watchers.add(watcher)
    return () => this.#watchers.delete(watcher)
  }

  /**
   * Resolves with true when the condition holds; it is checked whenever the group changes. False: the time is over, or the group
   * has stopped.
   */
  until(withinMs: number, holds: () => boolean): Promise<boolean> {
    if (holds()) return Promise.resolve(true)
    return new Promise(resolve => {
      const finish = (result: boolean) => {
        timer.cancel()
        unwatch()
        resolve(result)
      }
      const check = () => {
        if (holds()) finish(true)
        else if (this.failure !== undefined) finish(false)
      }
      const timer = this.needs.clock.after(withinMs, () => finish(holds()))
      const unwatch = this.watch(check)
    })
  }

  removedFromGroup(): void {
    if (this.isRemoved) return
    this.isRemoved = true
    this.needs.logger.info({ group: this.group }, 'this node was removed from the replication group')
    this.needs.events.removed(this.group)
    this.changed()
  }

  forked(fork: Fork): void {
    if (this.failure !== undefined) return
    this.fork = fork
    this.needs.metrics.forks++
    this.fail(describeFork(fork), undefined)
  }

  /** The group stops on this node only: it neither votes nor acknowledges any more, and its data stays as it is. */
  fail(reason: string, cause: unknown): void {
    if (this.failure !== undefined) return
    this.needs.logger.error(
      { group: this.group, reason, error: cause },
      'replication group stops on this node'
    )
    this.stop(new GroupFailedError(`Replication group ${this.group} has stopped: ${reason}`, cause))
  }

  /** Like `fail`, for a caller that has written the reason to the log. */
  stop(failure: GroupFailedError): void {
    if (this.failure === undefined) this.needs.failed(failure)
  }

  /** A mismatch is only reported: two members cannot tell which of them is wrong. */
  #stateCompared(index: Index, isEqual: boolean): void {
    const { metrics, logger } = this.needs
    metrics.digestComparisons++
    if (isEqual) return
    metrics.digestMismatches++
    if (this.stateDigest.differsAt === undefined)
      logger.error(
        { group: this.group, index },
        'the applied state of this replica differs from the leader\'s: see "Replicas whose states differ" in docs/recovery.md'
      )
  }
}

/**
 * Members of the highest priority usually campaign first: their election timeout is in the first third of the range, that of the
 * others in the rest. This is only a preference: no vote is ever refused because of it.
 */
function shapedTimeout(drawn: number, membership: Membership): number {
  const own = memberById(membership, membership.self)?.priority ?? 0
  let highest = 0
  let lowest = 255
  for (const { id, priority } of membership.members) {
    if (!membership.conf.voters.includes(id)) continue
    highest = Math.max(highest, priority)
    lowest = Math.min(lowest, priority)
  }
  if (highest <= lowest) return drawn
  return own === highest ? drawn / 3 : (1 + 2 * drawn) / 3
}

/** Writes errors of a core to the log as errors, and its warnings at debug level. */
function traceTo(logger: Logger, group: number): TraceSink {
  return {
    level: TraceLevel.warn,
    write: (level, text) => {
      if (level === TraceLevel.error) logger.error({ group, text }, 'raft')
      else logger.debug({ group, text }, 'raft')
    }
  }
}
