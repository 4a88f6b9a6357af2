import t, { type Test } from 'tap'
import { KeyKind } from '../../src/eventstore/core/state/keys.js'
import { aggregateFeature } from '../../src/eventstore/index.js'
import { decodeExtent, encodeExtent, MemoryKeyValueStore } from '../../src/storage/index.js'
import { FaultyFileSystem } from '../../src/storage/testing.js'
import { event, StoreFixture } from './store-fixture.js'

const AGGREGATES = 7
const EVENTS = 40

/** Creates a stopped node with two full segments, and a third that has some complete extents. */
async function stopped() {
  const fs = new FaultyFileSystem({ seed: 1 })
  const options = {
    fs,
    store: new MemoryKeyValueStore(),
    directory: '/data',
    event: { segmentBytesMax: 600_000, extentBytes: 40_000, tailBytesMax: 1000 }
  }
  const node = await StoreFixture.open(options)
  for (let i = 0; i < AGGREGATES * EVENTS; i++) {
    const sequence = Math.floor(i / AGGREGATES)
    await node.store
      .feature(aggregateFeature)
      .append([event(`a${i % AGGREGATES}`, sequence, 1000 + i, 'x'.repeat(6000))])
    if (i % 50 === 0) await node.eventStore.checkpointer.run()
  }
  await node.eventStore.close()
  return options
}

async function check(t: Test, node: StoreFixture): Promise<void> {
  t.ok((await node.readStream()).length >= AGGREGATES * EVENTS)
  for (let i = 0; i < AGGREGATES; i++) t.equal((await node.readAggregate(`a${i}`)).length, EVENTS)
  t.equal((await node.readAggregate('a3', false, EVENTS - 2)).length, 2)
  t.equal(await node.store.tokenAt(1000 + 190), 190)
  await t.rejects(node.store.feature(aggregateFeature).append([event('a1', EVENTS - 1)]), {
    code: 'AXONIQ-2000'
  } as never)
}

/** Rewrites each key of these kinds with the value that `change` returns, or removes the key if that is undefined. */
async function tamper(
  store: MemoryKeyValueStore,
  kinds: readonly number[],
  change: (value: Buffer) => Buffer | undefined
): Promise<number> {
  await store.open()
  const batch = store.batch()
  for (const kind of kinds) {
    const range = { gte: Buffer.from([kind]), lt: Buffer.from([kind + 1]) }
    for await (const [key, value] of store.iterate(range)) {
      const changed = change(Buffer.from(value))
      if (changed === undefined) batch.delete(key)
      else batch.put(key, changed)
    }
  }
  const { length } = batch
  await batch.write({ sync: true })
  await store.close()
  return length
}

const { aggregateRun, highestSequence, extentMarker, extent } = KeyKind
const cases: Record<
  string,
  readonly [kinds: readonly number[], change: (value: Buffer) => Buffer | undefined]
> = {
  unchanged: [[extent], value => value],
  lost: [[extent], () => undefined],
  'with a flipped bit': [
    [extent],
    value => Buffer.concat([value.subarray(0, -1), Buffer.of(value.at(-1)! ^ 4)])
  ],
  'describing other records': [
    [extent],
    value => encodeExtent({ ...decodeExtent(value)!, recordsCrc: 12345 })
  ],
  'lost along with all other indexes': [
    [aggregateRun, highestSequence, extentMarker, extent],
    () => undefined
  ]
}

for (const [label, [kinds, change]] of Object.entries(cases)) {
  t.test(`finds every event across restarts, with stored extents ${label}`, async t => {
    const options = await stopped()
    t.ok((await tamper(options.store, kinds, change)) > 5)
    for (let life = 0; life < 3; life++) {
      const node = await StoreFixture.open(options)
      await check(t, node)
      await node.store.feature(aggregateFeature).append([event(`life-${life}`, 0, 1000)])
      await node.eventStore.checkpointer.run()
      await node.eventStore.close()
    }
  })
}
