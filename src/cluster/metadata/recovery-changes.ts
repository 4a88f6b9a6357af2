import { ServerError } from '../../wire/index.js'
import type { MetadataChangeOf } from './change.js'
import { withoutDeletion } from './context-properties.js'
import { findGroup, replaceItem, requireNode, sortedByName, withNewRevision } from './members.js'
import type { ContextRecord, ContextRecovery, GroupRecord, MetadataState, RecoveryRecord } from './records.js'

/** The history limit. It applies separately to cluster and context recoveries, so that the latter never evict a lost cluster's id. */
const RECOVERIES_MAX = 20

/**
 * Applies quorum-loss recovery of individual contexts: the survivor becomes their only member. If their replication group also has other
 * contexts, the recovered contexts move to a new group.
 */
export function recoverContexts(
  state: MetadataState,
  { group: name, node, member, recovery }: MetadataChangeOf<'continueContexts'>
): MetadataState {
  requireNode(state, node)
  const group = findGroup(state, name)
  const names = new Set(recovery.contexts.map(context => context.name))
  const all = state.contexts.filter(({ replicationGroup }) => replicationGroup === name)
  // If two nodes attempt a recovery concurrently, the first one wins and supersedes the other's replica.
  const chosen = all.filter(
    context => names.has(context.name) && !isExcludedByRecovery(context.continued, member)
  )
  if (chosen.length === 0 || chosen.length < names.size)
    throw new ServerError(
      'AXONIQ-2107',
      `The contexts of ${name} were changed concurrently. Check their status and try again`
    )
  const revision = withNewRevision(group, [{ id: member, node, role: 'PRIMARY', priority: 0 }], recovery.atMs)
  const isWhole = chosen.length === all.length
  const alone = isWhole
    ? revision
    : { ...revision, name: unusedGroupName(state.groups, chosen[0]!.name), isImplicit: true }
  const dropped = group.members.filter(({ id }) => id !== member)
  const continued = { member, firstNewId: state.nextMember, dropped: dropped.map(({ id }) => id) }
  return {
    ...withRecoveryRecord(state, { ...recovery, node, without: dropped.map(other => other.node) }),
    groups: isWhole ? replaceItem(state.groups, group, alone) : sortedByName([...state.groups, alone]),
    contexts: state.contexts.map(context =>
      names.has(context.name)
        ? { ...toRecoveredContext(context), replicationGroup: alone.name, continued }
        : context
    )
  }
}

/** Returns whether a quorum-loss recovery excluded this member's replica. If so, its events may have diverged from the survivor's. */
export function isExcludedByRecovery(
  continued: ContextRecovery | undefined,
  id: number | undefined
): boolean {
  return continued !== undefined && id !== undefined && id !== continued.member && id < continued.firstNewId
}

/**
 * Returns a context's record after recovery to a single replica, which may have any member id. Turns off deletion by age, which could
 * otherwise remove the recovered events at once: the SECONDARY is gone, or the replica may be old.
 */
export function toRecoveredContext({ continued: _, ...context }: ContextRecord): ContextRecord {
  return { ...context, metaData: withoutDeletion(context.metaData) }
}

/** Adds a recovery to the history. Beyond `RECOVERIES_MAX`, evicts the oldest recovery of the same kind (cluster or context). */
export function withRecoveryRecord(state: MetadataState, recovery: RecoveryRecord): MetadataState {
  const all = [...(state.recoveries ?? []), recovery]
  const sameKind = all.filter(
    ({ lostCluster }) => (lostCluster === undefined) === (recovery.lostCluster === undefined)
  )
  const oldest = sameKind.length > RECOVERIES_MAX ? sameKind[0] : undefined
  return { ...state, recoveries: all.filter(other => other !== oldest) }
}

function unusedGroupName(groups: readonly GroupRecord[], desired: string): string {
  let name = desired
  for (let i = 2; groups.some(group => group.name === name); i++) name = `${desired}-${i}`
  return name
}
