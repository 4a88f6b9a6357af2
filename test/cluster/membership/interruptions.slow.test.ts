import t from 'tap'
import { ADMIN_GROUP } from '../../../src/cluster/metadata/names.js'
import { BOOTSTRAP_MEMBER_ID } from '../../../src/cluster/metadata/records.js'
import { ClusterRpc } from '../../../src/cluster/rpc/protocol.js'
import { aggregateFeature } from '../../../src/eventstore/index.js'
import { RpcClient } from '../../../src/peers/index.js'
import { event } from '../../eventstore/store-fixture.js'
import type { MemoryNode } from '../memory/memory-node.js'
import { checkpointed, createNodes, join, until } from '../memory/memory-nodes.js'
import { virtualTime } from '../memory/virtual-time.js'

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

for (const source of ['the log', 'the state'])
  t.test(
    `a crash does not prevent the removal of a context whose deletion was learned from ${source}`,
    async t => {
      const nodes = createNodes(t)
      const [a, b, c] = await nodes.form('a', 'b', 'c')
      await a!.administration.createContext({ context: 'orders' })
      await nodes.settled()
      const token = await nodes.append('orders')
      await until('c has the event', () => c!.eventStore.get('orders').lastToken() === token)
      const { group } = a!.cluster.admin.metadata.find('orders')!
      await checkpointed(c!, 0, group)
      const known = c!.consensus.applied(0).index
      const disk = nodes.crash('c')
      const files = () => disk.fs.paths.filter(path => path.startsWith('/events/orders/'))
      t.not(files().length, 0)
      // Checkpoints compact the logs of a and b. Once those no longer reach back far enough, c gets a state transfer instead.
      if (source === 'the log') for (const node of [a!, b!]) await node.eventStore.checkpointer.stop()
      await a!.administration.deleteContext('orders')
      if (source === 'the state')
        for (const { name, journal } of [a!, b!])
          await until(
            `${name} has compacted the entries that c needs`,
            () => journal.firstIndex(0) > known + 1
          )

      disk.fs.injectFault((operation, path) =>
        operation === 'remove' && files().includes(path) ? new Error('EBUSY: a backup reads it') : undefined
      )
      const { cluster, eventStore } = await nodes.start('c', disk)
      await until('c knows of the deletion', () => cluster.admin.metadata.find('orders') === undefined)
      await cluster.admin.reconciled()
      // Run twice, because a checkpoint that is already in progress may not include the deletion.
      for (let i = 0; i < 2; i++) await eventStore.checkpointer.run()
      nodes.crash('c')
      t.not(files().length, 0)
      const { checkpointer } = (await nodes.start('c', disk)).eventStore
      await until('the events are deleted', () => files().length === 0)
      await until('the checkpoint of the context is deleted', () => checkpointer.newest(group) === undefined)
    }
  )

t.test(
  'a node that is added, removed and added again before its group notices still gets the events',
  async t => {
    const nodes = createNodes(t)
    const [a] = await nodes.form('a')
    const token = await nodes.append()
    const b = await nodes.start('b')
    await join(b, a!, [])
    await nodes.settled()
    const member = { node: 'b', role: 'PRIMARY' }
    await a!.administration.setMember('default', member)
    await until('b waits for its leader', () => b.eventStore.has('default'))
    await a!.administration.removeMember('default', 'b')
    await a!.administration.setMember('default', member)
    await nodes.settled()
    await until('b has the event', () => b.eventStore.get('default').lastToken() === token)
  }
)

t.test('a node without a configuration does not report the bootstrap member as removed', async t => {
  const nodes = createNodes(t)
  await nodes.form('a')
  await nodes.start('b')
  const rpc = new RpcClient(nodes.links.callsOf('a'), virtualTime)
  t.match(await rpc.call('b', ClusterRpc.removal, { group: ADMIN_GROUP, member: BOOTSTRAP_MEMBER_ID }), {
    isRemoved: false
  })
})

t.test('a leader with a stale configuration does not undo later changes', async t => {
  const nodes = createNodes(t)
  const [a, b, , d] = await nodes.form('a', 'b', 'c', 'd')
  const { administration, cluster, consensus } = a!
  const { group } = cluster.admin.metadata.find('default')!
  for (const context of ['_admin', 'default']) await administration.transferLeadership(context, 'a')
  await administration.removeMember('default', 'd')
  const { revision } = cluster.admin.metadata.groupOf({ replicationGroup: 'default' })
  const known = () => b!.cluster.admin.metadata
  await until(
    'b knows of the removal',
    () => known().groupOf({ replicationGroup: 'default' }).revision === revision
  )
  const { filter } = nodes.network
  nodes.network.filter = (from, to, message) =>
    filter(from, to, message) && !(to === 'b' && message.group === 0)
  await until('d has left default', () => !d!.eventStore.has('default'))
  await administration.setMember('default', { node: 'd', role: 'PRIMARY' })
  await until('d is a member again', () =>
    consensus.status(group)!.membership.members.some(({ node, role }) => node === 'd' && role === 'PRIMARY')
  )
  t.ok(known().find('default')!.settled < revision, 'b still sees the removal of d as pending')

  await administration.transferLeadership('default', 'b')
  const members = () => b!.consensus.status(group)!.membership.members.length
  const waitsFor = () => b!.cluster.reports.waitsFor(group) ?? ''
  await until(
    'b has removed a member or is waiting for the latest configuration',
    () => members() < 4 || waitsFor().includes('latest cluster configuration')
  )
  nodes.network.filter = filter
  await nodes.settled()
  const token = await nodes.append()
  await until('d has the next event', () => d!.eventStore.get('default').lastToken() === token)
})
