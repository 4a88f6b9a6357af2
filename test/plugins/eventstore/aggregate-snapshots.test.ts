import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import t from 'tap'
import { aggregateSnapshots } from '../../../plugins/eventstore/aggregate-snapshots.js'
import type { ContextStore } from '../../../src/eventstore/index.js'
import { systemClock, yieldToEventLoop } from '../../../src/kernel/index.js'
import { event } from '../../eventstore/store-fixture.js'

t.test('a snapshot that has been sent is not retained while the stream waits to read the next', async t => {
  const snapshotReads = {
    async *measureStream(batches: AsyncIterable<Buffer[]>) {
      yield* batches
    }
  }
  const feature = () => ({ list: async () => [Buffer.from(event('order', 7))] })
  const store = { stats: { snapshotReads }, feature } as unknown as ContextStore
  const batches = aggregateSnapshots(store, Buffer.alloc(0))[Symbol.asyncIterator]()
  const sent = await batches.next().then(({ value }) => new WeakRef(value[0]))
  await yieldToEventLoop(systemClock)
  setFlagsFromString('--expose-gc')
  runInNewContext('gc()')
  t.ok(sent.deref() === undefined)
  t.equal((await batches.next()).value.length, 1)
})
