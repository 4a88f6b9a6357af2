import t from 'tap'
import { BootstrapGuard } from '../../src/cluster/membership/bootstrap-guard.js'
import type { MemoryNode } from './memory/memory-node.js'
import { createNodes, until } from './memory/memory-nodes.js'

function callFromOldCluster(node: MemoryNode): void {
  for (const listener of node.link.handshakeListeners)
    listener({ node: 'b', address: { host: 'b', port: 8224 }, cluster: 'old', target: node.name })
}

t.test('a node that crashes while abandoning a provisional bootstrap restarts as a new node', async t => {
  const nodes = createNodes(t)
  const [a] = (await nodes.form('a')) as [MemoryNode]
  await until('the context is idle', () => a.eventStore.get('default').state.featureVersion >= 3)
  await a.cluster.bootstrapGuard.bootstrapProvisionally(async () => {})
  a.eventStore.removal.quarantineContext = () => new Promise(() => {})
  callFromOldCluster(a)
  await until('a is leaving', () => a.cluster.admin.membershipState?.kind === 'leaving')
  const { cluster } = await nodes.restart('a')
  t.equal(
    cluster.admin.membershipState,
    undefined,
    'the node has no membership state, so autocluster still applies to it'
  )
})

t.test('a DNS failure does not prove that the peers are absent', async t => {
  const a = await createNodes(t).start('a')
  const guard = new BootstrapGuard({
    ...(a.cluster.bootstrapGuard as unknown as { options: ConstructorParameters<typeof BootstrapGuard>[0] })
      .options,
    resolve: () => Promise.reject(Object.assign(new Error('getaddrinfo EAI_AGAIN'), { code: 'EAI_AGAIN' }))
  })
  await t.rejects(guard.findCluster({ peers: [{ host: 'b', port: 8224 }], mayTakeOver: false }))
})
