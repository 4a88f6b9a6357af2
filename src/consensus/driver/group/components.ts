import { reasonOf } from '../../../kernel/index.js'
import type { Index, SoftState } from '../../core/index.js'
import type { GroupPosition, Membership, StateMachine } from '../../ports.js'
import { AppliedState, applyFeatureVersion } from '../apply/applied-state.js'
import { StateDigestSender } from '../apply/state-digest-sender.js'
import type { GroupFailedError } from '../errors.js'
import { ForkGuard } from '../history/fork-guard.js'
import { LeaderPinner } from '../leadership/leader-pinner.js'
import { Leadership } from '../leadership/leadership.js'
import { PreferredLeader } from '../leadership/preferred-leader.js'
import { Succession } from '../leadership/succession.js'
import type { InitialState } from '../lifecycle/initial-state.js'
import { Appender } from '../log/appender.js'
import { StoredLog } from '../log/stored-log.js'
import { CommitGate } from '../members/commit-gate.js'
import { DiskIdentities } from '../members/disk-identities.js'
import { GroupPeers } from '../members/group-peers.js'
import { MembershipChange } from '../members/membership-change.js'
import { Inbox } from '../messages/inbox.js'
import { MembershipNotices } from '../messages/notices.js'
import { RaftSender } from '../messages/raft-sender.js'
import { Proposer } from '../requests/proposer.js'
import { ReadCoordinator } from '../requests/read-coordinator.js'
import { Quiescence } from '../scheduling/quiescence.js'
import type { SharedResources } from '../shared.js'
import { SnapshotReceiver } from '../snapshots/snapshot-receiver.js'
import { SnapshotSender } from '../snapshots/snapshot-sender.js'
import { Applier } from './applier.js'
import { MetadataProposer } from './maintenance.js'
import { PendingProposals } from './pending-proposals.js'
import { ReadBarriers } from './read-barriers.js'
import { Replica } from './replica.js'
import { Stepper } from './stepper.js'

/** The inputs for creating a group. */
export interface GroupOptions {
  readonly id: number
  readonly machine: StateMachine
  readonly initialState: InitialState
}

/** Events that one component raises and several others must handle. */
export interface GroupEvents {
  readonly roleChanged: (now: SoftState) => void
  /** Called after the configuration entry at `index` has been applied. */
  readonly configured: (before: Membership, index: Index) => void
  /** Called after a state received from another node has been installed. */
  readonly installed: (position: GroupPosition) => void
  readonly failed: (failure: GroupFailedError) => void
}

export type GroupComponents = Readonly<ReturnType<typeof createComponents>>

/**
 * Creates the components of a group and wires them together. A component depends only on those created before it. To reach a later
 * component, it uses a callback that is defined here.
 */
export function createComponents(
  { id, machine, initialState }: GroupOptions,
  shared: SharedResources,
  { roleChanged, configured, installed, failed }: GroupEvents
) {
  const { log, cache, loop, writer, batchWaiters, transfers, transport, outbox, watchdog } = shared
  const { events, logger, metrics, clock, now, random } = shared
  const { raft, limits, timing, ticks, minActiveBackups, replicationRoundsMax, stateOnJoin } = shared
  applyFeatureVersion(machine, { group: id, membership: initialState.membership })

  // The core and its log.
  const view: StoredLog = new StoredLog({
    group: id,
    log,
    cache,
    snapshot: peer => stateSender.offerFor(peer),
    loaded: () => replica.withCore(core => core.entriesLoaded()),
    failed: error => replica.fail(`its log cannot be read: ${reasonOf(error)}`, error)
  })
  view.put(initialState.bootstrapEntries)
  view.put(initialState.cachedEntries)
  const replica: Replica = new Replica(id, initialState, {
    view,
    raft,
    random,
    clock,
    events,
    logger,
    metrics,
    wake: () => loop.wake(stepper),
    failed
  })

  // The other members, and message exchange with them.
  const peers = new GroupPeers({ replica, timing, now, locatedNodes: shared.locatedNodes })
  const gate = new CommitGate({ replica, peers, minActiveBackups, logger, timing, now })
  const disks = new DiskIdentities({ replica, peers, log })
  disks.appended(initialState.confEntries)
  const stateSender = new SnapshotSender(initialState.position, {
    replica,
    machine,
    peers,
    log,
    transfers,
    transport,
    stateOnJoin,
    clock,
    metrics,
    now
  })
  const quiescence = new Quiescence({ replica, peers, liveness: shared.liveness })
  const sender = new RaftSender({
    replica,
    quiescence,
    machine,
    peers,
    disks,
    stateSender,
    watchdog,
    outbox,
    metrics
  })
  const notices = new MembershipNotices({ replica, sender, peers, disks })
  const forkGuard = new ForkGuard({ replica, peers, sender, logger })
  const succession: Succession = new Succession({
    replica,
    machine,
    watchdog,
    campaign: () => stepper.campaign()
  })
  const inbox = new Inbox({ quiescence, replica, notices, forkGuard, succession, sender, peers, limits, now })

  // Pending proposals and reads.
  const pending = new PendingProposals(id, shared.budget)
  const proposer = new Proposer({ replica, pending, peers, gate, writer, batchWaiters, limits, timing })
  const reads = new ReadBarriers(id, limits.readsMax, random)
  const reader = new ReadCoordinator({ replica, reads, peers, timing, ticks, now })

  // The components that process an entry, created from the last stage to the first.
  const state = new AppliedState({
    replica,
    machine,
    pending,
    reads,
    inbox,
    view,
    peers,
    gate,
    logger,
    metrics,
    configured
  })
  const applier = new Applier({
    state,
    machine,
    loop,
    now,
    persistCommit: index => appender.persistCommit(index)
  })
  const appender: Appender = new Appender(id, initialState, {
    replica,
    writer,
    view,
    inbox,
    applier,
    pending,
    disks,
    stateSender
  })
  const stepper = new Stepper({
    replica,
    inbox,
    proposer,
    reader,
    sender,
    appender,
    commitNotices: shared.commitNotices,
    timing,
    ticks,
    roleChanged
  })

  // Long-running tasks.
  const leadership = new Leadership({ replica, peers, logger, metrics, limits, timing, now })
  const metadataProposer = new MetadataProposer({ replica, machine, peers, disks, logger })
  const pinner = new LeaderPinner({ replica, peers, metadataProposer, clock, timing })
  const preferredLeader = new PreferredLeader({ replica, peers, pinner, timing })
  const stateComparison = new StateDigestSender({ replica, machine, sender })
  const membershipChange = new MembershipChange({
    replica,
    peers,
    leadership,
    gate,
    disks,
    stateSender,
    view,
    replicationRoundsMax,
    timing,
    now
  })
  const stateReceiver = new SnapshotReceiver({
    replica,
    machine,
    forkGuard,
    stepper,
    applier,
    appender,
    transfers,
    metrics,
    installed
  })

  return {
    isLightweight: machine.isLightweight === true,
    quiescence,
    view,
    replica,
    peers,
    gate,
    disks,
    stateSender,
    notices,
    forkGuard,
    succession,
    inbox,
    pending,
    proposer,
    reads,
    reader,
    state,
    applier,
    appender,
    stepper,
    stateReceiver,
    leadership,
    pinner,
    preferredLeader,
    metadataProposer,
    stateComparison,
    membershipChange
  }
}
