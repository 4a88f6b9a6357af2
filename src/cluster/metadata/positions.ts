import type { GroupPosition, Member, Membership } from '../../consensus/index.js'
import { type ContextRecord, FOUNDER, storesEvents } from './records.js'

const NOBODY = { voters: [], outgoing: [], learners: [], learnersNext: [], autoLeave: false }

/** A member that waits until a leader adds it, and knows no other members until then. */
export function waitingMember(id: number): Membership {
  return { self: id, conf: NOBODY, members: [] }
}

/**
 * The members with which a member begins its log. All founders begin with the same ones, whenever each of them starts. Later members
 * wait for the leader. Undefined: this was the only node when the log began.
 */
export function firstMembership({ founders }: ContextRecord, { id }: Member): Membership | undefined {
  if (founders === undefined) return id === FOUNDER ? undefined : waitingMember(id)
  if (!founders.some(founder => founder.id === id)) return waitingMember(id)
  const idsOf = (isDesired: (member: Member) => boolean) =>
    founders.filter(isDesired).map(founder => founder.id)
  return {
    self: id,
    conf: {
      ...NOBODY,
      voters: idsOf(({ role }) => role === 'PRIMARY'),
      learners: idsOf(({ role }) => role !== 'PRIMARY' && storesEvents(role))
    },
    members: founders
  }
}

/** The same state, for a new member of the same node. It is not among the members, so it waits until a leader adds it. */
export function asSuccessor(position: GroupPosition, id: number): GroupPosition {
  return { ...position, membership: { ...position.membership!, self: id } }
}

/** The same state, with one member, which needs no other to lead. */
export function asOnlyMember(
  position: GroupPosition,
  { id, node }: Pick<Member, 'id' | 'node'>
): GroupPosition {
  const { rules, removed } = position.membership ?? {}
  const membership: Membership = {
    self: id,
    conf: { ...NOBODY, voters: [id] },
    members: [{ id, node, role: 'PRIMARY', priority: 0 }],
    ...(rules !== undefined && { rules }),
    ...(removed !== undefined && { removed: removed.filter(other => other !== id) })
  }
  return { ...position, membership }
}

/** False: at this position, the member of this node was not added yet. */
export function isOwnMember({ membership }: GroupPosition): boolean {
  return membership?.members.some(({ id }) => id === membership.self) ?? false
}
