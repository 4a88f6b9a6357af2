import type { GroupFoundInLog } from '../../consensus/index.js'
import type { ContextCheckpoint, EventStore } from '../../eventstore/index.js'
import { reasonOf } from '../../kernel/index.js'
import { StorageCorruptionError } from '../../storage/index.js'
import type { AdminGroup } from '../metadata/admin-group.js'
import type { NodeServices } from '../metadata/cluster-deps.js'
import { ADMIN_GROUP } from '../metadata/names.js'
import { includesThisNode, ownMemberId, predatesJournalLoss, withSoleMember } from '../metadata/positions.js'
import {
  BOOTSTRAP_MEMBER_ID,
  type MetadataState,
  type RecoveryDecision,
  storesEvents
} from '../metadata/records.js'

/** A `RecoveryDecision` whose `contexts` may be absent. At startup, the last token of each context is not known yet. */
export type PartialRecoveryDecision = Omit<RecoveryDecision, 'contexts'> & Partial<RecoveryDecision>

const START = { index: 0, term: 0 }

/**
 * Makes this node the only member of all its groups after a permanent quorum loss. If `lostCluster` is not this node's cluster id, changes
 * nothing and returns false. On success the caller must run `assignNewClusterId`, so that the `continue-alone` property applies only once.
 */
export async function forceSingleNodeCluster(
  lostCluster: string,
  groups: readonly number[],
  services: NodeServices
): Promise<boolean> {
  const { consensus, log } = services
  const { checkpointer } = services.eventStore
  const admin = checkpointer.newest(ADMIN_GROUP)
  const { cluster } = (admin?.payload ?? {}) as Partial<MetadataState>
  if (cluster !== lostCluster) {
    if (cluster?.startsWith(lostCluster))
      throw new Error(
        `myelin.cluster.continue-alone is set to a prefix of the cluster id. Set it to the full id: ${cluster}`
      )
    log.info(
      { cluster, lostCluster },
      "ignoring myelin.cluster.continue-alone, because it does not match this node's cluster"
    )
    return false
  }
  const isJournalLost = consensus.recoveredLog.hasLostVotes(ADMIN_GROUP, admin!.position)
  // If the journal is lost, process `_admin` last, so that a restart after a crash still detects the loss.
  const ordered = isJournalLost ? [...groups].sort((a, b) => b - a) : groups
  for (const group of ordered) {
    const position = checkpointer.newest(group)?.position ?? START
    const hasLog = !isJournalLost && !predatesJournalLoss(position, ownMemberId(admin!.position))
    const hasState = position.index > 0 || includesThisNode(position)
    const surviving =
      !hasLog && hasState ? surviveWithoutLog(group, services) : consensus.forceSingleMember(group, position)
    await surviving.catch((error: unknown) => {
      // A context that is corrupt, or has no events on this node yet, must not block the recovery of the others.
      if (group === ADMIN_GROUP || !(error instanceof StorageCorruptionError)) throw error
      log.error(
        { group, reason: reasonOf(error) },
        'this node has no usable replica of a context. Keep the directories of the other nodes, which may hold the only copy of its events (see docs/how-to/recover-from-quorum-loss.md). Purging the context recreates it without events'
      )
    })
  }
  return true
}

/** Completes a cluster recovery: records the new cluster id in `_admin`, and removes all other nodes. */
export async function assignNewClusterId(
  admin: AdminGroup,
  { cluster, decision }: { cluster: string; decision: PartialRecoveryDecision },
  { eventStore, describe, log }: NodeServices
): Promise<void> {
  const { checkpointer } = eventStore
  const { ownId } = admin
  const before = admin.metadata.contexts.map(({ name }) => name)
  const undesired = undesiredReplicas(admin, checkpointer)
  const copies = undesired.length > 0 && { copies: Object.fromEntries(undesired) }
  if (ownId !== undefined)
    await admin.propose({
      kind: 'continueAlone',
      cluster,
      member: ownId,
      node: describe().name,
      ...copies,
      recovery: { contexts: checkpointedTokens(admin, checkpointer), ...decision }
    })
  log.warn(
    { cluster, by: decision.by },
    'recovered the cluster with this node as its only member; data that existed only on other nodes is lost, and those nodes cannot rejoin with their old data'
  )
  const contexts = before.filter(name => admin.metadata.find(name) === undefined)
  if (contexts.length > 0)
    log.warn(
      { contexts },
      'the events of these contexts exist only on other nodes; keep the directories of those nodes (see docs/how-to/recover-from-quorum-loss.md)'
    )
}

/** Describes the open Raft logs of a running node. The result has the same format as that of `EventStore.openLog` at startup. */
export function describeGroupsInLog(
  { contexts }: AdminGroup['metadata'],
  { eventStore, consensus }: NodeServices
): GroupFoundInLog[] {
  const { corruptContexts, checkpointer, integrity } = eventStore
  // Do not mark the log as corrupt if only event files are corrupt. That would prevent the replica from being reopened and repaired.
  const repairable = new Set(integrity.corrupt.map(({ group }) => group))
  const corruptions = new Map(
    contexts
      .filter(({ name, group }) => corruptContexts.has(name) && !repairable.has(group))
      .map(({ name, group }) => [group, corruptContexts.get(name)!])
  )
  const groups = new Set([...consensus.groups(), ...checkpointer.positions().keys(), ...corruptions.keys()])
  return [...groups].map(group => ({
    group,
    lastIndex: consensus.recoveredLog.lastIndex(group),
    ...(corruptions.has(group) && { corruption: corruptions.get(group)! })
  }))
}

/** Returns the last checkpointed token of each context. At startup the contexts are not open yet, so only the checkpoints are reliable. */
function checkpointedTokens(
  { metadata }: AdminGroup,
  checkpointer: EventStore['checkpointer']
): RecoveryDecision['contexts'] {
  return metadata.contexts.map(({ name, group }) => {
    const payload = checkpointer.newest(group)?.payload as Partial<ContextCheckpoint> | undefined
    return { name, lastToken: (payload?.segments?.nextToken ?? 0) - 1 }
  })
}

/** Returns the local replicas that were due to be removed but still exist. They are retained, because they may be the last copies. */
function undesiredReplicas(
  { metadata }: AdminGroup,
  checkpointer: EventStore['checkpointer']
): [group: number, member: number][] {
  return metadata.contexts.flatMap(record => {
    const id = ownMemberId(checkpointer.newest(record.group)?.position)
    if (id === undefined || checkpointer.isBeingRemoved(record.group)) return []
    const isDesired = metadata.membersOf(record).some(member => member.id === id && storesEvents(member.role))
    return isDesired ? [] : [[record.group, id]]
  })
}

/**
 * Rewrites a checkpoint with this node as the only member. Startup then recovers the events after the checkpoint from the event files, as
 * it does on a standalone node.
 */
function surviveWithoutLog(group: number, { eventStore, describe }: NodeServices): Promise<void> {
  const { position, payload } = eventStore.checkpointer.newest(group)!
  const alone = withSoleMember(position, {
    id: ownMemberId(position) ?? BOOTSTRAP_MEMBER_ID,
    node: describe().name
  })
  return eventStore.checkpointer.put(group, { position: alone, payload }, [])
}
