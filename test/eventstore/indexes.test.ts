import * as fc from 'fast-check'
import t from 'tap'
import { AggregateIndex } from '../../src/eventstore/core/index/aggregate-index.js'
import {
  decodeRun,
  decodeTimeIndex,
  ExtentIndex,
  encodeRun,
  encodeTimeIndex,
  NO_TIMESTAMP
} from '../../src/eventstore/core/index/extent-index.js'
import { IndexMemory } from '../../src/eventstore/core/index/index-memory.js'
import { TimeIndex } from '../../src/eventstore/core/index/time-index.js'
import {
  bucketForAggregate,
  bucketForContext,
  encodeSortable,
  KeyKind
} from '../../src/eventstore/core/state/keys.js'
import { silentLogger } from '../../src/kernel/index.js'
import { createReadResources, MemoryKeyValueStore } from '../../src/storage/index.js'

const CONTEXT = {
  name: 'default',
  keySpace: 1,
  indexMemory: new IndexMemory(),
  cache: createReadResources().cache,
  log: silentLogger
}

t.test('a run survives an encoding round trip', t => {
  const run = fc.record({
    firstSequence: fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER }),
    gaps: fc.array(fc.integer({ min: 0, max: 2 ** 31 }), { minLength: 1, maxLength: 50 })
  })
  fc.assert(
    fc.property(run, ({ firstSequence, gaps }) => {
      let position = 0
      const positions = gaps.map(gap => (position += gap))
      t.same(decodeRun(7, encodeRun({ firstSequence, positions })), { extent: 7, firstSequence, positions })
    })
  )
  t.end()
})

t.test("keys sort numerically, and one aggregate's key range never includes another's", t => {
  fc.assert(
    fc.property(
      fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER }),
      fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER }),
      (a, b) => {
        t.equal(Math.sign(Buffer.compare(encodeSortable(a), encodeSortable(b))), Math.sign(a - b))
      }
    )
  )
  const short = bucketForAggregate(KeyKind.aggregateRun, 1, 'a')
  const long = bucketForAggregate(KeyKind.aggregateRun, 1, 'ab')
  t.not(long.subarray(0, short.length).compare(short), 0)
  t.end()
})

t.test('finds the first event at or after an instant, even if timestamps go backwards', t => {
  const timestamps = fc.array(fc.integer({ min: -50, max: 50 }), { minLength: 1, maxLength: 300 })
  fc.assert(
    fc.property(
      timestamps,
      fc.array(fc.integer({ min: 1, max: 299 })),
      fc.integer({ min: -60, max: 60 }),
      (times, cuts, instant) => {
        const { index, inMemory } = segmented(times, new Set(cuts))
        const start = index.searchFrom(instant, inMemory)
        const expected = times.findIndex(time => time >= instant)
        if (expected < 0) t.equal(start, undefined)
        else {
          t.ok(start !== undefined && start <= expected, `${start} is not after ${expected}`)
          t.equal(times.slice(start).findIndex(time => time >= instant) + start!, expected)
        }
      }
    )
  )
  t.end()
})

function segmented(times: readonly number[], cuts: ReadonlySet<number>) {
  const segments = [new ExtentIndex(0, NO_TIMESTAMP)]
  times.forEach((time, token) => {
    if (cuts.has(token)) segments.push(new ExtentIndex(token, segments.at(-1)!.timestampMaxMs))
    segments.at(-1)!.add(undefined, 0, time, 0)
  })
  const sealed = segments
    .slice(0, -1)
    .map(segment => decodeTimeIndex(segment.extent, encodeTimeIndex(segment)))
  return { index: new TimeIndex(sealed), inMemory: segments.slice(-1) }
}

t.test('finds an aggregate in memory, in segments awaiting a checkpoint, and in the store', async t => {
  const store = new MemoryKeyValueStore()
  await store.open()
  const index = new AggregateIndex(
    { ...CONTEXT, store, cachedAggregatesMax: 10 },
    new ExtentIndex(0, NO_TIMESTAMP),
    false
  )
  t.equal(index.highestSequence('a'), -1)
  index.add('a', 0, 1, 100)
  index.add('a', 1, 1, 200)
  index.roll(2)
  index.add('b', 0, 1, 100)
  t.equal(index.highestSequence('a'), 1)
  await writePending(index, store)
  t.equal(index.highestSequence('a'), undefined, 'must be loaded first')
  await index.load(['a', 'c'])
  t.equal(index.highestSequence('a'), 1)
  t.equal(index.highestSequence('c'), -1)
  t.equal(index.highestSequence('b'), 0)
  index.add('a', 2, 1, 300)
  t.equal(index.highestSequence('a'), 2)
  t.same(
    (await index.runs('a', 0)).map(run => [run.extent, run.firstSequence, run.positions]),
    [
      [0, 0, [100, 200]],
      [2, 2, [300]]
    ]
  )
  t.same((await index.runs('a', 2)).length, 1, 'older segments are read only when needed')
})

t.test('a loaded sequence number is invalidated when the aggregate receives new events', async t => {
  const store = new MemoryKeyValueStore()
  await store.open()
  const index = new AggregateIndex(
    { ...CONTEXT, store, cachedAggregatesMax: 10 },
    new ExtentIndex(0, NO_TIMESTAMP),
    false
  )
  index.add('a', 0, 1, 0)
  index.roll(1)
  await writePending(index, store)
  await index.load(['a'])
  index.add('a', 1, 1, 0)
  index.roll(2)
  await writePending(index, store)
  await index.load(['a'])
  t.equal(index.highestSequence('a'), 1)
})

t.test('a load is retried if a checkpoint completes while it runs', async t => {
  const store = new MemoryKeyValueStore()
  await store.open()
  const index = new AggregateIndex(
    { ...CONTEXT, store, cachedAggregatesMax: 10 },
    new ExtentIndex(0, NO_TIMESTAMP),
    true
  )
  const getMany = store.getMany.bind(store)
  let isFirst = true
  store.getMany = async keys => {
    const values = await getMany(keys)
    if (isFirst) {
      isFirst = false
      index.add('a', 0, 1, 0)
      index.roll(1)
      await writePending(index, store)
    }
    return values
  }
  await index.load(['a'])
  t.equal(index.highestSequence('a'), 0)
})

t.test('the number of aggregates cached from the store is bounded', async t => {
  const store = new MemoryKeyValueStore()
  await store.open()
  const index = new AggregateIndex(
    { ...CONTEXT, store, cachedAggregatesMax: 10 },
    new ExtentIndex(0, NO_TIMESTAMP),
    true
  )
  const ids = Array.from({ length: 30 }, (_, i) => `aggregate-${i}`)
  await index.load(ids)
  t.equal(
    ids.filter(id => index.highestSequence(id) === -1).length,
    30,
    'pinned until the entry that needs them is applied'
  )
  index.trim()
  t.equal(ids.filter(id => index.highestSequence(id) === -1).length, 10)
})

t.test(
  'the sequence numbers that an entry needs stay cached until it is applied, regardless of other loads',
  async t => {
    const store = new MemoryKeyValueStore()
    await store.open()
    const index = new AggregateIndex(
      { ...CONTEXT, store, cachedAggregatesMax: 1 },
      new ExtentIndex(0, NO_TIMESTAMP),
      true
    )
    const ask = async (id: string) => {
      await index.load([id])
      index.trim()
    }
    await ask('a')
    const getMany = store.getMany.bind(store)
    store.getMany = async keys => {
      store.getMany = getMany
      await ask('while it is loading')
      return getMany(keys)
    }
    await index.prepare(['a', 'b'])
    await ask('afterwards')
    t.same([index.highestSequence('a'), index.highestSequence('b')], [-1, -1])
    index.add('a', 0, 1, 0)
    t.equal(index.highestSequence('b'), undefined, 'old values are evicted')
  }
)

async function writePending(index: AggregateIndex, store: MemoryKeyValueStore): Promise<void> {
  const batch = store.batch()
  for (const pending of index.pending) {
    for (const [id, run] of pending.runs()) {
      batch.put(
        Buffer.concat([bucketForAggregate(KeyKind.aggregateRun, 1, id), encodeSortable(pending.extent)]),
        encodeRun(run)
      )
      const key = Buffer.concat([bucketForContext(KeyKind.highestSequence, 1), Buffer.from(id)])
      batch.put(key, encodeSortable(run.firstSequence + run.positions.length - 1))
    }
  }
  await batch.write({ sync: true })
  index.markWritten(index.pending.length)
}
