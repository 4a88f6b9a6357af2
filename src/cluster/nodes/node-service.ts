import type { Consensus, Membership } from '../../consensus/index.js'
import type { Clock, Logger } from '../../kernel/index.js'
import { type NodeService, RefusalLog } from '../../peers/index.js'
import { unaryMethod } from '../../wire/grpc/index.js'
import type { AdminChanges } from '../admin-changes.js'
import type { AdminGroup } from '../admin-group.js'
import type { CatalogueChange } from '../catalogue/change.js'
import { ADMIN_GROUP } from '../catalogue/names.js'
import { Admission } from '../joining/admission.js'
import type { Copy } from '../last-resort/copies.js'
import { fateOf } from '../last-resort/fence.js'
import type { StoreAnswers } from '../preserved/store-answers.js'
import {
  ClusterMethod,
  type FateCall,
  type HistoryCall,
  type JoinCall,
  type NodeReport,
  type RejoinCall,
  type ReportAnswer,
  type StandingCall,
  type StoreCall,
  type TransferCall
} from './node-protocol.js'
import type { NodeReports } from './node-reports.js'

export interface ClusterServiceOptions {
  readonly admin: AdminGroup
  readonly changes: AdminChanges
  readonly stores: StoreAnswers
  readonly reports: NodeReports
  readonly consensus: Pick<Consensus, 'status' | 'transferLeadership'>
  readonly copies: () => readonly Copy[]
  readonly formsByItself: boolean
  readonly clock: Clock
  readonly log: Logger
}

/** Answers the calls of `ClusterCalls`. */
export function clusterService(options: ClusterServiceOptions): NodeService {
  const { admin, changes, reports, consensus, clock, log } = options
  const refusals = new RefusalLog(log, clock, 'a node that wants to join is refused')
  const isForming = () =>
    !admin.catalogue.initialised &&
    (!admin.isOpen ||
      admin.standing?.kind === 'joining' ||
      (options.formsByItself && admin.standing === undefined))
  const admission = new Admission({ isForming, admin, changes, now: () => clock.now(), refusals })
  return {
    methods: [
      jsonMethod(ClusterMethod.join, (call: JoinCall) => admission.admit(call)),
      jsonMethod(ClusterMethod.rejoin, (call: RejoinCall) => admission.readmit(call)),
      jsonMethod(ClusterMethod.change, async (change: CatalogueChange) => ({
        index: await changes.take(change)
      })),
      jsonMethod(ClusterMethod.standing, async ({ group, member }: StandingCall, node) => ({
        isRemoved:
          isGone(consensus.status(group)?.membership, member, node) ||
          (group === ADMIN_GROUP && admin.catalogue.hasRemoved(node, member)),
        hasConfiguration: admin.catalogue.nodes.length > 0
      })),
      jsonMethod(ClusterMethod.fate, async (call: FateCall) => fateOf(call, admin.catalogue)),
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
