import type { MemberId } from '../../core/index.js'
import type { GroupMessage, PeerStream, TransportReceiver } from '../../ports.js'
import { decodeTransferHeader } from '../../transfer/index.js'
import type { Replica } from '../group/replica.js'
import type { GroupPeers } from '../members/group-peers.js'
import type { ConsensusMetrics } from '../metrics.js'
import type { FailoverScheduler, ScheduledSuccession } from '../scheduling/failover-scheduler.js'
import type { NodeLiveness } from '../scheduling/node-liveness.js'
import type { SnapshotReceiver } from '../snapshots/snapshot-receiver.js'
import type { Inbox } from './inbox.js'
import type { ObservedGroups } from './observed-groups.js'

export interface ReceivingGroup {
  readonly replica: Pick<Replica, 'core' | 'membership' | 'failure' | 'isLeader' | 'withCore'>
  readonly peers: Pick<GroupPeers, 'learn' | 'idsOn' | 'leaderNode' | 'noteUnreachable'>
  readonly inbox: Pick<Inbox, 'receive' | 'discardFrom'>
  readonly succession: ScheduledSuccession
  readonly stateReceiver: Pick<SnapshotReceiver, 'receive'>
}

export interface InboundRouterDeps {
  readonly metrics: ConsensusMetrics
  readonly liveness: Pick<NodeLiveness, 'recordContact'>
  readonly failover: Pick<FailoverScheduler, 'begin'>
}

/** Routes incoming messages and streams to their groups. */
export class InboundRouter implements TransportReceiver {
  constructor(
    private readonly groups: ReadonlyMap<number, { readonly components: ReceivingGroup }>,
    private readonly observed: ObservedGroups,
    private readonly deps: InboundRouterDeps
  ) {}

  received(node: string, messages: readonly GroupMessage[]): void {
    const { liveness, metrics } = this.deps
    liveness.recordContact(node)
    for (const { group, message } of messages) {
      const target = this.groups.get(group)?.components
      // A message for a different member id was meant for a former member on this node.
      if (target === undefined || message.to !== target.replica.membership.self) {
        if (!this.observed.handle(node, group, message)) metrics.misdirectedMessages++
        continue
      }
      target.peers.learn(message.from, node)
      if (!target.inbox.receive(message)) metrics.droppedMessages++
    }
  }

  unreachable(node: string, group: number | undefined): void {
    for (const [id, { components }] of this.groups) {
      if (group !== undefined && id !== group) continue
      const { replica, peers } = components
      for (const peer of peers.idsOn(node)) {
        if (peer === replica.membership.self) continue
        peers.noteUnreachable(peer)
        replica.withCore(core => core.reportUnreachable(peer))
      }
    }
  }

  /** Called when a node's process has exited. The groups that it led replace their leader now, instead of after an election timeout. */
  ended(node: string): void {
    const orphaned = Array.from(this.groups.values(), ({ components }) => components).filter(
      ({ replica, peers }) => replica.failure === undefined && !replica.isLeader && peers.leaderNode === node
    )
    // A queued message would make the group follow the dead leader again.
    for (const { replica, inbox } of orphaned) inbox.discardFrom(replica.core.raft.leader)
    this.deps.failover.begin(orphaned.map(({ succession }) => succession))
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
}
