import { type Index, type MemberId, NONE, Role, type SoftState } from '../../core/index.js'
import type { GroupPosition, Membership, StateMachine } from '../../ports.js'
import { GroupFailedError, stoppedGroupReadError } from '../errors.js'
import type { SharedResources } from '../shared.js'
import { createComponents, type GroupComponents, type GroupOptions } from './components.js'

/**
 * One replication group on this node. It dispatches events to its components (`components.ts`): ticks, leader and membership changes,
 * installed states and shutdown. Components never refer back to the group. Log entries flow through `stepper.ts` instead.
 */
export class Group {
  readonly id: number
  readonly components: GroupComponents
  readonly #machine: StateMachine
  #leader: MemberId = NONE

  constructor(
    options: GroupOptions,
    private readonly shared: SharedResources
  ) {
    this.id = options.id
    this.#machine = options.machine
    this.components = createComponents(options, shared, {
      roleChanged: now => this.#roleChanged(now),
      configured: (before, index) => this.#configured(before, index),
      installed: position => this.#installed(position),
      failed: failure => this.#failed(failure)
    })
  }

  /** Whether the group has pending writes, storage responses or committed entries. */
  get isBusy(): boolean {
    const { inbox, applier, appender } = this.components
    return !appender.isIdle || !applier.isIdle || inbox.hasResponses
  }

  /**
   * Whether this replica is falling behind and will not recover by itself: the group has stopped, the disk is stalled or full, or the state
   * machine is making no progress. Reads should then go to another node.
   */
  get isStuck(): boolean {
    const { replica, state } = this.components
    const { watchdog, timing } = this.shared
    return replica.failure !== undefined || watchdog.isStalled || state.idleMs > 2 * timing.minElectionMs
  }

  tick(nowMs: number): void {
    const { replica, proposer, reader, state, stepper, succession } = this.components
    if (replica.failure !== undefined) return
    // On a busy node, election timeouts would start the queued campaigns all at once, and restart elections that are merely slow.
    if (!succession.isRunning) stepper.tick()
    state.checkProgress(nowMs)
    proposer.expire(nowMs)
    reader.expire(nowMs)
    if (proposer.waiting > 0 || replica.core.hasReady()) replica.wake()
  }

  /** Runs the periodic maintenance tasks. Called once a second. */
  runMaintenance(nowMs: number): void {
    const { replica, gate, stateSender, notices, stateComparison } = this.components
    const { leadership, pinner, preferredLeader, metadataProposer, membershipChange } = this.components
    if (replica.failure !== undefined) return
    gate.checkRelaxed(nowMs)
    notices.repeat(nowMs)
    stateSender.expireOffers(nowMs)
    replica.history.compact(Math.min(replica.core.raft.log.firstIndex - 1, replica.applied.index))
    stateComparison.send(nowMs)
    const better = preferredLeader.find(nowMs)
    if (!replica.isLeader || !replica.isRunning) return
    metadataProposer.proposeFeatureVersion()
    metadataProposer.proposeDiskIdentities()
    pinner.propose()
    // A transfer would abort the membership change, which may be about to remove the preferred member.
    if (better !== undefined && !membershipChange.isRunning) leadership.startTransfer(better)
    // A leader that is low on disk space would reject every append, so let another member lead. That member may have free space.
    else if (this.#machine.cannotWrite === true) leadership.transferIfQuorumRemains()
  }

  proposePurgeFloor(): void {
    const { replica, metadataProposer } = this.components
    const { failure, isLeader, isRunning } = replica
    if (failure === undefined && isLeader && isRunning) metadataProposer.proposePurgeFloor()
  }

  /** Releases all resources, and rejects pending proposals and reads with the error. */
  close(error: GroupFailedError): void {
    const { view, replica, stateSender, inbox, pending, reads, applier, appender } = this.components
    replica.failure ??= error
    inbox.clear()
    applier.stop()
    stateSender.stop()
    appender.stop()
    this.shared.commitNotices.cancel(replica)
    view.close()
    pending.rejectAll(error)
    reads.rejectAll(stoppedGroupReadError(this.id, error, replica.isSoleVoter))
    replica.changed()
  }

  remove(): void {
    const { applier, stepper } = this.components
    this.close(new GroupFailedError(`replication group ${this.id} was removed`))
    this.shared.loop.forget(stepper, applier)
  }

  #failed(failure: GroupFailedError): void {
    const { replica, pending } = this.components
    this.shared.metrics.failedGroups++
    if (!replica.isSoleVoter) pending.rejectAsUnknown(failure)
    this.close(failure)
    this.shared.events.failed(this.id, failure)
  }

  #roleChanged({ leader, role }: SoftState): void {
    const { replica, peers, reads, quiescence, forkGuard, pinner } = this.components
    quiescence.roleChanged()
    forkGuard.leaderChanged()
    const { id } = this
    const { events, logger, metrics } = this.shared
    const { term } = replica.core.hardState
    reads.leadershipChanged(term, leader === this.#leader)
    if (leader === this.#leader) return
    this.#leader = leader
    pinner.leaderChanged()
    metrics.leaderChanges++
    const name = peers.leaderNode
    if (role === Role.leader) logger.debug({ group: id, term }, 'became leader')
    else logger.debug({ group: id, term, leader: name }, 'leader changed')
    this.#membersOrLeaderChanged()
    this.#machine.leaderChanged?.(leader === replica.membership.self)
    events.leaderChanged(id, name, term)
    replica.changed()
  }

  #configured(before: Membership, index: Index): void {
    const { replica, stateSender, notices } = this.components
    stateSender.requireForNewMembers(before)
    this.#membersOrLeaderChanged()
    notices.notifyRemoved(before, index)
    const { removed = [], self } = replica.membership
    if (removed.includes(self)) replica.markRemoved()
    replica.changed()
  }

  #installed(position: GroupPosition): void {
    const { replica, stateSender, pending, reads, state } = this.components
    state.installed(position)
    stateSender.received(position)
    this.#membersOrLeaderChanged()
    pending.rejectThrough(position.index)
    reads.applied(position.index)
    replica.changed()
  }

  #membersOrLeaderChanged(): void {
    const { peers, gate, disks, notices } = this.components
    peers.membershipChanged()
    disks.membershipChanged()
    gate.membershipChanged()
    notices.sendMembers()
  }
}
