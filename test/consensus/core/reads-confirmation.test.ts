import t from 'tap'
import { confirmRound, createLeader, message, node } from './support/harness.js'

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
