import t from 'tap'
import type { MetadataChange } from '../../../src/cluster/metadata/change.js'
import { ClusterMetadata } from '../../../src/cluster/metadata/cluster-metadata.js'

function node(name: string) {
  const ports = { grpcPort: 8124, httpPort: 8024, internalPort: 8224 }
  return { name, host: name, internalHost: name, ...ports, tags: {}, disk: 1 }
}

t.test(
  'a change that conflicts with an earlier one is rejected, and leaves the metadata unchanged',
  async t => {
    const metadata = new ClusterMetadata()
    const early = metadata.apply({ kind: 'createContext', name: 'x', replicationGroup: 'x', metaData: {} })
    t.match(early, { code: 'AXONIQ-1400' })
    metadata.apply({ kind: 'initialise', cluster: 'one', node: node('a') })
    metadata.apply({ kind: 'registerNode', node: node('b'), contexts: [], atMs: 0 })
    const before = metadata.snapshot()
    const address = { internalHost: 'elsewhere', internalPort: 8224 }
    const cases: [MetadataChange, string][] = [
      [{ kind: 'describeNode', name: 'c', node: node('c') }, 'AXONIQ-1301'],
      [{ kind: 'moveNode', member: 9, name: 'c', ...address }, 'AXONIQ-1301'],
      [{ kind: 'moveNode', member: 2, name: 'a', ...address }, 'AXONIQ-2500'],
      [{ kind: 'continueAlone', cluster: 'two', member: 9, node: 'c' }, 'AXONIQ-1301']
    ]
    for (const [change, code] of cases) t.match(metadata.apply(change), { code }, change.kind)
    t.equal(metadata.snapshot(), before)
  }
)

t.test('a role from the template is skipped if its group was deleted before the node joined', async t => {
  const metadata = new ClusterMetadata()
  const groups = [{ name: 'shop', roles: [{ node: 'b', role: 'PRIMARY' }] }]
  const template = { groups, contexts: [], access: { applications: [], users: [] } }
  metadata.apply({ kind: 'applyTemplate', cluster: 'one', node: node('a'), template })
  metadata.apply({ kind: 'deleteGroup', name: 'shop' })
  t.equal(metadata.apply({ kind: 'registerNode', node: node('b'), contexts: [], atMs: 0 }), undefined)
  t.same(
    metadata.groups.map(({ name }) => name),
    ['_admin']
  )
})
