import t from 'tap'
import { aggregateFeature } from '../../src/eventstore/index.js'
import { event } from '../eventstore/store-fixture.js'
import type { MemoryNode } from './memory/memory-node.js'
import { createNodes, join, until } from './memory/memory-nodes.js'

const statusOf = ({ cluster, consensus }: MemoryNode) =>
  consensus.status(cluster.admin.metadata.find('default')!.group)

t.test('a new member that is killed before its first snapshot arrives resumes waiting for it', async t => {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a')
  await a!.eventStore
    .get('default')
    .feature(aggregateFeature)
    .append([event('x', 0)])
  const b = await nodes.start('b')
  await join(b, a!, [])
  await nodes.settled()

  nodes.network.streamFilter = () => false
  await a!.administration.setMember('default', { node: 'b', role: 'PRIMARY' })
  const group = a!.cluster.admin.metadata.find('default')!.group
  await until('b has stored the term in its journal', () => (b.journal.hardState(group)?.term ?? 0) > 0)
  const { self } = statusOf(b)!
  const { index } = b.consensus.applied(0)
  await until(
    'b has checkpointed its membership in the context',
    () => b.eventStore.checkpointer.newest(0)?.position.index === index
  )
  const again = await nodes.restart('b')
  t.match(statusOf(again), { self, role: 'follower', last: 0 })

  nodes.network.streamFilter = () => true
  await nodes.settled()
  await until('b has the event', () => again.eventStore.get('default').lastToken() === 0)
  t.equal(statusOf(a!)?.leader, 'a')

  await a!.administration.setMember('default', { node: 'b', role: 'MESSAGING_ONLY' })
  await until('b has no events', () => !again.eventStore.has('default'))
  await a!.administration.setMember('default', { node: 'b', role: 'PRIMARY' })
  await nodes.settled()
  await until('b has the event again', () => again.eventStore.get('default').lastToken() === 0)
  nodes.crash('a')
  const alone = await nodes.restart('b')
  t.equal(alone.eventStore.get('default').lastToken(), 0, 'the earlier removal is not repeated')
  t.same(nodes.fatals, [])
})
