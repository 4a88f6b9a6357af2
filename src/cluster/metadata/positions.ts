import type { GroupPosition, Member, Membership } from '../../consensus/index.js'
import { BOOTSTRAP_MEMBER_ID, type ContextRecord, initialMembersOf, storesEvents } from './records.js'

const EMPTY_CONF = { voters: [], outgoing: [], learners: [], learnersNext: [], autoLeave: false }

/** Returns the membership of a new member that knows no other members yet and is waiting for a leader to add it. */
export function joiningMembership(id: number): Membership {
  return { self: id, conf: EMPTY_CONF, members: [] }
}

/**
 * Returns the membership that a member's log starts with. All initial members get the same membership, no matter when they start. Members
 * that join later wait for the leader to add them. Returns undefined if the context was created on a standalone node that had no node
 * record.
 */
export function initialMembership(context: ContextRecord, { id }: Member): Membership | undefined {
  const members = initialMembersOf(context)
  if (members.length === 0) return id === BOOTSTRAP_MEMBER_ID ? undefined : joiningMembership(id)
  if (!members.some(member => member.id === id)) return joiningMembership(id)
  const idsOf = (isDesired: (member: Member) => boolean) => members.filter(isDesired).map(member => member.id)
  return {
    self: id,
    conf: {
      ...EMPTY_CONF,
      voters: idsOf(({ role }) => role === 'PRIMARY'),
      learners: idsOf(({ role }) => role !== 'PRIMARY' && storesEvents(role))
    },
    members
  }
}

/** Returns the position with this node's member id replaced. The new member is not in the group yet, and waits for a leader to add it. */
export function withOwnMemberId(position: GroupPosition, id: number): GroupPosition {
  return { ...position, membership: { ...position.membership!, self: id } }
}

/** Returns the same position with the given member as the only voter, so that it can elect itself. */
export function withSoleMember(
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

/** Returns whether the group's membership at this position includes this node's member id. */
export function includesThisNode({ membership }: GroupPosition): boolean {
  return membership?.members.some(({ id }) => id === membership.self) ?? false
}

/** Returns this node's member id at a checkpoint. This is the only source of the id if a corrupt log prevents the group from running. */
export function ownMemberId(position: GroupPosition | undefined): number | undefined {
  return position?.membership?.self
}

/**
 * Returns whether a context's checkpoint was written before this node lost its journal. A node gets a new `_admin` id with each new
 * journal, and member ids only increase. A member id below the `_admin` id therefore belongs to an earlier journal.
 */
export function predatesJournalLoss(position: GroupPosition, idInAdmin: number | undefined): boolean {
  const id = ownMemberId(position)
  return id !== undefined && idInAdmin !== undefined && id < idInAdmin
}
