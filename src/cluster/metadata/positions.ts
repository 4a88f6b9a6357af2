import type { GroupPosition, Member, Membership } from '../../consensus/index.js'
import { BOOTSTRAP_MEMBER_ID, type ContextRecord, storesEvents } from './records.js'

const EMPTY_CONF = { voters: [], outgoing: [], learners: [], learnersNext: [], autoLeave: false }

/** Returns the membership of a new member that is waiting for a leader to add it, and knows no other members yet. */
export function pendingMembership(id: number): Membership {
  return { self: id, conf: EMPTY_CONF, members: [] }
}

/**
 * Returns the membership with which a member starts its log. All initial members start with the same one, regardless of when they start;
 * later members wait for the leader to add them. Returns undefined if the context was created on a single node without a node record.
 */
export function initialMembership({ founders }: ContextRecord, { id }: Member): Membership | undefined {
  if (founders === undefined) return id === BOOTSTRAP_MEMBER_ID ? undefined : pendingMembership(id)
  if (!founders.some(member => member.id === id)) return pendingMembership(id)
  const idsOf = (isDesired: (member: Member) => boolean) =>
    founders.filter(isDesired).map(member => member.id)
  return {
    self: id,
    conf: {
      ...EMPTY_CONF,
      voters: idsOf(({ role }) => role === 'PRIMARY'),
      learners: idsOf(({ role }) => role !== 'PRIMARY' && storesEvents(role))
    },
    members: founders
  }
}

/** Returns the same position for a new member id on the same node. That id is not in the group yet, so it waits for a leader to add it. */
export function withMemberId(position: GroupPosition, id: number): GroupPosition {
  return { ...position, membership: { ...position.membership!, self: id } }
}

/** Returns the same position with the given member as the only voter, so that it can elect itself. */
export function asSoleMember(
  position: GroupPosition,
  { id, node }: Pick<Member, 'id' | 'node'>
): GroupPosition {
  const { rules, removed } = position.membership ?? {}
  const membership: Membership = {
    self: id,
    conf: { ...EMPTY_CONF, voters: [id] },
    members: [{ id, node, role: 'PRIMARY', priority: 0 }],
    ...(rules !== undefined && { rules }),
    ...(removed !== undefined && { removed: removed.filter(other => other !== id) })
  }
  return { ...position, membership }
}

/** Returns whether this node's member had been added to the group at this position. */
export function includesSelf({ membership }: GroupPosition): boolean {
  return membership?.members.some(({ id }) => id === membership.self) ?? false
}

/**
 * Returns this node's member id at a checkpoint. This is the only source of the id for a group that cannot run because its log is corrupt.
 */
export function memberIdAt(position: GroupPosition | undefined): number | undefined {
  return position?.membership?.self
}

/**
 * Returns whether a context's checkpoint was written before this node lost its journal. Member ids only increase, and a node is assigned
 * its `_admin` id when it registers a journal, so every id that it uses with the current journal is at least that high.
 */
export function predatesJournal(position: GroupPosition, idInAdmin: number | undefined): boolean {
  const id = memberIdAt(position)
  return id !== undefined && idInAdmin !== undefined && id < idInAdmin
}
