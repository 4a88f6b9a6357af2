import { ServerError } from '../../wire/index.js'
import type { MetadataChange } from './change.js'
import { DELETES_LAST_COPY } from './context-properties.js'
import { checkNode, findGroup, replace, revised } from './members.js'
import type { ContextRecord, Continuation, GroupRecord, MetadataState, Recovery } from './records.js'

/** Of each of the two kinds, so that recoveries of contexts never displace the names of lost clusters. */
const RECOVERIES_MAX = 20

/** Makes one replica the only member of contexts. If their replication group has other contexts, they leave it for a new one. */
export function continueContexts(
  state: MetadataState,
  { group: name, node, member, recovery }: Extract<MetadataChange, { kind: 'continueContexts' }>
): MetadataState {
  checkNode(state, node)
  const group = findGroup(state, name)
  const names = new Set(recovery.contexts.map(context => context.name))
  const all = state.contexts.filter(({ replicationGroup }) => replicationGroup === name)
  // Of two nodes that try this at the same time, the second finds its replica superseded.
  const chosen = all.filter(context => names.has(context.name) && !isSuperseded(context.continued, member))
  if (chosen.length === 0 || chosen.length < names.size)
    throw new ServerError('AXONIQ-2107', `The contexts of ${name} have just changed: look at them again`)
  const revision = revised(group, [{ id: member, node, role: 'PRIMARY', priority: 0 }], recovery.atMs)
  const isWhole = chosen.length === all.length
  const alone = isWhole
    ? revision
    : { ...revision, name: freeName(state.groups, chosen[0]!.name), isImplicit: true }
  const dropped = group.members.filter(({ id }) => id !== member)
  const continued = { member, firstNewId: state.nextMember, dropped: dropped.map(({ id }) => id) }
  return {
    ...withRecovery(state, { ...recovery, node, without: dropped.map(other => other.node) }),
    groups: isWhole
      ? replace(state.groups, group, alone)
      : [...state.groups, alone].sort((a, b) => (a.name < b.name ? -1 : 1)),
    contexts: state.contexts.map(context =>
      names.has(context.name) ? { ...asRescued(context), replicationGroup: alone.name, continued } : context
    )
  }
}

/** The replica of this member is from before another replica continued alone, so its events may differ from the valid ones. */
export function isSuperseded(continued: Continuation | undefined, id: number | undefined): boolean {
  return continued !== undefined && id !== undefined && id !== continued.member && id < continued.firstNewId
}

/**
 * A context of which one replica is left, which is valid under any member id. Retention stops deleting: without a SECONDARY, or on an old
 * replica, it would at once delete the events that were just saved.
 */
export function asRescued({ continued: _, ...context }: ContextRecord): ContextRecord {
  const { [DELETES_LAST_COPY]: _deletes, ...metaData } = context.metaData
  return { ...context, metaData }
}

export function withRecovery(state: MetadataState, recovery: Recovery): MetadataState {
  const all = [...(state.recoveries ?? []), recovery]
  const sameKind = all.filter(
    ({ lostCluster }) => (lostCluster === undefined) === (recovery.lostCluster === undefined)
  )
  const oldest = sameKind.length > RECOVERIES_MAX ? sameKind[0] : undefined
  return { ...state, recoveries: all.filter(other => other !== oldest) }
}

function freeName(groups: readonly GroupRecord[], desired: string): string {
  let name = desired
  for (let i = 2; groups.some(group => group.name === name); i++) name = `${desired}-${i}`
  return name
}
