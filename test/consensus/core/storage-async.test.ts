import t from 'tap'
import type { Ready } from '../../../src/consensus/core/ready.js'
import { EntryKind, type Index, type Term } from '../../../src/consensus/core/types.js'
import { ack, only, progressOf } from './peers.js'
import {
  confState,
  entries,
  entry,
  message,
  node,
  snapshotMeta,
  type TestNode,
  typesOf
} from './support/harness.js'

/** Creates an append of one entry after index 1. */
function second(term: Term, entryTerm = term) {
  return message('append', { from: term, term, index: 1, logTerm: 1, entries: entries(2, entryTerm) })
}

t.test(
  'a write whose entry was overwritten makes nothing stable, even if the same entry is back in the log',
  async t => {
    const follower = node({ id: 4, voters: [1, 2, 3, 4, 5], terms: [1] }).becomeFollower(1, 1)
    follower.holdWrites = true
    const { unstable } = follower.raft.log
    for (const append of [second(1), second(2), second(3, 1)]) {
      follower.step(append)
      follower.take()
    }
    t.equal(follower.writes.length, 3, 'entry 2 is written with term 1, 2, and 1 again')
    follower.finishWrites(1)
    t.equal(unstable.offset, 2, 'the second write will overwrite the first')
    follower.finishWrites(1)
    t.equal(unstable.offset, 2)
    follower.finishWrites(1)
    t.equal(unstable.offset, 3)
    t.equal(follower.disk.term(2), 1)
    // The same without a term change: the index of the first write now holds a different entry.
    const other = node({ id: 4, voters: [1, 2, 3, 4, 5], terms: [1] }).becomeFollower(3, 3)
    other.raft.log.append(entries(2, 2, 2))
    other.raft.log.unstable.acceptInProgress()
    other.raft.log.append(entries(2, 3))
    other.raft.log.stableTo(3, 2)
    other.raft.log.stableTo(2, 2)
    t.equal(other.raft.log.unstable.offset, 2)
  }
)

t.test(
  'with two writes in flight, each only makes stable what the log contained when it was issued',
  async t => {
    const leader = node({ terms: [1] }).becomeLeader()
    ack(leader, 2, 2)
    leader.holdWrites = true
    leader.propose('a')
    leader.take()
    leader.propose('b', 'c')
    leader.take()
    leader.propose('d')
    t.equal(leader.writes.length, 2)
    t.match(progressOf(leader, 1), { match: 2 })
    ack(leader, 2, 6)
    t.equal(
      leader.raft.log.committed,
      2,
      'the leader has not stored the entries, and one peer is not a majority'
    )
    const expected: [match: Index, offset: Index][] = [
      [3, 4],
      [5, 6],
      [6, 7]
    ]
    for (const [match, offset] of expected) {
      leader.finishWrites(1)
      t.equal(progressOf(leader, 1).match, match)
      t.equal(leader.raft.log.unstable.offset, offset)
      t.equal(leader.raft.log.committed, match)
      leader.take()
    }
    t.same(leader.appliedData(), ['a', 'b', 'c', 'd'])
  }
)

t.test(
  'a vote and subsequent entries share one write, so a crash before it loses both and acknowledges neither',
  async t => {
    const follower = node({ id: 2 })
    follower.holdWrites = true
    follower.step(message('vote', { from: 1, term: 1 }))
    follower.step(message('append', { from: 1, term: 1, entries: entries(1, 1) }))
    t.same(follower.take(), [], 'nothing was acknowledged')
    t.equal(follower.writes.length, 1)
    t.match(follower.writes[0], { hard: { term: 1, vote: 1 }, entries: [{ index: 1, term: 1 }] })
    const crashed = follower.restart()
    t.same(crashed.raw.hardState, { term: 0, vote: 0, commit: 0 })
    t.equal(crashed.raft.log.lastIndex, 0)
    t.equal(
      only(crashed.receive(message('vote', { from: 3, term: 1 })), 'voteResponse')[0]?.reject,
      false,
      'the node has not voted'
    )

    follower.finishWrites()
    t.same(typesOf(follower.take()), ['voteResponse', 'appendResponse'])
    const written = follower.restart()
    t.same(written.raw.hardState, { term: 1, vote: 1, commit: 0 })
    t.equal(written.raft.log.lastIndex, 1)
    t.equal(
      only(written.receive(message('vote', { from: 3, term: 1, index: 9, logTerm: 1 })), 'voteResponse')[0]
        ?.reject,
      true
    )

    // A candidate's own vote also counts only once it is durable.
    const alone = node({ voters: [1] })
    alone.holdWrites = true
    alone.raw.campaign()
    alone.take()
    t.not(alone.raft.leader, 1)
    alone.finishWrites()
    alone.take()
    t.equal(alone.raft.leader, 1)
    t.equal(alone.raft.log.committed, 0, 'the empty entry is not durable yet')
    alone.finishWrites()
    t.equal(alone.raft.log.committed, 1)
  }
)

t.test(
  'a snapshot and subsequent entries share one write, which installs first and then appends',
  async t => {
    const follower = node({ id: 2, terms: [1, 1, 1] }).becomeFollower(2, 1)
    follower.holdWrites = true
    const snapshot = snapshotMeta(10, 2, confState([1, 2, 3]))
    follower.step(message('snapshot', { from: 1, term: 2, snapshot }))
    follower.step(
      message('append', { from: 1, term: 2, index: 10, logTerm: 2, commit: 11, entries: entries(11, 2, 2) })
    )
    t.same(follower.take(), [])
    t.equal(follower.writes.length, 1)
    t.match(follower.writes[0], { snapshot, entries: [{ index: 11 }, { index: 12 }], hard: { commit: 11 } })
    t.same(follower.applies, [], 'nothing is applied before the snapshot is installed')
    follower.finishWrites()
    t.match(follower.disk, { hardState: { term: 2, commit: 11 } })
    t.same([follower.disk.firstIndex(), follower.disk.lastIndex()], [11, 12])
    const sent = follower.take()
    t.same(
      only(sent, 'appendResponse').map(({ index }) => index),
      [10, 12]
    )
    t.same(
      follower.applied.map(({ index }) => index),
      [11]
    )
    t.match(follower.raft.log, { applied: 11, hasPendingSnapshot: false, unstable: { offset: 13 } })
  }
)

t.test('a node starts with all applied entries committed, and rejects a state beyond its log', async t => {
  const rows: [commit: Index, applied: Index, committed: Index][] = [
    [0, 0, 0],
    [1, 2, 2],
    [0, 3, 3],
    [3, 2, 3],
    [2, 2, 2]
  ]
  for (const [commit, applied, committed] of rows) {
    const { log } = node({ terms: [1, 1, 1], commit, applied }).raft
    t.match(log, { committed, applied }, `commit ${commit}, applied ${applied}`)
  }
  for (const wrong of [{ applied: 4 }, { commit: 4 }]) {
    t.throws(() => node({ terms: [1, 1, 1], ...wrong }), { name: 'InvariantError' }, JSON.stringify(wrong))
  }
  const snapshot = snapshotMeta(10, 1, confState([1, 2, 3]))
  t.throws(
    () => node({ snapshot, applied: 5 }),
    { name: 'InvariantError' },
    'the state is older than the compacted entries'
  )
})

/** Handles `Ready` without writing commit-only changes, as a driver may. With `isWhole`, every write includes the full hard state. */
function writeThriftily(member: TestNode, isWhole: boolean): Ready[] {
  const readies: Ready[] = []
  while (member.raw.hasReady()) {
    const ready = member.raw.ready()
    readies.push(ready)
    if (ready.mustSync) {
      member.disk.append(ready.entries)
      const changed = ready.hard ?? member.disk.hardState
      member.disk.hardState = isWhole ? member.raw.hardState : changed
    }
    for (const response of ready.append?.responses ?? [])
      if (response.to === member.id) member.raw.step(response)
  }
  return readies
}

t.test(
  'a commit-only change need not be written, because every batch of entries includes the full hard state',
  async t => {
    const change = (index: Index) => entry(index, 1, '', EntryKind.confChange)
    const run = (isWhole: boolean) => {
      const follower = node({ id: 2 })
      const give = (index: Index, commit: Index, isChange: boolean) => {
        const list = isChange ? [change(index + 1)] : []
        const logTerm = index === 0 ? 0 : 1
        follower.step(message('append', { from: 1, term: 1, index, logTerm, commit, entries: list }))
        return writeThriftily(follower, isWhole)
      }
      give(0, 0, true)
      const alone = give(1, 1, false)
      const withEntries = give(1, 1, true)
      return { follower, alone, withEntries }
    }
    const { follower, alone, withEntries } = run(true)
    t.match(alone[0], { mustSync: false, hard: { commit: 1 } })
    t.equal(withEntries[0]?.hard, undefined, 'the core does not repeat the hard state with the entries')
    t.same(follower.disk.hardState, { term: 1, vote: 0, commit: 1 })
    const restarted = follower.restart({ applied: 0 })
    restarted.raw.campaign()
    t.equal(
      restarted.raft.role,
      0,
      'the node knows that the first change is committed, and waits to apply it'
    )

    // Without the full hard state, the node has two changes above its stored commit index, and campaigns.
    const forgetful = run(false).follower
    t.equal(forgetful.disk.hardState.commit, 0)
    const unsafe = forgetful.restart({ applied: 0 })
    unsafe.raw.campaign()
    t.not(unsafe.raft.role, 0)
  }
)
