import type { MemberId } from '../../core/index.js'
import type { GroupMessage, PeerStream, TransportReceiver } from '../../ports.js'
import { decodeTransferHeader } from '../../transfer/index.js'
import type { Replica } from '../group/replica.js'
import type { GroupPeers } from '../members/group-peers.js'
import type { ConsensusMetrics } from '../metrics.js'
import type { NodeLiveness } from '../scheduling/node-liveness.js'
import type { SnapshotReceiver } from '../snapshots/snapshot-receiver.js'
import type { Inbox } from './inbox.js'
import type { ObservedGroups } from './observed-groups.js'

export interface ReceivingGroup {
  readonly replica: Pick<Replica, 'core' | 'membership' | 'failure' | 'withCore'>
  readonly peers: Pick<GroupPeers, 'learn' | 'idsOn'>
  readonly inbox: Pick<Inbox, 'receive'>
  readonly stateReceiver: Pick<SnapshotReceiver, 'receive'>
}

/** Routes incoming messages and streams to their groups. */
export class InboundRouter implements TransportReceiver {
  constructor(
    private readonly groups: ReadonlyMap<number, { readonly components: ReceivingGroup }>,
    private readonly observed: ObservedGroups,
    private readonly metrics: ConsensusMetrics,
    private readonly liveness: Pick<NodeLiveness, 'recordContact'>
  ) {}

  received(node: string, messages: readonly GroupMessage[]): void {
    this.liveness.recordContact(node)
    for (const { group, message } of messages) {
      const target = this.groups.get(group)?.components
      // A message for a different member id was meant for a former member on this node.
      if (target === undefined || message.to !== target.replica.membership.self) {
        if (!this.observed.handle(node, group, message)) this.metrics.misdirectedMessages++
        continue
      }
      target.peers.learn(message.from, node)
      if (!target.inbox.receive(message)) this.metrics.droppedMessages++
    }
  }

  unreachable(node: string, group: number | undefined): void {
    this.#eachPeer(node, group, ({ replica }, peer) => replica.withCore(core => core.reportUnreachable(peer)))
  }

  /** Called when a node's process has exited. Groups that it led forget their leader now, instead of after an election timeout. */
  ended(node: string): void {
    this.#eachPeer(node, undefined, ({ replica }, peer) => {
      if (replica.core.raft.leader === peer) replica.withCore(core => core.forgetLeader())
    })
  }

  streamOpened(node: string, headerBytes: Buffer, stream: PeerStream): void {
    const header = decodeTransferHeader(headerBytes)
    const target = header === undefined ? undefined : this.groups.get(header.group)?.components
    if (header === undefined || target === undefined || target.replica.failure !== undefined) {
      stream.abort(new Error('the replication group for this stream is not running on this node'))
      return
    }
    target.peers.learn(header.from, node)
    void target.stateReceiver.receive(header, stream)
  }

  isMember(group: number, id: MemberId): boolean {
    const self = this.groups.get(group)?.components.replica.membership.self
    return self === undefined || self === id
  }

  #eachPeer(
    node: string,
    only: number | undefined,
    action: (group: ReceivingGroup, peer: MemberId) => void
  ): void {
    for (const [id, { components: group }] of this.groups) {
      if (only !== undefined && id !== only) continue
      for (const peer of group.peers.idsOn(node))
        if (peer !== group.replica.membership.self) action(group, peer)
    }
  }
}
