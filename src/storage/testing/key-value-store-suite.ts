import { systemClock, yieldToEventLoop } from '../../kernel/index.js'
import { KEY_BYTES_MAX, type KeyRange, type KeyValueBatch, type KeyValueStore } from '../key-value-store.js'

/** The subset of tap that the suites need. Any test runner with these methods can run them. */
export interface SuiteTest {
  test(name: string, body: (t: SuiteTest) => Promise<void>): unknown
  equal(actual: unknown, expected: unknown, message?: string): unknown
  same(actual: unknown, expected: unknown, message?: string): unknown
  rejects(promise: Promise<unknown>, expected?: unknown, message?: string): Promise<unknown>
}

/** An unopened store, with its optional capabilities. */
export interface StoreUnderTest {
  readonly store: KeyValueStore
  /** Returns another store over the same data. Omit it for engines that are not persistent. */
  reopen?(): KeyValueStore
  /** Whether opening a second store over the same data fails while this one is open. */
  readonly isExclusive?: boolean
  /** Whether the store rejects the reuse of a batch, fails open iterators on close, and returns copies rather than its own buffers. */
  readonly refusesMisuse?: boolean
  remove(): Promise<void>
}

/** Defines a test that runs against a newly opened store. */
type DefineTest = (
  name: string,
  body: (t: SuiteTest, store: KeyValueStore, underTest: StoreUnderTest) => Promise<void>
) => void

const LETTERS = ['a', 'b', 'ba', 'c', 'd']
const ALL = { gte: key('a'), lt: key('z') }
const NOT_OPEN = { message: /not open/ }

/** Runs the conformance suite for `KeyValueStore`. A new engine must pass it before it is trusted with data. */
export function testKeyValueStore(t: SuiteTest, create: () => Promise<StoreUnderTest>): void {
  const test: DefineTest = (name, body) =>
    t.test(name, async t => {
      const underTest = await create()
      await underTest.store.open()
      try {
        await body(t, underTest.store, underTest)
      } finally {
        await underTest.store.close()
        await underTest.remove()
      }
    })
  testValues(test)
  testBatches(test)
  testIterators(test)
  testLifecycle(test)
}

function testValues(test: DefineTest): void {
  test('get returns the stored value, undefined for a missing key, and an empty buffer for an empty value', async (t, store) => {
    await put(store, 'a', 'one')
    await put(store, 'empty', '')
    t.equal(await read(store, 'a'), 'one')
    t.equal(await read(store, 'b'), undefined)
    t.equal((await store.get(key('empty')))?.length, 0)
  })

  test('a 1 MiB binary value is returned intact', async (t, store) => {
    const large = Buffer.alloc(1024 * 1024, Buffer.from([0, 255, 1, 254, 127, 128]))
    const batch = store.batch()
    batch.put(key('large'), large)
    await batch.write({ sync: true })
    t.equal((await store.get(key('large')))?.equals(large), true)
  })

  test('keys of the maximum length can be read, used as range bounds, and deleted', async (t, store) => {
    const [a, b] = ['a'.padStart(KEY_BYTES_MAX, 'k'), 'b'.padStart(KEY_BYTES_MAX, 'k')]
    await put(store, a, 'one')
    await put(store, b, 'two')
    await store.compact(prefixRange('k'))
    t.same((await store.getMany([key(b), key('k'), key(a)])).map(String), ['two', 'undefined', 'one'])
    for (const reverse of [false, true])
      t.equal((await readKeys(store, { gte: key(a), lt: key(b), reverse })).join() === a, true)
    const batch = store.batch()
    batch.delete(key(a))
    await batch.write({ sync: false })
    t.same([await read(store, a), await read(store, b)], [undefined, 'two'])
  })

  test('getMany returns values in request order, including misses, for both empty and large key lists', async (t, store) => {
    const names = Array.from({ length: 3000 }, (_, i) => `many${i}`)
    await putMany(store, names)
    const some = await store.getMany([key('many3'), key('nothing'), key('many1'), key('many3')])
    t.same(
      some.map(value => value?.toString()),
      ['value of many3', undefined, 'value of many1', 'value of many3']
    )
    t.same(await store.getMany([]), [])
    const all = await store.getMany(names.map(key))
    t.equal(
      all.every((value, i) => value?.toString() === `value of many${i}`),
      true
    )
  })

  test('buffers are copied, so modifying one afterwards does not affect the store', async (t, store, {
    refusesMisuse
  }) => {
    const [name, value] = [key('copied'), key('before')]
    const batch = store.batch()
    batch.put(name, value)
    value.fill(0)
    name.fill(0)
    await batch.write({ sync: false })
    t.equal(await read(store, 'copied'), 'before')
    if (refusesMisuse !== true) return
    const got = await store.get(key('copied'))
    got?.fill(0)
    t.equal(await read(store, 'copied'), 'before')
  })

  test('a range with data is estimated to be larger than an empty one, and compaction preserves the data', async (t, store) => {
    const noise = Buffer.alloc(4096)
    for (let i = 0; i < noise.length; i++) noise[i] = Math.imul(i + 1, 2654435761) >>> 24
    const batch = store.batch()
    for (let i = 0; i < 512; i++) batch.put(key(`size${i}`), noise)
    await batch.write({ sync: true })
    await store.compact(prefixRange('size'))
    const [full, empty] = [
      await store.approximateSize(prefixRange('size')),
      await store.approximateSize(prefixRange('x'))
    ]
    t.equal(full > empty, true, `${full} and ${empty} bytes`)
    t.equal((await readKeys(store, prefixRange('size'))).length, 512)
  })
}

function testBatches(test: DefineTest): void {
  test('a batch is invisible until it is written, and fully visible afterwards', async (t, store) => {
    await putMany(store, ['old'])
    const batch = store.batch()
    batch.put(key('new'), key('1'))
    batch.delete(key('old'))
    t.equal(batch.length, 2)
    t.same([await read(store, 'new'), await read(store, 'old')], [undefined, 'value of old'])
    await batch.write({ sync: true })
    t.same([await read(store, 'new'), await read(store, 'old')], ['1', undefined])
  })

  test('a reader never sees a partially applied batch', async (t, store) => {
    for (let round = 0; round < 20; round++) {
      const batch = store.batch()
      for (let i = 0; i < 50; i++) batch.put(key(`half${i}`), key(`${round}`))
      const writing = batch.write({ sync: false })
      const seen = new Set<string>()
      for await (const [, value] of store.iterate(prefixRange('half'))) seen.add(value.toString())
      await writing
      t.equal(seen.size <= 1, true)
    }
  })

  test('the last change to a key within a batch wins', async (t, store) => {
    const batch = store.batch()
    batch.put(key('twice'), key('1'))
    batch.put(key('twice'), key('2'))
    batch.put(key('gone'), key('1'))
    batch.delete(key('gone'))
    batch.delete(key('back'))
    batch.put(key('back'), key('3'))
    await batch.write({ sync: false })
    t.same(
      [await read(store, 'twice'), await read(store, 'gone'), await read(store, 'back')],
      ['2', undefined, '3']
    )
  })

  test('a discarded batch changes nothing and cannot be written', async (t, store, { refusesMisuse }) => {
    const batch = store.batch()
    batch.put(key('discarded'), key('1'))
    batch.discard()
    batch.discard()
    if (refusesMisuse === true) await t.rejects(asPromise(() => batch.write({ sync: true })))
    t.equal(await read(store, 'discarded'), undefined)
  })

  test('a batch can be written only once, and discarding it afterwards is harmless', async (t, store, {
    refusesMisuse
  }) => {
    const batch = store.batch()
    batch.put(key('once'), key('1'))
    await batch.write({ sync: true })
    batch.discard()
    if (refusesMisuse === true) {
      await t.rejects(asPromise(() => batch.put(key('once'), key('2'))))
      await t.rejects(asPromise(() => batch.write({ sync: true })))
    }
    t.equal(await read(store, 'once'), '1')
  })

  test('an empty batch can be written', async (_t, store) => store.batch().write({ sync: true }))

  test('a batch of 100,000 keys can be built incrementally and is written atomically', async (t, store) => {
    const batch = store.batch()
    for (let i = 0; i < 100_000; i++) {
      batch.put(key(`bulk${i}`), key(`${i}`))
      if (i % 1000 === 0) await yieldToEventLoop(systemClock)
    }
    t.equal(batch.length, 100_000)
    t.same(await readKeys(store, { ...prefixRange('bulk'), limit: 1 }), [])
    await batch.write({ sync: true })
    let count = 0
    for await (const [, value] of store.iterate(prefixRange('bulk'))) if (value.length > 0) count++
    t.equal(count, 100_000)
  })
}

function testIterators(test: DefineTest): void {
  test('a range includes its lower bound and excludes its upper bound; reverse and limit work separately and together', async (t, store) => {
    await putMany(store, LETTERS)
    t.same(await readKeys(store, { gte: key('b'), lt: key('d') }), ['b', 'ba', 'c'])
    t.same(await readKeys(store, { gte: key('aa'), lt: key('bb') }), ['b', 'ba'])
    t.same(await readKeys(store, { gte: Buffer.alloc(0), lt: key('b') }), ['a'])
    t.same(await readKeys(store, { ...ALL, reverse: true }), [...LETTERS].reverse())
    t.same(await readKeys(store, { ...ALL, limit: 2 }), ['a', 'b'])
    t.same(await readKeys(store, { ...ALL, limit: 2, reverse: true }), ['d', 'c'])
    t.same(await readKeys(store, { gte: key('b'), lt: key('d'), reverse: true }), ['c', 'ba', 'b'])
    t.same(await readKeys(store, { ...ALL, limit: 100 }), LETTERS)
  })

  test('entries of any size stay intact while the iterator moves on', async (t, store) => {
    const sizes = [1, 92, 93, 97, 4096, 4097, 65_532, 65_533, 100_000]
    const entries = sizes.flatMap((keyBytes, i) =>
      sizes.map(
        (valueBytes, j) =>
          [Buffer.alloc(keyBytes, 1 + 10 * i + j), Buffer.alloc(valueBytes, String([i, j]))] as const
      )
    )
    await write(store, batch => {
      for (const [name, value] of entries) batch.put(name, value)
    })
    const seen: Buffer[] = []
    for await (const entry of store.iterate({ ...ALL, gte: Buffer.of(1) })) seen.push(...entry)
    t.equal(
      entries.flat().findIndex((bytes, i) => !seen[i]?.equals(bytes)),
      -1
    )
  })

  test('an empty range, an inverted range and a limit of zero yield nothing', async (t, store) => {
    await putMany(store, LETTERS)
    t.same(await readKeys(store, { gte: key('b'), lt: key('b') }), [])
    t.same(await readKeys(store, { gte: key('d'), lt: key('a') }), [])
    t.same(await readKeys(store, { gte: key('a'), lt: Buffer.alloc(0) }), [])
    t.same(await readKeys(store, { ...ALL, limit: 0 }), [])
    t.same(await readKeys(store, { gte: key('x'), lt: key('y'), reverse: true }), [])
  })

  test('keys are ordered by unsigned bytes, and a key sorts before longer keys that start with it', async (t, store) => {
    const names = [[0], [0, 0], [0, 255], [1], [127], [127, 128], [128], [128, 0], [255], [255, 255]]
    const keys = names.map(bytes => Buffer.from([0x40, ...bytes]))
    await write(store, batch => {
      for (const name of [...keys].reverse()) batch.put(name, name)
    })
    const seen: string[] = []
    for await (const [name, value] of store.iterate({
      gte: Buffer.from([0x40]),
      lt: Buffer.from([0x41])
    })) {
      seen.push(name.equals(value) ? name.toString('hex') : 'a wrong value')
    }
    t.same(
      seen,
      keys.map(name => name.toString('hex'))
    )
  })

  test('an iterator sees a snapshot from the time of the call, regardless of later writes', async (t, store) => {
    await putMany(store, ['v1', 'v2', 'v3'])
    const view = store.iterate(prefixRange('v'))
    await write(store, batch => {
      batch.put(key('v0'), key('new'))
      batch.delete(key('v2'))
      batch.put(key('v3'), key('new'))
    })
    const seen: string[] = []
    for await (const [name, value] of view) {
      seen.push(`${name}=${value}`)
      await put(store, `v9${seen.length}`, 'later')
    }
    t.same(seen, ['v1=value of v1', 'v2=value of v2', 'v3=value of v3'])
    t.same(await readKeys(store, prefixRange('v')), ['v0', 'v1', 'v3', 'v91', 'v92', 'v93'])
  })

  test('breaking or throwing out of a loop does not leak iterators', async (t, store) => {
    await putMany(
      store,
      Array.from({ length: 2000 }, (_, i) => `e${i}`)
    )
    for (let round = 0; round < 1500; round++) {
      for await (const [name] of store.iterate(prefixRange('e'))) if (name.length > 0) break
    }
    const failing = async (): Promise<void> => {
      for await (const [name] of store.iterate(prefixRange('e'))) throw new Error(`${name}`)
    }
    await t.rejects(failing(), { message: 'e0' })
  })

  test('several iterators can run concurrently', async (t, store) => {
    await putMany(
      store,
      Array.from({ length: 2000 }, (_, i) => `s${i}`)
    )
    const walks = Array.from({ length: 20 }, () => readKeys(store, prefixRange('s')))
    for (const names of await Promise.all(walks)) t.equal(names.length, 2000)
  })
}

function testLifecycle(test: DefineTest): void {
  test('closing twice is harmless, and a reopened store still has its data', async (t, store) => {
    await put(store, 'a', '1')
    await Promise.all([store.close(), store.close()])
    await store.close()
    await store.open()
    t.equal(await read(store, 'a'), '1')
  })

  test('a closed store rejects every call with a clear error', async (t, store) => {
    const batch = store.batch()
    batch.put(key('late'), key('1'))
    await store.close()
    const calls: readonly (() => unknown)[] = [
      () => store.get(key('a')),
      () => store.getMany([key('a')]),
      () => store.batch(),
      () => readKeys(store, ALL),
      () => store.approximateSize(ALL),
      () => store.compact(ALL),
      () => batch.write({ sync: true })
    ]
    for (const call of calls) await t.rejects(asPromise(call), NOT_OPEN)
    batch.discard()
  })

  test('closing the store fails an open iterator with a clear error', async (t, store, { refusesMisuse }) => {
    if (refusesMisuse !== true) return
    await putMany(
      store,
      Array.from({ length: 5000 }, (_, i) => `k${i}`)
    )
    let seen = 0
    const walk = async (): Promise<void> => {
      for await (const _entry of store.iterate(ALL)) if (++seen === 10) await store.close()
    }
    await t.rejects(walk(), NOT_OPEN)
    t.equal(seen, 10)
  })

  test('closing waits for in-flight calls', async (t, store) => {
    await putMany(store, ['a', 'b'])
    const batch = store.batch()
    batch.put(key('c'), key('1'))
    const calls: readonly Promise<unknown>[] = [
      store.get(key('a')),
      store.getMany([key('b')]),
      batch.write({ sync: true })
    ]
    const outcomes = Promise.allSettled(calls)
    await store.close()
    t.same(
      (await outcomes).map(({ status }) => status),
      ['fulfilled', 'fulfilled', 'fulfilled']
    )
  })

  test('written data is visible to a second store opened on the same data', async (t, store, { reopen }) => {
    if (reopen === undefined) return
    await putMany(store, ['a', 'b'])
    await store.close()
    const again = reopen()
    await again.open()
    t.same(await readKeys(again, ALL), ['a', 'b'])
    await again.close()
  })

  test('opening a second store over the same data fails with a clear error while the first is open', async (t, store, {
    reopen,
    isExclusive
  }) => {
    if (reopen === undefined || isExclusive !== true) return
    const second = reopen()
    await t.rejects(second.open(), { message: /in use by another process/ })
    await second.close()
    await put(store, 'a', '1')
    t.equal(await read(store, 'a'), '1')
  })
}

/** Runs the operation, converting a synchronous throw into a rejection. */
async function asPromise(operation: () => unknown): Promise<unknown> {
  return operation()
}

function key(text: string): Buffer {
  return Buffer.from(text, 'latin1')
}

/** Returns the range of keys that start with the ASCII string `prefix`. */
function prefixRange(prefix: string): KeyRange {
  return { gte: key(prefix), lt: key(`${prefix}\xff`) }
}

async function put(store: KeyValueStore, name: string, value: string): Promise<void> {
  await write(store, batch => batch.put(key(name), key(value)))
}

/** Stores the value `value of <name>` under each name. */
async function putMany(store: KeyValueStore, names: readonly string[]): Promise<void> {
  await write(store, batch => {
    for (const name of names) batch.put(key(name), key(`value of ${name}`))
  })
}

async function write(store: KeyValueStore, fill: (batch: KeyValueBatch) => void): Promise<void> {
  const batch = store.batch()
  fill(batch)
  await batch.write({ sync: false })
}

async function read(store: KeyValueStore, name: string): Promise<string | undefined> {
  return (await store.get(key(name)))?.toString('latin1')
}

async function readKeys(store: KeyValueStore, range: KeyRange): Promise<string[]> {
  const keys: string[] = []
  for await (const [name] of store.iterate(range)) keys.push(name.toString('latin1'))
  return keys
}
