import t from 'tap'
import { singleNodeMembership } from '../../../src/consensus/driver/members/membership.js'
import { Peers, type PeersDeps } from '../../../src/consensus/driver/members/peers.js'

t.test(
  'remembers a bounded number of node names for senders that are not in the membership table',
  async t => {
    const peers = new Peers({ replica: { membership: singleNodeMembership('a') } } as PeersDeps)
    for (let id = 100; id < 1000; id++) peers.learn(id, `unknown ${id}`)
    t.equal(peers.nodeOf(999), 'unknown 999')
    t.equal(peers.nodeOf(100), undefined)
    t.equal(peers.nodeOf(1), 'a', "a member's name comes from the table")
  }
)
