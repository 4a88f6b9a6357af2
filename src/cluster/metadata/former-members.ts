// A restored cluster starts with one node, and gives each former node its roles back when a node with that name joins.
import type { MetadataChangeOf } from './change.js'
import { removeMember, setMember, setNodeRole } from './group-changes.js'
import { ADMIN_CONTEXT } from './names.js'
import { registerNode } from './node-changes.js'
import type { MetadataState, PlannedRole } from './records.js'

/**
 * Returns the roles to assign after the backed-up `state` has been restored on `restoredNode`, including those that were still planned.
 * Where that node was no PRIMARY, it is a stand-in.
 */
export function planFormerRoles(state: MetadataState, restoredNode: string): PlannedRole[] {
  const nodes = state.nodes.filter(({ leaving }) => leaving === undefined)
  const names = new Set(nodes.map(({ name }) => name))
  const pending = Map.groupBy(state.planned ?? [], ({ group }) => group)
  const plans = state.groups.flatMap(({ name: group, members }) => {
    const roles = new Map<string, PlannedRole>(members.map(({ node, role }) => [node, { group, node, role }]))
    if (group === ADMIN_CONTEXT)
      for (const { name: node, role: nodeRole = 'PRIMARY' } of nodes)
        roles.set(node, { ...roles.get(node), group, node, nodeRole })
    const awaited = pending.get(group)?.filter(({ node, isStandIn }) => isStandIn || !names.has(node)) ?? []
    for (const plan of awaited) if (!plan.isStandIn) roles.set(plan.node, plan)
    const standIns = awaited.some(isPlannedPrimary) ? awaited.filter(({ isStandIn }) => isStandIn) : []
    const own = { ...roles.get(restoredNode), group, node: restoredNode }
    roles.delete(restoredNode)
    const isOwnKnown = standIns.some(({ node }) => node === restoredNode)
    const isOwnFinal = own.role === 'PRIMARY' && (own.nodeRole ?? 'PRIMARY') === 'PRIMARY'
    return [
      ...roles.values(),
      ...standIns,
      ...(isOwnKnown || isOwnFinal ? [] : [{ ...own, isStandIn: true as const }])
    ]
  })
  // The only node of a cluster is the restored one, whatever it is called now.
  const isAlone = nodes.length === 1 && plans.every(({ node, isStandIn }) => isStandIn || names.has(node))
  return isAlone ? [] : plans
}

/** Returns the role that a node of the backed-up cluster had as its own. Undefined for any other node, and once it has joined. */
export function formerRoleOf({ planned = [] }: MetadataState, name: string): string | undefined {
  return planned.find(({ node, nodeRole, isStandIn }) => node === name && nodeRole && !isStandIn)?.nodeRole
}

/**
 * Adds a node to a restored cluster. Like a known node that returns with a new disk, a former node gets its roles whatever it asks for. Its
 * request applies only to the groups that were created after the restore.
 */
export function registerInRestoredCluster(
  before: MetadataState,
  change: MetadataChangeOf<'registerNode'>
): MetadataState {
  const { planned = [], restore, contexts, nodes } = before
  const { name: node } = change.node
  const { atMs } = change
  if (nodes.some(({ name, leaving }) => name === node && leaving === undefined))
    return registerNode(before, change)
  const role = formerRoleOf(before, node)
  let state: MetadataState
  if (role === undefined) state = registerNode(before, change)
  else {
    // The properties of the node may name contexts that the restore has left out.
    const exists = (name: string) => contexts.some(context => context.name === name)
    const requested = change.contexts === 'all' ? 'all' : change.contexts.filter(exists)
    state = registerNode(before, { ...change, role, contexts: requested })
    const restored = new Set(restore!.groups)
    const groups = state.groups.map((group, i) =>
      restored.has(group.name) && group.name !== ADMIN_CONTEXT ? before.groups[i]! : group
    )
    state = { ...state, groups }
  }
  const own = planned.filter(plan => plan.node === node && !plan.isStandIn)
  const rest = planned.filter(plan => !own.includes(plan))
  // Handing over to the first primary, as under a template, would move the only copy instead of adding one.
  const complete = groupsOfPrimaries(own).difference(groupsOfPrimaries(rest))
  const relieved = rest.filter(({ isStandIn, group }) => isStandIn && complete.has(group))
  for (const plan of [...own, ...relieved]) state = assign(state, plan, atMs)
  return { ...state, planned: rest.filter(plan => !relieved.includes(plan)) }
}

/** Discards the roles of a node that has never joined. In a restored cluster, the stand-ins then keep the place of a missing primary. */
export function withoutPlannedNode(state: MetadataState, name: string): MetadataState {
  const { planned = [], restore } = state
  const lacking = groupsOfPrimaries(planned.filter(({ node }) => restore !== undefined && node === name))
  return {
    ...state,
    planned: planned.filter(
      ({ node, group, isStandIn }) => node !== name && !(isStandIn && lacking.has(group))
    )
  }
}

/** Applies a plan, unless an operator has since deleted its group or removed its stand-in. */
function assign(before: MetadataState, plan: PlannedRole, atMs: number): MetadataState {
  const { group, node, role, nodeRole, isStandIn } = plan
  const members = before.groups.find(({ name }) => name === group)?.members
  const member = members?.find(member => member.node === node)
  const isLastPrimary = !members?.some(other => other.role === 'PRIMARY' && other !== member)
  if (isLastPrimary || (isStandIn && member?.role !== 'PRIMARY')) return before
  const state =
    isStandIn && nodeRole !== undefined
      ? setNodeRole(before, { kind: 'setNodeRole', node, role: nodeRole, futureOnly: true, atMs })
      : before
  if (role !== undefined) return setMember(state, { kind: 'setMember', group, node, role, atMs })
  return member === undefined ? state : removeMember(state, { kind: 'removeMember', group, node, atMs })
}

function isPlannedPrimary({ role, isStandIn }: PlannedRole): boolean {
  return role === 'PRIMARY' && !isStandIn
}

function groupsOfPrimaries(plans: readonly PlannedRole[]): Set<string> {
  return new Set(plans.filter(isPlannedPrimary).map(({ group }) => group))
}
