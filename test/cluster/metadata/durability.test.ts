import t, { type Test } from 'tap'
import { PasswordHasher } from '../../../src/access/index.js'
import { ClusterAccess } from '../../../src/cluster/index.js'
import { AdminGroup } from '../../../src/cluster/metadata/admin-group.js'
import { ADMIN_GROUP } from '../../../src/cluster/metadata/names.js'
import { CHANGE_SCHEMA } from '../../../src/cluster/metadata/schema.js'
import type { StateMachine } from '../../../src/consensus/index.js'
import { Checkpointer } from '../../../src/eventstore/core/checkpointer.js'
import type { EventStore, Sequencer } from '../../../src/eventstore/index.js'
import { ManualClock, silentLogger } from '../../../src/kernel/index.js'
import { CheckpointChain, MemoryKeyValueStore } from '../../../src/storage/index.js'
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

/** Runs `_admin` on a real checkpointer, with entry 5 applied but not checkpointed. `install` commits a received state at entry 9. */
async function receivingMember(t: Test) {
  const store = new MemoryKeyValueStore()
  await store.open()
  let machine: StateMachine | undefined
  const sequencer = {
    start: async (_group: number, started: StateMachine) => {
      machine = started
    },
    applied: () => ({ index: 5, term: 1 }),
    checkpointed() {},
    remove() {}
  } as unknown as Sequencer
  const checkpointer = new Checkpointer({
    store,
    chain: new CheckpointChain(Buffer.from([1])),
    sequencer,
    clock: new ManualClock(),
    log: silentLogger,
    intervalMs: 5000,
    replayBytesMax: 10,
    onFatal: error => t.error(error)
  })
  await checkpointer.restore()
  const admin = new AdminGroup({
    eventStore: { checkpointer } as EventStore,
    sequencer,
    consensus: { membershipOf: () => undefined },
    log: silentLogger,
    schema: CHANGE_SCHEMA,
    onChange: async () => {},
    onContextsDeleted() {}
  })
  const [a] = await createNodes(t).form('a')
  const checkpoint = { position: { index: 1, term: 1 }, payload: a!.cluster.admin.metadata.snapshot() }
  await checkpointer.put(ADMIN_GROUP, checkpoint)
  await admin.open(checkpoint, undefined)
  const source = await machine!.transfer!.openSource(1)
  const sink = await machine!.transfer!.openSink()
  for await (const chunk of source.chunks(await sink.begin(source.manifest))) await sink.write(chunk)
  return {
    admin,
    checkpointer,
    install: () => sink.commit({ index: 9, term: 1 }),
    stored: () => checkpointer.newest(ADMIN_GROUP)!
  }
}

t.test('a state that arrives while the node is leaving does not bring its cluster back', async t => {
  const { admin, install } = await receivingMember(t)
  const leaving = admin.leave(async () => {})
  // Let the first write start, so that the state would be written after it instead of in the same batch.
  await Promise.resolve()
  await t.rejects(install(), { message: /this node is leaving its cluster/ })
  await leaving
  t.equal(admin.metadata.cluster, undefined)
  t.equal(admin.membershipState?.kind, 'left')
})

t.test('a node that has to retry leaving still rejects a state', async t => {
  const { admin, install } = await receivingMember(t)
  await t.rejects(admin.leave(() => Promise.reject(new Error('EBUSY'))))
  await t.rejects(install(), { message: /this node is leaving its cluster/ })
  t.equal(admin.membershipState?.kind, 'leaving')
})

t.test('a queued checkpoint does not erase the record that the node is leaving', async t => {
  const { admin, checkpointer, stored } = await receivingMember(t)
  await Promise.allSettled([admin.leave(() => Promise.reject(new Error('EBUSY'))), checkpointer.run()])
  t.match(stored().payload, { here: { kind: 'leaving' } })
})

t.test('a queued checkpoint does not overwrite a received state with the old one', async t => {
  const { checkpointer, install, stored } = await receivingMember(t)
  await Promise.all([install(), checkpointer.run()])
  t.equal(stored().position.index, 9)
})
