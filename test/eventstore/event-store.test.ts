import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { encodeEntry } from '../../src/eventstore/core/entry.js'
import {
  AggregateEntry,
  encodeAppendEntry
} from '../../src/eventstore/features/aggregates/aggregate-state.js'
import {
  aggregateFeature,
  StateImport,
  scheduleFeature,
  snapshotFeature
} from '../../src/eventstore/index.js'
import { MemoryKeyValueStore, NodeFileSystem } from '../../src/storage/index.js'
import { Event } from '../../src/wire/generated/event.js'
import { decodeMessage } from '../../src/wire/index.js'
import { smallAdmission, testOwner } from '../support/admission.js'
import { aggregateEvents } from '../support/store-calls.js'
import { until } from '../support/until.js'
import { event, StoreFixture, type StoreFixtureOptions } from './store-fixture.js'

/** Returns a fresh disk that keeps its data across restarts. */
function disk(t: { teardown(task: () => void): void }): StoreFixtureOptions {
  const directory = mkdtempSync(join(tmpdir(), 'myelin-store-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  return { fs: new NodeFileSystem(), store: new MemoryKeyValueStore(), directory }
}

const decoded = (bytes: Buffer) => decodeMessage(Event, bytes)
const texts = (events: readonly Buffer[]) => events.map(bytes => decoded(bytes).messageIdentifier)

t.test('appended events are read in order, by aggregate and as a stream', async t => {
  const node = await StoreFixture.open(disk(t))
  await node.store.feature(aggregateFeature).append([event('a', 0), event('b', 0), event('a', 1)])
  await node.store.feature(aggregateFeature).append([event('b', 1)])
  t.same(texts(await node.readAggregate('a')), ['a/0', 'a/1'])
  t.same(texts(await node.readStream()), ['a/0', 'b/0', 'a/1', 'b/1'])
  t.equal(node.store.lastToken(), 3)
  t.equal(await node.store.feature(aggregateFeature).highestSequence('b'), 1)
  t.equal(await node.store.feature(aggregateFeature).highestSequence('c'), -1)
  await node.eventStore.close()
})

t.test('rejects a wrong sequence number and changes nothing', async t => {
  const node = await StoreFixture.open(disk(t))
  await node.store.feature(aggregateFeature).append([event('a', 0)])
  for (const wrong of [
    [event('a', 0)],
    [event('a', 2)],
    [event('b', 1)],
    [event('b', 0), event('b', 2)],
    [event('c', 0), event('a', 5)]
  ]) {
    await t.rejects(node.store.feature(aggregateFeature).append(wrong), { code: 'AXONIQ-2000' })
  }
  t.same(texts(await node.readStream()), ['a/0'])
  await node.store.feature(aggregateFeature).append([event('b', 0), event('c', 0)])
  await node.eventStore.close()
})

t.test('stores exactly one of two transactions with the same sequence number', async t => {
  const node = await StoreFixture.open(disk(t))
  const results = await Promise.allSettled(
    Array.from({ length: 20 }, () => node.store.feature(aggregateFeature).append([event('a', 0)]))
  )
  t.equal(results.filter(result => result.status === 'fulfilled').length, 1)
  t.match(
    results.find(result => result.status === 'rejected'),
    { reason: { code: 'AXONIQ-2000' } }
  )
  await node.eventStore.close()
})

t.test('stores events without an aggregate type without a sequence check', async t => {
  const node = await StoreFixture.open(disk(t))
  await node.store.feature(aggregateFeature).append([event('', 7), event('', 7)])
  t.equal((await node.readStream()).length, 2)
  await node.eventStore.close()
})

t.test('rejects a transaction that exceeds the limits with the appropriate error code', async t => {
  const limits = { eventsMax: 3, transactionBytesMax: 1000 }
  const node = await StoreFixture.open({ ...disk(t), event: { limits } })
  await t.rejects(node.store.feature(aggregateFeature).append([0, 1, 2, 3].map(i => event('a', i))), {
    code: 'AXONIQ-2002'
  })
  await t.rejects(node.store.feature(aggregateFeature).append([event('a', 0, 0, 'x'.repeat(2000))]), {
    code: 'AXONIQ-2001'
  })
  await node.store.feature(aggregateFeature).append([0, 1, 2].map(i => event('a', i)))
  await node.eventStore.close()
})

t.test('a clean shutdown persists all data, so the next startup replays nothing', async t => {
  const options = disk(t)
  const first = await StoreFixture.open(options)
  for (let i = 0; i < 50; i++)
    await first.store.feature(aggregateFeature).append([event('a', i), event(`b-${i}`, 0)])
  await first.store.feature(snapshotFeature).append(event('a', 20))
  await first.eventStore.close()
  const second = await StoreFixture.open(options)
  t.ok(second.journal.stats.liveBytes < 512, 'only the entries written during startup remain')
  t.equal(second.store.lastToken(), 99)
  t.equal((await second.readAggregate('a')).length, 50)
  t.equal((await second.readAggregate('a', true)).length, 30)
  await second.store.feature(aggregateFeature).append([event('a', 50)])
  await t.rejects(second.store.feature(aggregateFeature).append([event('b-3', 0)]), { code: 'AXONIQ-2000' })
  await second.eventStore.close()
})

t.test(
  'many small segments read as one sequence, from memory, from the store, and after a restart',
  async t => {
    const options = { ...disk(t), event: { segmentBytesMax: 2000 } }
    const first = await StoreFixture.open(options)
    for (let i = 0; i < 300; i++) {
      await first.store
        .feature(aggregateFeature)
        .append([event('a', i, 1000 + i), event(`b-${i % 10}`, Math.floor(i / 10), 1000 + i)])
      if (i % 100 === 50) await first.eventStore.checkpointer.run()
    }
    await check(first)
    await first.eventStore.close()
    const second = await StoreFixture.open(options)
    await check(second)
    await second.eventStore.close()

    async function check(node: StoreFixture): Promise<void> {
      t.ok(node.store.state.segments.sealed().length > 10, 'there are many segments')
      t.equal((await node.readStream()).length, 600)
      t.same(
        texts(await node.readAggregate('a')),
        Array.from({ length: 300 }, (_, i) => `a/${i}`)
      )
      t.same(
        texts(await node.readAggregate('b-3', false, 5, 20)),
        Array.from({ length: 16 }, (_, i) => `b-3/${5 + i}`)
      )
      t.equal(await node.store.tokenAt(1000), 0)
      t.equal(await node.store.tokenAt(1123), 246)
      t.equal(await node.store.tokenAt(9999), 600)
      t.equal(await node.store.feature(aggregateFeature).highestSequence('b-0'), 29)
      await t.rejects(node.store.feature(aggregateFeature).append([event('b-0', 29)]), {
        code: 'AXONIQ-2000'
      })
    }
  }
)

t.test(
  'a read starts with the newest eligible snapshot, and a snapshot replaces one with the same sequence number',
  async t => {
    const options = disk(t)
    const node = await StoreFixture.open(options)
    await node.store.feature(aggregateFeature).append(Array.from({ length: 10 }, (_, i) => event('a', i)))
    await t.rejects(node.store.feature(snapshotFeature).append(event('a', 10)), { code: 'AXONIQ-2000' })
    await t.rejects(node.store.feature(snapshotFeature).append(event('unknown', 0)), { code: 'AXONIQ-2000' })
    await node.store.feature(snapshotFeature).append(event('a', 7))
    await node.eventStore.checkpointer.run()
    await node.store.feature(snapshotFeature).append(event('a', 3))
    await node.store.feature(snapshotFeature).append(event('a', 7, 1000, 'second'))
    const [snapshot, ...rest] = (await node.readAggregate('a', true)).map(decoded)
    t.match(snapshot, { snapshot: true, aggregateSequenceNumber: 7 })
    t.equal(Buffer.from(snapshot!.payload!.data).toString(), 'second')
    t.same(
      rest.map(each => each.aggregateSequenceNumber),
      [8, 9]
    )
    t.same(
      (await node.readAggregate('a', true, 0, 5)).map(each => decoded(each).aggregateSequenceNumber),
      [3, 4, 5]
    )
    t.same(
      (await node.readAggregate('a', true, 2)).length,
      8,
      'snapshots are ignored unless the read starts at 0'
    )
    const sequences = async (from: number, to: number, limit: number) =>
      (await node.store.feature(snapshotFeature).list('a', from, to, limit)).map(
        each => decoded(each).aggregateSequenceNumber
      )
    t.same(await sequences(0, Number.MAX_SAFE_INTEGER, 0), [7, 3])
    t.same(await sequences(0, 6, 0), [3])
    t.same(await sequences(0, Number.MAX_SAFE_INTEGER, 1), [7])
    t.same(await sequences(4, -1, 0), [])
    await node.eventStore.close()
  }
)

t.test('a scan yields the snapshots of all aggregates one at a time, newest first', async t => {
  const node = await StoreFixture.open(disk(t))
  const snapshots = node.store.feature(snapshotFeature)
  const aggregates = Array.from({ length: 40 }, (_, i) => [event(`${10 + i}`, 0), event(`${10 + i}`, 1)])
  for (const events of aggregates) {
    await node.store.feature(aggregateFeature).append(events)
    for (const snapshot of events) await snapshots.append(snapshot)
  }
  const batches: string[][] = []
  const memory = smallAdmission().memory.reserve(testOwner())
  const charges = new Set<number>()
  for await (const batch of snapshots.all(memory)) {
    batches.push(texts(batch.splice(0)))
    charges.add(memory.amount)
  }
  t.same([...charges, memory.amount], [32 * 4, 8 * 4, 0], 'each page of ids is charged while it is held')
  t.same(
    batches,
    aggregates.flatMap(events => texts(events).reverse()).map(text => [text])
  )
  await node.eventStore.close()
})

t.test('a scheduled event is published once when it is due, stamped with its publication time', async t => {
  const options = disk(t)
  const node = await StoreFixture.open(options)
  const startMs = node.clock.now()
  await node.store.feature(scheduleFeature).schedule(startMs + 10_000, event('a', 0))
  const cancelled = await node.store.feature(scheduleFeature).schedule(startMs + 5000, event('b', 0))
  const moved = await node.store.feature(scheduleFeature).schedule(startMs + 5000, event('c', 0))
  await node.store.feature(scheduleFeature).schedule(startMs + 20_000, event('c', 0), moved)
  await node.store.feature(scheduleFeature).cancel(cancelled)
  await node.store.feature(scheduleFeature).cancel('unknown')
  await advance(node, 9999, 2)
  t.same(await node.readStream(), [])
  await advance(node, 1, 1)
  t.match((await node.readStream()).map(decoded), [{ aggregateIdentifier: 'a', timestamp: startMs + 10_000 }])
  await node.eventStore.close()
  const again = await StoreFixture.open(options)
  await advance(again, 20_000, 0)
  t.same(
    (await again.readStream()).map(each => decoded(each).aggregateIdentifier),
    ['a', 'c']
  )
  await again.eventStore.close()
})

t.test('a scheduled event that can never be published is marked as failed and not retried', async t => {
  const node = await StoreFixture.open(disk(t))
  await node.store.feature(aggregateFeature).append([event('a', 0)])
  const token = await node.store.feature(scheduleFeature).schedule(node.clock.now() + 1000, event('a', 0))
  await advance(node, 1000, 0)
  t.equal((await node.readStream()).length, 1)
  t.equal(node.store.state.stateOf(scheduleFeature).stored.find(token), undefined)
  t.equal(node.store.feature(scheduleFeature).count, 0)
  await node.eventStore.close()
})

t.test(
  'contexts are isolated, and a deleted and recreated context is empty, even after a restart',
  async t => {
    const options = disk(t)
    const node = await StoreFixture.open(options)
    await node.contexts.createContext({ context: 'other' })
    await node.store.feature(aggregateFeature).append([event('a', 0)])
    await node.eventStore
      .get('other')
      .feature(aggregateFeature)
      .append([event('a', 0), event('a', 1)])
    t.equal(node.store.lastToken(), 0)
    t.equal(node.eventStore.get('other').lastToken(), 1)
    await node.contexts.deleteContext('default')
    t.throws(() => node.store, { code: 'AXONIQ-6000' })
    await node.contexts.createContext({ context: 'default' })
    t.equal(node.store.lastToken(), -1)
    await node.store.feature(aggregateFeature).append([event('a', 0)])
    await node.eventStore.close()
    const again = await StoreFixture.open(options)
    t.equal(again.store.lastToken(), 0)
    t.equal(again.eventStore.get('other').lastToken(), 1)
    t.same(
      again.contexts.contexts().map(({ context }) => context),
      ['_admin', 'default', 'other']
    )
    await again.contexts.purgeContext('other')
    t.equal(again.eventStore.get('other').lastToken(), -1)
    await again.eventStore.close()
  }
)

t.test('deleting a context closes its streams', async t => {
  const node = await StoreFixture.open(disk(t))
  const ended: unknown[] = []
  node.store.track(0, { send: () => true, end: error => void ended.push(error) }).start(10)
  await node.contexts.deleteContext('default')
  t.same(ended, [undefined])
  await node.eventStore.close()
})

t.test('a read fails instead of omitting events if its context is removed while it runs', async t => {
  const node = await StoreFixture.open({ ...disk(t), event: { segmentBytesMax: 2000 } })
  const { store } = node
  for (let i = 0; i < 200; i++) await store.feature(aggregateFeature).append([event('a', i)])
  await store.feature(snapshotFeature).append(event('a', 99))
  for (let i = 0; i < 20; i++) await store.feature(aggregateFeature).append([event('b', i)])
  await node.eventStore.checkpointer.run()
  const whole = { aggregateId: 'a', initialSequence: 0, maxSequence: 0 }
  const reads = [true, false].map(allowSnapshots => aggregateEvents(store, { ...whole, allowSnapshots }))
  for (const read of reads) t.equal((await read.next()).done, false)
  await node.contexts.deleteContext('default')
  for (const read of reads) await t.rejects(read.next(), { code: 'AXONIQ-6000' })
  await node.eventStore.close()
})

t.test('accepts appends while a checkpoint is being written', async t => {
  const node = await StoreFixture.open({ ...disk(t), event: { segmentBytesMax: 20_000 } })
  const appends: Promise<unknown>[] = []
  for (let i = 0; i < 2000; i++)
    appends.push(node.store.feature(aggregateFeature).append([event(`a-${i}`, 0)]))
  await Promise.all(appends)
  const running = node.eventStore.checkpointer.run()
  for (let i = 0; i < 50; i++) await node.store.feature(aggregateFeature).append([event('later', i)])
  await running
  t.equal(node.store.lastToken(), 2049)
  await node.eventStore.checkpointer.run()
  t.equal(await node.store.feature(aggregateFeature).highestSequence('later'), 49)
  t.equal(await node.store.feature(aggregateFeature).highestSequence('a-1999'), 0)
  await node.eventStore.close()
})

/** Advances the clock, and waits until only this many schedules remain. It polls at least three times, to notice one that fires early. */
async function advance(node: StoreFixture, ms: number, remaining: number): Promise<void> {
  node.clock.advance(ms)
  let rounds = 0
  await until(`${remaining} schedules remain`, () => {
    node.clock.advance(0)
    return ++rounds > 2 && node.store.feature(scheduleFeature).count <= remaining
  })
}

t.test('rejects an aggregate id or a sequence number that the index cannot hold', async t => {
  const node = await StoreFixture.open(disk(t))
  const aggregates = node.store.feature(aggregateFeature)
  await t.rejects(aggregates.append([event('a', 0), event('é'.repeat(32_768), 0)]), { code: 'AXONIQ-2001' })
  await t.rejects(aggregates.append([event('a', -1)]), /Invalid sequence number -1 for aggregate a$/)
  t.equal(node.store.lastToken(), -1)
  await node.eventStore.close()
})

t.test("ignores another context's log entry, and stops at an entry of an unknown kind", async t => {
  const node = await StoreFixture.open(disk(t))
  const { state } = node.store
  const header = node.store.header(AggregateEntry.append)
  const data = encodeAppendEntry({ ...header, contextId: header.contextId + 1 }, [event('a', 0)])
  await state.prepare(data)
  t.same([state.apply({ index: 9, term: 1, data }), node.store.lastToken()], [undefined, -1])
  const unknown = { index: 9, term: 1, data: encodeEntry({ ...header, kind: 255 }) }
  t.throws(() => state.apply(unknown), /unknown kind 255: it was written by a newer version/)
  await node.eventStore.close()
})

t.test('a backup cannot be imported into a state store that has a checkpoint', async t => {
  const options = disk(t)
  await (await StoreFixture.open(options)).eventStore.close()
  await t.rejects(new StateImport(options.store).open(), /already contains data/)
})
