import t from 'tap'
import { newGroup } from './new-group.js'

t.test(
  'remembers a bounded number of node names for senders that are not in the membership table',
  async t => {
    const { peers } = (await newGroup()).group
    for (let id = 100; id < 1000; id++) peers.learn(id, `unknown ${id}`)
    t.equal(peers.nodeOf(999), 'unknown 999')
    t.equal(peers.nodeOf(100), undefined)
    t.equal(peers.nodeOf(1), 'n1', "a member's name comes from the table")
  }
)
