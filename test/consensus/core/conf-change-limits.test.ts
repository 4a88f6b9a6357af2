import t from 'tap'
import { ConfChangeError, ConfChanger } from '../../../src/consensus/core/changer.js'
import { ConfChangeType, Transition } from '../../../src/consensus/core/conf-change.js'
import { restoreConfig } from '../../../src/consensus/core/restore.js'
import { EMPTY_CONF_STATE, Role } from '../../../src/consensus/core/types.js'
import { confState, createLeader, node } from './support/harness.js'

const NO_CONTEXT = Buffer.alloc(0)
const add = (id: number) => ({ type: ConfChangeType.addVoter, memberId: id })
const remove = (id: number) => ({ type: ConfChangeType.removeNode, memberId: id })

t.test(
  'changing two voters at once requires joint consensus, and a rejected change has no effect',
  async t => {
    for (const changes of [
      [add(4), add(5)],
      [remove(2), remove(3)],
      [add(4), remove(3)]
    ]) {
      const { tracker } = node().raft
      t.throws(() => new ConfChanger(tracker, 0).simple(changes), ConfChangeError)
      t.same(tracker.config.toConfState(), confState([1, 2, 3]))
      const joint = new ConfChanger(tracker, 0).enterJoint({ transition: Transition.auto, changes })
      t.same([...joint.config.outgoing], [1, 2, 3])
    }
  }
)

t.test('a configuration without voters cannot become joint', async t => {
  const limits = { inflightMessagesMax: 1, inflightBytesMax: 1 }
  const changer = new ConfChanger(restoreConfig(EMPTY_CONF_STATE, 0, limits), 0)
  t.throws(() => changer.enterJoint({ transition: Transition.auto, changes: [add(1)] }), ConfChangeError)
})

t.test('a leader that does not step down after its removal drops proposals', async t => {
  const leader = createLeader(3, { stepDownOnRemoval: false })
  leader.raw.applyConfChange(2, { transition: Transition.auto, changes: [remove(1)], context: NO_CONTEXT })
  t.equal(leader.raft.role, Role.leader)
  t.equal(leader.propose('x'), 'dropped')
  t.equal(leader.raft.log.lastIndex, 1)
})
