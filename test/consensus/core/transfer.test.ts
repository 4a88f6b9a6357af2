import t from 'tap'
import { ConfChangeType, Transition } from '../../../src/consensus/core/conf-change.js'
import { Role } from '../../../src/consensus/core/types.js'
import {
  confState,
  createLeader,
  message,
  type Network,
  nameOf,
  network,
  node,
  typesOf
} from './support/harness.js'

const E = 10
const NO_CONTEXT = Buffer.alloc(0)

function leads(net: Network, id: number): boolean {
  return (
    net.at(id).raft.role === Role.leader && [...net.nodes.values()].every(({ raft }) => raft.leader === id)
  )
}

t.test('leadership moves to an up-to-date follower in one round, and back', async t => {
  const net = network([{}, {}, {}])
  net.campaign(1)
  net.forget()
  net.transfer(2, { at: 1 })
  t.ok(leads(net, 2))
  t.same(typesOf(net.delivered.slice(0, 2)), ['timeoutNow', 'vote'])
  net.propose(2, 'x')
  net.transfer(1, { at: 2 })
  t.ok(leads(net, 1))
  t.same(net.at(3).appliedData(), ['x'])
})

t.test('a follower forwards a transfer request to the leader', async t => {
  const net = network([{}, {}, {}])
  net.campaign(1)
  net.transfer(2, { at: 2 })
  t.ok(leads(net, 2))
  net.transfer(1, { at: 3 })
  t.ok(leads(net, 1), 'a request naming another node is forwarded too')
})

t.test('without a known leader, a transfer request is dropped', async t => {
  const member = node()
  member.raw.transferLeadership(2)
  t.same(member.take(), [])
})

t.test("a transfer succeeds while the followers' leases are still valid", async t => {
  const net = network([{}, {}, {}, {}, {}], { checkQuorum: true })
  net.campaign(1)
  net.beat(1)
  net.transfer(2, { at: 1 })
  t.ok(leads(net, 2))
  t.equal(net.at(2).raft.term, 2)
})

t.test('a transfer requests real, forced votes immediately, even with pre-vote', async t => {
  const net = network([{}, {}, {}, {}, {}], { checkQuorum: true, preVote: true })
  net.campaign(1)
  net.beat(1)
  net.forget()
  net.transfer(2, { at: 1 })
  t.ok(leads(net, 2))
  const asked = net.delivered.filter(({ type }) => /ote$/.test(nameOf(type)))
  t.equal(asked.length, 4)
  for (const { type, force, term } of asked) t.same([nameOf(type), force, term], ['vote', true, 2])
})

t.test('only a transfer forces votes', async t => {
  for (const preVote of [false, true]) {
    const net = network([{}, {}, {}], { preVote })
    net.campaign(1)
    t.ok(net.delivered.every(({ force }) => !force))
  }
})

t.test('a slow follower receives the missing entries first, and only then becomes leader', async t => {
  const net = network([{}, {}, {}])
  net.campaign(1)
  net.isolate(3)
  net.propose(1, 'a')
  net.propose(1, 'b')
  net.recover()
  net.beat(1)
  net.forget()
  net.transfer(3, { at: 1 })
  t.ok(leads(net, 3))
  t.same(net.at(3).logData(), ['', 'a', 'b', ''])
})

t.test('MsgTimeoutNow is sent only after the target has acknowledged the last entry', async t => {
  const leader = createLeader(3)
  leader.propose('a')
  leader.propose('b')
  leader.settle()
  leader.raw.transferLeadership(2)
  t.notOk(typesOf(leader.take()).includes('timeoutNow'), 'not before the target has caught up')
  const acknowledge = (from: number, index: number) =>
    typesOf(leader.receive(message('appendResponse', { from, to: 1, term: 1, index })))
  t.notOk(acknowledge(2, 2).includes('timeoutNow'), 'not after a partial acknowledgement')
  t.notOk(acknowledge(3, 3).includes('timeoutNow'), "not after another node's acknowledgement")
  const last = acknowledge(2, 3)
  t.equal(last.filter(type => type === 'timeoutNow').length, 1, 'as soon as the target has caught up')
})

t.test('a target that is being probed is sent its missing entries immediately', async t => {
  const leader = createLeader(3)
  leader.propose('x')
  leader.settle()
  leader.raw.reportUnreachable(2)
  leader.raw.transferLeadership(2)
  const sent = leader.take()
  t.same(typesOf(sent), ['append'])
  t.equal(sent[0]!.to, 2)
  t.equal(sent[0]!.entries.length, 1)
})

t.test('a follower that needs a snapshot receives it and then becomes leader', async t => {
  const net = network([{}, {}, {}])
  net.campaign(1)
  net.isolate(3)
  net.propose(1, 'a')
  net.propose(1, 'b')
  const leader = net.at(1)
  leader.disk.compact(leader.raft.log.applied, confState([1, 2, 3]))
  net.recover()
  let held: ReturnType<typeof message> | undefined
  net.filter = sent => {
    const isResponse =
      nameOf(sent.type) === 'appendResponse' && sent.from === 3 && !sent.reject && sent.index > 1
    if (isResponse) held = sent
    return !isResponse
  }
  net.beat(1)
  net.transfer(3, { at: 1 })
  t.equal(leader.raft.leadTransferee, 3, 'the transfer waits for the snapshot')
  t.equal(net.at(3).raft.log.committed, 3)
  net.filter = undefined
  net.send(held!)
  t.ok(leads(net, 3))
})

t.test('a transfer to the leader itself or to an unknown node does nothing', async t => {
  for (const target of [1, 4]) {
    const leader = createLeader(3)
    leader.settle()
    leader.raw.transferLeadership(target)
    t.same(leader.take(), [])
    t.equal(leader.raft.leadTransferee, 0)
    t.equal(leader.propose('x'), undefined)
  }
})

t.test('a transfer to a node that has not responded since the last quorum check is ignored', async t => {
  const leader = createLeader(3, { checkQuorum: true })
  leader.tick(E)
  leader.receive(message('heartbeatResponse', { from: 2, to: 1, term: 1 }))
  leader.settle()
  leader.raw.transferLeadership(3)
  t.same(leader.take(), [])
  t.equal(leader.raft.leadTransferee, 0)
  leader.raw.transferLeadership(2)
  t.same(typesOf(leader.take()), ['timeoutNow'])
})

t.test('a transfer is aborted after one election timeout, and proposals are accepted again', async t => {
  const leader = createLeader(3)
  leader.raw.transferLeadership(3)
  leader.tick(E - 1)
  t.equal(leader.raft.leadTransferee, 3)
  leader.tick()
  t.equal(leader.raft.leadTransferee, 0)
  t.equal(leader.raft.role, Role.leader)
  t.equal(leader.propose('x'), undefined)
})

t.test('the transfer timeout starts with the request, independently of the last quorum check', async t => {
  const leader = createLeader(3)
  leader.tick(E - 3)
  leader.raw.transferLeadership(3)
  leader.tick(E - 1)
  t.equal(leader.raft.leadTransferee, 3)
  leader.tick()
  t.equal(leader.raft.leadTransferee, 0)
})

t.test(
  'a second request for the same target neither extends the timeout nor resends MsgTimeoutNow',
  async t => {
    const leader = createLeader(3)
    leader.raw.transferLeadership(3)
    leader.tick(5)
    leader.settle()
    leader.raw.transferLeadership(3)
    t.same(leader.take(), [])
    leader.tick(E - 5)
    t.equal(leader.raft.leadTransferee, 0)
  }
)

t.test('proposals are dropped during a transfer', async t => {
  const leader = createLeader(3)
  const last = leader.raft.log.lastIndex
  leader.raw.transferLeadership(3)
  t.equal(leader.propose('x'), 'dropped')
  const changes = [{ type: ConfChangeType.addLearner, memberId: 4 }]
  const change = { transition: Transition.auto, changes, context: NO_CONTEXT }
  t.equal(leader.raw.proposeConfChange(change), 'dropped')
  t.equal(leader.raft.log.lastIndex, last)
})

t.test('a pending transfer is aborted when the leader steps down', async t => {
  const leader = createLeader(3)
  leader.raw.transferLeadership(3)
  leader.receive(message('vote', { from: 2, to: 1, term: 2, index: 1, logTerm: 1 }))
  t.equal(leader.raft.role, Role.follower)
  t.equal(leader.raft.leadTransferee, 0)
})

t.test('a transfer to a node that is removed or demoted is aborted', async t => {
  const rows: [type: number, transition: number, node: number, ends: boolean][] = [
    [ConfChangeType.removeNode, Transition.auto, 3, true],
    [ConfChangeType.addLearner, Transition.auto, 3, true],
    [ConfChangeType.removeNode, Transition.auto, 2, false],
    // In the joint configuration, the node is still an outgoing voter.
    [ConfChangeType.addLearner, Transition.jointExplicit, 3, false]
  ]
  for (const [type, transition, target, ends] of rows) {
    const leader = createLeader(3)
    leader.raw.transferLeadership(3)
    leader.raw.applyConfChange(2, { transition, changes: [{ type, memberId: target }], context: NO_CONTEXT })
    t.equal(leader.raft.leadTransferee, ends ? 0 : 3, `type ${type} for ${target}`)
  }
})

t.test('a transfer to a demoted voter is aborted when the joint configuration is left', async t => {
  const leader = createLeader(3)
  const demote = [{ type: ConfChangeType.addLearner, memberId: 3 }]
  const change = { transition: Transition.jointExplicit, changes: demote, context: NO_CONTEXT }
  leader.raw.applyConfChange(2, change)
  leader.raw.transferLeadership(3)
  leader.raw.applyConfChange(3, { transition: Transition.auto, changes: [], context: NO_CONTEXT })
  t.equal(leader.raft.leadTransferee, 0)
})

t.test('leadership is not transferred to a learner or an active backup', async t => {
  const options = { voters: [1, 2, 3], learners: [4] }
  const leader = createLeader(3, options)
  leader.raw.setGate({ members: [4], required: 1 })
  leader.receive(message('appendResponse', { from: 4, to: 1, term: 1, index: 1 }))
  leader.raw.transferLeadership(4)
  t.same(leader.take(), [])
  t.equal(leader.raft.leadTransferee, 0)
  t.equal(leader.propose('x'), undefined)
})

t.test('a request to transfer to a learner does not abort the current transfer', async t => {
  const leader = createLeader(3, { voters: [1, 2, 3], learners: [4] })
  leader.raw.transferLeadership(3)
  leader.raw.transferLeadership(4)
  t.equal(leader.raft.leadTransferee, 3)
})

t.test('a request for another target replaces the current transfer', async t => {
  const net = network([{}, {}, {}])
  net.campaign(1)
  net.isolate(3)
  net.transfer(3, { at: 1 })
  t.equal(net.at(1).raft.leadTransferee, 3)
  net.at(1).tick(5)
  net.transfer(2, { at: 1 })
  t.equal(net.at(2).raft.role, Role.leader)
  t.equal(net.at(1).raft.leader, 2)
})

t.test('a request to transfer to the leader itself aborts the current transfer', async t => {
  const leader = createLeader(3)
  leader.raw.transferLeadership(3)
  leader.raw.transferLeadership(1)
  t.equal(leader.raft.leadTransferee, 0)
  t.equal(leader.raft.role, Role.leader)
  t.equal(leader.propose('x'), undefined)
})

t.test('the timeout for a new target starts with its request', async t => {
  const leader = createLeader(3)
  leader.raw.transferLeadership(3)
  leader.tick(6)
  leader.raw.transferLeadership(2)
  leader.tick(E - 1)
  t.equal(leader.raft.leadTransferee, 2)
  leader.tick()
  t.equal(leader.raft.leadTransferee, 0)
})
