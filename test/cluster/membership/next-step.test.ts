import t from 'tap'
import {
  type LeaderView,
  type MembershipStep,
  nextMembershipStep,
  nextStepKeepingMembers
} from '../../../src/cluster/membership/next-step.js'
import type { GroupRole, Member, MemberChange } from '../../../src/consensus/index.js'

interface Peer {
  readonly isActive?: boolean
  readonly match?: number
  readonly lastContactMs?: number
  readonly state?: 'probe' | 'snapshot'
}

const LAST = 10_000
const P = 'PRIMARY'
const AB = 'ACTIVE_BACKUP'
const PB = 'PASSIVE_BACKUP'
const MO = 'MESSAGING_ONLY'

function member(id: number, role: GroupRole = P, node = `n${id}`): Member {
  return { id, node, role, priority: 0 }
}

/** Builds the view of member 1, the leader. Other members are active and up to date unless `peers` says otherwise. */
function facts(members: readonly Member[], peers: Readonly<Record<number, Peer>> = {}): LeaderView {
  const voters = members.filter(({ role }) => role === P).map(({ id }) => id)
  const others = members.filter(({ id, role }) => id !== 1 && role !== MO)
  return {
    membership: {
      self: 1,
      members,
      conf: { voters, outgoing: [], learners: [], learnersNext: [], autoLeave: false }
    },
    last: LAST,
    sinceMs: 1000,
    peers: others.map(({ id, node, role }) => ({
      id,
      node,
      match: peers[id]?.match ?? LAST,
      next: LAST + 1,
      state: peers[id]?.state ?? 'replicate',
      isActive: peers[id]?.isActive ?? true,
      isLearner: role !== P,
      applied: undefined,
      lastContactMs: peers[id]?.lastContactMs ?? 2000
    }))
  }
}

const change = (...changes: MemberChange[]): MembershipStep => ({ kind: 'change', changes })
const add = (added: Member): MemberChange => ({ kind: 'add', member: added })
const remove = (id: number): MemberChange => ({ kind: 'remove', id })
const role = (id: number, now: GroupRole): MemberChange => ({ kind: 'role', id, role: now })

const DEAD = { isActive: false }
const BEHIND = { match: 5 }

const TABLE: readonly [claim: string, desired: Member[], LeaderView, MembershipStep | 'wait'][] = [
  [
    'a group that has the desired members is settled',
    [member(1), member(2)],
    facts([member(1), member(2)]),
    { kind: 'settled' }
  ],
  [
    'a node that will be the only primary under a new id loses its old id while another node can lead',
    [member(3, P, 'n1'), member(2, PB)],
    facts([member(1), member(2)]),
    change(remove(1), add(member(3, PB, 'n1')))
  ],
  [
    'if no other node can lead, the wait reason says what is missing',
    [member(3, P, 'n1')],
    facts([member(1)]),
    {
      kind: 'wait',
      for: 'another PRIMARY: n1 was removed and added again, so another node must lead while its replica is rebuilt'
    }
  ],
  [
    'the second of two primaries stays, even while it is down, if it must lead while the first is rebuilt',
    [member(3, P, 'n1'), member(2, AB)],
    facts([member(1), member(2)], { 2: { isActive: false } }),
    'wait'
  ],
  [
    'a dead primary that is being removed stays if it must lead while the other is rebuilt',
    [member(3, P, 'n1')],
    facts([member(1), member(2)], { 2: { isActive: false } }),
    'wait'
  ],
  [
    'a new primary is first added as a passive backup',
    [member(1), member(2)],
    facts([member(1)]),
    change(add(member(2, PB)))
  ],
  [
    'several members are added in one step',
    [member(1), member(2), member(3, MO)],
    facts([member(1)]),
    change(add(member(2, PB)), add(member(3, MO)))
  ],
  [
    'a passive backup that is still receiving a state transfer is not settled',
    [member(1), member(2, PB)],
    facts([member(1), member(2, PB)], { 2: { state: 'snapshot' } }),
    'wait'
  ],
  [
    'a passive backup whose log position is unknown is not settled',
    [member(1), member(2, PB)],
    facts([member(1), member(2, PB)], { 2: { state: 'probe' } }),
    'wait'
  ],
  [
    'a dead passive backup does not hold up the group',
    [member(1), member(2, PB)],
    facts([member(1), member(2, PB)], { 2: { state: 'probe', isActive: false } }),
    { kind: 'settled' }
  ],
  [
    'a new member that is behind must catch up first',
    [member(1), member(2)],
    facts([member(1), member(2, PB)], { 2: BEHIND }),
    'wait'
  ],
  [
    'a new member that does not respond is not promoted',
    [member(1), member(2)],
    facts([member(1), member(2, PB)], { 2: DEAD }),
    'wait'
  ],
  [
    'a new member that has caught up is promoted',
    [member(1), member(2)],
    facts([member(1), member(2, PB)]),
    change(role(2, P))
  ],
  [
    'new members are promoted one at a time',
    [member(1), member(2, AB), member(3)],
    facts([member(1), member(2, PB), member(3, PB)]),
    change(role(2, AB))
  ],
  [
    'a dead member is removed before others are added',
    [member(1), member(3)],
    facts([member(1), member(2, AB)], { 2: DEAD }),
    change(remove(2))
  ],
  [
    'a node that lost its disk is added in the step that removes its old member',
    [member(1), member(2), member(9, P, 'n3')],
    facts([member(1), member(2), member(3)], { 3: DEAD }),
    change(remove(3), add(member(9, PB, 'n3')))
  ],
  [
    'a live primary stays until its replacement has caught up',
    [member(1), member(3)],
    facts([member(1), member(2), member(3, PB)], { 3: BEHIND }),
    'wait'
  ],
  [
    'a primary is removed once its replacement has caught up',
    [member(1), member(3)],
    facts([member(1), member(2), member(3)]),
    change(remove(2))
  ],
  [
    'a dead replacement does not delay the removal of a primary',
    [member(1), member(3)],
    facts([member(1), member(2), member(3, PB)], { 3: DEAD }),
    change(remove(2))
  ],
  ['the leader is removed last', [member(3)], facts([member(1), member(2), member(3)]), change(remove(2))],
  [
    'the leader is removed once no other member has to be removed',
    [member(3)],
    facts([member(1), member(3)]),
    change(remove(1))
  ],
  [
    'the leader stays until another primary is ready',
    [member(3)],
    facts([member(1), member(3, PB)], { 3: DEAD }),
    'wait'
  ],
  [
    'a primary that the quorum needs keeps its role while another one is dead',
    [member(1), member(2, AB), member(3)],
    facts([member(1), member(2), member(3)], { 3: DEAD }),
    'wait'
  ],
  [
    'a primary keeps its role while it is uncertain whether the others are alive',
    [member(1), member(2, AB), member(3)],
    facts([member(1), member(2), member(3)], { 3: { lastContactMs: 900 } }),
    'wait'
  ],
  [
    'a dead primary is removed if the others form a quorum',
    [member(1), member(2)],
    facts([member(1), member(2), member(3)], { 3: DEAD }),
    change(remove(3))
  ],
  [
    'a primary is demoted to an active backup in one step',
    [member(1), member(2, AB)],
    facts([member(1), member(2)]),
    change(role(2, AB))
  ],
  [
    'a dead primary is first demoted to a passive backup',
    [member(1), member(2, AB), member(3)],
    facts([member(1), member(2), member(3)], { 2: DEAD }),
    change(role(2, PB))
  ],
  [
    'a member that stops storing events gets a new id in the same step',
    [member(1), member(9, MO, 'n2')],
    facts([member(1), member(2)]),
    change(remove(2), add(member(9, MO, 'n2')))
  ],
  [
    'a member that starts storing events gets a new id in the same step',
    [member(1), member(9, P, 'n2')],
    facts([member(1), member(2, MO)]),
    change(remove(2), add(member(9, PB, 'n2')))
  ],
  [
    'a new node name is recorded before any other change',
    [member(1, P, 'new'), member(2)],
    facts([member(1, P, 'old')]),
    change({ kind: 'rename', id: 1, node: 'new' })
  ]
]

for (const [claim, desired, given, expected] of TABLE) {
  t.test(claim, async t => {
    const step = nextMembershipStep(desired, given)
    if (expected === 'wait') t.equal(step.kind, 'wait')
    else t.same(step, expected)
  })
}

t.test('no change starts while a joint configuration is in effect', async t => {
  const given = facts([member(1)])
  const conf = { ...given.membership.conf, outgoing: [1, 2] }
  t.equal(
    nextMembershipStep([member(1), member(2)], { ...given, membership: { ...given.membership, conf } }).kind,
    'wait'
  )
})

t.test('every desired membership is reachable from every other one', async t => {
  const roles: readonly (GroupRole | undefined)[] = [undefined, P, AB, PB, MO]
  for (let from = 0; from < 125; from++) {
    for (let to = 0; to < 125; to++) {
      const pick = (n: number, i: number) => roles[Math.floor(n / 5 ** i) % 5]
      const start = [0, 1, 2].flatMap(i =>
        pick(from, i) === undefined ? [] : [member(i + 2, pick(from, i)!)]
      )
      const desired = [0, 1, 2].flatMap(i => {
        const wish = pick(to, i)
        if (wish === undefined) return []
        const had = pick(from, i)
        const keepsId = had !== undefined && (had === MO) === (wish === MO)
        return [member(keepsId ? i + 2 : i + 12, wish, `n${i + 2}`)]
      })
      const steps = settle([member(1), ...start], [member(1), ...desired])
      if (steps > 20) t.fail(`from ${JSON.stringify(start)} to ${JSON.stringify(desired)}`)
    }
  }
  t.pass('each is reached within 20 steps')
})

/** Returns the number of steps until the group is settled, or 21 if it needs more than 20 or never settles. */
function settle(start: readonly Member[], desired: readonly Member[]): number {
  let members = start
  for (let steps = 0; steps <= 20; steps++) {
    const step = nextMembershipStep(desired, facts(members))
    if (step.kind === 'settled') return steps
    if (step.kind === 'wait') return 21
    for (const taken of step.changes) members = applyChange(members, taken)
  }
  return 21
}

function applyChange(members: readonly Member[], taken: MemberChange): readonly Member[] {
  if (taken.kind === 'add') return [...members, taken.member]
  if (taken.kind === 'remove') return members.filter(({ id }) => id !== taken.id)
  return members.map(other => (other.id === taken.id ? { ...other, ...taken } : other))
}

t.test(
  'the second of two primaries also stays while the first, which will be rebuilt, still holds needed old events',
  async t => {
    const desired = [member(3, P, 'n1'), member(2, 'SECONDARY')]
    t.same(nextStepKeepingMembers([member(1)], desired, facts([member(1), member(2)])), {
      kind: 'wait',
      for: 'other members to fetch the old events of n1'
    })
  }
)
