import t from 'tap'
import { ADMIN_GROUP } from '../../../src/cluster/metadata/names.js'
import { StorageFullError, writeFileAndSync } from '../../../src/storage/index.js'
import type { MemoryDisk, MemoryNode } from '../memory/memory-node.js'
import { checkpointed, createNodes, join, until } from '../memory/memory-nodes.js'
import { CONTEXT, eventually, TieredNodes } from '../retention/tiered-nodes.js'

const eventFiles = ({ fs }: MemoryDisk, below = '/events/') =>
  fs.paths.filter(path => path.startsWith(below) && path.endsWith('.events'))
const groupOf = ({ cluster }: MemoryNode, name: string) => cluster.admin.metadata.find(name)!.group

t.test(
  'deleting a context spares another context that had the same id before the journal was lost',
  async t => {
    const nodes = createNodes(t)
    let [a] = (await nodes.form('a')) as [MemoryNode]
    await checkpointed(a, ADMIN_GROUP)
    await a.eventStore.checkpointer.stop()
    await a.administration.createContext({ context: 'orders' })
    await nodes.append('orders')
    const { segments } = a.eventStore.get('orders').state
    await segments.sync(segments.checkpointPosition())
    const disk = nodes.crash('a')
    for (const path of disk.fs.paths.filter(path => path.startsWith('/log/'))) await disk.fs.remove(path)

    a = await nodes.start('a', disk)
    await a.administration.createContext({ context: 'scratch' })
    await a.administration.deleteContext('scratch')
    await checkpointed(a, ADMIN_GROUP)
    t.equal(eventFiles(disk, '/events/orders/').length, 1, 'before the restart')
    await nodes.restart('a')
    t.equal(eventFiles(disk).filter(path => path.includes('orders')).length, 1, 'after the restart')
  }
)

t.test('files from another cluster that a deletion has spared are still spared after a crash', async t => {
  const nodes = createNodes(t)
  const [a, other] = [await nodes.start('a'), await nodes.start('other')]
  for (const [node, count] of [
    [other, 3],
    [a, 1]
  ] as const) {
    await node.administration.initialise(['orders'])
    for (let i = 0; i < count; i++) await nodes.append('orders')
    await checkpointed(node, ADMIN_GROUP, groupOf(node, 'orders'))
    nodes.crash(node.name)
  }
  const { disk } = a
  for (const path of other.disk.fs.paths.filter(path => path.startsWith('/events/orders/'))) {
    await disk.fs.remove(path)
    await writeFileAndSync(disk.fs, path, [other.disk.fs.contentOf(path)])
  }
  await disk.fs.syncDirectory('/events/orders')

  const { eventStore, administration } = await nodes.start('a', disk)
  t.ok(eventStore.corruptContexts.has('orders'), 'the wrong volume is detected')
  // Crash before the next checkpoint.
  await eventStore.checkpointer.stop()
  await eventStore.erasure.stop()
  await administration.deleteContext('orders')
  t.equal(eventFiles(disk).length, 1, 'before the crash')
  await nodes.restart('a')
  t.equal(eventFiles(disk).length, 1, 'after the crash')
})

t.test(
  "a request to preserve a member's store protects its quarantine entry when the context is deleted",
  async t => {
    const tiered = await filled(t)
    const disk = tiered.nodes.crash('b')
    await tiered.admin.removeMember(CONTEXT, 'b', { preserveEventStore: true })
    await tiered.admin.removeNode('b')
    await until('b is unregistered', () => tiered.nodes.node('a').cluster.admin.metadata.nodes.length === 1)
    await until(
      'b has left _admin',
      () => tiered.nodes.node('a').consensus.membershipOf(ADMIN_GROUP)?.members.length === 1
    )
    const b = await tiered.nodes.start('b', disk)
    await until('b keeps its files as requested', async () =>
      (await b.cluster.quarantine.list()).some(({ keptBecause }) => /be preserved/.test(keptBecause))
    )
    await eventually(() => join(b, tiered.nodes.node('a'), []))
    await until('b knows the context', () => b.cluster.admin.metadata.find(CONTEXT) !== undefined)
    await tiered.admin.deleteContext(CONTEXT)
    await until('b knows of the deletion', () => b.cluster.admin.metadata.find(CONTEXT) === undefined)
    await b.cluster.admin.reconciled()
    t.match(await b.cluster.quarantine.list(), [{ keptBecause: /be preserved/ }])
    t.equal(eventFiles(disk).length, 3)
  }
)

t.test('removing a member frees its event volume even if the volume is full', async t => {
  const tiered = await filled(t)
  const b = tiered.nodes.node('b')
  b.disk.fs.injectFault((operation, path) =>
    operation === 'write' && path.startsWith('/events/') ? new StorageFullError('full') : undefined
  )
  await tiered.admin.removeMember(CONTEXT, 'b')
  const failing = () => b.cluster.reports.failingOn('b')
  await until(
    'b has attempted the removal',
    () => eventFiles(b.disk, '/events/orders/').length === 0 || failing().length > 0
  )
  t.strictSame(failing(), [])
  await until('the files are purged', () => b.disk.fs.paths.every(path => !path.startsWith('/events/')))
})

t.test('the status names unlabelled files in quarantine that may belong to a deleted context', async t => {
  const tiered = await filled(t)
  const { nodes } = tiered
  const old = nodes.crash('b')
  await old.fs.remove(`/events/${CONTEXT}/replica.json`)
  for (const path of old.fs.paths.filter(path => path.startsWith('/log/'))) await old.fs.remove(path)
  const disk = Object.assign(new (old.constructor as typeof MemoryDisk)(), { fs: old.fs })
  const b = await nodes.start('b', disk)
  await eventually(() => join(b, nodes.node('a'), []))
  await tiered.untilEvent(24, 'b')
  await tiered.admin.deleteContext(CONTEXT)
  const findings = () => tiered.admin.health().findings
  await until('the status names the files', () =>
    findings().some(({ meaning }) => /entry orders\.unclaimed may still hold/.test(meaning))
  )
  await b.cluster.quarantine.purge('orders.unclaimed')
  await until('the cluster is healthy', () => findings().length === 0)
  t.strictSame(eventFiles(disk), [])
})

async function filled(test: Parameters<typeof TieredNodes.form>[0]): Promise<TieredNodes> {
  const tiered = await TieredNodes.form(test, { a: 'PRIMARY', b: 'PASSIVE_BACKUP' })
  await tiered.fill(25)
  await tiered.untilEvent(24, 'a', 'b')
  for (const name of ['a', 'b']) await checkpointed(tiered.nodes.node(name), ADMIN_GROUP, tiered.group)
  return tiered
}
