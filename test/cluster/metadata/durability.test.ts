import t from 'tap'
import { PasswordHasher } from '../../../src/access/index.js'
import { ClusterAccess } from '../../../src/cluster/index.js'
import type { MemoryNode } from '../memory/memory-node.js'
import { createNodes, type MemoryNodes, until } from '../memory/memory-nodes.js'

const NAMES = ['a', 'b', 'c']
const applicationsOf = ({ cluster }: MemoryNode) => cluster.admin.metadata.access.applications.length

t.test('a change that a node has applied survives a power loss on all nodes', async t => {
  const nodes = createNodes(t)
  const all = await nodes.form(...NAMES)
  const access = new ClusterAccess(all[0]!.cluster, new PasswordHasher())
  await access.saveApplication({ name: 'leaked', description: '', grants: [], metaData: {} })
  for (const node of all) await node.eventStore.checkpointer.stop()
  await access.deleteApplication('leaked')
  await until('all nodes have revoked the token', () => all.every(node => applicationsOf(node) === 0))
  for (const node of await restartIsolated(nodes)) t.equal(applicationsOf(node), 0, node.name)
})

t.test('a deleted context stays deleted after a power loss on all nodes', async t => {
  const nodes = createNodes(t)
  const all = await nodes.form(...NAMES)
  await nodes.append()
  for (const node of all) await node.eventStore.checkpointer.stop()
  await all[0]!.administration.deleteContext('default')
  await until('all nodes have deleted the context', () =>
    all.every(({ eventStore }) => !eventStore.has('default'))
  )
  for (const { cluster, eventStore, name } of await restartIsolated(nodes)) {
    t.equal(cluster.admin.metadata.find('default'), undefined, name)
    t.notOk(eventStore.has('default'))
  }
})

/** Crashes all nodes at once and restarts them without a network, so that no leader can replicate a change again. */
async function restartIsolated(nodes: MemoryNodes): Promise<MemoryNode[]> {
  const disks = NAMES.map(name => nodes.crash(name))
  nodes.network.filter = () => false
  return Promise.all(NAMES.map((name, i) => nodes.start(name, disks[i])))
}
