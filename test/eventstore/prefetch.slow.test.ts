import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { AggregatePrefetcher } from '../../src/eventstore/features/aggregates/aggregate-prefetcher.js'
import { aggregateFeature, EventStoreToken } from '../../src/eventstore/index.js'
import { systemClock } from '../../src/kernel/index.js'
import { CrashingKeyValueStore, FaultyFileSystem } from '../../src/storage/testing.js'
import { dispatchMany, handler } from '../messaging/command-fixtures.js'
import { CommandResponses, messagingInCluster } from '../messaging/fixtures.js'
import { probeOf, testServer } from '../support/test-server.js'
import { event } from './store-fixture.js'
import { GroupHistory, Member } from './transfer-fixture.js'
import { disk } from './transfer-pair.js'

function recordingPrefetcher(load: () => Promise<void> = async () => {}) {
  const loaded: string[] = []
  const prefetcher = new AggregatePrefetcher(systemClock, id => {
    loaded.push(id)
    return load()
  })
  const send = async (...keys: string[]) => {
    for (const key of keys) {
      prefetcher.commandSent(key)
      await nextTurn()
    }
  }
  return { prefetcher, loaded, send }
}

t.test('each prefetch is earned by the read of a recent routing key', async t => {
  const { prefetcher, loaded, send } = recordingPrefetcher()
  await send('old', ...'12345678')
  for (const id of ['old', 'unrelated']) prefetcher.reading(id)
  await send('a')
  t.same(loaded, [])
  for (const id of ['a', 'a']) prefetcher.reading(id)
  await send('x'.repeat(257), 'b', 'c')
  t.same(loaded, ['b'])
})

t.test('reads can pay for at most eight prefetches in advance', async t => {
  const blocked = Promise.withResolvers<void>()
  const { prefetcher, loaded, send } = recordingPrefetcher(() => blocked.promise)
  for (let i = 0; i < 20; i++) {
    await send(`${i}`)
    prefetcher.reading(`${i}`)
  }
  t.same(loaded, ['1'], 'one runs at a time')
  t.equal(prefetcher.reading('2'), undefined)
  const joined = prefetcher.reading('1')
  t.type(joined, Promise)
  blocked.reject(new Error('the disk has failed'))
  await joined
  await send(...'abcdefghijkl')
  t.same(loaded, [...'1abcdefgh'])
})

t.test('the read of a prefetched aggregate misses nothing, unless it is long', async t => {
  const history = new GroupHistory()
  const fs = new FaultyFileSystem({ seed: 1 })
  const store = new CrashingKeyValueStore()
  const sizes = { segmentBytesMax: 2048, extentBytes: 512, tailBytesMax: 0 }
  const open = () =>
    Member.open(disk(history, { fs: fs.attach(), store, known: history.lastIndex, event: sizes }))
  const counts = { first: 10, short: 64, long: 65, last: 40 }
  const writer = await open()
  for (const [id, count] of Object.entries(counts))
    for (let i = 0; i < count; i++) await writer.store.feature(aggregateFeature).append([event(id, i)])
  await writer.checkpoint()
  await writer.close()

  const member = await open()
  t.teardown(() => member.close())
  const aggregates = member.store.feature(aggregateFeature)
  const { stats } = member.eventStore.readResources.cache.shared
  const missesOf = async (aggregateId: keyof typeof counts) => {
    aggregates.prefetcher.commandSent(aggregateId)
    const request = { aggregateId, initialSequence: 0, maxSequence: 0 }
    await aggregates.prefetcher.reading(aggregateId)
    const before = stats.misses
    t.same(
      (await Array.fromAsync(aggregates.events(request))).flat(),
      Array.from({ length: counts[aggregateId] }, (_, i) => event(aggregateId, i))
    )
    return stats.misses - before
  }
  t.ok((await missesOf('first')) > 0, 'nothing has earned a prefetch yet')
  t.equal(await missesOf('short'), 0)
  t.ok((await missesOf('long')) > 0)
})

t.test('the router reports only explicit routing keys, and only while it is not busy', async t => {
  const keys: string[] = []
  const { commands } = messagingInCluster({ prefetch: (...args) => keys.push(args.join()) }).messaging
  handler(commands)
  dispatchMany(commands, 1, new CommandResponses())
  dispatchMany(commands, 20, new CommandResponses(), { routingKey: 'a' })
  t.same(keys, Array(7).fill('default,a'))
})

t.test("a command's routing key reaches its context's event store", async t => {
  const probe = probeOf(EventStoreToken)
  const { client } = await testServer(t, { plugins: [probe.plugin] })
  const calls = t.capture(probe.service().get('default').feature(aggregateFeature).prefetcher, 'commandSent')
  await client.commands.handle('Ship', () => 'shipped')
  await client.commands.dispatch({ type: 'Ship', data: {} }, { routingKey: 'order-1' })
  t.same(calls.args(), [['order-1']])
})
