import type { Consensus, Membership } from '../consensus/index.js'
import type { Clock, Logger } from '../kernel/index.js'
import { type NodeService, RefusalLog } from '../peers/index.js'
import { unaryMethod } from '../wire/grpc/index.js'
import { Admission } from './membership/admission.js'
import type { AdminGroup } from './metadata/admin-group.js'
import type { MetadataChange } from './metadata/change.js'
import { ADMIN_GROUP } from './metadata/names.js'
import { identityOf } from './recovery/fence.js'
import type { StoreAnswers } from './replicas/preserved/store-answers.js'
import type { Attester } from './replicas/quarantine/attester.js'
import type { MetadataWriter } from './routing/metadata-writer.js'
import type { NodeReports } from './routing/node-reports.js'
import type { ReplicaSummary } from './rpc/protocol.js'
import {
  type AttestCall,
  type ClusterIdentityCall,
  ClusterMethod,
  type HistoryCall,
  type JoinCall,
  type NodeReport,
  type RejoinCall,
  type RemovalCall,
  type ReportAnswer,
  type StoreCall,
  type TransferCall
} from './rpc/protocol.js'

export interface ClusterServiceOptions {
  /** Name of this node. */
  readonly node: string
  readonly admin: AdminGroup
  readonly attester: Attester
  readonly changes: MetadataWriter
  /** Resolves when this node has applied all committed changes of the metadata. */
  readonly caughtUp: () => Promise<unknown>
  readonly stores: StoreAnswers
  readonly reports: NodeReports
  readonly consensus: Pick<Consensus, 'status' | 'transferLeadership'>
  readonly copies: () => readonly ReplicaSummary[]
  readonly formsByItself: boolean
  readonly clock: Clock
  readonly log: Logger
}

/** Answers the calls of `ClusterCalls`. */
export function clusterService(options: ClusterServiceOptions): NodeService {
  const { admin, changes, caughtUp, reports, consensus, clock, log } = options
  const refusals = new RefusalLog(log, clock, 'a node that wants to join is refused')
  const isForming = () =>
    !admin.metadata.initialised &&
    (!admin.isOpen ||
      admin.membershipState?.kind === 'joining' ||
      (options.formsByItself && admin.membershipState === undefined))
  const admission = new Admission({ isForming, admin, changes, caughtUp, now: () => clock.now(), refusals })
  const self = () => {
    const { metadata, membershipState, isOpen } = admin
    const joining = membershipState?.kind === 'joining' ? membershipState.cluster : null
    return isOpen ? { node: options.node, cluster: metadata.cluster ?? joining } : undefined
  }
  return {
    methods: [
      jsonMethod(ClusterMethod.join, (call: JoinCall) => admission.admit(call)),
      jsonMethod(ClusterMethod.rejoin, (call: RejoinCall) => admission.readmit(call)),
      jsonMethod(ClusterMethod.change, async (change: MetadataChange) => ({
        index: await changes.take(change)
      })),
      jsonMethod(ClusterMethod.removal, async ({ group, member }: RemovalCall, node) => ({
        isRemoved:
          isGone(consensus.status(group)?.membership, member, node) ||
          (group === ADMIN_GROUP && admin.metadata.hasRemoved(node, member)),
        hasConfiguration: admin.metadata.nodes.length > 0
      })),
      jsonMethod(ClusterMethod.clusterIdentity, async (call: ClusterIdentityCall) => ({
        ...identityOf(call, admin.metadata),
        self: self()
      })),
      jsonMethod(ClusterMethod.attest, (call: AttestCall) => options.attester.attest(call)),
      jsonMethod(ClusterMethod.copies, async () => options.copies()),
      jsonMethod(ClusterMethod.transferLeadership, async ({ group, to }: TransferCall) => ({
        leader: await consensus.transferLeadership(group, to)
      })),
      jsonMethod(ClusterMethod.store, (call: StoreCall) => options.stores.store(call)),
      jsonMethod(ClusterMethod.history, (call: HistoryCall) => options.stores.history(call)),
      jsonMethod(ClusterMethod.report, async (report: NodeReport, node) => {
        reports.received(node, report)
        return (
          admin.isOpen ? { isMember: admin.ownId !== undefined && !admin.isJournalLost } : {}
        ) satisfies ReportAnswer
      })
    ]
  }
}

/**
 * True if the member was removed, or will never be added. A node that is removed and added again at once may wait under its first id,
 * which the group never had. Ids grow and a node has one member in a group, so a later id of the same node proves it.
 */
function isGone(membership: Membership | undefined, member: number, node: string): boolean {
  const { members = [], removed = [] } = membership ?? {}
  if (removed.includes(member)) return true
  return (
    !members.some(({ id }) => id === member) &&
    members.some(other => other.node === node && other.id > member)
  )
}

function jsonMethod<T>(path: string, answer: (message: T, node: string) => Promise<unknown>) {
  return unaryMethod(
    path,
    async (request, call) => {
      const message = JSON.parse(request.toString('utf8')) as T
      return Buffer.from(JSON.stringify(await answer(message, call.peer)), 'utf8')
    },
    { anyContext: true }
  )
}
