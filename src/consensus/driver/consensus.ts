import { StorageBusyError } from '../../storage/index.js'
import type { RaftCore } from '../core/index.js'
import type { GroupPosition, Membership, PinnedLeader, StateMachine } from '../ports.js'
import type { TransferManager } from '../transfer/index.js'
import {
  GroupFailedError,
  NotLeaderError,
  NotStoredError,
  RetryableReadError,
  shuttingDownError,
  stoppedGroupReadError
} from './errors.js'
import { Group } from './group/group.js'
import { collectStatus, type GroupStatus } from './group/status.js'
import { loadInitialState } from './lifecycle/initial-state.js'
import { forceSingleMember } from './lifecycle/quorum-recovery.js'
import { RecoveredLog } from './lifecycle/recovered-log.js'
import { drainAndCloseGroups, transferAllLeaderships } from './lifecycle/shutdown.js'
import { startGroup } from './lifecycle/startup.js'
import type { LogCache } from './log/log-cache.js'
import type { MemberChange } from './members/membership-plan.js'
import { InboundRouter } from './messages/inbound-router.js'
import { ObservedGroups } from './messages/observed-groups.js'
import type { ConsensusMetrics } from './metrics.js'
import type { ConsensusEvents, ConsensusOptions } from './options.js'
import { FailoverScheduler } from './scheduling/failover-scheduler.js'
import type { GroupScheduler } from './scheduling/group-scheduler.js'
import { Supervisor } from './scheduling/supervisor.js'
import { Ticker } from './scheduling/ticker.js'
import { createSharedResources, type SharedResources } from './shared.js'

/** A group found in the log at startup. */
export interface GroupFoundInLog {
  readonly group: number
  readonly lastIndex: number
  /** Describes the corruption in the group's log, if any. */
  readonly corruption?: string
}

const NOT_RUNNING = 'the group is not running on this node'

/**
 * Runs all replication groups of a process (Multi-Raft). The groups share one scheduler loop. Their log writes are batched (group commit),
 * and so are their messages: each loop iteration makes one transport call per peer.
 */
export class Consensus {
  readonly metrics: ConsensusMetrics
  readonly loop: GroupScheduler
  readonly cache: LogCache
  readonly transfers: TransferManager
  /** The groups in which this node has the MESSAGING_ONLY role. */
  readonly observed: ObservedGroups
  readonly recoveredLog: RecoveredLog
  readonly #groups = new Map<number, Group>()
  readonly #shared: SharedResources
  readonly #ticker: Ticker
  readonly #failover: FailoverScheduler
  /** Whether `close` has started transferring leadership. From then on, a group rejects proposals if this node is its sole voter. */
  #isClosing = false
  #isClosed = false

  constructor(private readonly options: ConsensusOptions) {
    const shared = createSharedResources(options)
    this.#shared = shared
    this.loop = shared.loop
    this.metrics = shared.metrics
    this.cache = shared.cache
    this.transfers = shared.transfers
    this.#failover = new FailoverScheduler(shared)
    const supervisor = new Supervisor(this.#groups, shared)
    this.#ticker = new Ticker({ ...shared, runtime: options.runtime, tick: nowMs => supervisor.tick(nowMs) })
    this.recoveredLog = new RecoveredLog(options.log, () =>
      [...this.#groups.values()].map(({ replica }) => replica.membership)
    )
    this.observed = new ObservedGroups(options.node, ({ group, leader, term }) => {
      for (const listener of shared.listeners) listener.leaderChanged?.(group, leader, term)
    })
    options.transport?.receive(new InboundRouter(this.#groups, this.observed, this.#failover, shared))
  }

  /** Registers a listener for the events of all groups. */
  subscribe(listener: ConsensusEvents): void {
    this.#shared.listeners.push(listener)
  }

  /** Keeps each group from raising its feature version above `limitOf`, which would lock out a member that has yet to join. */
  limitFeatureVersions(limitOf: (group: number) => number): void {
    this.#shared.featureVersions.limitOf = limitOf
  }

  /** Number of log bytes that a restart would have to replay. */
  get replayBytes(): number {
    return this.options.log.stats.liveBytes
  }

  /** How many active backups must store an entry in a group that this node leads, if the group has that many. */
  get minActiveBackups(): number {
    return this.#shared.minActiveBackups
  }

  /** Total size of the pending proposals, in bytes. */
  get queuedBytes(): number {
    return this.#shared.budget.bytes
  }

  /** Opens and recovers the log. `checkpoints` maps each group to the position of its last checkpoint. */
  async open(checkpoints: ReadonlyMap<number, GroupPosition>): Promise<GroupFoundInLog[]> {
    const recovered = await this.options.log.open(checkpoints)
    return recovered.map(
      ({ group, lastIndex, corruption }): GroupFoundInLog =>
        corruption === undefined ? { group, lastIndex } : { group, lastIndex, corruption }
    )
  }

  /** Sets the current node names of the given member ids. In every group, these names override those stored in the membership. */
  overrideNodeNames(nodes: ReadonlyMap<number, string>): void {
    const { locatedNodes } = this.#shared
    locatedNodes.clear()
    for (const [id, node] of nodes) locatedNodes.set(id, node)
  }

  /** Recovers from quorum loss by making this node the group's only member (`quorum-recovery.ts`). Must be called before `start`. */
  forceSingleMember(group: number, applied: GroupPosition, excluded: readonly number[] = []): Promise<void> {
    return forceSingleMember({ group, position: applied, excluded }, this.#shared)
  }

  /** Starts a group at the position `applied`. Resolves once the known committed entries are replayed and proposals are accepted. */
  async start(group: number, machine: StateMachine, applied: GroupPosition): Promise<void> {
    if (this.#groups.has(group)) throw new GroupFailedError(`replication group ${group} is already running`)
    await this.options.log.recreateGroup(group)
    const initialState = await loadInitialState(
      group,
      applied,
      this.#shared,
      machine.transfer?.recentDigestsMax
    )
    const started = new Group(group, machine, initialState, this.#shared)
    this.#groups.set(group, started)
    this.observed.forget(group)
    for (const listener of this.#shared.listeners) listener.created?.(group, started.replica.core)
    this.#ticker.start()
    // The cached entries now count toward the size of the group's log, so their reservation is no longer needed.
    this.cache.release(group)
    try {
      await startGroup(started, this.options.log)
    } catch (error) {
      this.#groups.delete(group)
      throw error
    }
  }

  /**
   * Proposes an entry, and resolves with the result of `apply`. If the proposal fails, the error class indicates whether the entry may have
   * been stored (`errors.ts`).
   */
  propose(group: number, data: Buffer): Promise<unknown> {
    const target = this.#groups.get(group)
    const refusal = this.#checkProposal(group, data.length)
    if (target === undefined || refusal !== undefined) {
      this.metrics.refusedProposals++
      return Promise.reject(refusal)
    }
    return new Promise((resolve, reject) => {
      const proposedMs = this.#shared.now()
      target.proposals.add({ data, resolve, reject, proposedMs, index: 0, term: 0 })
      // Concurrent proposals often come from many sockets. Stepping after each would send every entry in a message of its own.
      if (target.proposals.count > 1) this.loop.wakeAfterInput(target)
      else this.loop.wake(target)
    })
  }

  /**
   * Resolves once this node has applied everything that was committed before the call. A subsequent read is then linearizable (dissertation
   * §6.4). Rejects with `RetryableReadError` or `NotLeaderError` if the commit index cannot be confirmed.
   */
  readBarrier(group: number): Promise<void> {
    const target = this.#groups.get(group)
    if (target === undefined) return Promise.reject(new RetryableReadError(group, NOT_RUNNING))
    if (this.#isClosed) return Promise.reject(new RetryableReadError(group, 'this node is shutting down'))
    const { failure, isSoleVoter } = target.replica
    if (failure !== undefined) return Promise.reject(stoppedGroupReadError(group, failure, isSoleVoter))
    if (target.replica.canSkipReadBarrier) return Promise.resolve()
    return target.reads.wait()
  }

  /** Returns whether this node is a backup that has had no leader for at least `wait-for-leader-timeout`. */
  isLeaderlessBackup(group: number): boolean {
    return this.#groups.get(group)?.reads.isLeaderlessBackup ?? false
  }

  /** Stops a group after its pending writes have completed, so that it can be started again. */
  async stop(group: number): Promise<void> {
    const stopped = this.#groups.get(group)
    if (stopped === undefined) return
    await drainAndCloseGroups([stopped], this.#shared)
    this.halt(group)
    await this.#shared.writer.written()
  }

  /** Like `stop`, but transfers leadership first, so that the other members do not have to wait for an election timeout. */
  async transferAndStop(group: number): Promise<void> {
    const target = this.#groups.get(group)
    if (target !== undefined) await transferAllLeaderships([target], this.#shared)
    await this.stop(group)
  }

  /** Stops a group and deletes its log. */
  remove(group: number): void {
    this.halt(group)
    this.options.log.removeGroup(group)
  }

  /** Stops a group immediately. Its log remains readable until `remove` is called. */
  halt(group: number): void {
    const removed = this.#groups.get(group)
    this.#groups.delete(group)
    removed?.remove()
    this.observed.forget(group)
  }

  /** Compacts the group's log up to a checkpoint that has become durable. */
  checkpointed(group: number, position: GroupPosition): void {
    const target = this.#groups.get(group)
    if (target === undefined)
      this.options.log.dropPrefix(group, { index: position.index, term: position.term })
    else target.checkpointed(position)
  }

  /** Compacts the log of every group up to its last checkpoint, even if a member that lags then needs a state transfer. */
  releaseLog(): void {
    for (const { compaction } of this.#groups.values()) compaction.release()
  }

  /** See `LogStorage.beginErasure`. */
  beginErasure(group?: number): Promise<() => Promise<boolean>> | undefined {
    return this.options.log.beginErasure?.(group)
  }

  /** Returns the applied position. The caller stores it with each checkpoint, and passes it to `start` after a restart. */
  applied(group: number): GroupPosition {
    return this.#groups.get(group)?.replica.position ?? { index: 0, term: 0 }
  }

  /**
   * Returns whether this node has yet to store the group's bootstrap entries, for example because the disk is full. Only the initial
   * members of a multi-node group can be in this state. They treat the bootstrap entries as applied even before storing them.
   */
  isBootstrapPending(group: number): boolean {
    return this.recoveredLog.hasLostVotes(group, this.applied(group))
  }

  /** Transfers leadership to `node`, or to the best candidate if it is omitted. Resolves with the new leader's node name. */
  transferLeadership(group: number, node?: string): Promise<string> {
    return this.#running(group).leadership.transfer(node)
  }

  /** See `PreferredLeader.pinHere`. */
  async pinLeader(group: number, forMs?: number): Promise<void> {
    await this.#running(group).preferredLeader.pinHere(forMs)
  }

  /** Returns the node to which the group's leadership is pinned, if any. */
  pinnedLeaderOf(group: number): PinnedLeader | undefined {
    const target = this.#groups.get(group)
    const pin = target?.preferredLeader.pin
    if (pin === undefined) return undefined
    const { member, ...expiry } = pin
    const node = target?.peers.nodeOf(member)
    return node === undefined ? undefined : { node, ...expiry }
  }

  /**
   * Changes the membership, letting new members catch up first. Resolves once the change is applied locally. Rejects with `NotLeaderError`
   * on a follower, and with `MembershipError` if the change is invalid or fails.
   */
  async proposeMembership(group: number, changes: readonly MemberChange[]): Promise<Membership> {
    return this.#running(group).membershipChange.run(changes)
  }

  /** Lowers the number of active backups required for a commit. The override ends after `forMs`, or when this node loses leadership. */
  relaxGate(
    group: number,
    { required, reason, forMs }: { required: number; reason: string; forMs: number }
  ): void {
    const target = this.#running(group)
    this.options.logger.warn({ group, required, reason, forMs }, 'commit gate relaxed by an operator')
    target.gate.relax({ required, untilMs: this.#shared.now() + forMs })
  }

  /**
   * Lets a replica without a leader apply its log up to a position that another member has applied. This is for a member whose replica
   * is closed, and which therefore sends no Raft messages. Does nothing if this log lacks the entry, or has another history.
   */
  learnCommit(
    group: number,
    { index, term, digest }: Pick<GroupPosition, 'index' | 'term' | 'digest'>
  ): void {
    const replica = this.#groups.get(group)?.replica
    if (replica === undefined || replica.hasLeader || replica.isPaused) return
    if (digest === undefined || (replica.history.digestAt(index) ?? digest) === digest)
      replica.withCore(core => core.learnCommit(index, term))
  }

  /** Starts an election immediately. Intended for tests and operators. */
  campaign(group: number): void {
    this.#running(group).replica.withCore(core => core.campaign())
  }

  status(group: number): GroupStatus | undefined {
    const target = this.#groups.get(group)
    return target === undefined ? undefined : collectStatus(target)
  }

  /** Returns the node name of the group's leader, if known. Unlike `status`, it is cheap enough to call for every client request. */
  leaderOf(group: number): string | undefined {
    const target = this.#groups.get(group)
    // If the group has stopped on this node, this node is not its leader and no longer learns of leader changes.
    if (target?.replica.failure !== undefined) return undefined
    // The membership table may still have this node's previous name.
    if (target?.replica.isLeader === true) return this.options.node
    return target?.peers.leaderNode ?? this.observed.get(group)?.leader
  }

  /** Returns whether this node's replica hears from its leader or, as the leader, from a quorum. */
  isInContact(group: number): boolean {
    return this.#groups.get(group)?.peers.isInContact ?? false
  }

  /** Returns whether this node's replica of the group is making no progress, so that reads from it would block. */
  isStuck(group: number): boolean {
    return this.#groups.get(group)?.replica.isStuck ?? false
  }

  /** Returns whether this node's replica hears from its leader, and shows no sign of lagging. Only `readBarrier` gives certainty. */
  isCaughtUp(group: number): boolean {
    if (!this.isInContact(group) || this.isStuck(group)) return false
    const { applied, core } = this.#groups.get(group)!.replica
    return applied.term === core.raft.term && applied.index >= core.raft.log.committed
  }

  membershipOf(group: number): Membership | undefined {
    return this.#groups.get(group)?.replica.membership
  }

  groups(): number[] {
    return [...this.#groups.keys()]
  }

  /** Returns the group's Raft core. Intended for the simulator and tests. */
  raftOf(group: number): RaftCore | undefined {
    return this.#groups.get(group)?.replica.core
  }

  /** Transfers leadership of all groups, drains pending work, and closes the transport and the log. */
  async close(): Promise<void> {
    if (this.#isClosing) return
    this.#isClosing = true
    const groups = [...this.#groups.values()]
    await transferAllLeaderships(groups, this.#shared)
    this.#isClosed = true
    await drainAndCloseGroups(groups, this.#shared)
    this.#ticker.stop()
    this.#failover.stop()
    await this.transfers.close()
    await this.options.transport?.close()
    await this.options.log.close()
  }

  #running(group: number): Group {
    const target = this.#groups.get(group)
    if (target === undefined || this.#isClosed) throw this.#notRunning(group)
    if (target.replica.failure !== undefined) throw target.replica.failure
    return target
  }

  #notRunning(group: number): Error {
    const leader = this.observed.get(group)?.leader
    if (leader !== undefined) return new NotLeaderError(group, leader)
    // This node has just left the group or has not started it yet. Another member may be able to accept the proposal.
    if (!this.#groups.has(group)) return new NotStoredError(group, NOT_RUNNING)
    return new GroupFailedError(`replication group ${group} is not running`)
  }

  /** Returns the error with which to reject a proposal of this size, or undefined to accept it. */
  #checkProposal(group: number, bytes: number): Error | undefined {
    const target = this.#groups.get(group)
    if (target === undefined || (this.#isClosing && target.replica.isSoleVoter))
      return this.#notRunning(group)
    // While this node is starting or shutting down, another node may accept the proposal.
    if (this.#isClosed) return shuttingDownError(group)
    if (target.replica.failure === undefined && !target.replica.isRunning)
      return new NotStoredError(group, 'this node is still starting')
    return target.proposals.refusal() ?? this.#checkQueueLimit(bytes)
  }

  #checkQueueLimit(bytes: number): StorageBusyError | undefined {
    const { budget, limits } = this.#shared
    if (budget.bytes === 0 || budget.bytes + bytes <= limits.queueBytesMax) return undefined
    return new StorageBusyError(
      `${budget.bytes} bytes are already queued for the journal (myelin.journal.queue-bytes-max): try again later`
    )
  }
}
