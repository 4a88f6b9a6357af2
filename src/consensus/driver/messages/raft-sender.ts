import { type Message, MessageType } from '../../core/index.js'
import type { Replica } from '../group/replica.js'
import type { LogCompaction } from '../log/log-compaction.js'
import type { CommitGate } from '../members/commit-gate.js'
import type { DiskIdentities } from '../members/disk-identities.js'
import type { GroupPeers } from '../members/group-peers.js'
import type { Quiescence } from '../scheduling/quiescence.js'
import type { SharedResources } from '../shared.js'
import type { SnapshotSender } from '../snapshots/snapshot-sender.js'
import {
  attachCatchUpIndex,
  attachDiskIdentity,
  attachHeartbeatReport,
  attachLogDigest,
  type HeartbeatReport,
  setQuiesceFlag
} from './extensions.js'

/** Adds the driver's extensions (`extensions.ts`) to a group's outgoing messages, and routes them to the recipients' nodes. */
export class RaftSender {
  constructor(
    private readonly replica: Replica,
    private readonly peers: GroupPeers,
    private readonly gate: CommitGate,
    private readonly quiescence: Quiescence,
    private readonly disks: DiskIdentities,
    private readonly snapshots: SnapshotSender,
    private readonly compaction: LogCompaction,
    private readonly shared: SharedResources
  ) {}

  send(message: Message): void {
    const { replica, peers, quiescence, disks, snapshots } = this
    if (message.type === MessageType.snapshot) {
      snapshots.send(message)
      return
    }
    attachLogDigest(message, replica)
    if (message.type === MessageType.heartbeat) attachCatchUpIndex(message, this.compaction.catchUpIndex)
    if (message.type === MessageType.heartbeatResponse) attachHeartbeatReport(message, this.#report())
    if (quiescence.shouldSetFlag) setQuiesceFlag(message)
    // A message forwarded on behalf of another member must not carry this node's disk identity.
    if (message.from === replica.membership.self) attachDiskIdentity(message, disks.own)
    const node = peers.nodeOf(message.to)
    if (node === undefined) this.shared.metrics.misdirectedMessages++
    else this.shared.outbox.add(node, replica.group, message)
  }

  #report(): HeartbeatReport {
    const { replica } = this
    return {
      applied: replica.applied.index,
      featureVersionMax: replica.machine.featureVersionMax ?? 1,
      isDiskStalled: this.shared.watchdog.isStalled || replica.machine.cannotWrite === true,
      ledGroups: this.shared.metrics.ledGroups,
      reach: this.gate.reach
    }
  }
}
