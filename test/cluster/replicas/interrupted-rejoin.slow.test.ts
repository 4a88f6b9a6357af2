import t, { type Test } from 'tap'
import { transformationFeature } from '../../../src/eventstore/index.js'
import { event } from '../../eventstore/store-fixture.js'
import { beginApplying, isFinished } from '../../eventstore/transformations/transformation-fixture.js'
import { until } from '../memory/memory-nodes.js'
import { CONTEXT, eventually, range, TieredNodes } from '../retention/tiered-nodes.js'

const KEEP = { preserveEventStore: true }
const BACKUP = { node: 'b', role: 'PASSIVE_BACKUP' }

/** Forms a cluster in which the context has been deleted, and both nodes preserve their stores. */
async function withPreservedStore(t: Test) {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: BACKUP.role })
  const b = tiered.nodes.node('b')
  await tiered.fill(25)
  await tiered.untilEvent(24, 'b')
  await tiered.admin.deleteContext(CONTEXT, KEEP)
  await until('b has preserved its store', () => b.disk.fs.exists(`/events/${CONTEXT}/preserved/manifest`))
  return { tiered, b }
}

function create({ admin }: TieredNodes, node: string) {
  return eventually(() => admin.createContext({ context: CONTEXT, roles: [{ node, role: 'PRIMARY' }] }))
}

t.test('a store is preserved again if its context is preserved before the member has rejoined', async t => {
  const { tiered, b } = await withPreservedStore(t)
  await create(tiered, 'a')
  let isInterrupted = false
  b.disk.fs.injectFault((_, path) => {
    if (!path.includes('/incoming-1/')) return undefined
    isInterrupted = true
    return new Error('EIO')
  })
  await eventually(() => tiered.admin.setMember(CONTEXT, BACKUP))
  await until('the transfer to b has failed', () => isInterrupted)
  await tiered.admin.deleteContext(CONTEXT, KEEP)
  b.disk.fs.injectFault(undefined)

  const { fs } = tiered.nodes.node('a').disk
  await until('a has preserved its store', () => fs.exists(`/events/${CONTEXT}.2/preserved/manifest`))
  await fs.rename(`/events/${CONTEXT}.2`, '/lost')
  await create(tiered, 'b')
  await until('the context is open', () => tiered.has('b'))
  t.same(await eventually(() => tiered.read('b')), range(0, 25))
  t.same(await b.cluster.quarantine.list(), [])
})

t.test('a compaction waits for the store with which a member rejoined before a recreation', async t => {
  const { tiered, b } = await withPreservedStore(t)
  const { detached } = b.eventStore
  const purge = detached.purge.bind(detached)
  detached.purge = () => Promise.reject(new Error('not yet'))
  await create(tiered, 'a')
  await eventually(() => tiered.admin.setMember(CONTEXT, BACKUP))
  await tiered.untilEvent(24, 'b')
  await until('the members have settled', () => tiered.nodes.isSettled)
  await tiered.admin.deleteContext(CONTEXT, KEEP)
  await create(tiered, 'b')
  await until('the context is open', () => tiered.has('b'))
  detached.purge = purge

  const store = tiered.store('b')
  await eventually(() => beginApplying(store, new Map([[3, event('long', 3, 1003, 'erased')]])))
  await until('the transformation is applied', () => isFinished(store))
  await store.feature(transformationFeature).compact()
  const state = store.state.stateOf(transformationFeature)
  const isWaiting = () => state.obstacle?.includes('quarantine') === true
  await until('the compaction has ended or is waiting', () => isFinished(store) || isWaiting())
  const [entry] = await b.cluster.quarantine.list()
  t.notOk(isFinished(store), `${entry!.id} still holds the original event`)
  await b.cluster.quarantine.purge(entry!.id)
  await until('the compaction has ended', () => isFinished(store))
})
