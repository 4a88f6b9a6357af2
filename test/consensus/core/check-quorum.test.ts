import t from 'tap'
import { ConfChangeType, Transition } from '../../../src/consensus/core/conf-change.js'
import type { Message } from '../../../src/consensus/core/message.js'
import { Role } from '../../../src/consensus/core/types.js'
import { message, nameOf, network, node, type TestNode } from './support/harness.js'

const E = 10

function ids(size: number): number[] {
  return Array.from({ length: size }, (_, i) => i + 1)
}

/** Ticks the leader `ticks` times, with a response from each of these peers after every tick. */
function tickWithResponses(leader: TestNode, peers: number[], ticks: number): void {
  for (let i = 0; i < ticks; i++) {
    for (const from of peers)
      leader.receive(message('heartbeatResponse', { from, to: 1, term: leader.raft.term }))
    leader.tick()
    leader.settle()
  }
}

const ACTIVE: [size: number, peers: number[], leads: boolean][] = [
  [1, [], true],
  [2, [2], true],
  [3, [2], true],
  [3, [3], true],
  [4, [2, 3], true],
  [5, [2, 3], true],
  [2, [], false],
  [3, [], false],
  [4, [2], false],
  [5, [2], false]
]

for (const leads of [true, false]) {
  const claim = leads
    ? 'a leader stays leader while a quorum responds'
    : 'a leader without a responding quorum steps down, keeps its term and has no leader'
  t.test(claim, async t => {
    for (const [size, peers] of ACTIVE.filter(row => row[2] === leads)) {
      const leader = node({ voters: ids(size), checkQuorum: true }).becomeLeader()
      tickWithResponses(leader, peers, leads ? 3 * E : E + 1)
      const row = `${peers.length} of ${size} respond`
      t.equal(leader.raft.role, leads ? Role.leader : Role.follower, row)
      t.equal(leader.raft.leader, leads ? 1 : 0, row)
      t.equal(leader.raft.term, 1, row)
    }
  })
}

t.test('any response marks a peer as active, even a rejection', async t => {
  const responses: Partial<Message>[] = [{ index: 1 }, { index: 0, reject: true }]
  for (const fields of responses) {
    const leader = node({ checkQuorum: true }).becomeLeader()
    for (let i = 0; i < 3 * E; i++) {
      leader.receive(message('appendResponse', { from: 2, to: 1, term: 1, ...fields }))
      leader.tick()
      leader.settle()
    }
    t.equal(leader.raft.role, Role.leader)
  }
})

t.test('responses from before a quorum check do not count for the next one', async t => {
  const leader = node({ checkQuorum: true }).becomeLeader()
  tickWithResponses(leader, [2], 1)
  tickWithResponses(leader, [], E - 1)
  t.equal(leader.raft.role, Role.leader)
  tickWithResponses(leader, [], E - 1)
  t.equal(leader.raft.role, Role.leader)
  tickWithResponses(leader, [], 1)
  t.equal(leader.raft.role, Role.follower)
})

t.test('the quorum check interval is configurable separately', async t => {
  const leader = node({ checkQuorum: true, checkQuorumTicks: 25 }).becomeLeader()
  tickWithResponses(leader, [], 24)
  t.equal(leader.raft.role, Role.leader)
  tickWithResponses(leader, [], 1)
  t.equal(leader.raft.role, Role.follower)
})

t.test('without CheckQuorum, a leader stays leader even if no peer responds', async t => {
  const leader = node().becomeLeader()
  tickWithResponses(leader, [], 5 * E)
  t.equal(leader.raft.role, Role.leader)
})

for (const type of ['heartbeat', 'append'] as const) {
  t.test(`a candidate stuck at a higher term is freed by responding to the leader's ${type}`, async t => {
    const net = network([{}, {}, {}], { checkQuorum: true })
    const [a, b, c] = [net.at(1), net.at(2), net.at(3)]
    net.campaign(1)
    net.isolate(1)
    b.raft.randomizedElectionTimeout = E + 1
    net.campaign(3)
    t.same([b.raft.role, b.raft.term], [Role.follower, 1])
    t.same([c.raft.role, c.raft.term], [Role.candidate, 2])
    net.campaign(3)
    t.equal(c.raft.term, 3)
    net.recover()
    net.forget()
    net.send(message(type, { from: 1, to: 3, term: a.raft.term }))
    t.same(
      net.delivered.map(({ type, from, term }) => [nameOf(type), from, term]),
      [
        [type, 1, 1],
        ['appendResponse', 3, 3]
      ]
    )
    t.equal(a.raft.role, Role.follower)
    t.equal(a.raft.term, c.raft.term)
    b.tick(E)
    net.campaign(3)
    t.equal(c.raft.role, Role.leader)
  })
}

t.test('a stale leader gets a response only if pre-vote or CheckQuorum is enabled', async t => {
  const rows: [preVote: boolean, checkQuorum: boolean, responses: number][] = [
    [true, false, 1],
    [false, true, 1],
    [false, false, 0]
  ]
  for (const [preVote, checkQuorum, responses] of rows) {
    const member = node({ preVote, checkQuorum, term: 3 })
    const sent = member.receive(message('heartbeat', { from: 2, to: 1, term: 2 }))
    t.equal(sent.length, responses)
    t.ok(sent.every(({ term, index, reject }) => term === 3 && index === 0 && !reject))
  }
})

t.test('a follower that is not in its own configuration still follows and votes', async t => {
  const net = network([{ voters: [1, 2] }, { voters: [1] }], { checkQuorum: true })
  const b = net.at(2)
  b.raft.randomizedElectionTimeout = E + 1
  t.equal(b.raft.isPromotable, false)
  b.tick(E)
  net.campaign(1)
  t.equal(net.at(1).raft.role, Role.leader)
  t.equal(b.raft.role, Role.follower)
  t.equal(b.raft.leader, 1)
})

t.test('without pre-vote, a late heartbeat to a candidate deposes the leader', async t => {
  const net = network([{}, {}, {}], { checkQuorum: true })
  for (const id of [1, 2, 3]) net.at(id).becomeFollower(1)
  net.campaign(1)
  const late = net.at(3)
  late.raft.randomizedElectionTimeout = E + 2
  late.tick(E + 2)
  t.equal(late.raft.role, Role.candidate)
  t.same(
    [1, 2, 3].map(id => net.at(id).raft.term),
    [2, 2, 3]
  )
  late.settle()
  net.send(message('heartbeat', { from: 1, to: 3, term: 2 }))
  t.same(
    [1, 2, 3].map(id => net.at(id).raft.role),
    [Role.follower, Role.follower, Role.candidate]
  )
  t.same(
    [1, 2, 3].map(id => net.at(id).raft.term),
    [3, 2, 3]
  )
})

t.test('with pre-vote, a late heartbeat does not depose the leader', async t => {
  const net = network([{}, {}, {}], { checkQuorum: true, preVote: true })
  for (const id of [1, 2, 3]) net.at(id).becomeFollower(1)
  net.campaign(1)
  net.isolate(3)
  net.propose(1, 'a')
  net.propose(1, 'b')
  net.recover()
  const late = net.at(3)
  late.tick(late.raft.randomizedElectionTimeout)
  t.equal(late.raft.role, Role.preCandidate)
  late.settle()
  net.send(message('heartbeat', { from: 1, to: 3, term: 2 }))
  t.same(
    [1, 2, 3].map(id => net.at(id).raft.role),
    [Role.leader, Role.follower, Role.follower]
  )
  t.same(
    [1, 2, 3].map(id => net.at(id).raft.term),
    [2, 2, 2]
  )
})

t.test(
  'after the leader fails, a pre-vote during the lease is ignored and the next one elects a leader',
  async t => {
    const net = network([{}, {}, {}], { checkQuorum: true, preVote: true })
    for (const id of [1, 2, 3]) net.at(id).becomeFollower(1)
    net.campaign(1)
    net.isolate(1)
    net.forget()
    net.campaign(3)
    t.equal(net.at(2).raft.role, Role.follower)
    t.equal(net.at(2).raft.leader, 1)
    t.equal(net.at(3).raft.role, Role.preCandidate)
    t.same(
      net.delivered.map(({ type }) => nameOf(type)),
      ['preVote'],
      'node 2 does not even respond'
    )
    net.campaign(2)
    t.ok(net.at(2).raft.role === Role.leader && net.at(3).raft.role === Role.follower)
  }
)

t.test('a voter added just before a quorum check cannot depose the leader until the next check', async t => {
  const leader = node({ voters: [1], checkQuorum: true }).becomeLeader()
  leader.tick(E - 1)
  leader.raw.applyConfChange(2, {
    transition: Transition.auto,
    changes: [{ type: ConfChangeType.addVoter, memberId: 2 }],
    context: Buffer.alloc(0)
  })
  leader.tick()
  t.equal(leader.raft.role, Role.leader)
  leader.tick(E - 1)
  t.equal(leader.raft.role, Role.leader)
  leader.tick()
  t.equal(leader.raft.role, Role.follower)
})

t.test('responses from learners do not count for the quorum check', async t => {
  const options = { voters: [1, 2, 3], learners: [4, 5], checkQuorum: true }
  const lonely = node(options).becomeLeader()
  lonely.raw.setGate({ members: [4, 5], required: 1 })
  tickWithResponses(lonely, [4, 5], 2 * E)
  t.equal(lonely.raft.role, Role.follower)
  const leader = node(options).becomeLeader()
  tickWithResponses(leader, [2], 2 * E)
  t.equal(leader.raft.role, Role.leader)
})

t.test('in a joint configuration, the quorum check needs both majorities', async t => {
  const rows: [peers: number[], leads: boolean][] = [
    [[2, 3], false],
    [[4, 5], false],
    [[2, 4], true]
  ]
  for (const [peers, leads] of rows) {
    const leader = node({ voters: [1, 2, 3], outgoing: [1, 4, 5], checkQuorum: true }).becomeLeader()
    tickWithResponses(leader, peers, 2 * E)
    t.equal(leader.raft.role === Role.leader, leads, `${peers} respond`)
  }
})

t.test(
  'a leader whose messages reach only a minority is replaced within three election timeouts',
  async t => {
    const net = network([{}, {}, {}, {}, {}], { checkQuorum: true, preVote: true })
    net.campaign(1)
    t.equal(net.at(1).raft.role, Role.leader)
    for (const id of [3, 4, 5]) net.cut(1, id)
    net.tick([1, 2, 3, 4, 5], 3 * net.at(1).options.electionTicksMax)
    const leaders = [2, 3, 4, 5].filter(id => net.at(id).raft.role === Role.leader)
    t.equal(leaders.length, 1)
    t.not(net.at(1).raft.role, Role.leader)
    net.propose(leaders[0]!, 'x')
    for (const id of [2, 3, 4, 5]) t.same(net.at(id).appliedData(), ['x'])
  }
)
