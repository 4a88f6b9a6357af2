import type { Membership } from '../consensus/index.js'
import { type NodeService, rpcHandler } from '../peers/index.js'
import { JoinHandler, type JoinHandlerOptions } from './membership/join-handler.js'
import { ADMIN_GROUP } from './metadata/names.js'
import { describeRecoveries } from './recovery/recovery-fence.js'
import type { PreservedStoreHandler } from './replicas/preserved/store-handler.js'
import type { ReplicaAttester } from './replicas/quarantine/replica-attester.js'
import type { NodeReports } from './routing/node-reports.js'
import {
  ClusterRpc,
  type CompareRequest,
  type CompareResponse,
  type HttpEndpoint,
  type ReplicaSummary
} from './rpc/protocol.js'

export interface ClusterServiceOptions extends JoinHandlerOptions {
  readonly attester: ReplicaAttester
  readonly compare: (request: CompareRequest) => Promise<CompareResponse>
  readonly stores: PreservedStoreHandler
  readonly reports: NodeReports
  readonly replicaSummaries: () => readonly ReplicaSummary[]
  readonly notJoined: () => string | undefined
  readonly disk: () => number
  readonly http?: HttpEndpoint | undefined
}

/** Implements the methods of `ClusterRpc`. */
export function clusterService(options: ClusterServiceOptions): NodeService {
  const { admin, changes, reports, consensus } = options
  const admission = new JoinHandler(options)
  return {
    methods: [
      rpcHandler(ClusterRpc.join, call => admission.admit(call)),
      rpcHandler(ClusterRpc.rejoin, call => admission.readmit(call)),
      rpcHandler(ClusterRpc.change, async change => ({ index: await changes.proposeLocally(change) })),
      rpcHandler(ClusterRpc.removal, ({ group, member }, node) => ({
        isRemoved:
          isRemovedOrObsolete(consensus.status(group)?.membership, member, node) ||
          (group === ADMIN_GROUP && admin.metadata.wasNodeRemoved(node, member))
      })),
      rpcHandler(ClusterRpc.clusterIdentity, call => ({
        ...describeRecoveries(call, admin.metadata),
        self: admin.isOpen ? { node: options.node, cluster: admin.clusterId ?? null } : undefined
      })),
      rpcHandler(ClusterRpc.attest, call => options.attester.attest(call)),
      rpcHandler(ClusterRpc.compare, call => options.compare(call)),
      rpcHandler(ClusterRpc.replicas, () => options.replicaSummaries()),
      rpcHandler(ClusterRpc.transferLeadership, async ({ group, to }) => ({
        leader: await consensus.transferLeadership(group, to)
      })),
      rpcHandler(ClusterRpc.pinLeader, ({ group, forMs }) => consensus.pinLeader(group, forMs)),
      rpcHandler(ClusterRpc.store, call => options.stores.store(call)),
      rpcHandler(ClusterRpc.history, call => options.stores.history(call)),
      rpcHandler(ClusterRpc.report, (report, node) => {
        reports.receive(node, report)
        if (!admin.isOpen) return {}
        const isMember = admin.ownId !== undefined && !admin.isJournalLost
        if (isMember) return { isMember }
        return { isMember, notJoined: options.notJoined(), http: options.http, disk: options.disk() }
      })
    ]
  }
}

/**
 * Returns whether a member has been removed or will never be added. If a node is removed and immediately re-added, the group may never add
 * its old id, and the node would keep waiting under that id. Ids only increase, and a node has at most one member per group. A higher id on
 * the same node therefore proves that the old id is obsolete.
 */
function isRemovedOrObsolete(membership: Membership | undefined, member: number, node: string): boolean {
  const { members = [], removed = [] } = membership ?? {}
  if (removed.includes(member)) return true
  return (
    !members.some(({ id }) => id === member) &&
    members.some(other => other.node === node && other.id > member)
  )
}
