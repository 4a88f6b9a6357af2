import type { MemberId } from '../../core/index.js'
import type { GroupMessage, PeerStream, TransportReceiver } from '../../ports.js'
import { decodeTransferHeader } from '../../transfer/index.js'
import type { Group } from '../group/group.js'
import type { FailoverScheduler } from '../scheduling/failover-scheduler.js'
import type { SharedResources } from '../shared.js'
import { SnapshotReceiver } from '../snapshots/snapshot-receiver.js'
import type { ObservedGroups } from './observed-groups.js'

/** Routes incoming messages and streams to their groups. */
export class InboundRouter implements TransportReceiver {
  constructor(
    private readonly groups: ReadonlyMap<number, Group>,
    private readonly observed: ObservedGroups,
    private readonly failover: FailoverScheduler,
    private readonly shared: SharedResources
  ) {}

  received(node: string, messages: readonly GroupMessage[]): void {
    const { liveness, metrics } = this.shared
    liveness.recordContact(node)
    for (const { group, message } of messages) {
      const target = this.groups.get(group)
      // A message for a different member id was meant for a former member on this node.
      if (target === undefined || message.to !== target.replica.membership.self) {
        if (!this.observed.handle(node, group, message)) metrics.misdirectedMessages++
        continue
      }
      target.peers.learn(message.from, node)
      if (!target.receive(message)) metrics.droppedMessages++
    }
  }

  unreachable(node: string, group: number | undefined): void {
    for (const [id, { replica, peers }] of this.groups) {
      if (group !== undefined && id !== group) continue
      for (const peer of peers.idsOn(node)) {
        if (peer === replica.membership.self) continue
        peers.noteUnreachable(peer)
        replica.withCore(core => core.reportUnreachable(peer))
      }
    }
  }

  /** Called when a node's process has exited. The groups that it led replace their leader now, instead of after an election timeout. */
  ended(node: string): void {
    const orphaned = [...this.groups.values()].filter(
      ({ replica, peers }) => replica.failure === undefined && !replica.isLeader && peers.leaderNode === node
    )
    // A queued message would make the group follow the dead leader again.
    for (const group of orphaned) group.discardFrom(group.replica.core.raft.leader)
    this.failover.begin(orphaned.map(({ succession }) => succession))
  }

  streamOpened(node: string, headerBytes: Buffer, stream: PeerStream): void {
    const header = decodeTransferHeader(headerBytes)
    const target = header === undefined ? undefined : this.groups.get(header.group)
    if (header === undefined || target === undefined || target.replica.failure !== undefined) {
      stream.abort(new Error('the replication group for this stream is not running on this node'))
      return
    }
    target.peers.learn(header.from, node)
    void new SnapshotReceiver(target, header, this.shared).receive(stream)
  }

  isMember(group: number, id: MemberId): boolean {
    const self = this.groups.get(group)?.replica.membership.self
    return self === undefined || self === id
  }
}
