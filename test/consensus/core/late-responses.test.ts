import t from 'tap'
import { ConfChangeType, Transition } from '../../../src/consensus/core/conf-change.js'
import { ProgressState } from '../../../src/consensus/core/progress.js'
import { EntryKind } from '../../../src/consensus/core/types.js'
import { confState, message, node, typesOf } from './support/harness.js'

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
