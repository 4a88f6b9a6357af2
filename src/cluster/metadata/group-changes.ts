import { removeContextGrants } from '../../access/index.js'
import { ServerError } from '../../wire/index.js'
import type { MetadataChangeOf } from './change.js'
import {
  checkInitialMembers,
  checkNotLastPrimary,
  checkRole,
  createMembers,
  findGroup,
  replaceItem,
  requireNode,
  sortedByName,
  withMember,
  withNodeRole,
  withoutMember,
  withRoleNodes
} from './members.js'
import { ADMIN_CONTEXT, checkName } from './names.js'
import { withPreservedReplicas } from './preserved-contexts.js'
import type { GroupRecord, MetadataState } from './records.js'

/**
 * Creates a replication group and assigns ids to its members, which include every node that has a role of its own. Throws AXONIQ-1305 if
 * the group already exists.
 */
export function createGroup(
  state: MetadataState,
  { name, roles, atMs }: Omit<MetadataChangeOf<'createGroup'>, 'kind'>,
  isImplicit = false
): MetadataState {
  checkName(name)
  if (state.groups.some(group => group.name === name))
    throw new ServerError('AXONIQ-1305', `Replication group ${name} already exists`)
  checkInitialMembers(state, name, roles)
  const { nextMember } = state
  const members = createMembers(withRoleNodes(state, roles), nextMember)
  const group: GroupRecord = { name, members, revision: 0, changedAtMs: atMs, isImplicit }
  return { ...state, nextMember: nextMember + members.length, groups: sortedByName([...state.groups, group]) }
}

/** Deletes a replication group, its contexts, and the roles granted in them. */
export function deleteGroup(
  state: MetadataState,
  { name, preserve }: MetadataChangeOf<'deleteGroup'>
): MetadataState {
  checkNotInternal(name)
  const group = findGroup(state, name)
  const deleted = state.contexts.filter(({ replicationGroup }) => replicationGroup === name)
  const access =
    state.access && deleted.reduce((before, { name }) => removeContextGrants(before, name), state.access)
  return {
    ...withPreservedReplicas(state, deleted, preserve),
    ...(access && { access }),
    contexts: state.contexts.filter(({ replicationGroup }) => replicationGroup !== name),
    groups: state.groups.filter(other => other !== group)
  }
}

/** Adds a node to a replication group, or changes its role. Throws AXONIQ-2310 if that would demote the last primary. */
export function setMember(
  state: MetadataState,
  { group: name, node, role: desired, atMs }: MetadataChangeOf<'setMember'>
): MetadataState {
  const group = findGroup(state, name)
  const role = checkRole(desired)
  const { member } = requireNode(state, node)
  if (role !== 'PRIMARY') checkNotLastPrimary(group, node)
  if (name === ADMIN_CONTEXT && role === 'MESSAGING_ONLY')
    throw new ServerError(
      'AXONIQ-2311',
      `${ADMIN_CONTEXT} cannot have MESSAGING_ONLY members, because it routes no messages and every node already replicates it. Remove ${node} from it, or make it a PRIMARY`
    )
  const id = name === ADMIN_CONTEXT ? member : state.nextMember
  const changed = withMember(group, { node, role, id, atMs })
  if (changed === group) return state
  return {
    ...state,
    nextMember: Math.max(state.nextMember, id + 1),
    groups: replaceItem(state.groups, group, changed)
  }
}

/** Removes a node from a replication group. Throws AXONIQ-2307 if it is not a member, and AXONIQ-2310 if it is the last primary. */
export function removeMember(
  state: MetadataState,
  { group: name, node, atMs, preserve }: MetadataChangeOf<'removeMember'>
): MetadataState {
  const group = findGroup(state, name)
  requireNode(state, node)
  const changed = withoutMember(group, node, atMs)
  if (changed === group)
    throw new ServerError('AXONIQ-2307', `${node} is not a member of replication group ${name}`)
  checkNotLastPrimary(group, node)
  const { id } = group.members.find(member => member.node === node)!
  const preserving = preserve && { preserving: [...(group.preserving ?? []), id] }
  return { ...state, groups: replaceItem(state.groups, group, { ...changed, ...preserving }) }
}

/** Throws AXONIQ-2304 if the name is reserved for the server, that is, if it starts with an underscore. */
export function checkNotInternal(name: string): void {
  if (name.startsWith('_'))
    throw new ServerError(
      'AXONIQ-2304',
      `${name} is reserved for internal use and cannot be changed or deleted with this command`
    )
}

/**
 * Sets a node's role (ADR 49). Unless `futureOnly` is set, the node also takes that role in every existing replication group, whatever it
 * had before. Of these nodes, only a PRIMARY is a member of `_admin`. Throws AXONIQ-2310 if that would demote the last primary of a group.
 */
export function setNodeRole(
  before: MetadataState,
  { node, role, futureOnly, atMs }: MetadataChangeOf<'setNodeRole'>
): MetadataState {
  const record = requireNode(before, node)
  let state: MetadataState = {
    ...before,
    nodes: replaceItem(before.nodes, record, withNodeRole(record, checkRole(role)))
  }
  if (futureOnly) return state
  for (const { name: group, members } of before.groups) {
    if (group !== ADMIN_CONTEXT || role === 'PRIMARY')
      state = setMember(state, { kind: 'setMember', group, node, role, atMs })
    else if (members.some(member => member.node === node))
      state = removeMember(state, { kind: 'removeMember', group, node, atMs })
  }
  return state
}
