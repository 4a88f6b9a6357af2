import type { GroupRole, Member } from '../../consensus/index.js'
import { ServerError } from '../../wire/index.js'
import { ADMIN_CONTEXT } from './names.js'
import {
  type GroupRecord,
  type MetadataState,
  type NodeAndRole,
  type NodeRecord,
  storesEvents
} from './records.js'

/** The roles that a node can have in a replication group. */
export const NODE_ROLES = [
  'PRIMARY',
  'MESSAGING_ONLY',
  'ACTIVE_BACKUP',
  'PASSIVE_BACKUP',
  'SECONDARY'
] as const
const PRIORITY = 0

/** Validates a role name and returns it. Throws AXONIQ-2510 if it is unknown. */
export function checkRole(role: string): GroupRole {
  if (NODE_ROLES.includes(role as GroupRole)) return role as GroupRole
  throw new ServerError('AXONIQ-2510', `Unknown role ${role}. Valid roles are ${NODE_ROLES.join(', ')}`)
}

/** Validates the initial members of a group: distinct, existing nodes with valid roles, including at least one primary. */
export function checkInitialMembers(
  state: MetadataState,
  group: string,
  roles: readonly NodeAndRole[]
): void {
  if (roles.length === 0)
    throw new ServerError('AXONIQ-2309', `${group} has no members. Specify at least one node as PRIMARY`)
  const seen = new Set<string>()
  for (const { node, role } of roles) {
    checkRole(role)
    requireNode(state, node)
    if (seen.has(node))
      throw new ServerError(
        'AXONIQ-2311',
        `${node} is listed twice for ${group}. A node can have only one role in a group`
      )
    seen.add(node)
  }
  if (!roles.some(({ role }) => role === 'PRIMARY'))
    throw new ServerError(
      'AXONIQ-2309',
      `${group} needs at least one PRIMARY, because only primaries can vote and become leader`
    )
}

/** Returns a node by name. Throws AXONIQ-1301 if it is not in the cluster or is being removed. */
export function requireNode(state: MetadataState, name: string): NodeRecord {
  const record = state.nodes.find(node => node.name === name)
  if (record !== undefined && record.leaving === undefined) return record
  const names = state.nodes.filter(({ leaving }) => leaving === undefined).map(node => node.name)
  throw new ServerError(
    'AXONIQ-1301',
    `Node ${name} does not exist in this cluster. Its nodes are ${names.join(', ')}`
  )
}

/** Returns a node's record with this role. PRIMARY is not stored, so such a record is the same as in releases without node roles. */
export function withNodeRole({ role: _, ...record }: NodeRecord, role: GroupRole | undefined): NodeRecord {
  return role === undefined || role === 'PRIMARY' ? record : { ...record, role }
}

/** Returns the members of a new group: `named`, followed by all other nodes that have a role of their own. */
export function withRoleNodes({ nodes }: MetadataState, named: readonly NodeAndRole[]): NodeAndRole[] {
  const others = nodes.flatMap(({ name, role, leaving }) =>
    role === undefined || leaving !== undefined || named.some(({ node }) => node === name)
      ? []
      : [{ node: name, role }]
  )
  return [...named, ...others]
}

/** Returns a replication group by name. Throws AXONIQ-2108 if it does not exist. */
export function findGroup(state: MetadataState, name: string): GroupRecord {
  const record = state.groups.find(group => group.name === name)
  if (record !== undefined) return record
  throw new ServerError('AXONIQ-2108', `Replication group ${name} does not exist`)
}

/** Creates a member for each role, with consecutive ids starting at `firstId`. */
export function createMembers(roles: readonly NodeAndRole[], firstId: number): Member[] {
  return roles.map(({ node, role }, i) => ({
    id: firstId + i,
    node,
    role: checkRole(role),
    priority: PRIORITY
  }))
}

/** Adds a node to a group, or changes its role. `id` is used only for a new member, or for a role change to or from MESSAGING_ONLY. */
export function withMember(
  group: GroupRecord,
  { node, role, id, atMs }: { node: string; role: GroupRole; id: number; atMs: number }
): GroupRecord {
  const before = group.members.find(member => member.node === node)
  if (before?.role === role) return group
  const keepsId = before !== undefined && storesEvents(before.role) === storesEvents(role)
  const member = { id: keepsId ? before.id : id, node, role, priority: before?.priority ?? PRIORITY }
  const members =
    before === undefined ? [...group.members, member] : replaceItem(group.members, before, member)
  return withNewRevision(group, members, atMs)
}

export function withoutMember(group: GroupRecord, node: string, atMs: number): GroupRecord {
  const members = group.members.filter(member => member.node !== node)
  return members.length === group.members.length ? group : withNewRevision(group, members, atMs)
}

/** Throws AXONIQ-2310 if the node named `without` is the group's only primary. A group with no primary could never commit again. */
export function checkNotLastPrimary(group: GroupRecord, without: string): void {
  const primaries = group.members.filter(({ role }) => role === 'PRIMARY')
  if (primaries.length !== 1 || primaries[0]!.node !== without) return
  const what = group.name === ADMIN_CONTEXT ? group.name : `replication group ${group.name}`
  throw new ServerError(
    'AXONIQ-2310',
    `${without} is the last PRIMARY of ${what}. Make another node a PRIMARY first; deleting the group instead would delete all its events`
  )
}

/** Returns the group with the given members and the next revision number. */
export function withNewRevision(group: GroupRecord, members: readonly Member[], atMs: number): GroupRecord {
  return { ...group, members, revision: group.revision + 1, changedAtMs: atMs }
}

export function replaceItem<T>(list: readonly T[], old: T, replacement: T): T[] {
  return list.map(item => (item === old ? replacement : item))
}

export function sortedByName<T extends { readonly name: string }>(records: readonly T[]): T[] {
  return records.toSorted((a, b) => (a.name < b.name ? -1 : 1))
}
