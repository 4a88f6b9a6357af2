import type { Member, MemberChange, Membership, PeerStatus } from '../../consensus/index.js'
import { storesEvents } from '../metadata/records.js'

/** A leader's view of its Raft group. */
export interface LeaderView {
  readonly membership: Membership
  /** The index of the last entry in the leader's log. */
  readonly last: number
  readonly peers: readonly PeerStatus[]
  /** Monotonic time at which this leader first saw the desired membership. A member that died earlier may still appear to be active. */
  readonly sinceMs: number
}

/** The reconciler's next action for a Raft group. */
export type MembershipStep =
  | { readonly kind: 'change'; readonly changes: readonly MemberChange[] }
  /** No change is possible yet. `for` describes what the reconciler is waiting for. `remedy` is set if only an operator can end the wait. */
  | {
      readonly kind: 'wait'
      readonly for: string
      readonly remedy?: string
      readonly needsPrimaryBesides?: string
    }
  /** The actual members match the desired members. */
  | { readonly kind: 'settled' }

/** The maximum lag, in entries, at which a member can be promoted to PRIMARY or ACTIVE_BACKUP. */
const LAG_MAX = 1000

/** Ranks each role by what its outage can block: 2 for elections and appends, 1 for appends, 0.5 for reads of old events, 0 for nothing. */
const WEIGHTS = { PRIMARY: 2, ACTIVE_BACKUP: 1, PASSIVE_BACKUP: 0, SECONDARY: 0.5, MESSAGING_ONLY: 0 }

/**
 * Returns the next step from a group's actual members towards the desired ones. The leader executes the step and then calls this function
 * again. Nothing is lost if the leader fails between steps, and only the latest desired state matters.
 *
 * New primaries and active backups are first added as PASSIVE_BACKUP, a role that the group never waits for. A new member may have a large
 * store to copy, or may never come online.
 */
export function nextMembershipStep(desired: readonly Member[], view: LeaderView): MembershipStep {
  const { membership, peers } = view
  if (membership.conf.outgoing.length > 0) return { kind: 'wait', for: 'the previous membership change' }
  const isDead = ({ id }: Member) =>
    id !== membership.self && !peers.some(peer => peer.id === id && peer.isActive)
  const departing = membership.members.filter(member => !desired.some(({ id }) => id === member.id))
  const steps = [
    () => releaseOfDeadBackup(membership.members.filter(isDead), desired, membership),
    () => renames(desired, membership),
    () => removalOfDead(departing.filter(isDead), desired, view),
    () => joins(desired, membership),
    () => promotion(desired, view),
    () => (isPrimaryJoining(desired, view) ? undefined : departure(desired, departing, view))
  ]
  for (const step of steps) {
    const changes = step()
    if (changes !== undefined && changes.length > 0) return { kind: 'change', changes }
  }
  const missing =
    desired.find(member => roleOf(membership, member) !== member.role) ??
    (departing.length === 0 ? desired.find(member => isCatchingUp(member, view)) : undefined)
  if (missing === undefined && departing.length === 0) return { kind: 'settled' }
  return {
    kind: 'wait',
    for: missing === undefined ? 'a quorum of the other primaries' : describeProgress(missing, view)
  }
}

/** Like `nextMembershipStep`, but leaves the `needed` members unchanged. All other changes still proceed. */
export function nextStepKeepingMembers(
  needed: readonly Member[],
  desired: readonly Member[],
  view: LeaderView
): MembershipStep {
  const { membership } = view
  // Apply `mustLeadMeanwhile` here, because it needs the real desired members. `nextMembershipStep` receives a modified list, in which each needed
  // member replaces the desired member on the same node.
  const mustStay = (member: Member) =>
    needed.length > 0 &&
    !needed.some(({ id }) => id === member.id) &&
    mustLeadMeanwhile(member, desired, membership)
  const retained = [...needed, ...membership.members.filter(mustStay)]
  const others = desired.filter(
    ({ id, node }) => !retained.some(member => member.id === id || member.node === node)
  )
  const step = nextMembershipStep([...others, ...retained], view)
  const [primary, ...more] = desired.filter(({ role }) => role === 'PRIMARY')
  if (step.kind !== 'change' && primary && more.length === 0 && lacksInterimLeader(primary, membership)) {
    return {
      kind: 'wait',
      for: describeProgress(primary, view),
      remedy: `Make a node other than ${primary.node} a PRIMARY with "myelin add-node-to-context". You can remove it again once the change is complete`,
      needsPrimaryBesides: primary.node
    }
  }
  if (step.kind !== 'settled' || needed.length === 0) return step
  return {
    kind: 'wait',
    for: `other members to fetch the old events of ${needed.map(({ node }) => node).join(' and ')}`
  }
}

/** Removes or demotes one dead active backup. This step comes first, because no other change may be able to commit without that backup. */
function releaseOfDeadBackup(
  dead: readonly Member[],
  desired: readonly Member[],
  membership: Membership
): MemberChange[] | undefined {
  for (const backup of dead.filter(({ role }) => role === 'ACTIVE_BACKUP')) {
    const target = desired.find(({ id }) => id === backup.id)
    if (target === undefined) return removal(backup, desired, membership)
    if (!affectsCommit(target)) return [{ kind: 'role', id: backup.id, role: 'PASSIVE_BACKUP' }]
  }
  return undefined
}

function renames(desired: readonly Member[], { members }: Membership): MemberChange[] {
  return members.flatMap(({ id, node }) => {
    const now = desired.find(member => member.id === id)
    return now === undefined || now.node === node ? [] : [{ kind: 'rename', id, node: now.node }]
  })
}

/** Removes one dead member. This step runs early, because other steps may be waiting for the dead member. */
function removalOfDead(
  dead: readonly Member[],
  desired: readonly Member[],
  view: LeaderView
): MemberChange[] | undefined {
  const removed = dead.find(member => mayLeave(member, desired, view))
  return removed && removal(removed, desired, view.membership)
}

/** Adds the missing members. A node has at most one member per group, so its old member must be removed before its new one is added. */
function joins(desired: readonly Member[], { members }: Membership): MemberChange[] {
  return desired
    .filter(({ id, node }) => !members.some(member => member.id === id || member.node === node))
    .map(addition)
}

/** Promotes one member at a time, because each change needs a quorum that includes the promoted member. */
function promotion(desired: readonly Member[], view: LeaderView): MemberChange[] | undefined {
  const next = desired.find(member => rankChange(view.membership, member) > 0 && hasCaughtUp(member, view))
  return next === undefined ? undefined : [{ kind: 'role', id: next.id, role: next.role }]
}

/**
 * Returns whether an active member is waiting to become a PRIMARY. Removals are deferred until the promotion, because the new primary may
 * be replacing a departing member.
 */
function isPrimaryJoining(desired: readonly Member[], { membership, peers }: LeaderView): boolean {
  return desired.some(
    member =>
      member.role === 'PRIMARY' &&
      roleOf(membership, member) !== 'PRIMARY' &&
      peers.some(({ id, isActive }) => id === member.id && isActive)
  )
}

/** Removes or demotes one member. The leader goes last, because it has to transfer its leadership first. */
function departure(
  desired: readonly Member[],
  departing: readonly Member[],
  view: LeaderView
): MemberChange[] | undefined {
  const { membership } = view
  const { self } = membership
  const demoted = desired.filter(member => rankChange(membership, member) < 0)
  const candidates = [...departing, ...demoted].filter(member => mayLeave(member, desired, view))
  const primaries = desired.filter(({ role }) => role === 'PRIMARY')
  // If a node is to become a primary under a new id, remove its old member first. As the last primary, that member could never be replaced.
  const urgent = primaries.some(member => roleOf(membership, member) === 'PRIMARY')
    ? undefined
    : candidates.find(({ node }) => primaries.some(member => member.node === node))
  const next = urgent ?? candidates.find(({ id }) => id !== self) ?? candidates[0]
  if (next === undefined) return undefined
  // Demote a dead member to PASSIVE_BACKUP regardless of its desired role. To become an active backup, it would have to catch up first.
  const isResponding = next.id === self || view.peers.some(({ id, isActive }) => id === next.id && isActive)
  if (demoted.includes(next))
    return [{ kind: 'role', id: next.id, role: isResponding ? next.role : 'PASSIVE_BACKUP' }]
  return removal(next, desired, membership)
}

/** Removes a member. If the node is to stay in the group under a new id, the same change also adds its new member. */
function removal(member: Member, desired: readonly Member[], membership: Membership): MemberChange[] {
  const successor = desired.find(
    ({ node, id }) => node === member.node && roleOf(membership, { id }) === undefined
  )
  return [{ kind: 'remove', id: member.id }, ...(successor === undefined ? [] : [addition(successor)])]
}

/** Adds a member. A future primary or active backup starts as PASSIVE_BACKUP, and is promoted once it has caught up. */
function addition(member: Member): MemberChange {
  return { kind: 'add', member: affectsCommit(member) ? { ...member, role: 'PASSIVE_BACKUP' } : member }
}

function mayLeave(member: Member, desired: readonly Member[], view: LeaderView): boolean {
  return hasQuorumWithout(view, member) && !mustLeadMeanwhile(member, desired, view.membership)
}

/**
 * Returns whether `member` must stay as the interim leader. This happens when the only desired primary is replacing an old replica on the
 * same node, and that replica is the only current primary besides `member`. A node has one replica per group, so the old replica must be
 * removed before the new one can catch up.
 */
function mustLeadMeanwhile(member: Member, desired: readonly Member[], membership: Membership): boolean {
  const [next, ...more] = desired.filter(({ role }) => role === 'PRIMARY')
  if (next === undefined || more.length > 0 || roleOf(membership, member) !== 'PRIMARY') return false
  const others = membership.members.filter(({ id, role }) => role === 'PRIMARY' && id !== member.id)
  return others.length > 0 && others.every(({ id, node }) => node === next.node && id !== next.id)
}

/** Returns whether a desired primary cannot join, because the old member on its node is the group's only primary. */
function lacksInterimLeader({ id, node, role }: Member, { members }: Membership): boolean {
  const primaries = members.filter(member => member.role === 'PRIMARY')
  return role === 'PRIMARY' && primaries.every(member => member.node === node && member.id !== id)
}

/** Returns whether the group would still have a quorum without this member: a majority of the other primaries must be responding. */
function hasQuorumWithout({ membership, peers, sinceMs }: LeaderView, { id, role }: Member): boolean {
  if (role !== 'PRIMARY' && roleOf(membership, { id }) !== 'PRIMARY') return true
  const others = membership.members.filter(member => member.role === 'PRIMARY' && member.id !== id)
  const isResponding = (member: Member) =>
    member.id === membership.self ||
    peers.some(
      ({ id: peer, isActive, lastContactMs = 0 }) => peer === member.id && isActive && lastContactMs > sinceMs
    )
  return others.filter(isResponding).length * 2 > others.length
}

function affectsCommit({ role }: Member): boolean {
  return role === 'PRIMARY' || role === 'ACTIVE_BACKUP'
}

/** Returns a positive number if reaching the desired role is a promotion, a negative number if it is a demotion, and otherwise 0. */
function rankChange(membership: Membership, member: Member): number {
  const role = roleOf(membership, member)
  return role === undefined || !storesEvents(role) ? 0 : WEIGHTS[member.role] - WEIGHTS[role]
}

/**
 * Returns whether a member is still receiving the events, so that its role is not yet in effect. Returns false for a dead member, which
 * must not delay the change.
 */
function isCatchingUp({ id }: Member, { peers }: LeaderView): boolean {
  return peers.some(peer => peer.id === id && peer.isActive && peer.state !== 'replicate')
}

/** Returns whether a member is the leader, or is actively replicating and at most 1,000 entries behind. */
export function hasCaughtUp(
  { id }: Pick<Member, 'id'>,
  { membership, last, peers }: Omit<LeaderView, 'sinceMs'>
): boolean {
  if (id === membership.self) return true
  return peers.some(
    peer => peer.id === id && peer.isActive && peer.state === 'replicate' && peer.match + LAG_MAX >= last
  )
}

function roleOf({ members }: Membership, { id }: Pick<Member, 'id'>): Member['role'] | undefined {
  return members.find(member => member.id === id)?.role
}

function describeProgress(member: Member, { membership, peers, last }: LeaderView): string {
  const { id, node, role } = member
  if (lacksInterimLeader(member, membership))
    return `another PRIMARY: ${node} was removed and added again, so another node must lead while its replica is rebuilt`
  const peer = peers.find(other => other.id === id)
  if (peer === undefined) return `${node} to become ${role}`
  if (!peer.isActive) return `${node}, which is not responding`
  if (peer.state === 'snapshot') return `${node}, which is receiving the events`
  return `${node}, which has ${peer.match} of ${last} entries`
}
