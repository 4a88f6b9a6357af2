import t from 'tap'
import type { TransactionScan } from '../../src/eventstore/core/append/transaction-scan.js'
import { AggregateIndex, WRITTEN_INDEX_BYTES_MAX } from '../../src/eventstore/core/index/aggregate-index.js'
import { BloomFilter, bloomHashes } from '../../src/eventstore/core/index/bloom-filter.js'
import { ExtentIndex, NO_TIMESTAMP } from '../../src/eventstore/core/index/extent-index.js'
import { IndexMemory } from '../../src/eventstore/core/index/index-memory.js'
import { writeIndexes } from '../../src/eventstore/core/index/stored-index.js'
import { SequenceReserver } from '../../src/eventstore/features/aggregates/sequence-reserver.js'
import { type Logger, silentLogger } from '../../src/kernel/index.js'
import { createReadResources, MemoryKeyValueStore } from '../../src/storage/index.js'
import { eventually } from '../plugins/grpc/fixture.js'

const ids = (prefix: string, count: number) => Array.from({ length: count }, (_, i) => `${prefix}-${i}`)

/** Creates an index whose aggregates exist only in the state store. */
async function context(
  indexMemory: IndexMemory,
  stored: readonly string[],
  { cache } = createReadResources()
) {
  const store = new MemoryKeyValueStore()
  await store.open()
  const warnings: string[] = []
  const log: Logger = Object.create(silentLogger, {
    warn: { value: (_: object, message: string) => warnings.push(message) }
  })
  const options = { name: 'orders', keySpace: 1, store, indexMemory, cache, log, cachedAggregatesMax: 10 }
  const index = new AggregateIndex(options, new ExtentIndex(0, NO_TIMESTAMP), false)
  const add = (added: readonly string[]) => {
    for (const [position, id] of added.entries()) index.add(id, 0, 1, position)
  }
  const checkpoint = async () => {
    index.roll(index.active.extent + 1)
    await writeIndexes(store, 1, index.pending)
    index.markWritten(1)
  }
  const takenForNew = (asked: readonly string[]) =>
    asked.filter(id => index.highestSequence(id) === -1).length
  add(stored)
  await checkpoint()
  return { index, store, warnings, add, checkpoint, takenForNew }
}

const ready = ({ stats }: IndexMemory) => eventually(() => stats.filtersReady === 1, 'the filter is complete')

t.test(
  'a Bloom filter contains every added id and few false positives, using at most 4 bytes per id',
  async t => {
    const filter = new BloomFilter()
    const all = ids('order', 100_000).map(bloomHashes)
    const added = all.slice(0, 70_000)
    for (const id of added) filter.add(id, Number.POSITIVE_INFINITY)
    t.ok(added.every(id => filter.mayContain(id)))
    t.ok(all.slice(70_000).filter(id => filter.mayContain(id)).length < 300)
    t.ok(filter.bytes <= 4 * added.length)
  }
)

t.test(
  'the filter is built only when new aggregates arrive, and then rules out nearly all of them',
  async t => {
    const memory = new IndexMemory()
    const stored = ['', ...ids('old', 1700)]
    const { index, takenForNew } = await context(memory, stored)
    await index.load([...stored, ...ids('new', 255)])
    for (let step = 0; step < 10; step++) await memory.runFilterStep(async () => {})
    t.match(memory.stats, { filterBytes: 0, storeMisses: 255 })
    await index.runs('one more', 0)
    await ready(memory)
    t.equal(takenForNew(stored), 0)
    t.ok(takenForNew(ids('newer', 1000)) > 990)
  }
)

t.test('a checkpoint at any step of the build does not hide an aggregate from the filter', async t => {
  const [before, during, stored] = [ids('a', 600), ids('b', 20), ids('c', 1100)]
  const all = [...before, ...during, ...stored]
  for (let steps = 0; steps < 16; steps++) {
    const memory = new IndexMemory({ missesBeforeFilter: 1 })
    const { index, add, checkpoint, takenForNew } = await context(memory, stored)
    add(before)
    await index.load(['new'])
    for (let step = 0; step < steps; step++) await memory.runFilterStep(async () => {})
    add(during)
    await checkpoint()
    t.equal(takenForNew(all), 0, `after ${steps} steps`)
    await ready(memory)
    t.equal(takenForNew(all), 0)
  }
})

t.test(
  'a filter that outgrows the shared memory budget is dropped with a warning, and the others remain',
  async t => {
    const memory = new IndexMemory({ missesBeforeFilter: 1, filterBytesMax: 3072 })
    const small = await context(memory, ids('a', 10))
    await small.index.load(['new'])
    await ready(memory)
    const large = await context(memory, ids('b', 1200))
    await large.index.load(['new'])
    await eventually(() => large.warnings.length > 0, 'the warning is logged')
    t.match(large.warnings, [/raise myelin.event.aggregate-filter-size/])
    t.equal(large.takenForNew(ids('b', 1200)), 0)
    t.match(memory.stats, { filterBytes: 1024, filtersReady: 1 })
    small.add(ids('c', 2000))
    await small.checkpoint()
    t.equal(small.takenForNew(ids('c', 2000)), 0, 'a complete filter is dropped too')
    t.equal(small.warnings.length, 1)
    t.match(memory.stats, { filterBytes: 0, filtersReady: 0 })
  }
)

t.test('a filter is never used if its build failed or its context was closed', async t => {
  for (const closed of ['store', 'index'] as const) {
    const memory = new IndexMemory({ missesBeforeFilter: 1 })
    const built = await context(memory, ids('a', 2000))
    await built.index.load(['new'])
    for (let step = 0; step < 10 && memory.stats.filterBytes === 0; step++)
      await memory.runFilterStep(async () => {})
    await built[closed].close()
    for (let step = 0; step < 20; step++) await memory.runFilterStep(async () => {})
    t.equal(built.takenForNew(ids('a', 2000)), 0)
    t.match(memory.stats, { filterBytes: 0, filtersReady: 0 })
    t.equal(built.warnings.length, closed === 'store' ? 1 : 0)
  }
})

t.test('the cache stays within its size limit and retains a frequently read aggregate', async t => {
  const memory = new IndexMemory()
  const shared = createReadResources({ cacheBytesMax: 10_000 })
  const { index } = await context(memory, ['busy', ...ids('a', 200), ...new Array(2000).fill('long')], shared)
  let bytesMax = 0
  for (const id of ['long', ...ids('a', 200), 'a-0', 'long']) {
    await index.runs('busy', 0)
    await index.runs(id, 0)
    bytesMax = Math.max(bytesMax, shared.cache.bytes)
  }
  t.ok(bytesMax > 9000 && bytesMax <= 10_000, `${bytesMax} bytes`)
  t.match(memory.stats, { cacheHits: 202, cacheMisses: 204 })
})

t.test('contexts with the same aggregate id do not share cached runs', async t => {
  const memory = new IndexMemory()
  const one = await context(memory, ['a'])
  const other = await context(memory, ['b', 'a'])
  t.match(await one.index.runs('a', 0), [{ positions: [0] }])
  t.match(await other.index.runs('a', 0), [{ positions: [1] }])
})

t.test('the cached sequence numbers of all contexts share one limit', async t => {
  const memory = new IndexMemory({ cachedAggregatesMax: 12 })
  const stored = ids('order', 8)
  const [{ index: idle }, { index: busy }] = [await context(memory, stored), await context(memory, stored)]
  await idle.load(stored)
  await idle.prepare(['order-0'])
  await busy.load(stored)
  t.equal(memory.aggregateCacheBudget.used, 8)
  t.same([idle.highestSequence('order-1'), busy.highestSequence('order-1')], [undefined, 0])
  t.equal(idle.highestSequence('order-0'), 0, 'the values that the next entry needs are retained')
  busy.close()
  t.equal(memory.aggregateCacheBudget.used, 0)
})

t.test('long ids count for more in the cache, even if no append ever succeeds', async t => {
  const stored = ids('x'.repeat(256), 100)
  const { index } = await context(new IndexMemory(), stored)
  for (const id of stored) await index.load([id])
  t.ok(stored.filter(id => index.highestSequence(id) !== undefined).length <= 3)
  t.equal(index.highestSequence(stored.at(-1)!), 0)
})

t.test('a load that exceeds the cache completes while other loads evict from it', async t => {
  const stored = ids('order', 30)
  const { index, store } = await context(new IndexMemory(), stored)
  await index.load(stored.slice(0, 10))
  const other = index.load(ids('other', 20)).then(() => index.trim())
  const getMany = store.getMany.bind(store)
  store.getMany = keys => other.then(() => getMany(keys))
  await index.load(stored)
  t.same(new Set(stored.map(id => index.highestSequence(id))), new Set([0]))
})

t.test('ids that V8 hashes by length alone are never map keys, and are still told apart', async t => {
  const long = ids('x'.repeat(16_383), 10)
  const { index, add, checkpoint } = await context(new IndexMemory(), [])
  const lengths = [0]
  const { set } = Map.prototype
  t.intercept(Map.prototype, 'set', {
    value(this: Map<unknown, unknown>, key: unknown, value: unknown) {
      // The keys of the in-memory state store start with a binary prefix.
      if (typeof key === 'string' && /^[\d:]*x/.test(key)) lengths.push(key.length)
      return set.call(this, key, value)
    }
  })
  const check = new SequenceReserver({ caughtUp: async () => {} }, () => index)
  const ranges = {
    keys: () => [long[0]],
    [Symbol.iterator]: () => [[long[0], { first: 0, last: 0 }]].values()
  }
  const reserve = () => check.reserve({ ranges } as unknown as TransactionScan)
  t.equal((await reserve()).length, 1)
  t.same(await reserve(), [], 'the first reservation is found')
  add([...long.slice(1), long[1]!])
  const expected = [-1, 1, 0, 0, 0, 0, 0, 0, 0, 0]
  const highest = () => long.map(id => index.highestSequence(id))
  t.same(highest(), expected)
  await checkpoint()
  await index.prepare(long)
  t.same(highest(), expected)
  for (const i of [2, 3, 2]) t.match(await index.runs(long[i]!, 0), [{ positions: [i - 1] }])
  t.ok(Math.max(...lengths) <= 16_383)
})

t.test('the indexes of the active segment leave memory when they become too large', async t => {
  const { index, store, add } = await context(new IndexMemory(), [])
  const segment = 100
  index.roll(segment)
  index.markWritten(1)
  const checkpointExtent = async (added: readonly string[]) => {
    add(added)
    index.roll(index.active.extent + 1, segment)
    t.ok(index.pendingBytes > 10 * added.join('').length, 'the keys that will be written count too')
    await writeIndexes(store, 1, index.pending)
    index.markWritten(1)
  }
  await checkpointExtent(['first'])
  t.equal(index.highestSequence('first'), 0)
  const long = ids('x'.repeat(16_000), Math.ceil(WRITTEN_INDEX_BYTES_MAX / 32_000))
  await checkpointExtent(long)
  await checkpointExtent(['last'])
  const asked = ['first', long[0]!, 'last']
  t.same(
    asked.map(id => index.highestSequence(id)),
    [undefined, undefined, 0]
  )
  await index.load(asked)
  t.same(
    asked.map(id => index.highestSequence(id)),
    [0, 0, 0]
  )
  t.equal((await index.runs('first', 0)).length, 1)
})
