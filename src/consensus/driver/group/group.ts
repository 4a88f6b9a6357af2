import { type Index, type MemberId, NONE, Role, type SoftState } from '../../core/index.js'
import type { GroupPosition, Membership, StateMachine } from '../../ports.js'
import { GroupFailedError, readRefusal } from '../errors.js'
import type { Shared } from '../shared.js'
import { createParts, type GroupOrigin, type Parts } from './parts.js'

/**
 * One replication group on this node. It dispatches the events that affect several of its components (`components.ts`): ticks, leader and
 * membership changes, installed states and shutdown. Components never refer to the group, and entries bypass it (`stepper.ts`).
 */
export class Group {
  readonly id: number
  readonly parts: Parts
  readonly #machine: StateMachine
  #leader: MemberId = NONE

  constructor(
    origin: GroupOrigin,
    private readonly shared: Shared
  ) {
    this.id = origin.id
    this.#machine = origin.machine
    this.parts = createParts(origin, shared, {
      roleChanged: now => this.#roleChanged(now),
      configured: (before, index) => this.#configured(before, index),
      installed: position => this.#installed(position),
      failed: failure => this.#failed(failure)
    })
  }

  /** Whether the group has pending writes, storage responses or committed entries. */
  get isBusy(): boolean {
    const { inbox, applier, appender } = this.parts
    return !appender.isIdle || !applier.isIdle || inbox.hasResponses
  }

  /**
   * Whether this replica is falling behind and will not recover by itself: the group has stopped, the disk is stalled or full, or the state
   * machine is making no progress. Reads should then go to another node.
   */
  get isStuck(): boolean {
    const { replica, state } = this.parts
    const { watchdog, timing } = this.shared
    return replica.failure !== undefined || watchdog.isStalled || state.idleMs > 2 * timing.minElectionMs
  }

  tick(nowMs: number): void {
    const { replica, proposer, reader, state, turn } = this.parts
    if (replica.failure !== undefined) return
    turn.tick()
    state.checkProgress(nowMs)
    proposer.expire(nowMs)
    reader.expire(nowMs)
    if (proposer.waiting > 0 || replica.core.hasReady()) replica.wake()
  }

  /** Runs the periodic maintenance tasks. Called once a second. */
  upkeep(nowMs: number): void {
    const { replica, gate, stateSender, notices, leadership, preference, agreements, stateComparison } =
      this.parts
    if (replica.failure !== undefined) return
    gate.checkRelaxed(nowMs)
    notices.repeat(nowMs)
    stateSender.tidy(nowMs)
    replica.history.compact(Math.min(replica.core.raft.log.firstIndex - 1, replica.applied.index))
    stateComparison.send(nowMs)
    const better = preference.find(nowMs)
    if (!replica.isLeader || !replica.isRunning) return
    agreements.agreeOnRules()
    agreements.agreeOnDisks()
    if (better !== undefined) leadership.handOver(better)
    // This leader would reject every append, even though other members may have free space.
    else if (this.#machine.isShortOfSpace === true) leadership.handOverIfDispensable()
  }

  agreeOnPurgeFloor(): void {
    const { replica, agreements } = this.parts
    const { failure, isLeader, isRunning } = replica
    if (failure === undefined && isLeader && isRunning) agreements.agreeOnPurgeFloor()
  }

  /** Releases all resources, and rejects pending proposals and reads with the error. */
  close(error: GroupFailedError): void {
    const { view, replica, stateSender, inbox, commits, pending, reads, applier, appender } = this.parts
    replica.failure ??= error
    inbox.clear()
    applier.stop()
    stateSender.stop()
    appender.stop()
    commits.cancel()
    view.close()
    pending.rejectAll(error)
    reads.rejectAll(readRefusal(this.id, error, replica.isSoleVoter))
    replica.changed()
  }

  remove(): void {
    const { applier, turn } = this.parts
    this.close(new GroupFailedError(`replication group ${this.id} was removed`))
    this.shared.loop.forget(turn, applier)
  }

  #failed(failure: GroupFailedError): void {
    const { replica, pending } = this.parts
    this.shared.metrics.failedGroups++
    if (!replica.isSoleVoter) pending.leaveToOthers(failure)
    this.close(failure)
    this.shared.events.failed(this.id, failure)
  }

  #roleChanged({ leader, role }: SoftState): void {
    const { replica, peers, reads, rest, forkGuard } = this.parts
    rest.roleChanged()
    forkGuard.leaderChanged()
    const { id } = this
    const { events, logger, metrics } = this.shared
    const { term } = replica.core.hardState
    reads.leadershipChanged(term, leader === this.#leader)
    if (leader === this.#leader) return
    this.#leader = leader
    metrics.leaderChanges++
    const name = peers.leaderNode
    if (role === Role.leader) logger.debug({ group: id, term }, 'became leader')
    else logger.debug({ group: id, term, leader: name }, 'leader changed')
    this.#membersOrLeaderChanged()
    this.#machine.leads?.(leader === replica.membership.self)
    events.leaderChanged(id, name, term)
    replica.changed()
  }

  #configured(before: Membership, index: Index): void {
    const { replica, stateSender, notices } = this.parts
    stateSender.giveToNewcomers(before)
    this.#membersOrLeaderChanged()
    notices.tellRemoved(before, index)
    const { removed = [], self } = replica.membership
    if (removed.includes(self)) replica.removedFromGroup()
    replica.changed()
  }

  #installed(position: GroupPosition): void {
    const { replica, stateSender, pending, reads, state } = this.parts
    state.installed(position)
    stateSender.received(position)
    this.#membersOrLeaderChanged()
    pending.passed(position.index)
    reads.applied(position.index)
    replica.changed()
  }

  #membersOrLeaderChanged(): void {
    const { peers, gate, disks, notices } = this.parts
    peers.membershipChanged()
    disks.membershipChanged()
    gate.membershipChanged()
    notices.tellMembers()
  }
}
