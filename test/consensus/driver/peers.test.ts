import t from 'tap'
import { singleNodeMembership } from '../../../src/consensus/driver/members/membership.js'
import { Peers, type PeersNeeds } from '../../../src/consensus/driver/members/peers.js'

t.test('the names of senders that are not in the table of members are kept up to a limit', async t => {
  const peers = new Peers({ replica: { membership: singleNodeMembership('a') } } as PeersNeeds)
  for (let id = 100; id < 1000; id++) peers.learn(id, `stranger ${id}`)
  t.equal(peers.nodeOf(999), 'stranger 999')
  t.equal(peers.nodeOf(100), undefined)
  t.equal(peers.nodeOf(1), 'a', 'a member is in the table')
})
