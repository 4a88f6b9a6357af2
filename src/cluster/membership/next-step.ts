import type { Member, MemberChange, Membership, PeerStatus } from '../../consensus/index.js'
import { storesEvents } from '../metadata/records.js'

/** What the leader of a group knows of it. */
export interface GroupFacts {
  readonly membership: Membership
  /** Index of the last entry of the leader's log. */
  readonly last: number
  readonly peers: readonly PeerStatus[]
  /** Monotonic time since when this leader knows the desired members. A member that died before may still count as active. */
  readonly sinceMs: number
}

export type Step =
  | { readonly kind: 'change'; readonly changes: readonly MemberChange[] }
  /** Nothing can be done now. `for`: what the change waits for, as a text for operators. */
  | { readonly kind: 'wait'; readonly for: string }
  /** The members are as they are desired. */
  | { readonly kind: 'settled' }

/** A member that is at most this many entries behind may get a role in which it counts. */
const LAG_MAX = 1000

/** What can stop while a member is missing. 2: elections and appends; 1: appends; 0.5: reads of old events; 0: nothing. */
const WEIGHTS = { PRIMARY: 2, ACTIVE_BACKUP: 1, PASSIVE_BACKUP: 0, SECONDARY: 0.5, MESSAGING_ONLY: 0 }

/**
 * The next step from the current members of a group to the desired ones. The leader takes it and asks again. So nothing is lost when the
 * leader dies between two steps, and only the latest desired members count.
 *
 * New members begin as PASSIVE_BACKUP, for which the group never waits: they may have to copy a large store, or never start.
 */
export function nextStep(desired: readonly Member[], facts: GroupFacts): Step {
  const { membership, peers } = facts
  if (membership.conf.outgoing.length > 0) return { kind: 'wait', for: 'the last change of the members' }
  const isDead = ({ id }: Member) =>
    id !== membership.self && !peers.some(peer => peer.id === id && peer.isActive)
  const leavers = membership.members.filter(member => !desired.some(({ id }) => id === member.id))
  const steps = [
    () => renames(desired, membership),
    () => removalOfDead(leavers.filter(isDead), desired, facts),
    () => joins(desired, membership),
    () => promotion(desired, facts),
    () => (isAnybodyComing(desired, facts) ? undefined : departure(desired, leavers, facts))
  ]
  for (const step of steps) {
    const changes = step()
    if (changes !== undefined && changes.length > 0) return { kind: 'change', changes }
  }
  const missing =
    desired.find(member => roleOf(membership, member) !== member.role) ??
    (leavers.length === 0 ? desired.find(member => isCatchingUp(member, facts)) : undefined)
  if (missing === undefined && leavers.length === 0) return { kind: 'settled' }
  return {
    kind: 'wait',
    for: missing === undefined ? 'a majority of the other primaries' : progressOf(missing, facts)
  }
}

/** Like `nextStep`, but the `needed` members stay as they are. All other changes go on meanwhile. */
export function nextStepKeeping(
  needed: readonly Member[],
  desired: readonly Member[],
  facts: GroupFacts
): Step {
  const { membership } = facts
  // Below, each needed member replaces the desired member of its node, so `nextStep` could not apply this rule itself.
  const mustStay = (member: Member) =>
    needed.length > 0 &&
    !needed.some(({ id }) => id === member.id) &&
    mustLeadMeanwhile(member, desired, membership)
  const kept = [...needed, ...membership.members.filter(mustStay)]
  const others = desired.filter(
    ({ id, node }) => !kept.some(member => member.id === id || member.node === node)
  )
  const step = nextStep([...others, ...kept], facts)
  if (step.kind !== 'settled' || needed.length === 0) return step
  return {
    kind: 'wait',
    for: `other members to fetch the old events of ${needed.map(({ node }) => node).join(' and ')}`
  }
}

function renames(desired: readonly Member[], { members }: Membership): MemberChange[] {
  return members.flatMap(({ id, node }) => {
    const now = desired.find(member => member.id === id)
    return now === undefined || now.node === node ? [] : [{ kind: 'rename', id, node: now.node }]
  })
}

/** Dead members go first, because other steps may wait for them. If the node is desired under a new id, the same change adds that member. */
function removalOfDead(
  dead: readonly Member[],
  desired: readonly Member[],
  facts: GroupFacts
): MemberChange[] | undefined {
  const { membership } = facts
  const gone = dead.find(member => mayGo(member, desired, facts))
  if (gone === undefined) return undefined
  const successor = desired.find(
    ({ node, id }) => node === gone.node && roleOf(membership, { id }) === undefined
  )
  return [{ kind: 'remove', id: gone.id }, ...(successor === undefined ? [] : [addition(successor)])]
}

/** A node has one member in a group, so a new member waits until the old one of the same node is removed. */
function joins(desired: readonly Member[], { members }: Membership): MemberChange[] {
  return desired
    .filter(({ id, node }) => !members.some(member => member.id === id || member.node === node))
    .map(addition)
}

/** Promotes one member at a time: each change needs a majority that includes the promoted member. */
function promotion(desired: readonly Member[], facts: GroupFacts): MemberChange[] | undefined {
  const next = desired.find(member => rise(facts.membership, member) > 0 && hasCaughtUp(member, facts))
  return next === undefined ? undefined : [{ kind: 'role', id: next.id, role: next.role }]
}

/** True if an active member is still to become PRIMARY. `departure` waits for it, because it may replace a member that leaves. */
function isAnybodyComing(desired: readonly Member[], { membership, peers }: GroupFacts): boolean {
  return desired.some(
    member =>
      member.role === 'PRIMARY' &&
      roleOf(membership, member) !== 'PRIMARY' &&
      peers.some(({ id, isActive }) => id === member.id && isActive)
  )
}

/** Removes or demotes one member. The leader itself goes last, because it has to hand over the leadership first. */
function departure(
  desired: readonly Member[],
  leavers: readonly Member[],
  facts: GroupFacts
): MemberChange[] | undefined {
  const { membership } = facts
  const { self } = membership
  const demoted = desired.filter(member => rise(membership, member) < 0)
  const going = [...leavers, ...demoted].filter(member => mayGo(member, desired, facts))
  const primaries = desired.filter(({ role }) => role === 'PRIMARY')
  // As the last primary, a member could never make room for the new member of its own node. So it goes while there are others.
  const urgent = primaries.some(member => roleOf(membership, member) === 'PRIMARY')
    ? undefined
    : going.find(({ node }) => primaries.some(member => member.node === node))
  const next = urgent ?? going.find(({ id }) => id !== self) ?? going[0]
  if (next === undefined) return undefined
  // A dead member becomes PASSIVE_BACKUP, because an active backup would have to catch up first.
  const isThere = next.id === self || facts.peers.some(({ id, isActive }) => id === next.id && isActive)
  if (demoted.includes(next))
    return [{ kind: 'role', id: next.id, role: isThere ? next.role : 'PASSIVE_BACKUP' }]
  const successor = desired.find(
    ({ node, id }) => node === next.node && roleOf(membership, { id }) === undefined
  )
  return [{ kind: 'remove', id: next.id }, ...(successor === undefined ? [] : [addition(successor)])]
}

/** A new member gets a role in which it counts only after it has caught up. */
function addition(member: Member): MemberChange {
  return { kind: 'add', member: isCounting(member) ? { ...member, role: 'PASSIVE_BACKUP' } : member }
}

function mayGo(member: Member, desired: readonly Member[], facts: GroupFacts): boolean {
  return staysUsable(facts, member) && !mustLeadMeanwhile(member, desired, facts.membership)
}

/**
 * True if `member` is one of two primaries, and the only desired primary is a new replica on the other one's node. A node has one replica
 * of a group, so `member` must stay and lead while the old replica is removed and the new one catches up.
 */
function mustLeadMeanwhile(member: Member, desired: readonly Member[], membership: Membership): boolean {
  const [next, ...more] = desired.filter(({ role }) => role === 'PRIMARY')
  if (next === undefined || more.length > 0 || roleOf(membership, member) !== 'PRIMARY') return false
  const others = membership.members.filter(({ id, role }) => role === 'PRIMARY' && id !== member.id)
  return others.length > 0 && others.every(({ id, node }) => node === next.node && id !== next.id)
}

/** True if a majority of the other primaries answers. Without it, the group could confirm nothing after this member is gone. */
function staysUsable({ membership, peers, sinceMs }: GroupFacts, { id, role }: Member): boolean {
  if (role !== 'PRIMARY' && roleOf(membership, { id }) !== 'PRIMARY') return true
  const others = membership.members.filter(member => member.role === 'PRIMARY' && member.id !== id)
  const isThere = (member: Member) =>
    member.id === membership.self ||
    peers.some(
      ({ id: peer, isActive, lastContactMs = 0 }) => peer === member.id && isActive && lastContactMs > sinceMs
    )
  return others.filter(isThere).length * 2 > others.length
}

function isCounting({ role }: Member): boolean {
  return role === 'PRIMARY' || role === 'ACTIVE_BACKUP'
}

/** Above 0: the desired role counts for more than the current one; below 0: for less. */
function rise(membership: Membership, member: Member): number {
  const role = roleOf(membership, member)
  return role === undefined || !storesEvents(role) ? 0 : WEIGHTS[member.role] - WEIGHTS[role]
}

/** A member without the events is not a replica yet, so its role is not in force. A dead one does not hold up the group. */
function isCatchingUp({ id }: Member, { peers }: GroupFacts): boolean {
  return peers.some(peer => peer.id === id && peer.isActive && peer.state !== 'replicate')
}

export function hasCaughtUp(
  { id }: Pick<Member, 'id'>,
  { membership, last, peers }: Omit<GroupFacts, 'sinceMs'>
): boolean {
  if (id === membership.self) return true
  return peers.some(
    peer => peer.id === id && peer.isActive && peer.state === 'replicate' && peer.match + LAG_MAX >= last
  )
}

function roleOf({ members }: Membership, { id }: Pick<Member, 'id'>): Member['role'] | undefined {
  return members.find(member => member.id === id)?.role
}

function progressOf({ id, node, role }: Member, { membership, peers, last }: GroupFacts): string {
  const primaries = membership.members.filter(member => member.role === 'PRIMARY')
  if (role === 'PRIMARY' && primaries.every(member => member.node === node && member.id !== id))
    return `another PRIMARY: ${node} was removed and added again, and another node must lead while it starts anew`
  const peer = peers.find(other => other.id === id)
  if (peer === undefined) return `${node}, which is to become ${role}`
  if (!peer.isActive) return `${node}, which does not answer`
  if (peer.state === 'snapshot') return `${node}, which fetches the events`
  return `${node}, which has ${peer.match} of ${last} entries`
}
