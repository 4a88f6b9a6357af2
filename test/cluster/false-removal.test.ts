import t from 'tap'
import { ADMIN_GROUP } from '../../src/cluster/metadata/names.js'
import { BOOTSTRAP_MEMBER_ID } from '../../src/cluster/metadata/records.js'
import { isMemberRemoved } from '../../src/cluster/replicas/removal-checker.js'
import { ClusterRpc } from '../../src/cluster/rpc/protocol.js'
import { systemClock } from '../../src/kernel/index.js'
import { RpcClient, rpcHandler } from '../../src/peers/index.js'
import { linkNodes } from '../support/linked-nodes.js'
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

t.test(
  'the bootstrap member ignores the false removal report that release 0.2.0 sends during startup',
  async t => {
    const isRemoved = (member: number, response: { isRemoved: boolean; hasConfiguration?: boolean }) => {
      const nodes = linkNodes(['a', 'b'], { b: [rpcHandler(ClusterRpc.removal, () => response)] })
      const rpc = new RpcClient(nodes.callsOf('a'), systemClock)
      return isMemberRemoved(ADMIN_GROUP, member, {
        rpc,
        consensus: { status: () => undefined },
        connected: () => ['b']
      })
    }
    t.notOk(await isRemoved(BOOTSTRAP_MEMBER_ID, { isRemoved: true }))
    t.ok(await isRemoved(BOOTSTRAP_MEMBER_ID, { isRemoved: true, hasConfiguration: true }))
    t.ok(await isRemoved(BOOTSTRAP_MEMBER_ID + 1, { isRemoved: true }))
  }
)
