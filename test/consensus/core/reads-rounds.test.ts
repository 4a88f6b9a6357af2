import t from 'tap'
import { only } from './peers.js'
import { confirmRound, createLeader, message, type TestNode } from './support/harness.js'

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
