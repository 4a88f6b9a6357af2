import t from 'tap'
import { ConfChangeType, Transition } from '../../../src/consensus/core/conf-change.js'
import { Role } from '../../../src/consensus/core/types.js'
import { only } from './peers.js'
import {
  confirmRound,
  createLeader,
  message,
  type Network,
  type NodeOptions,
  nameOf,
  network,
  node,
  type TestNode,
  typesOf
} from './support/harness.js'

function elected(size = 3, shared: NodeOptions = {}): Network {
  const net = network(
    Array.from({ length: size }, () => ({})),
    shared
  )
  net.campaign(1)
  return net
}

t.test('a read on any node returns the commit index as of the request', async t => {
  const net = elected()
  let context = 0
  let committed = 1
  for (const at of [1, 2, 3, 1, 2, 3]) {
    for (let i = 0; i < 10; i++) net.propose(1, 'x')
    committed += 10
    context++
    net.at(at).raw.readIndex(context)
    net.pump()
    t.same(net.at(at).reads.at(-1), { index: committed, context }, `read ${context} at node ${at}`)
  }
  t.equal(
    [1, 2, 3].reduce((sum, id) => sum + net.at(id).reads.length, 0),
    6,
    'each read completes once'
  )
})

t.test('entries committed after a read has started do not change its result', async t => {
  const leader = createLeader(3)
  leader.raw.readIndex(7)
  leader.settle()
  leader.propose('x')
  leader.settle()
  leader.receive(message('appendResponse', { from: 2, to: 1, term: 1, index: 2 }))
  t.equal(leader.raft.log.committed, 2)
  confirmRound(leader, 2, 1)
  t.same(leader.reads, [{ index: 1, context: 7 }])
})

t.test('an isolated leader serves no reads', async t => {
  const net = elected()
  net.isolate(1)
  net.at(1).raw.readIndex(1)
  net.tick(1, 5)
  t.same(net.at(1).reads, [])
  net.recover()
  net.beat(1)
  t.same(net.at(1).reads, [{ index: 1, context: 1 }], 'the read completes once it is confirmed')
})

t.test('without a known leader, a read is dropped immediately', async t => {
  const member = node()
  t.equal(member.raw.readIndex(1), 'dropped')
  member.becomeCandidate()
  t.equal(member.raw.readIndex(1), 'dropped')
})

t.test('a learner reads through the leader, and its own confirmation does not count', async t => {
  const net = network([{}, {}], { voters: [1], learners: [2] })
  net.campaign(1)
  net.propose(1, 'x')
  net.at(2).raw.readIndex(5)
  net.pump()
  t.same(net.at(2).reads, [{ index: 2, context: 5 }])
  const leader = createLeader(3, { learners: [4, 5] })
  leader.raw.readIndex(1)
  leader.settle()
  for (const from of [4, 5]) confirmRound(leader, from, 1)
  t.same(leader.reads, [])
})

t.test('a sole voter serves reads immediately', async t => {
  const leader = node({ voters: [1] }).becomeLeader()
  leader.raw.readIndex(5)
  t.same(leader.take(), [])
  t.same(leader.reads, [{ index: 1, context: 5 }])
})

t.test('a sole incoming voter confirms a read with the outgoing voters of a joint configuration', async t => {
  const leader = node({ voters: [1], outgoing: [1, 2, 3] }).becomeLeader()
  leader.receive(message('appendResponse', { from: 2, to: 1, term: 1, index: 1 }))
  leader.raw.readIndex(1)
  leader.settle()
  t.same(leader.reads, [])
  confirmRound(leader, 3, 1)
  t.equal(leader.reads.length, 1)
})

t.test(
  'a new leader postpones reads until it has committed an entry in its term, then serves them all',
  async t => {
    const old = { terms: [1, 1], commit: 1, applied: 1 }
    const net = network([old, old, old])
    net.ignore('append')
    net.campaign(1)
    t.equal(net.at(1).raft.log.committed, 1)
    net.beat(1)
    net.at(1).raw.readIndex(10)
    net.at(2).raw.readIndex(20)
    net.pump()
    net.beat(1)
    for (const id of [1, 2]) t.same(net.at(id).reads, [], 'the leader does not know what is committed')
    net.recover()
    net.beat(1)
    t.equal(net.at(1).raft.log.committed, 3)
    t.same(net.at(1).reads, [{ index: 3, context: 10 }])
    t.same(net.at(2).reads, [{ index: 3, context: 20 }])
  }
)

t.test('a read that reaches a former leader is forwarded to the current one', async t => {
  const net = elected()
  net.campaign(3)
  t.equal(net.at(1).raft.leader, 3)
  net.send(message('readIndex', { from: 2, to: 1, context: 9 }))
  net.send(message('readIndex', { from: 3, to: 1, context: 8 }))
  const forwarded = net.delivered.filter(({ type, to }) => nameOf(type) === 'readIndex' && to === 3)
  t.same(
    forwarded.map(({ from, term, context }) => ({ from, term, context })),
    [
      { from: 2, term: 0, context: 9 },
      { from: 3, term: 0, context: 8 }
    ]
  )
  t.same(net.at(2).reads, [{ index: 2, context: 9 }])
  t.same(net.at(3).reads, [{ index: 2, context: 8 }])
})

t.test('a leader that steps down never serves its pending reads', async t => {
  const waiting = createLeader(3)
  waiting.raw.readIndex(1)
  waiting.settle()
  const early = node({ terms: [1], commit: 1 }).becomeLeader()
  early.raw.readIndex(1)
  t.equal(early.raft.postponedReads.length, 1)
  for (const leader of [waiting, early]) {
    const { term } = leader.raft
    leader.receive(message('heartbeat', { from: 2, to: 1, term: term + 1 }))
    t.equal(leader.raft.reads.length, 0)
    t.equal(leader.raft.postponedReads.length, 0)
    leader.becomeLeader()
    for (const from of [2, 3]) {
      leader.receive(message('heartbeatResponse', { from, to: 1, term, readSequence: 1 }))
      leader.receive(
        message('appendResponse', { from, to: 1, term: term + 2, index: leader.raft.log.lastIndex })
      )
      leader.receive(message('heartbeatResponse', { from, to: 1, term: term + 2, readSequence: 0 }))
    }
    t.same(leader.reads, [])
  }
})

t.test('reads beyond the limit of pending reads are dropped immediately', async t => {
  const waitingReadsMax = 3
  const established = createLeader(3, { waitingReadsMax })
  const fresh = node({ waitingReadsMax, terms: [1], commit: 1 }).becomeLeader()
  for (const leader of [established, fresh]) {
    for (let context = 1; context <= waitingReadsMax; context++)
      t.equal(leader.raw.readIndex(context), undefined)
    t.equal(leader.raw.readIndex(9), 'dropped')
    t.equal(leader.raft.reads.length + leader.raft.postponedReads.length, waitingReadsMax)
  }
  established.settle()
  confirmRound(established, 2, 1)
  established.settle()
  t.equal(established.raw.readIndex(10), undefined, 'new reads are accepted again')
})

t.test('removing a voter releases the pending reads that now have a quorum', async t => {
  const leader = createLeader(5)
  leader.raw.readIndex(1)
  leader.settle()
  confirmRound(leader, 2, 1)
  let index = 2
  const remove = (gone: number) =>
    leader.raw.applyConfChange(index++, {
      transition: Transition.auto,
      changes: [{ type: ConfChangeType.removeNode, memberId: gone }],
      context: Buffer.alloc(0)
    })
  remove(5)
  leader.settle()
  t.same(leader.reads, [], 'two of four')
  remove(4)
  leader.settle()
  t.same(leader.reads, [{ index: 1, context: 1 }], 'two of three')
})

t.test('a response from a removed node does not confirm a read', async t => {
  const leader = createLeader(5)
  leader.raw.readIndex(1)
  leader.settle()
  confirmRound(leader, 5, 1)
  for (const [index, gone] of [
    [2, 5],
    [3, 4]
  ] as const) {
    leader.raw.applyConfChange(index, {
      transition: Transition.auto,
      changes: [{ type: ConfChangeType.removeNode, memberId: gone }],
      context: Buffer.alloc(0)
    })
  }
  leader.settle()
  t.same(leader.reads, [])
})

t.test(
  'a sole voter that lost its last commit update postpones reads until it commits an entry in its own term',
  async t => {
    const leader = node({ voters: [1], terms: [1, 1, 1], commit: 1, applied: 1 })
    leader.holdWrites = true
    leader.raw.campaign()
    leader.take()
    leader.finishWrites()
    leader.take()
    t.equal(leader.raft.role, Role.leader)
    leader.raw.readIndex(1)
    leader.take()
    t.same(leader.reads, [], 'commit index 1 would be stale')
    leader.finishWrites()
    leader.take()
    t.same(leader.reads, [{ index: 4, context: 1 }])
  }
)

t.test('a lost heartbeat round is repeated with the next heartbeat', async t => {
  const net = elected()
  net.ignore('heartbeat')
  net.at(2).raw.readIndex(1)
  net.pump()
  t.same(net.at(2).reads, [])
  net.recover()
  net.tick(1, net.at(1).options.heartbeatTicks)
  t.same(net.at(2).reads, [{ index: 1, context: 1 }])
})

const CONFIRMED: [size: number, minority: number[], majority: number][] = [
  [3, [], 2],
  [4, [2], 3],
  [5, [2], 3],
  [7, [2, 3], 4]
]

t.test('pending reads are released by responses from a majority, but not from a minority', async t => {
  for (const [size, minority, last] of CONFIRMED) {
    const leader = createLeader(size)
    for (const context of [1, 2]) leader.raw.readIndex(context)
    leader.settle()
    t.equal(leader.raft.reads.length, 2)
    for (let round = 0; round < 3; round++) for (const from of minority) confirmRound(leader, from, 1)
    t.equal(leader.raft.reads.length, 2, `${size} voters, ${minority} respond`)
    t.same(leader.reads, [])
    confirmRound(leader, last, 1)
    t.equal(leader.raft.reads.length, 0)
    t.same(
      leader.reads.map(({ context }) => context),
      [1, 2]
    )
  }
})

t.test('a response confirms only the reads that arrived before its heartbeat was sent', async t => {
  const leader = createLeader(3)
  for (const context of [1, 2, 3]) {
    leader.raw.readIndex(context)
    leader.stepLocal(message('beat'))
    t.equal(leader.take().at(-1)!.readSequence, context)
  }
  confirmRound(leader, 2, 2)
  t.same(
    leader.reads.map(({ context }) => context),
    [1, 2]
  )
  t.equal(leader.raft.reads.length, 1)
})

t.test('in a joint configuration, both majorities must confirm a read', async t => {
  const leader = node({ voters: [1, 2, 3], outgoing: [1, 4, 5] }).becomeLeader()
  for (const from of [2, 3, 4, 5])
    leader.receive(message('appendResponse', { from, to: 1, term: 1, index: 1 }))
  leader.raw.readIndex(1)
  leader.settle()
  for (const from of [2, 3]) confirmRound(leader, from, 1)
  t.same(leader.reads, [])
  confirmRound(leader, 4, 1)
  t.equal(leader.reads.length, 1)
})

t.test('responses to an earlier read do not confirm a later one with the same context', async t => {
  const leader = createLeader(3)
  leader.raw.readIndex(7)
  leader.settle()
  confirmRound(leader, 2, 1)
  t.equal(leader.reads.length, 1)
  leader.propose('x')
  leader.settle()
  leader.receive(message('appendResponse', { from: 2, to: 1, term: 1, index: 2 }))
  leader.raw.readIndex(7)
  leader.settle()
  confirmRound(leader, 3, 1)
  confirmRound(leader, 3, 0)
  confirmRound(leader, 2, 1)
  t.equal(leader.reads.length, 1, 'delayed responses')
  confirmRound(leader, 3, 2)
  t.same(leader.reads.at(-1), { index: 2, context: 7 })
})

t.test('a delayed response does not override a newer one from the same peer', async t => {
  const leader = createLeader(5)
  for (const context of [1, 2]) {
    leader.raw.readIndex(context)
    leader.stepLocal(message('beat'))
    leader.settle()
  }
  confirmRound(leader, 2, 2)
  confirmRound(leader, 2, 1)
  confirmRound(leader, 3, 2)
  t.equal(leader.reads.length, 2)
})

t.test('a response to a heartbeat sent before the read does not confirm it', async t => {
  const leader = createLeader(3)
  leader.stepLocal(message('beat'))
  const [before] = leader.take()
  leader.raw.readIndex(1)
  leader.settle()
  confirmRound(leader, 2, before!.readSequence)
  t.same(leader.reads, [])
})

t.test('a follower echoes the round number in its heartbeat response', async t => {
  const follower = node().becomeFollower(1, 2)
  for (const readSequence of [0, 3, 2]) {
    const [sent] = follower.receive(message('heartbeat', { from: 2, to: 1, term: 1, readSequence }))
    t.equal(sent!.readSequence, readSequence)
  }
})

const contextsOf = (leader: TestNode) => leader.reads.map(({ context }) => context)

t.test('reads that arrive while a round is in flight share the next round', async t => {
  const leader = createLeader(3)
  leader.raw.readIndex(1)
  t.equal(only(leader.take(), 'heartbeat', 2).length, 1)
  for (let context = 2; context <= 50; context++) {
    leader.step(message('readIndex', { from: 1 + (context % 3), to: 1, context }))
    t.same(leader.take(), [])
  }
  const next = only(confirmRound(leader, 2, 1), 'heartbeat', 2)
  t.same(contextsOf(leader), [1], 'a round that was sent before a read arrived does not confirm it')
  t.equal(next.length, 1, 'the next round starts when the previous one is confirmed')
  const afterConfirm = confirmRound(leader, 3, next[0]!.readSequence)
  t.equal(contextsOf(leader).length + only(afterConfirm, 'readIndexResponse').length, 50)
  t.same(only(afterConfirm, 'heartbeat'), [], 'no reads are pending anymore')
})

t.test('reads that arrive before a round is sent share that round', async t => {
  const leader = createLeader(3)
  for (let context = 1; context <= 20; context++) leader.raw.readIndex(context)
  t.equal(only(leader.take(), 'heartbeat', 2).length, 1)
  t.same(only(confirmRound(leader, 2, 1), 'heartbeat'), [])
  t.equal(leader.reads.length, 20)
  leader.raw.readIndex(21)
  leader.settle()
  leader.stepLocal(message('beat'))
  leader.raw.readIndex(22)
  leader.settle()
  confirmRound(leader, 3, 2)
  t.equal(leader.reads.length, 21, 'the response may be to a heartbeat sent before the last read arrived')
})

t.test(
  'a regular heartbeat starts a round for all waiting reads, even while another round is in flight',
  async t => {
    const leader = createLeader(3)
    for (const context of [1, 2]) {
      leader.raw.readIndex(context)
      leader.settle()
    }
    leader.stepLocal(message('beat'))
    const [beat] = only(leader.take(), 'heartbeat', 2)
    confirmRound(leader, 2, beat!.readSequence)
    t.same(contextsOf(leader), [1, 2], 'the first round was lost')
  }
)

t.test('a heartbeat without waiting reads does not confirm later reads', async t => {
  const leader = createLeader(3)
  for (let beats = 0; beats < 3; beats++) leader.stepLocal(message('beat'))
  const sent = only(leader.take(), 'heartbeat', 2)
  leader.raw.readIndex(1)
  leader.settle()
  for (const { readSequence } of sent) confirmRound(leader, 2, readSequence)
  t.same(leader.reads, [])
})

const E = 10

t.test('a leader confirms every read with a quorum, no matter how recently it responded', async t => {
  const leader = createLeader(3, { checkQuorum: true })
  leader.stepLocal(message('beat'))
  const [beat] = leader.take()
  for (const from of [2, 3]) confirmRound(leader, from, beat!.readSequence)
  leader.raw.readIndex(1)
  t.same(typesOf(leader.take()), ['heartbeat', 'heartbeat'])
  t.same(leader.reads, [])
})

t.test(
  'a follower forgets its leader on request unless it relies on the lease, and a leader ignores the request',
  async t => {
    for (const allowForgetLeader of [true, false]) {
      const member = node({ allowForgetLeader, checkQuorum: true }).becomeFollower(1, 2)
      member.raw.forgetLeader()
      t.equal(member.raft.leader, allowForgetLeader ? 0 : 2)
      t.equal(member.raft.term, 1)
      const sent = member.receive(message('preVote', { from: 3, to: 1, term: 2 }))
      t.equal(sent.length, allowForgetLeader ? 1 : 0, 'a node without a leader grants a pre-vote immediately')
    }
    const leader = node({ checkQuorum: true }).becomeLeader()
    leader.raw.forgetLeader()
    t.equal(leader.raft.role, Role.leader)
    t.equal(leader.raft.leader, 1)
  }
)

for (const condition of ['keeps ticking', 'is frozen'] as const) {
  t.test(`an isolated leader that ${condition} serves no stale reads`, async t => {
    const net = network([{}, {}, {}], { checkQuorum: true, preVote: true })
    net.campaign(1)
    net.beat(1)
    net.isolate(1)
    const former = net.at(1)
    for (let ticks = 0; ticks < 5 * E; ticks++) {
      net.tick(condition === 'keeps ticking' ? [1, 2, 3] : [2, 3])
      former.raw.readIndex(ticks)
      former.settle()
    }
    t.ok([2, 3].some(id => net.at(id).raft.log.committed > 1))
    t.same(former.reads, [])
    net.recover()
    net.beat(1)
    t.same(former.reads, [], 'not even after it reconnects')
    t.not(former.raft.role, Role.leader)
  })
}

t.test('during a leadership transfer, a read is confirmed by a quorum or not at all', async t => {
  const net = network([{}, {}, {}], { checkQuorum: true, preVote: true })
  net.campaign(1)
  net.beat(1)
  net.ignore('heartbeatResponse')
  net.ignore('timeoutNow')
  net.transfer(3, { at: 1 })
  t.equal(net.at(1).raft.leadTransferee, 3)
  net.at(1).raw.readIndex(1)
  net.pump()
  t.same(net.at(1).reads, [], 'node 3 may be the leader by now')
  net.recover()
  net.beat(1)
  t.same(net.at(1).reads, [{ index: 1, context: 1 }])
  net.at(1).raw.readIndex(2)
  net.send(message('timeoutNow', { from: 1, to: 3, term: 1 }))
  t.equal(net.at(3).raft.role, Role.leader)
  t.same(net.at(1).reads.slice(1), [])
})
