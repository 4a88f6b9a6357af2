import { type Logger, reasonOf } from '../../../kernel/index.js'
import {
  type Entry,
  EntryKind,
  type Index,
  type MemberId,
  NONE,
  RaftCore,
  Role,
  type SnapshotMeta,
  type Term,
  TraceLevel,
  type TraceSink
} from '../../core/index.js'
import type { Fork, GroupPosition, LogHead, Membership, StateMachine } from '../../ports.js'
import { describeFork, GroupFailedError } from '../errors.js'
import type { LogHistory } from '../history/log-history.js'
import { StateDigest } from '../history/state-digest.js'
import type { InitialState } from '../lifecycle/initial-state.js'
import { StoredLog } from '../log/stored-log.js'
import {
  createTableUpdate,
  isConfChangePending,
  isSoleVoter,
  type MembershipTable,
  memberById
} from '../members/membership.js'
import type { SharedResources } from '../shared.js'

/** How a replica reaches the group that owns it. */
interface ReplicaHooks {
  /** Schedules a step of the group on the loop. */
  readonly wake: () => void
  /** Returns the metadata of a state to send to the peer, if one is ready. */
  readonly snapshotFor: (peer: MemberId) => SnapshotMeta | undefined
  /** Called when the replica fails. Must close the group, including this replica. */
  readonly failed: (failure: GroupFailedError) => void
}

/**
 * This node's replica of one group: its Raft core, log and state machine, its applied position and its failure state. The group's other
 * components depend on it, and it depends on none of them.
 */
export class Replica {
  readonly core: RaftCore
  /** The core's view of the stored log. */
  readonly view: StoredLog
  /** The last applied entry. Only `advance` and `jumpTo` change it, always together with `history` and `stateDigest`. */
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
  /** Whether all input is withheld from the core, because a state is being installed. */
  isPaused = false
  /** Schedules a step of the group, which handles the core's output. */
  readonly wake: () => void
  readonly #watchers = new Set<() => void>()
  #seenIndex: Index = 0
  #movedMs = 0
  /** How long committed entries have been waiting without the applied index advancing. */
  #idleMs = 0

  constructor(
    readonly group: number,
    readonly machine: StateMachine,
    { position, membership, hardState, confEntries, history, bootstrapEntries, cachedEntries }: InitialState,
    private readonly shared: SharedResources,
    private readonly hooks: ReplicaHooks
  ) {
    this.applied = { index: position.index, term: position.term }
    this.membership = membership
    this.history = history
    this.stateDigest = new StateDigest(position.index, position.stateDigest, (index, isEqual) =>
      this.#stateCompared(index, isEqual)
    )
    this.wake = hooks.wake
    this.applyFeatureVersion()
    this.view = new StoredLog({
      group,
      log: shared.log,
      cache: shared.cache,
      snapshot: hooks.snapshotFor,
      loaded: () => this.withCore(core => core.entriesLoaded()),
      failed: error => this.fail(`its log cannot be read: ${reasonOf(error)}`, error)
    })
    this.view.put(bootstrapEntries)
    this.view.put(cachedEntries)
    this.core = new RaftCore({
      id: membership.self,
      // The spread must not come first. V8 would give each group's options a separate hidden class, which slows down every tick.
      ...shared.raft,
      log: this.view,
      hardState,
      applied: position.index,
      conf: membership.conf,
      confIndexes: confEntries.map(({ index }) => index),
      random: () => biasByPriority(shared.random(), this.membership),
      trace: traceTo(shared.logger, group)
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

  /**
   * Whether reads can skip the barrier: this node is the sole voter and leader, and has applied an entry from its current term. With
   * learners it must have applied all committed entries, because a learner may be faster and have shown them to a client.
   */
  get canSkipReadBarrier(): boolean {
    const { raft } = this.core
    if (!this.isSoleVoter || !this.isLeader || this.applied.term !== raft.term) return false
    return this.membership.conf.learners.length === 0 || this.applied.index >= raft.log.committed
  }

  /**
   * Whether this replica is falling behind and will not recover by itself: the group has stopped, the disk is stalled or full, or the state
   * machine is making no progress. Reads should then go to another node.
   */
  get isStuck(): boolean {
    const { watchdog, timing } = this.shared
    return this.failure !== undefined || watchdog.isStalled || this.#idleMs > 2 * timing.minElectionMs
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

  /** Moves the position and the digests past an entry that has just been applied. */
  advance(entry: Entry): void {
    const { index, term } = entry
    const isForMachine = entry.kind === EntryKind.normal && entry.data.length > 0
    this.applied = { index, term }
    this.history.applied(entry)
    this.stateDigest.applied(index, isForMachine ? this.machine.stateDigest?.() : undefined)
  }

  /** Moves to the position of a state received from another node. Entries up to that position are not applied again. */
  jumpTo(position: GroupPosition): void {
    const { index, term, membership, stateDigest } = position
    if (membership !== undefined) this.membership = { ...membership, self: this.membership.self }
    this.history.reset(position)
    this.stateDigest.reset(index, stateDigest)
    this.applied = { index, term }
    this.applyFeatureVersion()
  }

  /**
   * Switches the state machine to the feature version in the membership. Version changes are log entries, so all members switch at the same
   * index. Throws `GroupFailedError` if this build does not support the version.
   */
  applyFeatureVersion(): void {
    const { group, membership, machine } = this
    const { rules: featureVersion = 1 } = membership
    const { featureVersionMax = 1 } = machine
    if (featureVersion > featureVersionMax) {
      throw new GroupFailedError(
        `Replication group ${group} requires feature version ${featureVersion}, but this node only supports up to ${featureVersionMax}: upgrade this node`
      )
    }
    machine.useFeatureVersion?.(featureVersion)
  }

  /** Notes whether the state machine is making progress. Called on every tick. */
  checkProgress(nowMs: number): void {
    const { index } = this.applied
    if (index !== this.#seenIndex || index >= this.core.raft.log.committed) this.#movedMs = nowMs
    this.#seenIndex = index
    this.#idleMs = nowMs - this.#movedMs
    if (this.#idleMs > 0) this.changed()
  }

  /**
   * Proposes an update to the group's metadata through the log, so that all members adopt it at the same index. Use only on the leader.
   * Returns false if another configuration change is in progress, in which case the caller must retry later.
   */
  proposeMetadata(update: Omit<MembershipTable, 'members' | 'removed'>): boolean {
    if (isConfChangePending(this.core)) return false
    const { members, self } = this.membership
    this.withCore(core => core.proposeConfChange(createTableUpdate(self, { members, ...update })))
    return true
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
      const timer = this.shared.clock.after(withinMs, () => finish(condition()))
      const unwatch = this.watch(check)
    })
  }

  markRemoved(): void {
    if (this.isRemoved) return
    this.isRemoved = true
    this.shared.logger.info({ group: this.group }, 'this node was removed from the replication group')
    for (const listener of this.shared.listeners) listener.removed?.(this.group)
    this.changed()
  }

  failOnFork(fork: Fork): void {
    if (this.failure !== undefined) return
    this.fork = fork
    this.shared.metrics.forks++
    this.fail(describeFork(fork), undefined)
  }

  /** Logs the reason and stops the group on this node only. The replica no longer votes or acknowledges, and its data is left untouched. */
  fail(reason: string, cause: unknown): void {
    if (this.failure !== undefined) return
    this.shared.logger.error(
      { group: this.group, reason, error: cause },
      'stopping replication group on this node'
    )
    this.hooks.failed(new GroupFailedError(`Replication group ${this.group} has stopped: ${reason}`, cause))
  }

  /** Like `fail`, for an entry that cannot be applied. Skipping the entry would make this replica diverge. */
  failToApply(entry: Entry | undefined, cause: unknown): void {
    const { group } = this
    const index = entry?.index ?? this.applied.index
    this.shared.logger.error(
      { group, index, error: cause },
      'stopping replication group: failed to apply an entry'
    )
    if (this.failure !== undefined) return
    this.hooks.failed(
      new GroupFailedError(
        `Replication group ${group} has stopped at log index ${index}: ${reasonOf(cause)}. Restart the node; if the group stops again, report this error along with the server log`,
        cause
      )
    )
  }

  /** Logs a digest mismatch. The replica keeps running, because a comparison of two members cannot show which one is wrong. */
  #stateCompared(index: Index, isEqual: boolean): void {
    const { metrics, logger } = this.shared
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
