import { type ConfChange, ConfChangeType, type MemberId, Transition } from '../../core/index.js'
import type { GroupRole, Member, Membership } from '../../ports.js'
import { MembershipError } from '../errors.js'
import { encodeMemberTable, memberById, storesLog } from './membership.js'

export type MemberChange =
  /** Adds a member, whose id must never have been used in this group. */
  | { readonly kind: 'add'; readonly member: Member }
  | { readonly kind: 'remove'; readonly id: MemberId }
  | { readonly kind: 'role'; readonly id: MemberId; readonly role: GroupRole }
  | { readonly kind: 'priority'; readonly id: MemberId; readonly priority: number }
  /** Changes the name of the member's node. */
  | { readonly kind: 'rename'; readonly id: MemberId; readonly node: string }

/** The steps of a membership change. Each step is given as the membership that it produces. */
export interface ChangePlan {
  /** The first step, in which new voters and active backups join as plain learners. Undefined if there are none. */
  readonly staged: Membership | undefined
  /** The members that must catch up before they count towards commits. */
  readonly mustCatchUp: readonly MemberId[]
  /**
   * An intermediate step that demotes the departing members without removing them. It is needed if the remaining primaries do not form a
   * quorum in the current configuration.
   *
   * A commit index is stored only with the next entry. A member that restarts before then reverts to the old configuration, and needs votes
   * from the old quorum. The final step provides the entry that makes the demotion's commit durable. The remaining members can therefore
   * hold an election by themselves before any member is removed or the change is reported as complete.
   */
  readonly demoted: Membership | undefined
  readonly final: Membership
  /** The primaries and active backups that are removed or change their role. */
  readonly departing: ReadonlySet<MemberId>
}

const PRIORITY_MAX = 255
const LEARNER_ROLE: GroupRole = 'PASSIVE_BACKUP'

/** Validates a list of changes and plans the steps that carry them out. Throws `MembershipError` if the changes are invalid. */
export function planChange(before: Membership, changes: readonly MemberChange[]): ChangePlan {
  if (changes.length === 0)
    throw new MembershipError('AXONIQ-2311', 'the request contains no membership changes')
  let members = before.members
  for (const change of changes) members = applyChange({ ...before, members }, change)
  if (!members.some(({ role }) => role === 'PRIMARY'))
    throw new MembershipError('AXONIQ-2310', 'a replication group needs at least one primary')
  const removedIds = before.members
    .filter(({ id }) => !members.some(member => member.id === id))
    .map(({ id }) => id)
  const removed = [...(before.removed ?? []), ...removedIds]
  const counting = members.filter(member => countsForCommit(member) && !isSameRole(before, member))
  const isNew = ({ id }: Member) => memberById(before, id) === undefined
  const newcomers = counting.filter(isNew)
  return {
    staged:
      newcomers.length === 0
        ? undefined
        : {
            ...before,
            members: [...before.members, ...newcomers.map(member => ({ ...member, role: LEARNER_ROLE }))]
          },
    mustCatchUp: counting.map(({ id }) => id),
    demoted: planDemotion(before, members),
    final: { ...before, members, removed },
    departing: findDeparting(before, members)
  }
}

function planDemotion(before: Membership, after: readonly Member[]): Membership | undefined {
  const voters = before.members.filter(({ role }) => role === 'PRIMARY')
  const roleAfter = ({ id }: Member) => after.find(member => member.id === id)?.role
  if (voters.filter(voter => roleAfter(voter) === 'PRIMARY').length * 2 > voters.length) return undefined
  const leaving = before.members.filter(member => roleAfter(member) === undefined)
  // A node hosts at most one member of a group. If a new member replaces one on the same node, it is added in the final step.
  const others = after.filter(({ node }) => !leaving.some(member => member.node === node))
  const learners = leaving.map(member =>
    countsForCommit(member) ? { ...member, role: LEARNER_ROLE } : member
  )
  return { ...before, members: [...others, ...learners] }
}

/** Returns the configuration change that leads from the current membership to the desired one. */
export function computeConfChange(before: Membership, { members, removed, disks }: Membership): ConfChange {
  const { voters, learners, learnersNext } = before.conf
  const steps: { type: number; memberId: MemberId }[] = []
  for (const { id, role } of members.filter(storesLog)) {
    const isVoter = voters.includes(id)
    const isLearner = learners.includes(id) || learnersNext.includes(id)
    if (role === 'PRIMARY' && !isVoter) steps.push({ type: ConfChangeType.addVoter, memberId: id })
    if (role !== 'PRIMARY' && !isLearner) steps.push({ type: ConfChangeType.addLearner, memberId: id })
  }
  for (const { id } of before.members.filter(storesLog)) {
    if (!members.some(member => member.id === id))
      steps.push({ type: ConfChangeType.removeNode, memberId: id })
  }
  if (steps.length === 0) steps.push({ type: ConfChangeType.update, memberId: before.self })
  const context = encodeMemberTable({
    members,
    ...(removed === undefined || removed.length === 0 ? {} : { removed }),
    ...(disks === undefined ? {} : { disks })
  })
  return { transition: Transition.auto, changes: steps, context }
}

function applyChange(before: Membership, change: MemberChange): readonly Member[] {
  const { members, removed = [] } = before
  if (change.kind === 'add') {
    const { member } = change
    if (members.some(({ id }) => id === member.id) || removed.includes(member.id))
      throw new MembershipError(
        'AXONIQ-2306',
        `member id ${member.id} has been used before: each join needs a new id`
      )
    if (members.some(({ node }) => node === member.node))
      throw new MembershipError('AXONIQ-2306', `${member.node} is already a member`)
    checkPriority(member.priority)
    return [...members, member]
  }
  const { id } = change
  if (memberById(before, id) === undefined)
    throw new MembershipError('AXONIQ-2307', `there is no member ${id} in the group`)
  if (change.kind === 'remove') return members.filter(member => member.id !== id)
  if (change.kind === 'priority') checkPriority(change.priority)
  if (change.kind === 'role') checkRole(memberById(before, id)!, change.role)
  return members.map(member => {
    if (member.id !== id) return member
    if (change.kind === 'role') return { ...member, role: change.role }
    return change.kind === 'rename'
      ? { ...member, node: change.node }
      : { ...member, priority: change.priority }
  })
}

/** Rejects a role change to or from MESSAGING_ONLY. The member may lose its log and its recorded votes, so it needs a new id. */
function checkRole(member: Member, role: GroupRole): void {
  if (storesLog(member) === storesLog({ ...member, role })) return
  throw new MembershipError(
    'AXONIQ-2311',
    `${member.node} is ${member.role} and cannot become ${role} under the same id: remove it and add it again in a single change`
  )
}

function checkPriority(priority: number): void {
  if (Number.isInteger(priority) && priority >= 0 && priority <= PRIORITY_MAX) return
  throw new MembershipError(
    'AXONIQ-2311',
    `priority must be an integer from 0 to ${PRIORITY_MAX}, got ${priority}`
  )
}

/** Returns whether commits may have to wait for this member, either as a voter or as part of the commit gate. */
function countsForCommit({ role }: Member): boolean {
  return role === 'PRIMARY' || role === 'ACTIVE_BACKUP'
}

function isSameRole(before: Membership, { id, role }: Member): boolean {
  return memberById(before, id)?.role === role
}

function findDeparting(before: Membership, members: readonly Member[]): ReadonlySet<MemberId> {
  const leaving = before.members.filter(member => {
    const after = members.find(({ id }) => id === member.id)
    return countsForCommit(member) && after?.role !== member.role
  })
  return new Set(leaving.map(({ id }) => id))
}
