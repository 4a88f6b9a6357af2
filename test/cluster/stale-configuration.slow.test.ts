import t, { type Test } from 'tap'
import { ADMIN_GROUP } from '../../src/cluster/metadata/names.js'
import type { MemoryDisk, MemoryNode } from './memory/memory-node.js'
import { checkpointed, createNodes, join, type MemoryNodes, until } from './memory/memory-nodes.js'
import { eventually } from './retention/tiered-nodes.js'

const KEEP = { preserveEventStore: true }
const MANIFEST = '/events/orders/preserved/manifest'

t.test('a new member keeps its replica if it crashes right after being added', async t => {
  const { nodes, a, b } = await ordersOnB(t)
  const token = await nodes.append()
  await b.eventStore.checkpointer.stop()
  // Stop a, because any further entry in _admin would persist the commit index.
  a.cluster.stop()
  await a.administration.setMember('default', { node: 'b', role: 'PASSIVE_BACKUP' })
  await until('b has an empty replica', () => b.eventStore.has('default'))
  const { metadata } = a.cluster.admin
  const record = metadata.find('default')!
  const member = metadata.membersOf(record).at(-1)!
  await a.consensus.proposeMembership(record.group, [{ kind: 'add', member }])
  await until('b has the event', () => b.eventStore.knownHead('default') > token)
  t.ok((await restartCutOff(nodes)).eventStore.has('default'))
})

t.test('a preserved store survives crashes right after its context is deleted and recreated', async t => {
  const { nodes, a, b } = await ordersOnB(t, { isWritten: false })
  await a.administration.deleteContext('orders', KEEP)
  await until('b has removed orders', () => b.cluster.admin.metadata.find('orders') === undefined)
  await b.cluster.admin.reconciled()
  const second = await restartCutOff(nodes)
  t.notOk(second.eventStore.has('orders'), 'the context is not bootstrapped again over its preserved files')
  t.ok(await b.disk.fs.exists(MANIFEST))

  await second.eventStore.checkpointer.stop()
  second.cluster.changes.send = async () => {}
  await eventually(() => createOrders(a))
  await until('the event is restored', () => second.eventStore.knownHead('orders') > 0)
  const third = await restartCutOff(nodes)
  await until('the event is restored again', () => third.eventStore.knownHead('orders') > 0)
})

t.test('the old disk of a node that was mistakenly started empty keeps the only copy', async t => {
  const { nodes, a } = await ordersOnB(t)
  const disk = nodes.crash('b')
  await join(await nodes.start('b'), a, [])
  const { metadata } = a.cluster.admin
  await until(
    '_admin has replaced b',
    () => metadata.admin.settled >= metadata.groupOf(metadata.admin).revision
  )
  nodes.crash('b')
  await startAndLeave(nodes, disk)
  t.match(eventFiles(disk), [/_quarantine\/orders\./])
})

for (const preserveEventStore of [true, false])
  t.test(
    `a node that missed both a deletion and its own removal honours preserve=${preserveEventStore}`,
    async t => {
      const { nodes, a } = await ordersOnB(t)
      const disk = nodes.crash('b')
      await a.administration.deleteContext('orders', { preserveEventStore })
      await a.administration.removeNode('b')
      await nodes.settled()
      await startAndLeave(nodes, disk)
      const { quarantine } = nodes.node('b').cluster
      await until('b has learned of the deletion', async () => {
        const [entry] = await quarantine.list()
        return entry === undefined || /preserved/.test(entry.keptBecause)
      })
      t.equal(eventFiles(disk).length, preserveEventStore ? 1 : 0)
    }
  )

t.test('a store that could not be preserved is not forgotten after a state transfer of _admin', async t => {
  const { nodes, a, b } = await ordersOnB(t)
  const { fs } = b.disk
  fs.injectFault((_, path) => (path.includes('/preserved/') ? new Error('ENOSPC') : undefined))
  await a.administration.deleteContext('orders', KEEP)
  await until('b knows of the deletion', () => b.cluster.admin.metadata.find('orders') === undefined)
  nodes.network.filter = () => false
  await a.administration.updateContext('default', { owner: 'me' })
  const index = a.cluster.admin.appliedIndex
  await until('a has compacted its log', async () => {
    await a.eventStore.checkpointer.releaseLog()
    return a.journal.firstIndex(ADMIN_GROUP) > index
  })
  nodes.network.filter = () => true
  await until('b has the state of a', () => b.cluster.admin.appliedIndex >= index)
  await nodes.restart('b')
  await until('b has preserved its store', () => fs.exists(MANIFEST))
  t.same(nodes.fatals, [])
})

/**
 * Forms a cluster in which only a votes in `_admin`, and only b has `orders`, with one event. The event is checkpointed only if
 * `isWritten`.
 */
async function ordersOnB(t: Test, { isWritten = true } = {}) {
  const nodes = createNodes(t)
  const [a] = (await nodes.form('a')) as [MemoryNode]
  const b = await nodes.start('b')
  await join(b, a, [])
  await until('both nodes support preserved stores', () =>
    [a, b].every(node => node.cluster.admin.featureVersion > 1)
  )
  await createOrders(a)
  await nodes.settled()
  await checkpointed(b, ADMIN_GROUP)
  if (!isWritten) await b.eventStore.checkpointer.stop()
  await nodes.append('orders')
  if (isWritten) await checkpointed(b, ...b.consensus.groups())
  return { nodes, a, b }
}

function createOrders(a: MemoryNode): Promise<void> {
  return a.administration.createContext({ context: 'orders', roles: [{ node: 'b', role: 'PRIMARY' }] })
}

/** Restarts b while it is partitioned, so that no leader can replicate the last change to it again. */
async function restartCutOff(nodes: MemoryNodes): Promise<MemoryNode> {
  nodes.network.filter = () => false
  const b = await nodes.restart('b')
  nodes.network.filter = () => true
  return b
}

async function startAndLeave(nodes: MemoryNodes, disk: MemoryDisk): Promise<void> {
  const { cluster } = await nodes.start('b', disk)
  await until('b has left', () => cluster.admin.membershipState?.kind === 'left')
}

function eventFiles({ fs }: MemoryDisk): string[] {
  return fs.paths.filter(path => path.endsWith('.events'))
}
