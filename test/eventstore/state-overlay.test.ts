import * as fc from 'fast-check'
import t from 'tap'
import { StateOverlay } from '../../src/eventstore/core/state/state-overlay.js'
import { MemoryKeyValueStore } from '../../src/storage/index.js'

const bucket = Buffer.from('bucket')
const bytes = (text: string) => Buffer.from(text)

async function checkpoint(overlay: StateOverlay, store: MemoryKeyValueStore): Promise<void> {
  overlay.freeze()
  const batch = store.batch()
  for (const change of overlay.frozenChanges()) change(batch)
  await batch.write({ sync: true })
  overlay.dropFrozen()
}

t.test('a read prefers values in memory to those in the store', async t => {
  const store = new MemoryKeyValueStore()
  await store.open()
  const overlay = new StateOverlay(store)
  overlay.put(bucket, bytes('a'), bytes('1'))
  await checkpoint(overlay, store)
  t.same(await overlay.get(bucket, bytes('a')), bytes('1'))
  overlay.put(bucket, bytes('a'), bytes('2'))
  t.same(await overlay.get(bucket, bytes('a')), bytes('2'))
  overlay.delete(bucket, bytes('a'))
  t.equal(await overlay.get(bucket, bytes('a')), undefined)
})

t.test('the store changes only at a checkpoint, which writes all pending changes', async t => {
  const store = new MemoryKeyValueStore()
  await store.open()
  const overlay = new StateOverlay(store)
  overlay.put(bucket, bytes('a'), bytes('1'))
  t.equal(await store.get(bytes('bucketa')), undefined)
  t.ok(overlay.bytes > 0)
  await checkpoint(overlay, store)
  t.same(await store.get(bytes('bucketa')), bytes('1'))
  t.equal(overlay.bytes, 0)
  t.equal(overlay.bytes, 0)
})

t.test('changes made while a checkpoint is being written belong to the next one', async t => {
  const store = new MemoryKeyValueStore()
  await store.open()
  const overlay = new StateOverlay(store)
  overlay.put(bucket, bytes('a'), bytes('1'))
  overlay.freeze()
  const batch = store.batch()
  for (const change of overlay.frozenChanges()) change(batch)
  overlay.put(bucket, bytes('a'), bytes('2'))
  await batch.write({ sync: true })
  overlay.dropFrozen()
  t.same(await store.get(bytes('bucketa')), bytes('1'))
  t.same(await overlay.get(bucket, bytes('a')), bytes('2'))
})

t.test('a range read never abandons its iterator, which would keep a copy of the last value', async t => {
  const store = new MemoryKeyValueStore()
  await store.open()
  const overlay = new StateOverlay(store)
  for (const key of 'abcde') overlay.put(bucket, bytes(key), bytes(key))
  await checkpoint(overlay, store)
  overlay.delete(bucket, bytes('e'))
  const read: string[] = []
  const iterate = store.iterate.bind(store)
  store.iterate = async function* (range) {
    for await (const entry of iterate(range)) {
      read.push(`${entry[1]}`)
      yield entry
    }
    read.push('end')
  }
  t.match(await overlay.range(bucket, { reverse: true, limit: 1 }), [{ value: bytes('d') }])
  t.same(read, ['e', 'd', 'end'])
})

t.test('few reads run at once for a kind of key that has had a large value', async t => {
  const store = new MemoryKeyValueStore()
  await store.open()
  const overlay = new StateOverlay(store)
  overlay.put(bucket, bytes('a'), Buffer.alloc(1024 * 1024))
  await checkpoint(overlay, store)
  let started = 0
  const [get, iterate] = [store.get.bind(store), store.iterate.bind(store)]
  store.get = key => {
    started++
    return get(key)
  }
  store.iterate = range => {
    started++
    return iterate(range)
  }
  const startReads = (of: Buffer) => {
    started = 0
    return [1, 2, 3, 4].flatMap(() => [overlay.get(of, bytes('a')), overlay.range(of, { limit: 1 })])
  }
  const large = startReads(bucket)
  t.equal(started, 2)
  const small = startReads(bytes('other'))
  t.equal(started, 8, 'other kinds do not wait')
  t.equal((await Promise.all([...large, ...small])).length, 16)
})

t.test('reads match a plain map after any mix of changes, checkpoints and failed checkpoints', async t => {
  const step = fc.oneof(
    fc.record({
      kind: fc.constant('put' as const),
      key: fc.integer({ min: 0, max: 20 }),
      value: fc.string()
    }),
    fc.record({ kind: fc.constant('delete' as const), key: fc.integer({ min: 0, max: 20 }) }),
    fc.record({ kind: fc.constantFrom('checkpoint' as const, 'freeze' as const) })
  )
  const range = fc.record({
    gte: fc.integer({ min: 0, max: 20 }),
    lt: fc.integer({ min: 0, max: 21 }),
    reverse: fc.boolean(),
    limit: fc.integer({ min: 1, max: 25 })
  })
  await fc.assert(
    fc.asyncProperty(fc.array(step, { maxLength: 60 }), range, async (steps, { gte, lt, reverse, limit }) => {
      const store = new MemoryKeyValueStore()
      await store.open()
      const overlay = new StateOverlay(store)
      const model = new Map<number, string>()
      for (const each of steps) {
        if (each.kind === 'put') {
          overlay.put(bucket, Buffer.from([each.key]), bytes(each.value))
          model.set(each.key, each.value)
        } else if (each.kind === 'delete') {
          overlay.delete(bucket, Buffer.from([each.key]))
          model.delete(each.key)
        } else if (each.kind === 'freeze') overlay.freeze()
        else await checkpoint(overlay, store)
      }
      const items = await overlay.range(bucket, {
        gte: Buffer.from([gte]),
        lt: Buffer.from([lt]),
        reverse,
        limit
      })
      const expected = [...model]
        .filter(([key]) => key >= gte && key < lt)
        .sort(([a], [b]) => (reverse ? b - a : a - b))
      t.same(
        items.map(({ suffix, value }) => [suffix[0], value.toString()]),
        expected.slice(0, limit)
      )
    }),
    { numRuns: 200 }
  )
})
