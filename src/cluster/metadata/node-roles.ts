import type { MetadataChangeOf } from './change.js'
import { removeMember, setMember } from './group-changes.js'
import { checkRole, replaceItem, requireNode, withNodeRole } from './members.js'
import { ADMIN_CONTEXT } from './names.js'
import type { MetadataState } from './records.js'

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
