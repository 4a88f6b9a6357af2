import t from 'tap'
import type { MetadataChange } from '../../../src/cluster/metadata/change.js'
import { ClusterMetadata } from '../../../src/cluster/metadata/cluster-metadata.js'
import { withIdentity } from '../../../src/cluster/metadata/deletions.js'

let uids = 0

/** Applies changes as a leader proposes them under feature version 4. */
function apply(metadata: ClusterMetadata, ...changes: MetadataChange[]): ClusterMetadata {
  for (const change of changes) {
    const rejection = metadata.apply(withIdentity(change, () => `uid-${uids++}`))
    if (rejection !== undefined) throw rejection
  }
  return metadata
}

const create = (name: string, replicationGroup = name) =>
  ({ kind: 'createContext', name, replicationGroup, metaData: {} }) as const
const remove = (name: string) => ({ kind: 'deleteContext', name }) as const
const initialised = () => apply(new ClusterMetadata(), { kind: 'initialise' })
const copyOf = (metadata: ClusterMetadata) =>
  new ClusterMetadata(JSON.parse(JSON.stringify(metadata.snapshot())))

for (const kind of ['deleteContext', 'purgeContext', 'deleteGroup'] as const)
  t.test(`${kind} orders the erasure of that context, but not of one with the same id and name`, async t => {
    const [metadata, forked] = [initialised(), initialised()].map(one => apply(one, create('orders')))
    const deleted = metadata!.find('orders')!
    const restored = copyOf(apply(metadata!, { kind, name: 'orders' }))
    t.equal(restored.dispositionOf(deleted, 1), 'erase')
    t.equal(restored.dispositionOf(forked!.find('orders')!, 1), undefined)
    t.equal(restored.dispositionOf({ ...deleted, uid: undefined }, 1), undefined)
    t.not(restored.find('orders')?.uid, deleted.uid)
  })

t.test('a deletion without `isRecorded` leaves no trace in the replicated state', async t => {
  const metadata = initialised()
  metadata.apply(create('orders'))
  const deleted = metadata.find('orders')!
  metadata.apply(remove('orders'))
  t.notOk('uid' in deleted || 'deletions' in metadata.snapshot())
  t.equal(metadata.dispositionOf(deleted, 1), 'erase', 'the node that applied it erases the context')
  t.equal(copyOf(metadata).dispositionOf(deleted, 1), undefined, 'a node that missed it does not')
})

t.test('the deletion of a context without a uid is recorded', async t => {
  const metadata = initialised()
  metadata.apply(create('orders'))
  const deleted = metadata.find('orders')!
  const restored = copyOf(apply(metadata, remove('orders')))
  t.equal(restored.dispositionOf(deleted, 1), 'erase')
  t.equal(restored.dispositionOf({ ...deleted, uid: 'reissued' }, 1), undefined)
})

t.test('the last 1,000 deletions are recorded, or all of the last change if it has more', async t => {
  const metadata = initialised()
  for (let i = 0; i < 1001; i++) apply(metadata, create('trial'), remove('trial'))
  t.same([metadata.snapshot().deletions!.length, metadata.deletionOf(1)], [1000, undefined])
  for (let i = 0; i < 1002; i++) apply(metadata, create(`tenant-${i}`, 'tenants'))
  const { contexts } = metadata
  apply(metadata, { kind: 'deleteGroup', name: 'tenants' })
  t.ok(contexts.every(context => metadata.dispositionOf(context, 1) === 'erase'))
  t.equal(metadata.snapshot().deletions!.length, 1002)
})

t.test(
  'metadata contradicts an earlier state only if it has forgotten or reissued an id, or undone a deletion',
  async t => {
    const own = apply(initialised(), create('orders'))
    t.ok(initialised().contradicts(own))
    t.ok(apply(initialised(), create('orders')).contradicts(own))
    t.ok(apply(initialised(), create('orders'), remove('orders')).contradicts(own))
    t.notOk(apply(copyOf(own), create('other')).contradicts(own))
    t.notOk(apply(copyOf(own), remove('orders'), create('orders')).contradicts(own))
    t.ok(apply(copyOf(own), create('other')).contradicts(apply(copyOf(own), remove('orders'))))
    const unrecorded = copyOf(own)
    unrecorded.apply(remove('orders'))
    t.notOk(copyOf(unrecorded).contradicts(own))
  }
)
