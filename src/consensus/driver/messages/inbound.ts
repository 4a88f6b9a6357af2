import type { MemberId } from '../../core/index.js'
import type { GroupMessage, PeerStream, TransportReceiver } from '../../ports.js'
import { decodeTransferHeader } from '../../transfer/index.js'
import type { Replica } from '../group/replica.js'
import type { Peers } from '../members/peers.js'
import type { ConsensusMetrics } from '../metrics.js'
import type { HeardNodes } from '../scheduling/heard-nodes.js'
import type { StateReceiver } from '../snapshots/state-receiver.js'
import type { Inbox } from './inbox.js'
import type { ObservedGroups } from './observed-groups.js'

export interface ReceivingGroup {
  readonly replica: Pick<Replica, 'core' | 'membership' | 'failure' | 'tell'>
  readonly peers: Pick<Peers, 'learn' | 'idsOn'>
  readonly inbox: Pick<Inbox, 'receive'>
  readonly stateReceiver: Pick<StateReceiver, 'receive'>
}

/** Routes incoming messages and streams to their groups. */
export class Inbound implements TransportReceiver {
  constructor(
    private readonly groups: ReadonlyMap<number, { readonly parts: ReceivingGroup }>,
    private readonly observed: ObservedGroups,
    private readonly metrics: ConsensusMetrics,
    private readonly heardNodes: Pick<HeardNodes, 'heard'>
  ) {}

  received(node: string, messages: readonly GroupMessage[]): void {
    this.heardNodes.heard(node)
    for (const { group, message } of messages) {
      this.metrics.receivedMessages++
      const target = this.groups.get(group)?.parts
      // A message with a different id is addressed to an earlier member on this node.
      if (target === undefined || message.to !== target.replica.membership.self) {
        if (!this.observed.take(node, group, message)) this.metrics.misdirectedMessages++
        continue
      }
      target.peers.learn(message.from, node)
      if (!target.inbox.receive(message)) this.metrics.droppedMessages++
    }
  }

  unreachable(node: string, group: number | undefined): void {
    this.#eachPeer(node, group, ({ replica }, peer) => replica.tell(core => core.reportUnreachable(peer)))
  }

  /** Makes the groups led by a node forget their leader as soon as its process exits, instead of waiting for an election timeout. */
  ended(node: string): void {
    this.#eachPeer(node, undefined, ({ replica }, peer) => {
      if (replica.core.raft.leader === peer) replica.tell(core => core.forgetLeader())
    })
  }

  streamOpened(node: string, headerBytes: Buffer, stream: PeerStream): void {
    const header = decodeTransferHeader(headerBytes)
    const target = header === undefined ? undefined : this.groups.get(header.group)?.parts
    if (header === undefined || target === undefined || target.replica.failure !== undefined) {
      stream.abort(new Error('the replication group for this stream is not running on this node'))
      return
    }
    target.peers.learn(header.from, node)
    void target.stateReceiver.receive(header, stream)
  }

  isMember(group: number, id: MemberId): boolean {
    const self = this.groups.get(group)?.parts.replica.membership.self
    return self === undefined || self === id
  }

  #eachPeer(
    node: string,
    only: number | undefined,
    action: (group: ReceivingGroup, peer: MemberId) => void
  ): void {
    for (const [id, { parts: group }] of this.groups) {
      if (only !== undefined && id !== only) continue
      for (const peer of group.peers.idsOn(node))
        if (peer !== group.replica.membership.self) action(group, peer)
    }
  }
}
