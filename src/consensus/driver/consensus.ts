import { StorageBusyError } from '../../storage/index.js'
import type { RaftCore } from '../core/index.js'
import type { GroupPosition, Membership, StateMachine } from '../ports.js'
import type { StateTransfers } from '../transfer/index.js'
import {
  beingStarted,
  beingStopped,
  GroupFailedError,
  NotLeaderError,
  NotStoredError,
  RetryReadError,
  readRefusal
} from './errors.js'
import { Group } from './group/group.js'
import type { Parts } from './group/parts.js'
import { type GroupStatus, statusOf } from './group/status.js'
import { finishGroups, handOverAll } from './lifecycle/closing.js'
import { FoundLog } from './lifecycle/found-log.js'
import { foundationOf } from './lifecycle/foundation.js'
import { startGroup } from './lifecycle/starting.js'
import { surviveAlone } from './lifecycle/survivor.js'
import type { LogCache } from './log/log-cache.js'
import type { MemberChange } from './members/membership-plan.js'
import { Inbound } from './messages/inbound.js'
import { ObservedGroups } from './messages/observed-groups.js'
import type { ConsensusMetrics } from './metrics.js'
import type { ConsensusEvents, ConsensusOptions } from './options.js'
import type { Loop } from './scheduling/loop.js'
import { Supervisor } from './scheduling/supervisor.js'
import { Ticker } from './scheduling/ticker.js'
import { createShared, type Shared } from './shared.js'

export interface OpenedGroup {
  readonly group: number
  readonly lastIndex: number
  readonly damage?: string
}

const NOT_HERE = 'it does not run on this node'

/** All replication groups of a process. They share one loop, one write at a time to the log, and one call per peer and round. */
export class Consensus {
  readonly metrics: ConsensusMetrics
  readonly loop: Loop
  readonly cache: LogCache
  readonly transfers: StateTransfers
  /** Groups in which this node has the role MESSAGING_ONLY. */
  readonly observed: ObservedGroups
  readonly found: FoundLog
  readonly #groups = new Map<number, Group>()
  readonly #shared: Shared
  readonly #ticker: Ticker
  readonly #supervisor: Supervisor
  /** Leaderships are being handed over. Groups in which this node is the sole voter accept no more proposals. */
  #isClosing = false
  #isClosed = false

  constructor(private readonly options: ConsensusOptions) {
    const shared = createShared(options)
    this.#shared = shared
    this.loop = shared.loop
    this.metrics = shared.metrics
    this.cache = shared.cache
    this.transfers = shared.transfers
    this.#supervisor = new Supervisor(this.#groups, shared)
    this.#ticker = new Ticker({
      clock: options.clock,
      runtime: options.runtime,
      ticks: shared.ticks,
      timing: shared.timing,
      metrics: this.metrics,
      tick: nowMs => this.#supervisor.tick(nowMs)
    })
    this.found = new FoundLog(options.log, () =>
      [...this.#groups.values()].map(({ parts }) => parts.replica.membership)
    )
    this.observed = new ObservedGroups(options.node, ({ group, leader, term }) =>
      shared.events.leaderChanged(group, leader, term)
    )
    options.transport?.receive(new Inbound(this.#groups, this.observed, this.metrics, shared.heardNodes))
  }

  /** The listener gets the events of all groups from now on. */
  subscribe(listener: ConsensusEvents): void {
    this.#shared.events.add(listener)
  }

  /** Log bytes that a restart would have to read again. */
  get replayBytes(): number {
    return this.options.log.stats.liveBytes
  }

  /** Bytes of proposals without an answer. */
  get queuedBytes(): number {
    return this.#shared.budget.bytes
  }

  /** Opens the log; `checkpoints` says per group which prefix is already contained in its state. */
  async open(checkpoints: ReadonlyMap<number, GroupPosition>): Promise<OpenedGroup[]> {
    const recovered = await this.options.log.open(checkpoints)
    return recovered.map(({ group, lastIndex, damage }) => ({
      group,
      lastIndex,
      ...(damage === undefined ? {} : { damage })
    }))
  }

  /** Sends the messages for these member ids to these nodes, in all groups, whatever name a group still has for the node. */
  locateMembers(nodes: ReadonlyMap<number, string>): void {
    const { locatedNodes } = this.#shared
    locatedNodes.clear()
    for (const [id, node] of nodes) locatedNodes.set(id, node)
  }

  /** Makes this node the only member of a group whose majority is lost for good (`survivor.ts`). Must be called before `start`. */
  surviveAlone(group: number, applied: GroupPosition, dropped: readonly number[] = []): Promise<void> {
    return surviveAlone({ group, position: applied, dropped }, this.#shared)
  }

  /** Applies the entries of the log that are known to be committed, then accepts proposals. */
  async start(group: number, machine: StateMachine, applied: GroupPosition): Promise<void> {
    if (this.#groups.has(group)) throw new GroupFailedError(`replication group ${group} is running already`)
    await this.options.log.beginGroup(group)
    const foundation = await foundationOf(group, applied, this.#shared, machine.transfer?.recentDigestsMax)
    const started = new Group({ id: group, machine, foundation }, this.#shared)
    this.#groups.set(group, started)
    this.observed.forget(group)
    this.#shared.events.created(group, started.parts.replica.core)
    this.#ticker.start()
    // The group's log contains the kept entries now, and counts their bytes.
    this.cache.release(group)
    try {
      await startGroup(started, this.options.log, machine)
    } catch (error) {
      this.#groups.delete(group)
      throw error
    }
  }

  /** Resolves with the result of `apply`. When it rejects, the class of the error tells whether the entry may be stored (`errors.ts`). */
  propose(group: number, data: Buffer): Promise<unknown> {
    const target = this.#groups.get(group)?.parts
    const refusal = this.#refusalOf(group, data.length)
    if (target === undefined || refusal !== undefined) {
      this.metrics.refusedProposals++
      return Promise.reject(refusal)
    }
    this.metrics.proposals++
    return new Promise((resolve, reject) => {
      const proposedMs = this.#shared.now()
      target.pending.add({ data, resolve, reject, proposedMs, index: 0, term: 0 })
      this.loop.wake(target.turn)
    })
  }

  /** Resolves when everything that was confirmed before the call is applied here. */
  readBarrier(group: number): Promise<void> {
    const target = this.#groups.get(group)?.parts
    if (target === undefined) return Promise.reject(new RetryReadError(group, NOT_HERE))
    if (this.#isClosed) return Promise.reject(new RetryReadError(group, 'this node is being stopped'))
    const { failure, isSoleVoter } = target.replica
    if (failure !== undefined) return Promise.reject(readRefusal(group, failure, isSoleVoter))
    if (target.replica.isCurrent) return Promise.resolve()
    return target.reader.wait()
  }

  /** True on a backup that has been without a leader for as long as a read waits for one. */
  isLeftAlone(group: number): boolean {
    return this.#groups.get(group)?.parts.reader.isLeftAlone ?? false
  }

  /** Lets the writes of a group end before it halts, so that it can be started again. */
  async stop(group: number): Promise<void> {
    const stopped = this.#groups.get(group)
    if (stopped === undefined) return
    await finishGroups([stopped], this.#shared)
    this.halt(group)
    await this.#shared.writer.written()
  }

  /** Like `stop`, but a leader first hands over, so that the other members need not wait for an election timeout. */
  async resign(group: number): Promise<void> {
    const target = this.#groups.get(group)
    if (target !== undefined) await handOverAll([target], this.#shared)
    await this.stop(group)
  }

  /** Stops a group and deletes its log. */
  remove(group: number): void {
    this.halt(group)
    this.options.log.removeGroup(group)
  }

  /** Stops a group at once. Its log stays readable until `remove`. */
  halt(group: number): void {
    const removed = this.#groups.get(group)
    this.#groups.delete(group)
    removed?.remove()
    this.observed.forget(group)
  }

  /** The checkpoint is durable: entries up to it are not needed any more. */
  checkpointed(group: number, position: GroupPosition): void {
    const target = this.#groups.get(group)?.parts
    if (target === undefined)
      this.options.log.dropPrefix(group, { index: position.index, term: position.term })
    else target.stateSender.checkpointed(position)
  }

  /** See `LogStorage.beginErasure`. */
  beginErasure(group?: number): Promise<() => Promise<boolean>> | undefined {
    return this.options.log.beginErasure?.(group)
  }

  /** The applied position. The caller stores it with each checkpoint, and passes it to `start` after a restart. */
  applied(group: number): GroupPosition {
    return this.#groups.get(group)?.parts.replica.position ?? { index: 0, term: 0 }
  }

  /** True while a founder with peers has not stored the founding entries, for example on a full disk. They count as applied before. */
  isUnwritten(group: number): boolean {
    return this.found.hasLost(group, this.applied(group))
  }

  /** Hands the leadership over, to the best member unless one is named. Resolves with the name of the new leader's node. */
  transferLeadership(group: number, node?: string): Promise<string> {
    return this.#running(group).leadership.transfer(node)
  }

  /** Works only on the leader. New members catch up first. Resolves when the change is applied here. */
  async proposeMembership(group: number, changes: readonly MemberChange[]): Promise<Membership> {
    return this.#running(group).membershipChange.run(changes)
  }

  /** Lets entries be committed with fewer active backups than configured, for `forMs` or until this node no longer leads. */
  relaxGate(
    group: number,
    { required, reason, forMs }: { required: number; reason: string; forMs: number }
  ): void {
    const target = this.#running(group)
    this.options.logger.warn({ group, required, reason, forMs }, 'the commit gate was relaxed by an operator')
    target.gate.relax({ required, untilMs: this.#shared.now() + forMs })
  }

  /** For tests and operators. */
  campaign(group: number): void {
    this.#running(group).replica.tell(core => core.campaign())
  }

  status(group: number): GroupStatus | undefined {
    const target = this.#groups.get(group)?.parts
    return target === undefined ? undefined : statusOf(group, target)
  }

  /** Name of the node that leads the group, as far as this node knows. Called for every client request, for which `status` is too slow. */
  leaderOf(group: number): string | undefined {
    const target = this.#groups.get(group)?.parts
    // A group that has stopped on this node does not learn of new leaders, and does not lead.
    if (target?.replica.failure !== undefined) return undefined
    // The member table may still contain an earlier name of this node.
    if (target?.replica.isLeader === true) return this.options.node
    return target?.peers.leaderNode ?? this.observed.get(group)?.leader
  }

  /** This node's copy of the group does not advance, so that reads of it would wait. */
  isStuck(group: number): boolean {
    return this.#groups.get(group)?.isStuck ?? false
  }

  membershipOf(group: number): Membership | undefined {
    return this.#groups.get(group)?.parts.replica.membership
  }

  groups(): number[] {
    return [...this.#groups.keys()]
  }

  /** Access to the internal state, for the simulator and tests. */
  raftOf(group: number): RaftCore | undefined {
    return this.#groups.get(group)?.parts.replica.core
  }

  /** Hands leaderships over, finishes what is under way, closes the log. */
  async close(): Promise<void> {
    if (this.#isClosing) return
    this.#isClosing = true
    const groups = [...this.#groups.values()]
    await handOverAll(groups, this.#shared)
    this.#isClosed = true
    await finishGroups(groups, this.#shared)
    this.#ticker.stop()
    await this.transfers.close()
    await this.options.transport?.close()
    await this.options.log.close()
  }

  #running(group: number): Parts {
    const target = this.#groups.get(group)?.parts
    if (target === undefined || this.#isClosed) throw this.#notRunning(group)
    if (target.replica.failure !== undefined) throw target.replica.failure
    return target
  }

  #notRunning(group: number): Error {
    const leader = this.observed.get(group)?.leader
    if (leader !== undefined) return new NotLeaderError(group, leader)
    // This member was just removed, or has not started yet: another member may accept the proposal.
    if (!this.#groups.has(group)) return new NotStoredError(group, NOT_HERE)
    return new GroupFailedError(`replication group ${group} is not running`)
  }

  /** Why a proposal of this size is refused now. Undefined: it is accepted. */
  #refusalOf(group: number, bytes: number): Error | undefined {
    const target = this.#groups.get(group)?.parts
    if (target === undefined || (this.#isClosing && target.replica.isSoleVoter))
      return this.#notRunning(group)
    // While this node stops or starts, another node may accept the proposal.
    if (this.#isClosed) return beingStopped(group)
    if (target.replica.failure === undefined && !target.replica.isRunning) return beingStarted(group)
    return target.proposer.refusal() ?? this.#refusalForRoom(bytes)
  }

  #refusalForRoom(bytes: number): StorageBusyError | undefined {
    const { budget, limits } = this.#shared
    if (budget.bytes === 0 || budget.bytes + bytes <= limits.queueBytesMax) return undefined
    return new StorageBusyError(
      `${budget.bytes} bytes wait for the journal (myelin.journal.queue-bytes-max): try again later`
    )
  }
}
