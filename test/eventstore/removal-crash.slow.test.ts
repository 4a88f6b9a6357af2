import { basename } from 'node:path'
import t from 'tap'
import { aggregateFeature } from '../../src/eventstore/index.js'
import { DetachedReplicas } from '../../src/eventstore/replica/detached/detached-replicas.js'
import { ManualClock, silentLogger } from '../../src/kernel/index.js'
import { StorageFullError } from '../../src/storage/index.js'
import { CrashingKeyValueStore, FaultyFileSystem, SeededRandom } from '../../src/storage/testing.js'
import { event, StoreFixture } from './store-fixture.js'

const OPERATIONS = 25
const EVENTS = 40

t.test('a removal interrupted by a power cut is completed at the next startup', async t => {
  for (let operations = 1; operations <= OPERATIONS; operations++) {
    const fs = new FaultyFileSystem({ seed: operations })
    const store = new CrashingKeyValueStore()
    const options = { store, directory: '/data', event: { segmentBytesMax: 1000 } }
    const node = await StoreFixture.open({ ...options, fs: fs.attach() })
    for (let i = 0; i < EVENTS; i++) await node.store.feature(aggregateFeature).append([event('a', i)])
    await node.eventStore.checkpointer.run()
    await node.store.feature(aggregateFeature).append([event('a', EVENTS)])
    const { eventStore } = node
    const erase = eventStore.removal.eraseContext.bind(eventStore.removal)
    eventStore.removal.eraseContext = context => {
      fs.crashAfter(operations)
      return erase(context)
    }
    await node.contexts.purgeContext('default').catch(() => {})
    node.cluster.stop()
    fs.crash()
    store.crash(new SeededRandom(operations))

    const next = await StoreFixture.open({ ...options, fs: fs.attach() })
    t.same([...next.eventStore.corruptContexts], [], `cut after ${operations} operations`)
    t.same(await next.readStream(), [], 'the events are gone')
    await next.store.feature(aggregateFeature).append([event('b', 0)])
    t.same(await fs.attach().list('/data/events/default'), [], 'their files are gone')
    await next.eventStore.close()
  }
})

t.test('a power cut does not bring back the files of a removed context', async t => {
  for (let seed = 1; seed <= 10; seed++) {
    const fs = new FaultyFileSystem({ seed })
    const node = await StoreFixture.open({
      store: new CrashingKeyValueStore(),
      directory: '/data',
      event: { segmentBytesMax: 1000 },
      fs: fs.attach()
    })
    for (let i = 0; i < EVENTS; i++) await node.store.feature(aggregateFeature).append([event('a', i)])
    await node.contexts.deleteContext('default')
    fs.crash()
    t.same(await fs.attach().list('/data/events/default'), [], `seed ${seed}`)
  }
})

/** Opens a node with events in its files and its journal. While `disk.isFull` is set, neither the files nor the state store can grow. */
async function openFillableNode() {
  const fs = new FaultyFileSystem({ seed: 1 })
  const store = new CrashingKeyValueStore()
  const disk = { isFull: false }
  const full = new StorageFullError('no space left on device')
  fs.injectFault((operation, path) =>
    disk.isFull && operation === 'write' && path.startsWith('/data/events') ? full : undefined
  )
  const createBatch = store.batch.bind(store)
  store.batch = () => {
    const batch = createBatch()
    const put = batch.put.bind(batch)
    batch.put = (key, value) => {
      put(key, value)
      if (disk.isFull) batch.write = () => Promise.reject(full)
    }
    return batch
  }
  const node = await StoreFixture.open({ store, directory: '/data', event: { segmentBytesMax: 1000 }, fs })
  for (let i = 0; i < EVENTS; i++) {
    await node.store.feature(aggregateFeature).append([event('a', i)])
    if (i === EVENTS / 2) await node.eventStore.checkpointer.run()
  }
  await node.store.state.segments.flush()
  const { name, cluster, contextId, group } = node.store.options
  const eventFiles = () => fs.paths.filter(path => path.endsWith('.events'))
  return { node, disk, eventFiles, definition: { name, cluster, contextId, group, directory: name } }
}

t.test('a context can be erased while the disk is full', async t => {
  const { node, disk, eventFiles, definition } = await openFillableNode()
  disk.isFull = true
  await node.eventStore.removal.eraseContext(definition)
  t.same(eventFiles(), [])
  t.equal(node.eventStore.erasure.pendingCount, 1)
})

t.test('a full disk postpones the quarantine of a superseded replica, but not of a removed one', async t => {
  const { node, disk, eventFiles, definition } = await openFillableNode()
  const { removal, detached } = node.eventStore
  disk.isFull = true
  await t.rejects(removal.quarantineContext(definition, { reason: 'superseded' }), StorageFullError)
  t.same(await detached.listQuarantined(), [])

  await removal.quarantineContext(definition, { reason: 'removed' })
  const [entry] = await detached.listQuarantined()
  t.match(entry, { reason: 'removed', context: 'default', isComplete: true })
  t.not(eventFiles().length, 0)
  t.same(await detached.eventFiles(entry!.directory), eventFiles())
})

t.test(
  'quarantined files never overwrite those of an earlier entry, or join those of another cluster',
  async t => {
    const fs = new FaultyFileSystem({ seed: 1 })
    const detached = new DetachedReplicas({
      fs,
      clock: new ManualClock(),
      log: silentLogger,
      directory: '/events',
      suffix: '.events'
    })
    const note = { reason: 'removed', context: 'orders', cluster: 'one' } as const
    const file = '/events/orders/00000000000000000000.events'
    const begin = async (cluster: string) =>
      basename(await detached.begin('orders', { ...note, cluster }, [file]))
    fs.put(file, Buffer.from('events'))
    await detached.quarantineFiles('orders', note, [file])
    t.equal(await begin('one'), 'orders.2', 'a finished entry is left alone')
    t.equal(await begin('one'), 'orders.2', 'an unfinished entry is resumed')
    t.equal(await begin('two'), 'orders.3')
    fs.put(`/events/_quarantine/orders.2/${basename(file)}`, Buffer.from('older events'))
    t.equal(await begin('one'), 'orders.4')
  }
)
