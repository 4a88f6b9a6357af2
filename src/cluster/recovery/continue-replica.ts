import type { Consensus, Member, Membership } from '../../consensus/index.js'
import type { EventStore } from '../../eventstore/index.js'
import type { Logger } from '../../kernel/index.js'
import type { ContextRecord, Continuation } from '../metadata/records.js'
import { isSuperseded } from '../metadata/recovery-changes.js'
import type { OrphanedReplicas } from '../replicas/orphaned-replicas.js'

export interface ContinueReplicaOptions {
  readonly eventStore: EventStore
  readonly consensus: Pick<Consensus, 'status' | 'observed' | 'stop' | 'forceSingleMember'>
  readonly log: Logger
  readonly orphans: OrphanedReplicas
}

/**
 * Makes this node's replica the only member of its group, if `_admin` has chosen it. It compares and stores no task, so a start finishes
 * what a crash has interrupted. True: the replica was opened anew.
 */
export async function continueReplica(
  record: ContextRecord,
  desired: Member | undefined,
  options: ContinueReplicaOptions
): Promise<boolean> {
  const { eventStore, consensus, orphans, log } = options
  const { name, group, continued } = record
  // No leader tells a member without a log that it was dropped.
  if (isSuperseded(continued, consensus.observed.get(group)?.self)) consensus.observed.forget(group)
  if (continued === undefined) return false
  const status = consensus.status(group)
  if (orphans.has(record) && desired?.id === continued.member)
    await orphans.openAlone(record, desired, continued.dropped)
  else if (status !== undefined && status.failure === undefined && isDue(continued, status.membership))
    await dropOthers(record, continued, options)
  else return false
  log.warn(
    { context: name, lastToken: eventStore.knownHead(name) - 1 },
    'a context goes on with the copy of this node: what only other nodes had is lost'
  )
  await eventStore.checkpointer.reach(group, consensus.status(group)?.applied ?? 0)
  return true
}

function isDue({ member, firstNewId }: Continuation, { self, conf, members }: Membership): boolean {
  if (self !== member || members.some(({ id }) => id >= firstNewId)) return false
  return (
    !conf.voters.includes(self) ||
    [...conf.voters, ...conf.outgoing, ...conf.learners].some(id => id !== self)
  )
}

async function dropOthers(
  record: ContextRecord,
  { dropped }: Continuation,
  { eventStore, consensus }: ContinueReplicaOptions
): Promise<void> {
  const { name, group } = record
  const { applied, commit } = consensus.status(group)!
  // Its log may have later members than those that are applied.
  if (applied < commit)
    throw new Error(`${name} cannot continue alone before its log is applied: see whether the disk is full`)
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
