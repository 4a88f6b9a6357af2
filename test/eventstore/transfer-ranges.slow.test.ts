import t from 'tap'
import { toAbsoluteKey, toRelativeKey } from '../../src/eventstore/core/state/key-values.js'
import { bucketForContext, prefixEnd } from '../../src/eventstore/core/state/keys.js'
import { purgeKeySpaces } from '../../src/eventstore/core/state/purge.js'
import { CHUNK_BYTES_MAX, decodeChunk, encodeChunk } from '../../src/eventstore/replica/transfer/chunks.js'
import { KeySpaceScan } from '../../src/eventstore/replica/transfer/key-space-scan.js'
import {
  decodeInventory,
  encodeInventory,
  type KeyRangeDigest
} from '../../src/eventstore/replica/transfer/manifest.js'
import { StateStaging } from '../../src/eventstore/replica/transfer/state-staging.js'
import { type KeyValueStore, MemoryKeyValueStore } from '../../src/storage/index.js'
import { SeededRandom } from '../../src/storage/testing.js'
import { SCHEMA } from './transfer-fixture.js'

const SEEDS = process.env.CI_FULL === '1' ? 300 : 25
const FROM = 3
const TO = 0x8000_0003
/** Adjacent key spaces, which a transfer must not change. */
const NEIGHBOURS = [2, 4, 0x8000_0002, 0x8000_0004]

t.test(
  "a complete transfer yields exactly the peer's keys, after any number of interrupted ones",
  async t => {
    let reused = 0
    for (let seed = 1; seed <= SEEDS; seed++) {
      const random = new SeededRandom(seed)
      const [source, target] = [await openStore(), await openStore()]
      for (const space of NEIGHBOURS) await change(target, space, random, 3)
      const neighbours = await Promise.all(NEIGHBOURS.map(space => dump(target, space)))
      const staging = createStaging(target)
      await change(target, TO, random, 20)
      await change(source, FROM, random, 200)
      for (let attempt = random.below(5); attempt >= 0; attempt--) {
        const breakAt = attempt === 0 ? Number.POSITIVE_INFINITY : random.below(12)
        reused += await transfer(new KeySpaceScan(source, SCHEMA.keyKinds, FROM), staging, breakAt)
        if (attempt > 0 && random.chance(0.7)) await change(source, FROM, random, 1 + random.below(30))
      }
      if (!staging.complete) t.fail(`seed ${seed}: incomplete`)
      const [want, got] = [await dump(source, FROM), await dump(target, TO)]
      if (want !== got) return t.fail(`seed ${seed}: the keys differ from the peer's`)
      const after = await Promise.all(NEIGHBOURS.map(space => dump(target, space)))
      if (after.join() !== neighbours.join())
        return t.fail(`seed ${seed}: an adjacent key space was modified`)
    }
    t.ok(reused > SEEDS, `${reused} ranges were not resent`)
  }
)

/** Returns the number of ranges that the receiver could reuse. */
async function transfer(walk: KeySpaceScan, staging: StateStaging, breakAt: number): Promise<number> {
  let chunks = 0
  let reused = 0
  const have = decodeInventory(encodeInventory({ segments: [], ranges: await staging.begin() }))
  for await (const chunk of walk.chunks(have.ranges)) {
    if (chunks++ === breakAt) break
    const bytes = encodeChunk(chunk)
    if (bytes.length > CHUNK_BYTES_MAX) throw new Error(`oversized chunk of ${bytes.length} bytes`)
    const decoded = decodeChunk(bytes)
    if (decoded.kind !== 'range') throw new Error('expected a range')
    if (decoded.isUnchanged) reused++
    await staging.write(decoded)
  }
  await walk.close()
  return reused
}

async function change(
  store: KeyValueStore,
  space: number,
  random: SeededRandom,
  count: number
): Promise<void> {
  const batch = store.batch()
  for (let i = 0; i < count; i++) {
    const kind = SCHEMA.keyKinds[random.below(SCHEMA.keyKinds.length)]!
    const suffix = Buffer.from(`${random.below(100)}`.repeat(1 + random.below(3)))
    const key = Buffer.concat([bucketForContext(kind, space), suffix])
    if (random.chance(0.2)) batch.delete(key)
    else
      batch.put(key, Buffer.alloc(random.chance(0.01) ? 2_500_000 : random.below(40_000), random.below(256)))
  }
  await batch.write({ sync: false })
}

async function dump(store: KeyValueStore, space: number): Promise<string> {
  const items: string[] = []
  for (const kind of SCHEMA.keyKinds) {
    const gte = bucketForContext(kind, space)
    for await (const [key, value] of store.iterate({ gte, lt: prefixEnd(gte) }))
      items.push(`${toRelativeKey(key).toString('hex')}=${value.length}:${value[0]}`)
  }
  return items.join('\n')
}

async function openStore(): Promise<MemoryKeyValueStore> {
  const store = new MemoryKeyValueStore()
  await store.open()
  return store
}

t.test('a walk sees a snapshot of the keys from when it started, and nothing after it is closed', async t => {
  const store = await openStore()
  const random = new SeededRandom(1)
  await change(store, FROM, random, 100)
  const before = await dump(store, FROM)
  const walk = new KeySpaceScan(store, SCHEMA.keyKinds, FROM)
  await change(store, FROM, random, 100)
  const target = await openStore()
  const staging = createStaging(target)
  await transfer(walk, staging, Number.POSITIVE_INFINITY)
  t.equal(await dump(target, TO), before)
  await t.rejects(async () => {
    for await (const _ of walk.chunks([])) t.fail('received a chunk from a closed walk')
  })
})

t.test('an iterator is closed only after its read has finished', async t => {
  const store = await openStore()
  await change(store, FROM, new SeededRandom(1), 100)
  const open = new Set<object>()
  const iterate = store.iterate.bind(store)
  store.iterate = range => {
    const inner = iterate(range)[Symbol.asyncIterator]()
    let reading = false
    open.add(inner)
    const outer: AsyncIterableIterator<readonly [Buffer, Buffer]> = {
      [Symbol.asyncIterator]: () => outer,
      next: async () => {
        reading = true
        await new Promise(resolve => setImmediate(resolve))
        const result = await inner.next()
        reading = false
        return result
      },
      return: async () => {
        if (reading) throw new Error('closed during a read')
        open.delete(inner)
        return { done: true, value: undefined }
      }
    }
    return outer
  }
  const walk = new KeySpaceScan(store, SCHEMA.keyKinds, FROM)
  t.equal(open.size, SCHEMA.keyKinds.length)
  const walking = walk.chunks([]).next()
  await new Promise(resolve => setImmediate(resolve))
  await walk.close()
  t.equal(open.size, 0)
  await t.rejects(walking)
})

t.test('the number and size of the ranges in a response are bounded', async t => {
  const ranges: KeyRangeDigest[] = Array.from({ length: 10_000 }, (_, i) => ({
    start: toAbsoluteKey(Buffer.from([SCHEMA.keyKinds[0]!, 1]), i),
    end: toAbsoluteKey(Buffer.from([SCHEMA.keyKinds[0]!, 2]), i),
    digest: 'digest'
  }))
  t.equal(decodeInventory(encodeInventory({ segments: [1], ranges })).ranges.length, 8192)
  const long = ranges.map(range => ({ ...range, end: Buffer.alloc(60_000) }))
  t.ok(encodeInventory({ segments: [1], ranges: long }).length < 4 * 1024 * 1024)
})

t.test('the receiver remembers each range without keeping its items in memory', async t => {
  const [source, target] = [await openStore(), await openStore()]
  await change(source, FROM, new SeededRandom(1), 200)
  const staging = createStaging(target)
  await transfer(new KeySpaceScan(source, SCHEMA.keyKinds, FROM), staging, Number.POSITIVE_INFINITY)
  const ranges = await staging.begin()
  const retained = new Set(ranges.flatMap(({ start, end }) => [start.buffer, end.buffer]))
  t.ok(ranges.length > 2)
  t.same(
    [...retained].map(({ byteLength }) => byteLength).filter(bytes => bytes > 128 * 1024),
    []
  )
})

function createStaging(store: MemoryKeyValueStore): StateStaging {
  return new StateStaging(store, SCHEMA.keyKinds, TO, keySpace =>
    purgeKeySpaces(store, SCHEMA.keyKinds, [keySpace])
  )
}
