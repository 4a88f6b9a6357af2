import t from 'tap'
import { EntryKind } from '../../../src/consensus/core/types.js'
import { ack, only, replicating } from './peers.js'
import { node, type TestNode } from './support/harness.js'

function leading(): TestNode {
  const leader = node({ voters: [1, 2, 3], deferCommitNotices: true }).becomeLeader()
  return replicating(leader, 2, 3)
}

t.test('a deferred commit is piggybacked on the next append', async t => {
  const leader = leading()
  leader.propose('a')
  const last = leader.raft.log.lastIndex
  leader.take()
  t.same(only(ack(leader, 2, last), 'append'), [], 'no peer is notified immediately')
  t.equal(leader.raft.log.committed, last)
  t.same(only(ack(leader, 3, last), 'append'), [], 'a peer that responds later is not notified either')
  leader.propose('b')
  t.same(
    only(leader.take(), 'append').map(({ to, commit }) => [to, commit]),
    [
      [2, last],
      [3, last]
    ]
  )
  t.equal(leader.raw.sendCommitIndex(last), 0, 'all peers have the commit index now')
  t.same(leader.take(), [])
})

t.test('commits are sent immediately while more entries are in flight', async t => {
  const leader = leading()
  leader.propose('a')
  const first = leader.raft.log.lastIndex
  leader.propose('b')
  leader.take()
  t.same(
    only(ack(leader, 2, first), 'append').map(({ to, commit }) => [to, commit]),
    [
      [2, first],
      [3, first]
    ]
  )
  t.same(only(ack(leader, 2, first + 1), 'append'), [])
})

t.test('the commit of several entries is sent immediately', async t => {
  const leader = leading()
  leader.propose('a')
  leader.propose('b')
  const last = leader.raft.log.lastIndex
  leader.take()
  t.same(
    only(ack(leader, 2, last), 'append').map(({ to, commit }) => [to, commit]),
    [
      [2, last],
      [3, last]
    ]
  )
})

t.test('if no append follows, sendCommitIndex notifies the peers that lack the commit index', async t => {
  const leader = leading()
  leader.propose('a')
  const last = leader.raft.log.lastIndex
  leader.take()
  ack(leader, 2, last)
  t.equal(leader.raw.sendCommitIndex(last - 1), 0, 'the earlier commit index was already sent')
  t.equal(leader.raw.sendCommitIndex(last), 2)
  t.same(
    only(leader.take(), 'append').map(({ to, commit, entries }) => [to, commit, entries.length]),
    [
      [2, last, 0],
      [3, last, 0]
    ]
  )
  t.equal(leader.raw.sendCommitIndex(last), 0)
})

t.test('the commit of a configuration change is not deferred', async t => {
  const leader = leading()
  leader.holdApplies = true
  leader.raw.proposeConfChange(
    { transition: 0, changes: [{ type: 1, memberId: 3 }], context: Buffer.alloc(0) },
    EntryKind.confChange
  )
  const last = leader.raft.log.lastIndex
  leader.take()
  t.same(
    only(ack(leader, 2, last), 'append').map(({ commit }) => commit),
    [last, last]
  )
})

t.test('only a leader sends the commit index', async t => {
  const follower = node({ voters: [1, 2, 3], deferCommitNotices: true })
  t.equal(follower.raw.sendCommitIndex(1), 0)
})
