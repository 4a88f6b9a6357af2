import t from 'tap'
import { ConfChangeType, Transition } from '../../../src/consensus/core/conf-change.js'
import { ProgressState } from '../../../src/consensus/core/progress.js'
import { maybeCommit } from '../../../src/consensus/core/replication.js'
import { EntryKind, Role, type Term } from '../../../src/consensus/core/types.js'
import { ack, only, progressOf, replicating } from './peers.js'
import {
  confState,
  entry,
  message,
  network,
  node,
  snapshotMeta,
  type TestNode,
  typesOf
} from './support/harness.js'

t.test('only leaders send heartbeats, which carry min(match, commit) but no position or entries', async t => {
  const leader = node({ snapshot: snapshotMeta(1000, 1, confState([1, 2, 3])) }).becomeLeader()
  for (let i = 0; i < 10; i++) leader.propose('x')
  leader.settle()
  ack(leader, 2, 1005)
  ack(leader, 3, 1011)
  leader.stepLocal(message('beat', { from: 1 }))
  t.same(
    leader.take().map(({ to, type, index, logTerm, commit, entries }) => ({
      to,
      type,
      index,
      logTerm,
      commit,
      entries
    })),
    [2, 3].map(to => ({
      to,
      type: message('heartbeat').type,
      index: 0,
      logTerm: 0,
      commit: to === 2 ? 1005 : 1011,
      entries: []
    }))
  )
  for (const silent of [node().becomeFollower(1, 2), node().becomeCandidate(), node().becomePreCandidate()]) {
    silent.stepLocal(message('beat', { from: 1 }))
    t.same(silent.take(), [])
  }
})

t.test(
  'a proposal becomes the next entry and is broadcast immediately, before it is stored or committed',
  async t => {
    const leader = replicating(node().becomeLeader(), 2, 3)
    leader.holdWrites = true
    leader.propose('some data')
    const appends = leader.take()
    t.equal(leader.raft.log.lastIndex, 2)
    t.equal(leader.raft.log.committed, 1)
    t.same(
      appends.map(({ to, index, logTerm, commit }) => [to, index, logTerm, commit]),
      [
        [2, 1, 1, 1],
        [3, 1, 1, 1]
      ]
    )
    for (const { entries } of appends) t.same(entries, [entry(2, 1, 'some data')])
    t.same(leader.raft.log.unstable.entries, [entry(2, 1, 'some data')])
  }
)

t.test('an entry is committed once a majority has it, and the next appends notify the followers', async t => {
  const rows: [size: number, acknowledging: number[], isCommitted: boolean][] = [
    [1, [], true],
    [3, [], false],
    [3, [2], true],
    [3, [2, 3], true],
    [5, [], false],
    [5, [2], false],
    [5, [2, 3], true],
    [5, [2, 3, 4], true],
    [5, [2, 3, 4, 5], true]
  ]
  for (const [size, acknowledging, isCommitted] of rows) {
    const others = Array.from({ length: size - 1 }, (_, i) => i + 2)
    const leader = replicating(node({ voters: [1, ...others] }).becomeLeader(), ...others)
    leader.propose('some data')
    leader.settle()
    const notifications = acknowledging.flatMap(id => ack(leader, id, 2))
    const label = `${size} voters, acknowledged by ${acknowledging}`
    t.equal(leader.raft.log.committed, isCommitted ? 2 : 1, label)
    t.same(leader.appliedData(), isCommitted ? ['some data'] : [], label)
    if (!isCommitted || size === 1) continue
    t.same(
      others.map(id => only(notifications, 'append', id).map(({ commit }) => commit)),
      others.map(() => [2]),
      `${label}: notified once`
    )
  }
})

t.test('committing an entry from the current term commits everything before it', async t => {
  for (const terms of [[], [2], [1, 2], [1]] as Term[][]) {
    const leader = node({ terms, term: 2 }).becomeLeader()
    leader.propose('some data')
    leader.settle()
    ack(leader, 2, leader.raft.log.lastIndex)
    t.equal(leader.raft.log.committed, terms.length + 2)
    t.same(
      leader.applied.map(({ index, term }) => [index, term]),
      [...terms, 3, 3].map((term, i) => [i + 1, term])
    )
  }
})

t.test('counting replicas only commits entries from the current term', async t => {
  for (const [index, committed] of [
    [1, 0],
    [2, 0],
    [3, 3]
  ] as const) {
    const leader = node({ terms: [1, 2] }).becomeLeader()
    ack(leader, 2, index)
    t.equal(leader.raft.log.committed, committed, `acknowledged up to ${index}`)
  }
  const rows: [matches: number[], terms: Term[], term: Term, committed: number][] = [
    [[1], [1], 1, 1],
    [[1], [1], 2, 0],
    [[2], [1, 2], 2, 2],
    [[1], [2], 2, 1],
    [[2, 1, 1], [1, 2], 1, 1],
    [[2, 1, 1], [1, 1], 2, 0],
    [[2, 1, 2], [1, 2], 2, 2],
    [[2, 1, 2], [1, 1], 2, 0],
    [[2, 1, 1, 1], [1, 2], 1, 1],
    [[2, 1, 1, 1], [1, 1], 2, 0],
    [[2, 1, 1, 2], [1, 2], 1, 1],
    [[2, 1, 1, 2], [1, 1], 2, 0],
    [[2, 1, 2, 2], [1, 2], 2, 2],
    [[2, 1, 2, 2], [1, 1], 2, 0]
  ]
  for (const [matches, terms, term, committed] of rows) {
    const counting = node({ voters: matches.map((_, i) => i + 1), terms, term })
    matches.forEach((match, i) => {
      progressOf(counting, i + 1).match = match
    })
    maybeCommit(counting.raft)
    t.equal(
      counting.raft.log.committed,
      committed,
      `matches ${matches}, terms ${terms}, current term ${term}`
    )
  }
})

t.test(
  'a new leader commits earlier entries only together with the empty entry from its own term',
  async t => {
    const cluster = () => {
      const net = network([{}, {}, {}, {}, {}])
      net.campaign(1)
      for (const id of [3, 4, 5]) net.cut(1, id)
      net.propose(1, 'a')
      net.propose(1, 'b')
      t.equal(net.at(1).raft.log.committed, 1)
      net.recover()
      return net
    }
    const silenced = cluster()
    silenced.ignore('append')
    silenced.campaign(2)
    t.equal(silenced.at(2).raft.role, Role.leader)
    t.equal(silenced.at(2).raft.log.committed, 1)
    silenced.recover()
    silenced.beat(2)
    silenced.propose(2, 'c')
    t.equal(silenced.at(2).raft.log.committed, 5)
    const open = cluster()
    open.campaign(2)
    t.equal(open.at(1).raft.log.committed, 4)
  }
)

t.test('an acknowledgement below the match index does not end probing', async t => {
  const leader = node({ terms: [1, 1, 1] }).becomeLeader()
  const acknowledge = (index: number) =>
    leader.receive(message('appendResponse', { from: 2, to: 1, term: 2, index }))
  acknowledge(4)
  leader.raw.reportUnreachable(2)
  const progress = leader.raft.tracker.progress.get(2)!
  for (const late of [1, 3]) acknowledge(late)
  t.equal(progress.state, ProgressState.probe)
  t.equal(progress.match, 4)
  acknowledge(4)
  t.equal(progress.state, ProgressState.replicate, 'an acknowledgement at the match index ends probing')
})

t.test('an acknowledgement below the first index does not end the snapshot state', async t => {
  const leader = node({ terms: [1, 1, 1, 1, 1], commit: 5, applied: 5 }).becomeLeader()
  leader.disk.compact(5, confState([1, 2, 3]))
  const refusal = { from: 2, to: 1, term: 2, index: 5, reject: true, hint: 0, logTerm: 0 }
  t.same(typesOf(leader.receive(message('appendResponse', refusal))), ['snapshot'])
  const late = message('appendResponse', { from: 2, to: 1, term: 2, index: 3 })
  t.notOk(typesOf(leader.receive(late)).includes('snapshot'), 'the snapshot is not resent')
  t.equal(leader.raft.tracker.progress.get(2)!.pendingSnapshot, 5)
})

t.test(
  'a configuration change dropped at the uncommitted size limit does not block the next one',
  async t => {
    const leader = node({ uncommittedBytesMax: 10 }).becomeLeader()
    const acknowledge = () =>
      leader.receive(message('appendResponse', { from: 2, to: 1, term: 1, index: leader.raft.log.lastIndex }))
    acknowledge()
    t.equal(leader.propose('0123456789'), undefined)
    leader.settle()
    const changes = [{ type: ConfChangeType.addLearner, memberId: 4 }]
    const change = { transition: Transition.auto, changes, context: Buffer.alloc(0) }
    t.equal(leader.raw.proposeConfChange(change), 'dropped')
    acknowledge()
    t.equal(leader.raw.proposeConfChange(change), undefined)
    const { log } = leader.raft
    t.equal(log.slice(log.lastIndex, log.lastIndex + 1, 1)?.[0]?.kind, EntryKind.confChange)
  }
)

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
