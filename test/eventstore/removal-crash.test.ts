import t from 'tap'
import { aggregateFeature } from '../../src/eventstore/index.js'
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
      fs.stopAfter(operations)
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
