// Why a node does not serve a read from its own replica. A call takes these steps, in this order.
//
// 1. Like any call, it needs a role, a context that this node serves (`ContextRouter.refusal`), and memory.
// 2. `READ_CHECKS`, below, decides whether this node's replica is fit to serve it. **Add a new reason there.** If it is not, the read is
//    forwarded to a primary that is. If there is none, it is still tried here, or on the leader if this node has no complete replica.
// 3. Like a write, it needs a replica that is open and intact (`EventStore.get`).
// 4. Its feature validates the request. A linearizable read fails if no quorum confirms the read index (`ContextStore.caughtUp`).
// 5. It fails if an event that it needs is corrupt, deleted, or offloaded to nodes that are down.
//
// A transformation that has yet to reach this replica's files refuses nothing. The storage layer corrects the events as it reads them.

import type { ClusterDeps } from '../metadata/cluster-deps.js'
import type { ContextRecord } from '../metadata/records.js'
import type { NodeReports } from './node-reports.js'

/** What the router needs to know about the cluster. Every member reflects the current state. */
export interface ClusterView
  extends Pick<ClusterDeps, 'node' | 'metadata' | 'connected' | 'consensus' | 'eventStore' | 'cutOff'> {
  /** This node's name in the metadata. After a rename, it remains the old name until the change is recorded. */
  readonly ownName: () => string | undefined
  readonly local: { has(context: string): boolean }
  readonly reports: NodeReports
}

/** Each returns true if this node's replica is unfit. They run for every read, so they should not allocate. */
const READ_CHECKS: readonly ((view: ClusterView, record: ContextRecord) => boolean)[] = [
  // This node has no replica, or is still receiving it.
  (view, record) => !hasCompleteReplica(view, record),
  // The group has stopped or applies nothing, or the journal's disk is stalled or full.
  ({ consensus }, { group }) => consensus.isStuck(group),
  // An I/O error has stopped the context.
  ({ eventStore }, record) => eventStore.hasFailed(record),
  // This node cannot reach the leader, and others can.
  ({ cutOff, node }, { name }) => cutOff?.(node, name)?.isCertain === true,
  // The leader reports that this replica has to catch up.
  ({ reports, node }, { group }) => reports.isBehind(node, group),
  // This node cannot run a plugin that the context requires, such as one that decrypts events.
  ({ reports, node }, { contextId }) => reports.plugins.lacks(node, contextId)
]

/** Returns whether this node's replica of a context passes all checks. */
export function isFitToRead(view: ClusterView, record: ContextRecord): boolean {
  for (const isUnfit of READ_CHECKS) if (isUnfit(view, record)) return false
  return true
}

/** Returns whether this node has a complete replica. A new replica may lack events until its member has been added to the group. */
export function hasCompleteReplica(
  { local, consensus }: ClusterView,
  { name, group }: ContextRecord
): boolean {
  if (!local.has(name)) return false
  const membership = consensus.membershipOf(group)
  return membership?.members.some(({ id }) => id === membership.self) ?? false
}
