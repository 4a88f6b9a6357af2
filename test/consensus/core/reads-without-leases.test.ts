import t from 'tap'
import { Role } from '../../../src/consensus/core/types.js'
import { confirmRound, createLeader, message, network, node, typesOf } from './support/harness.js'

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
