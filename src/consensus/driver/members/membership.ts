import {
  type ConfChange,
  ConfChangeType,
  type ConfState,
  decodeConfChange,
  EMPTY_CONF_STATE,
  type Entry,
  EntryKind,
  encodeConfChange,
  type Index,
  isMember,
  type MemberId,
  type RaftCore,
  Transition
} from '../../core/index.js'
import type { LeaderPin, Member, Membership } from '../../ports.js'

/** The member list and group metadata in a configuration change, stored as JSON in its `context`. See `Membership` for the fields. */
export interface MembershipTable {
  readonly members: readonly Member[]
  readonly removed?: readonly MemberId[]
  readonly rules?: number
  readonly purgeFloor?: Index
  readonly disks?: Readonly<Record<MemberId, number>>
  readonly pin?: LeaderPin
}

export function encodeMemberTable(table: MembershipTable): Buffer {
  return Buffer.from(JSON.stringify(table), 'utf8')
}

export function decodeMemberTable(context: Buffer): MembershipTable | undefined {
  return context.length === 0 ? undefined : (JSON.parse(context.toString('utf8')) as MembershipTable)
}

/** Returns a configuration change that only carries a membership table, leaving the voters and learners unchanged. */
export function createTableUpdate(self: MemberId, table: MembershipTable): ConfChange {
  return {
    transition: Transition.auto,
    changes: [{ type: ConfChangeType.update, memberId: self }],
    context: encodeMemberTable(table)
  }
}

/** Returns whether a configuration change may be in progress. Only meaningful on the leader. */
export function isConfChangePending({ raft }: RaftCore): boolean {
  return raft.pendingConfIndex > raft.log.applied || raft.tracker.config.isJoint
}

/** Returns the membership of a group whose only member is this node. */
export function singleNodeMembership(node: string): Membership {
  return {
    self: 1,
    conf: { ...EMPTY_CONF_STATE, voters: [1] },
    members: [{ id: 1, node, role: 'PRIMARY', priority: 0 }]
  }
}

export function isSoleVoter({ self, conf }: Membership): boolean {
  return conf.voters.length === 1 && conf.voters[0] === self && conf.outgoing.length === 0
}

/** Returns whether the member stores the log, which makes it a Raft voter or learner. */
export function storesLog({ role }: Member): boolean {
  return role !== 'MESSAGING_ONLY'
}

export function isEmptyConf({ voters, learners }: ConfState): boolean {
  return voters.length === 0 && learners.length === 0
}

/**
 * Returns the membership after a configuration change. A departing member still votes in the joint configuration and must remain reachable,
 * so it stays in the table until the group leaves that configuration.
 */
export function membershipAfter(before: Membership, conf: ConfState, change: ConfChange): Membership {
  const table = decodeMemberTable(change.context)
  const { self } = before
  const isIn = ({ id }: Member) => isMember(conf, id)
  const stays = (member: Member) => isIn(member) || !storesLog(member)
  const desired = table?.members ?? before.members.filter(stays)
  const leaving = before.members.filter(member => isIn(member) && !desired.some(({ id }) => id === member.id))
  const newlyRemoved =
    table === undefined ? before.members.filter(member => !stays(member)).map(({ id }) => id) : []
  const members = [...desired, ...leaving]
  const removed = [...(table?.removed ?? before.removed ?? []), ...newlyRemoved].filter(
    id => !isMember(conf, id)
  )
  const rules = table?.rules ?? before.rules
  const purgeFloor = table?.purgeFloor ?? before.purgeFloor
  const disks = Object.entries(table?.disks ?? before.disks ?? {}).filter(([id]) =>
    isMember(conf, Number(id))
  )
  const gate = computeGate(conf, members, before.gate)
  const pin = table?.pin ?? before.pin
  return {
    self,
    conf,
    members,
    ...(disks.length === 0 ? {} : { disks: Object.fromEntries(disks) }),
    ...(gate.length === 0 ? {} : { gate }),
    ...(removed.length === 0 ? {} : { removed }),
    ...(rules === undefined ? {} : { rules }),
    ...(purgeFloor === undefined ? {} : { purgeFloor }),
    ...(pin !== undefined && conf.voters.includes(pin.member) && { pin })
  }
}

/** Fills in the commit gate of the membership that a group starts with. A joint configuration keeps the stored gate. */
export function withCommitGate(membership: Membership): Membership {
  const { conf, members } = membership
  const gate = computeGate(conf, members, membership.gate)
  return gate.length === 0 ? membership : { ...membership, gate }
}

/**
 * Returns the members of the commit gate: the active backups that are learners. A joint configuration keeps the previous gate. Removed
 * members are always left out, because they will never acknowledge another entry.
 */
function computeGate(
  conf: ConfState,
  members: readonly Member[],
  before: readonly MemberId[] = []
): readonly MemberId[] {
  if (conf.outgoing.length > 0) return before.filter(id => isMember(conf, id))
  return members
    .filter(({ id, role }) => role === 'ACTIVE_BACKUP' && conf.learners.includes(id))
    .map(({ id }) => id)
}

/** The term of the bootstrap entries, which every initial member writes locally. Any elected leader has a higher term. */
export const BOOTSTRAP_TERM = 1

/** Creates the first entries of a group's log. These entries add the initial members, so later members can find them in the log. */
export function createBootstrapEntries({ conf, members }: Membership): Entry[] {
  const context = encodeMemberTable({ members })
  const steps = [
    ...conf.voters.map(memberId => ({ type: ConfChangeType.addVoter, memberId })),
    ...conf.learners.map(memberId => ({ type: ConfChangeType.addLearner, memberId }))
  ]
  return steps.map((step, i) => ({
    index: i + 1,
    term: BOOTSTRAP_TERM,
    kind: EntryKind.confChange,
    data: encodeConfChange({ transition: Transition.auto, changes: [step], context })
  }))
}

export function hasSingleMember(membership: Membership): boolean {
  return membership.members.length === 1 && isSoleVoter(membership)
}

export function isConfChange({ kind }: Pick<Entry, 'kind'>): boolean {
  return kind !== EntryKind.normal
}

/** Returns a node's most recent member id in these configuration entries, or undefined if no entry lists the node. */
export function findMemberId(entries: readonly Entry[], node: string): MemberId | undefined {
  let found: MemberId | undefined
  for (const { data } of entries) {
    const members = decodeMemberTable(decodeConfChange(data).context)?.members ?? []
    found = members.find(member => member.node === node)?.id ?? found
  }
  return found
}

export function memberById({ members }: Membership, id: MemberId): Member | undefined {
  return members.find(member => member.id === id)
}

/** Returns the member's node name for use in messages, or "member <id>" if it is unknown. */
export function memberName(membership: Membership, id: MemberId): string {
  return memberById(membership, id)?.node ?? `member ${id}`
}
