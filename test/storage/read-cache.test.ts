import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { defaultNumber } from '../../src/kernel/index.js'
import { CachePartition, ReadCache } from '../../src/storage/cache/read-cache.js'
import { createReadResources, storedEventsTask } from '../../src/storage/index.js'
import { SeededRandom } from '../../src/storage/testing/seeded-random.js'
import { checkpoint, contentOf, countOperations, newDisk, openEmpty } from './segments/stores.js'
import { eventOf, Model } from './segments/transactions.js'

const MIB = 1024 * 1024
const EVENT = Buffer.alloc(1000)
const STOPPED_CLOCK = { defer: (step: () => void) => step(), monotonicMs: () => 0 }

/** Reads a file's events with `from` ≤ index < `to` through the cache, and returns the number of hits. */
function read(partition: CachePartition, file: number, from: number, to: number): number {
  let hits = 0
  for (let position = from * EVENT.length; position < to * EVENT.length; position += EVENT.length)
    if (partition.shared.pages.use(file, position) === undefined) partition.addEvent(file, position, EVENT, 1)
    else hits++
  return hits
}

for (const bytesMax of [0, 100, 8192, MIB])
  t.test(`a cache of ${bytesMax} bytes stays within its limit, and returns only what was added`, async t => {
    const random = new SeededRandom(bytesMax)
    const cache = new ReadCache(bytesMax)
    const partitions = [0, 1, 2].map(() => new CachePartition(cache))
    const counts = { wrong: 0, overLimit: 0 }
    let hits = 0
    for (let step = 0; step < 30_000; step++) {
      const file = random.below(partitions.length)
      const partition = partitions[file]!
      const item = random.below(1 + random.below(3000))
      const event = eventOf(item + file + partition.generation, item % 500 === 1 ? 32_747 + file : item % 700)
      const cached = cache.pages.use(file, 16 * item)
      if (cached === undefined) partition.addEvent(file, 16 * item, event, 1)
      else if (event.equals(cached.bytes.subarray(cached.start, cached.end))) hits++
      else counts.wrong++
      if (step % 7 === 0) partition.set(`${item}`, { byteLength: 1 + random.below(2000) })
      if (step % 5000 === 0) partition.invalidate()
      if (cache.stats.bytes > bytesMax) counts.overLimit++
    }
    t.same(counts, { wrong: 0, overLimit: 0 })
    t.equal(hits > 0, bytesMax > 100)
    for (const partition of partitions) partition.invalidate()
    t.same([cache.stats.bytes, cache.stats.entries, cache.partitions.size], [0, 0, 0])
  })

t.test('the cache grows to its limit for reads that miss, but not for appends or streams', async t => {
  const cache = new ReadCache(8 * MIB, STOPPED_CLOCK, MIB)
  const partition = new CachePartition(cache)
  read(partition, 1, 0, 500)
  for (let i = 0; i < 5000; i++) partition.addEvent(2, i * EVENT.length, EVENT, 1, true)
  for (let block = 0; block < 50; block++) partition.set(block, { byteLength: 128 * 1024 })
  t.equal(cache.capacityBytes, MIB)
  t.ok(cache.stats.bytes <= MIB)
  read(partition, 3, 0, 3000)
  t.equal(read(partition, 3, 0, 3000), 3000, 'a working set of three times the initial size fits')
  read(partition, 4, 0, 20_000)
  t.ok(cache.stats.bytes > 7 * MIB && cache.stats.bytes <= 8 * MIB)
})

t.test('scans of events and blocks do not displace hot data', async t => {
  const partition = new CachePartition(new ReadCache(MIB, STOPPED_CLOCK))
  let hits = 0
  for (let round = 0; round < 20; round++) {
    hits += read(partition, 1, 0, 500)
    read(partition, 1, 0, 500)
    read(partition, 2, 1000 * round, 1000 * (round + 1))
    for (let block = 8 * round; block < 8 * (round + 1); block++) {
      partition.set(block, { byteLength: 128 * 1024 })
      partition.get(block)
    }
  }
  t.ok(hits > 8000, `${hits} hits in 10,000 reads, where an LRU cache would have none`)
})

t.test('data that is no longer hot gives way to a new working set', async t => {
  const partition = new CachePartition(new ReadCache(MIB, STOPPED_CLOCK))
  for (const file of [1, 2, 3]) {
    const hits = Array.from({ length: 20 }, () => read(partition, file, 0, 600))
    t.equal(hits.at(-1), 600, `${hits}`)
  }
})

t.test('a context may use the whole cache, but cannot displace a smaller one', async t => {
  const cache = new ReadCache(MIB, STOPPED_CLOCK)
  const [busy, quiet] = [new CachePartition(cache), new CachePartition(cache)]
  read(busy, 1, 0, 2000)
  t.ok(busy.bytes > 0.9 * MIB)
  read(quiet, 2, 0, 400)
  for (let from = 0; from < 10_000; from += 10) read(busy, 1, from, from + 100)
  busy.invalidate()
  t.equal(read(quiet, 2, 0, 400), 400)
})

t.test('an eviction does not search the whole cache for cold data', async t => {
  const partition = new CachePartition(new ReadCache(8 * MIB, STOPPED_CLOCK))
  for (let i = 0; i < 2; i++) read(partition, 1, 0, 4000)
  read(partition, 2, 0, 3960)
  t.ok(partition.shared.pages.has(2, 0))
})

t.test('a load that an invalidation overtakes is not cached', async t => {
  const partition = new CachePartition(new ReadCache(MIB, STOPPED_CLOCK))
  const loading = partition.load(1, async () => EVENT, { run: task => task() })
  partition.invalidate()
  t.equal(await loading, EVENT)
  t.equal(partition.bytes, 0)
})

t.test('other contexts give up the data that they no longer use, and keep the rest', async t => {
  const cache = new ReadCache(4 * MIB, STOPPED_CLOCK)
  const [busy, quiet] = [new CachePartition(cache), new CachePartition(cache)]
  read(quiet, 2, 0, 30)
  for (let file = 3; file < 40; file++) read(new CachePartition(cache), file, 0, 90)
  const hits = Array.from({ length: 40 }, () => [read(busy, 1, 0, 3000), read(quiet, 2, 0, 10)])
  t.equal(hits.at(-1)![0], 3000)
  t.ok(hits.every(([, quietHits]) => quietHits === 10))
})

t.test(
  'a context that has stopped reading gives up its share at once, but one that still reads does not',
  async t => {
    let nowMs = 0
    const cache = new ReadCache(4 * MIB, { ...STOPPED_CLOCK, monotonicMs: () => nowMs })
    const [busy, quiet, idle] = [
      new CachePartition(cache),
      new CachePartition(cache),
      new CachePartition(cache)
    ]
    read(quiet, 2, 0, 300)
    for (let i = 0; i < 2; i++) read(idle, 3, 0, 1500)
    nowMs = 5001
    for (const partition of [busy, quiet]) partition.get('key')
    const hits = Array.from({ length: 3 }, () => read(busy, 1, 0, 3400))
    t.equal(hits.at(-1), 3400)
    t.equal(read(quiet, 2, 0, 300), 300)
  }
)

for (const scan of ['an import', 'a replay'])
  t.test(`${scan} does not take the share of a context that has stopped reading`, async t => {
    let nowMs = 0
    const cache = new ReadCache(MIB, { ...STOPPED_CLOCK, monotonicMs: () => nowMs })
    const [busy, idle] = [new CachePartition(cache), new CachePartition(cache)]
    for (let i = 0; i < 2; i++) read(idle, 1, 0, 300)
    nowMs = 5001
    for (let i = 0; i < 3000; i++) {
      if (scan === 'an import') busy.addEvent(2, i * EVENT.length, EVENT, 1, true)
      else if (i % 128 === 0 && busy.get(i) === undefined) busy.set(i, { byteLength: 128 * 1024 })
    }
    t.equal(read(idle, 1, 0, 300), 300)
  })

t.test('an invalidation hides everything at once, and frees the pages in steps', async t => {
  const steps: (() => void)[] = []
  const partition = new CachePartition(
    new ReadCache(8 * MIB, { ...STOPPED_CLOCK, defer: step => steps.push(step) })
  )
  read(partition, 1, 0, 7000)
  partition.set('key', EVENT)
  partition.invalidate()
  t.equal(partition.get('key'), undefined)
  t.equal(read(partition, 1, 0, 7000), 0)
  for (const step of steps) step()
  t.ok(steps.length >= 6, `${steps.length} steps`)
  t.equal(read(partition, 1, 0, 7000), 7000)
})

t.test('a cursor reads each block once, even if its context has only a small share', async t => {
  const readsBeside = async (contexts: number) => {
    const disk = newDisk()
    const shared = createReadResources({ cacheBytesMax: 4 * MIB })
    for (let file = 0; file < contexts; file++) read(new CachePartition(shared.cache.shared), file, 0, 60)
    const segments = await openEmpty(disk, { ...shared, segmentBytesMax: 4 * MIB, tailBytesMax: 0 })
    const model = new Model()
    for (let i = 0; i < 1500; i++) model.append(segments, [1000])
    await checkpoint(segments)
    const reads = countOperations(disk, 'read')
    for (const cursor = segments.cursor(0); (await cursor.next(10, MIB)).events.length > 0;)
      await setImmediate()
    await segments.close()
    return reads.count
  }
  t.equal(await readsBeside(100), await readsBeside(0))
})

t.test('the smallest default cache holds a block that ends with an event of 4 MB', async t => {
  const disk = newDisk()
  const shared = createReadResources({ cacheBytesMax: defaultNumber('myelin.event.read-cache-size') / 8 })
  const segments = await openEmpty(disk, { ...shared, segmentBytesMax: 8 * MIB, tailBytesMax: 0 })
  t.teardown(() => segments.close())
  const model = new Model()
  for (const bytes of [...Array(100).fill(1000), 4 * MIB, 1000]) model.append(segments, [bytes])
  await checkpoint(segments)
  const reads = countOperations(disk, 'read')
  for (const cursor of [segments.cursor(0), segments.cursor(0)])
    while ((await cursor.next(10, MIB)).events.length > 0);
  t.equal(reads.count, 1)
})

t.test('hits respect the size of a batch, and end when the segment needs corrections', async t => {
  const segments = await openEmpty(newDisk())
  t.teardown(() => segments.close())
  const model = new Model()
  for (let i = 0; i < 20; i++) model.append(segments, [1000])
  await checkpoint(segments)
  const { positions } = contentOf(model, 0)
  const tokens = [...positions.keys()]
  const locations = { positions, tokens, segmentTokens: tokens }
  const points = (bytesMax: number) =>
    segments.cached.points({ task: storedEventsTask, format: undefined }, locations, bytesMax)
  await points(MIB)
  const hit = points(2500)
  t.notOk(hit instanceof Promise)
  t.equal((await hit)?.bytes.length, 2 * (4 + 1000))
  segments.versions.setOverlay({ mayAffect: () => true, correct: async ({ events }) => [...events] })
  t.equal(points(MIB), undefined)
})
