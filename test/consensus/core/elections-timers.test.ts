import t from 'tap'
import { Role } from '../../../src/consensus/core/types.js'
import { confState, message, node, seeded, snapshotMeta, type TestNode } from './support/harness.js'

/** Returns the number of ticks until the node campaigns. */
function ticksToCampaign(member: TestNode): number {
  for (let ticks = 1; ticks <= 1000; ticks++) {
    member.tick()
    if (member.take().length > 0) return ticks
  }
  throw new Error('the node never campaigned')
}

const SPANS: [electionTicks: number, electionTicksMax: number][] = [
  [10, 19],
  [10, 25],
  [5, 5]
]

for (const start of ['follower', 'candidate'] as const) {
  t.test(`the election timeout of a ${start} covers exactly its configured range`, async t => {
    for (const [electionTicks, electionTicksMax] of SPANS) {
      const member = node({ electionTicks, electionTicksMax, heartbeatTicks: 1 })
      const seen = new Set<number>()
      for (let round = 0; round < 500; round++) {
        if (start === 'follower') member.becomeFollower(member.raft.term + 1, 2)
        else member.becomeCandidate()
        seen.add(ticksToCampaign(member))
      }
      const expected = Array.from(
        { length: electionTicksMax - electionTicks + 1 },
        (_, i) => electionTicks + i
      )
      t.same(
        [...seen].sort((a, b) => a - b),
        expected
      )
    }
  })

  t.test(`among five ${start}s, at most 30% of elections start on two nodes at once`, async t => {
    const rounds = 1000
    const members = [1, 2, 3, 4, 5].map(id => node({ id, voters: [1, 2, 3, 4, 5] }))
    let conflicts = 0
    for (let round = 0; round < rounds; round++) {
      for (const member of members) {
        if (start === 'follower') member.becomeFollower(member.raft.term + 1)
        else member.becomeCandidate()
      }
      const timeouts = members.map(({ raft }) => raft.randomizedElectionTimeout)
      const first = Math.min(...timeouts)
      if (timeouts.filter(ticks => ticks === first).length > 1) conflicts++
    }
    t.ok(conflicts / rounds <= 0.3, `${conflicts} of ${rounds}`)
    t.ok(conflicts > 0, 'the timeouts are random')
  })
}

t.test('the longer a node has no contact with its leader, the more likely it is to time out', async t => {
  const rows: [elapsed: number, probability: number][] = [
    [5, 0],
    [10, 0.1],
    [13, 0.4],
    [15, 0.6],
    [18, 0.9],
    [20, 1]
  ]
  for (const [elapsed, probability] of rows) {
    const member = node({ random: seeded(elapsed) })
    const rounds = 3000
    let timedOut = 0
    for (let round = 0; round < rounds; round++) {
      member.raft.becomeFollower(1, 0)
      member.raft.term = 1
      member.raft.electionElapsed = elapsed - 1
      member.raft.tick()
      if (member.raft.role === Role.candidate) timedOut++
      member.raft.term = 1
      member.raft.messages = []
      member.raft.afterAppend = []
    }
    t.equal(Math.round((timedOut / rounds) * 10) / 10, probability, `${elapsed} ticks`)
  }
})

t.test('the election timeout is randomized again on every role change', async t => {
  let drawn = 0
  const member = node({ random: () => (drawn++ % 10) / 10 })
  const { raft } = member
  const changes = [
    () => raft.becomeFollower(1, 2),
    () => raft.becomePreCandidate(),
    () => raft.becomeCandidate(),
    () => raft.becomeLeader(),
    () => raft.becomeFollower(raft.term, 0)
  ]
  for (const change of changes) {
    const before = drawn
    change()
    t.ok(drawn > before)
    t.equal(raft.randomizedElectionTimeout, 10 + ((drawn - 1) % 10))
  }
})

const RECEIVED: [name: string, make: () => ReturnType<typeof message>, resets: boolean][] = [
  ['heartbeat from the leader', () => message('heartbeat', { from: 2, term: 2 }), true],
  ['append from the leader', () => message('append', { from: 2, term: 2 }), true],
  [
    'rejected append from the leader',
    () => message('append', { from: 2, term: 2, index: 9, logTerm: 2 }),
    true
  ],
  [
    'snapshot from the leader',
    () => message('snapshot', { from: 2, term: 2, snapshot: snapshotMeta(5, 2, confState([1, 2, 3])) }),
    true
  ],
  ['rejected vote request', () => message('vote', { from: 3, term: 2, index: 9, logTerm: 2 }), false],
  ['granted pre-vote', () => message('preVote', { from: 3, term: 3, index: 9, logTerm: 2 }), false],
  ['rejected pre-vote', () => message('preVote', { from: 3, term: 3 }), false],
  ['heartbeat from a stale leader', () => message('heartbeat', { from: 3, term: 1 }), false],
  ['append from a stale leader', () => message('append', { from: 3, term: 1 }), false],
  ['heartbeat response', () => message('heartbeatResponse', { from: 3, term: 2 }), false],
  ['append response', () => message('appendResponse', { from: 3, term: 2 }), false],
  ['read response', () => message('readIndexResponse', { from: 2, term: 2 }), false],
  ['transfer request', () => message('transferLeader', { from: 3, term: 2 }), false]
]

t.test('only messages from the leader reset the election timer', async t => {
  for (const [name, make, resets] of RECEIVED) {
    const member = node({ terms: [1, 2], term: 2 }).becomeFollower(2, 2)
    member.raft.electionElapsed = 5
    member.raft.randomizedElectionTimeout = 10
    member.receive(Object.assign(make(), { to: 1 }))
    t.equal(member.raft.electionElapsed, resets ? 0 : 5, name)
    t.equal(ticksUntilElapsed(member), resets ? 10 : 5, name)
  }
})

t.test('granting a vote resets the election timer', async t => {
  const member = node({ terms: [1, 2], term: 2 })
  member.raft.electionElapsed = 5
  member.receive(message('vote', { from: 3, to: 1, term: 2, index: 2, logTerm: 2 }))
  t.equal(member.raft.vote, 3)
  t.equal(member.raft.electionElapsed, 0)
})

t.test('a follower in regular contact with its leader never campaigns', async t => {
  const member = node().becomeFollower(1, 2)
  for (let round = 0; round < 50; round++) {
    member.tick(9)
    member.receive(message('heartbeat', { from: 2, to: 1, term: 1 }))
    t.equal(member.raft.role, Role.follower)
  }
  t.equal(member.raft.term, 1)
})

/** Reads the election timer directly, because a node with a pending snapshot does not campaign. */
function ticksUntilElapsed(member: TestNode): number {
  let ticks = 0
  do {
    member.raft.tick()
    ticks++
  } while (member.raft.role === Role.follower && member.raft.electionElapsed !== 0 && ticks < 100)
  return ticks
}
