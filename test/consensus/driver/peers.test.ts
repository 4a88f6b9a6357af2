import t from 'tap'
import { GroupPeers, type GroupPeersDeps } from '../../../src/consensus/driver/members/group-peers.js'
import { singleNodeMembership } from '../../../src/consensus/driver/members/membership.js'

t.test(
  'remembers a bounded number of node names for senders that are not in the membership table',
  async t => {
    const peers = new GroupPeers({ replica: { membership: singleNodeMembership('a') } } as GroupPeersDeps)
    for (let id = 100; id < 1000; id++) peers.learn(id, `unknown ${id}`)
    t.equal(peers.nodeOf(999), 'unknown 999')
    t.equal(peers.nodeOf(100), undefined)
    t.equal(peers.nodeOf(1), 'a', "a member's name comes from the table")
  }
)
