import t from 'tap'
import { createNodes, join, until } from './memory/memory-nodes.js'

for (const restarts of [false, true])
  t.test(
    `a node that is removed before it has received the configuration can ${restarts ? 'restart and ' : ''}rejoin`,
    async t => {
      const nodes = createNodes(t)
      const [a] = await nodes.form('a')
      const { filter } = nodes.network
      nodes.network.filter = (from, to, message) => filter(from, to, message) && to !== 'b'
      let b = await nodes.start('b')
      await join(b, a!)
      const first = b.cluster.admin.ownId
      if (restarts) nodes.crash('b')
      await a!.administration.removeNode('b')
      await until('a has forgotten b', () => a!.cluster.admin.metadata.nodes.length === 1)
      if (restarts) b = await nodes.start('b', b.disk)
      t.equal(b.cluster.admin.membershipState?.kind, 'joining', 'b has not learned of its removal')

      await join(b, a!)
      nodes.network.filter = filter
      await nodes.settled()
      await until('b has its context', () => b.eventStore.has('default'))
      t.not(b.cluster.admin.ownId, first)
      t.same(nodes.fatals, [])
    }
  )
