import type { Member, Membership } from '../../consensus/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import type { ContextRecord, ContextRecovery } from '../metadata/records.js'
import { isExcludedByRecovery } from '../metadata/recovery-changes.js'
import type { OrphanedReplicas } from '../replicas/orphaned-replicas.js'

export interface RecoverReplicaOptions extends ClusterDeps {
  readonly orphans: OrphanedReplicas
}

/**
 * Makes this node's replica the only member of its group, if `_admin` has chosen it as the survivor. Resolves with true if the replica was
 * reopened. No task is persisted: after a crash, startup compares the membership with the metadata and finishes the recovery.
 */
export async function recoverReplica(
  record: ContextRecord,
  desired: Member | undefined,
  options: RecoverReplicaOptions
): Promise<boolean> {
  const { eventStore, consensus, orphans, log } = options
  const { name, group, continued } = record
  // The leader does not notify a member without a log that it was removed, so discard the state that this member has observed.
  if (isExcludedByRecovery(continued, consensus.observed.get(group)?.self)) consensus.observed.forget(group)
  if (continued === undefined) return false
  const status = consensus.status(group)
  if (orphans.has(record) && desired?.id === continued.member)
    await orphans.openAlone(record, desired, continued.dropped)
  else if (status !== undefined && status.failure === undefined && isDue(continued, status.membership))
    await dropOthers(record, continued, options)
  else return false
  log.warn(
    { context: name, lastToken: eventStore.knownHead(name) - 1 },
    "recovered a context from this node's replica; events that existed only on other nodes are lost"
  )
  await eventStore.checkpointer.advanceTo(group, consensus.status(group)?.applied ?? 0)
  return true
}

function isDue({ member, firstNewId }: ContextRecovery, { self, conf, members }: Membership): boolean {
  if (self !== member || members.some(({ id }) => id >= firstNewId)) return false
  return (
    !conf.voters.includes(self) ||
    [...conf.voters, ...conf.outgoing, ...conf.learners].some(id => id !== self)
  )
}

async function dropOthers(
  record: ContextRecord,
  { dropped }: ContextRecovery,
  { eventStore, consensus }: RecoverReplicaOptions
): Promise<void> {
  const { name, group } = record
  const { applied, commit } = consensus.status(group)!
  // Unapplied log entries may contain a newer membership.
  if (applied < commit)
    throw new Error(
      `${name} cannot be recovered until its log has been applied. Check whether the disk is full`
    )
  await eventStore.closeContext(record, () => consensus.stop(group))
  try {
    await consensus.forceSingleMember(
      group,
      eventStore.checkpointer.newest(group)?.position ?? { index: 0, term: 0 },
      dropped
    )
  } finally {
    await eventStore.openContext(record)
  }
}
