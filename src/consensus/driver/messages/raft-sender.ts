import { type Message, MessageType } from '../../core/index.js'
import type { StateMachine } from '../../ports.js'
import type { Replica } from '../group/replica.js'
import type { DiskWatchdog } from '../log/disk-watchdog.js'
import type { DiskIdentities } from '../members/disk-identities.js'
import type { GroupPeers } from '../members/group-peers.js'
import type { ConsensusMetrics } from '../metrics.js'
import type { Quiescence } from '../scheduling/quiescence.js'
import type { SnapshotSender } from '../snapshots/snapshot-sender.js'
import {
  attachDiskIdentity,
  attachHeartbeatReport,
  attachLogDigest,
  type HeartbeatReport,
  setQuiesceFlag
} from './extensions.js'
import type { Outbox } from './outbox.js'

export interface RaftSenderDeps {
  readonly replica: Pick<Replica, 'group' | 'membership' | 'applied' | 'core' | 'history' | 'termAt'>
  readonly machine: Pick<StateMachine, 'featureVersionMax' | 'cannotWrite'>
  readonly peers: Pick<GroupPeers, 'nodeOf'>
  readonly quiescence: Pick<Quiescence, 'shouldSetFlag'>
  readonly disks: Pick<DiskIdentities, 'own'>
  readonly stateSender: Pick<SnapshotSender, 'send'>
  readonly watchdog: Pick<DiskWatchdog, 'isStalled'>
  readonly outbox: Pick<Outbox, 'add'>
  readonly metrics: ConsensusMetrics
}

/** Adds the driver's extensions (`extensions.ts`) to a group's outgoing messages, and routes them to the recipients' nodes. */
export class RaftSender {
  constructor(private readonly deps: RaftSenderDeps) {}

  send(message: Message): void {
    const { replica, peers, quiescence, disks, stateSender, outbox, metrics } = this.deps
    if (message.type === MessageType.snapshot) {
      stateSender.send(message)
      return
    }
    attachLogDigest(message, replica)
    if (message.type === MessageType.heartbeatResponse) attachHeartbeatReport(message, this.#report())
    if (quiescence.shouldSetFlag) setQuiesceFlag(message)
    // A message forwarded on behalf of another member must not carry this node's disk identity.
    if (message.from === replica.membership.self) attachDiskIdentity(message, disks.own)
    const node = peers.nodeOf(message.to)
    if (node === undefined) metrics.misdirectedMessages++
    else outbox.add(node, replica.group, message)
  }

  #report(): HeartbeatReport {
    const { replica, machine, watchdog, metrics } = this.deps
    return {
      applied: replica.applied.index,
      featureVersionMax: machine.featureVersionMax ?? 1,
      isDiskStalled: watchdog.isStalled || machine.cannotWrite === true,
      ledGroups: metrics.ledGroups
    }
  }
}
