import t from 'tap'
import { apply, change } from './conf-changes.js'
import { describeAppend, only, progressOf, rejectAppend, respondToHeartbeat } from './peers.js'
import { confState, node, snapshotMeta, type TestNode, typesOf } from './support/harness.js'

/** Creates a leader that has just added node 4 and still has its entire log. */
function joining(): TestNode {
  const leader = node({ terms: [1, 1, 1], commit: 3, applied: 3 }).becomeLeader()
  apply(leader, change(['addLearner', 4]))
  leader.disk.offered = snapshotMeta(3, 1, confState([1, 2, 3], { learners: [4] }))
  return leader.settle()
}

/** Returns what the leader sends after the empty node rejects the first append. */
const sentAfterRejection = (leader: TestNode) =>
  rejectAppend(leader, 4, progressOf(leader, 4).next - 1, { index: 0, term: 0 })

t.test('a new member catches up from the log if it goes back far enough', async t => {
  const leader = joining()
  t.same(only(sentAfterRejection(leader), 'append', 4).map(describeAppend), ['0@0 [1@1 2@1 3@1 4@2]'])
})

t.test('a new member that needs a snapshot gets it once, even if others join in the meantime', async t => {
  const leader = joining()
  leader.raw.setNeedsSnapshot(4, true)
  leader.raw.setNeedsSnapshot(9, true)
  apply(leader, change(['addLearner', 5]))
  leader.settle()
  t.same(typesOf(sentAfterRejection(leader)), ['snapshot'])
  leader.raw.reportSnapshot(4, false)
  const sent = only(respondToHeartbeat(leader, 4), 'append', 4)
  t.same(
    sent.map(describeAppend),
    ['0@0 [1@1 2@1 3@1 4@2]'],
    'if the snapshot fails, the member gets the log'
  )
})

t.test('a member does not wait for a snapshot that cannot be sent', async t => {
  const leader = joining()
  leader.disk.offered = undefined
  leader.raw.setNeedsSnapshot(4, true)
  t.same(sentAfterRejection(leader), [])
  leader.raw.setNeedsSnapshot(4, false)
  t.equal(only(respondToHeartbeat(leader, 4), 'append', 4).length, 1)
})
