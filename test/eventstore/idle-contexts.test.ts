import t from 'tap'
import { bucketForContext } from '../../src/eventstore/core/state/keys.js'
import { purgeKeySpaces } from '../../src/eventstore/core/state/purge.js'
import { MemoryKeyValueStore } from '../../src/storage/index.js'
import { newDisk } from '../storage/segments/stores.js'
import { StoreFixture } from './store-fixture.js'
import { SCHEMA } from './transfer-fixture.js'

const CONTEXTS = 40

t.test('an idle context has no timer and does not read the state store', async t => {
  const store = new MemoryKeyValueStore()
  const { clock, cluster, contexts, eventStore } = StoreFixture.unopened({
    fs: newDisk().attach(),
    store,
    directory: '/data'
  })
  t.teardown(async () => {
    cluster.stop()
    await eventStore.close()
  })
  const pass = async (seconds: number) => {
    for (let i = 0; i < seconds; i++) {
      clock.advance(1000)
      await eventStore.checkpointer.run()
      await new Promise(resolve => setImmediate(resolve))
    }
  }
  await cluster.open()
  await contexts.initialise(Array.from({ length: CONTEXTS }, (_, i) => `tenant-${i}`))
  await pass(3)
  await contexts.createContext({ context: 'tagged', dcbContext: true })
  await pass(30)
  // Stop the scrubber, which reads the store on behalf of the whole node.
  await eventStore.integrity.scrubber.stop()
  const iterations = t.capture(store, 'iterate', store.iterate)
  await pass(70)
  t.ok(clock.pending < CONTEXTS / 2, `${clock.pending} timers`)
  t.equal(iterations().length, 0)
})

t.test(
  'purges many key spaces with few range scans, and leaves the key spaces in between intact',
  async t => {
    const store = new MemoryKeyValueStore()
    await store.open()
    const keys = [2, 3, 4, 1999, 2000, 2001].map(keySpace => bucketForContext(SCHEMA.keyKinds[1]!, keySpace))
    const batch = store.batch()
    for (const key of keys) batch.put(key, key)
    await batch.write({ sync: false })
    const iterations = t.capture(store, 'iterate', store.iterate)
    await purgeKeySpaces(
      store,
      SCHEMA.keyKinds,
      Array.from({ length: 1000 }, (_, i) => 2000 - 2 * i)
    )
    t.ok(iterations().length <= SCHEMA.keyKinds.length + 2 * keys.length)
    t.same(
      (await store.getMany(keys)).flatMap(key => key?.readUInt32BE(1) ?? []),
      [3, 1999, 2001]
    )
  }
)
