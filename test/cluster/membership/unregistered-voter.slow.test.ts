import t from 'tap'
import type { MemoryNode } from '../memory/memory-node.js'
import { createNodes, until } from '../memory/memory-nodes.js'

t.test('a node cannot be unregistered while a context that it is leaving still needs its vote', async t => {
  const nodes = createNodes(t)
  const [{ administration, cluster }] = (await nodes.form('a', 'b', 'c')) as [MemoryNode]
  for (const context of ['_admin', 'default']) await administration.transferLeadership(context, 'a')
  const disk = nodes.crash('c')
  await administration.removeMember('default', 'b')
  await t.rejects(administration.removeNode('b'), {
    code: 'AXONIQ-2107',
    message: /b may still be a voter in default/
  })

  await nodes.start('c', disk)
  await nodes.settled()
  await administration.removeNode('b')
  await until('b has left', () => cluster.admin.metadata.nodes.length === 2)
})

t.test(
  'a needed voter cannot be unregistered even if it is down and the leader of _admin has no replica',
  async t => {
    const nodes = createNodes(t)
    const [{ administration }] = (await nodes.form('a', 'b', 'c')) as [MemoryNode]
    await administration.transferLeadership('_admin', 'a')
    const roles = ['b', 'c'].map(node => ({ node, role: 'PRIMARY' }))
    await administration.createContext({ context: 'orders', roles })
    await nodes.append('orders')
    await nodes.settled()
    const disk = nodes.crash('c')
    await administration.removeMember('orders', 'c')
    await t.rejects(administration.removeNode('c'), { message: /c may still be a voter in orders/ })

    await nodes.start('c', disk)
    await nodes.settled()
    await administration.removeNode('c')
    t.equal(await nodes.append('orders'), 1)
  }
)
