import t from 'tap'
import { ADMIN_GROUP } from '../../src/cluster/metadata/names.js'
import { BOOTSTRAP_MEMBER_ID } from '../../src/cluster/metadata/records.js'
import { ClusterRpc } from '../../src/cluster/rpc/protocol.js'
import { RpcClient } from '../../src/peers/index.js'
import { createNodes } from './memory/memory-nodes.js'
import { virtualTime } from './memory/virtual-time.js'

t.test('a node without a configuration does not report the bootstrap member as removed', async t => {
  const nodes = createNodes(t)
  await nodes.form('a')
  await nodes.start('b')
  const rpc = new RpcClient(nodes.links.callsOf('a'), virtualTime)
  t.match(await rpc.call('b', ClusterRpc.removal, { group: ADMIN_GROUP, member: BOOTSTRAP_MEMBER_ID }), {
    isRemoved: false
  })
})
