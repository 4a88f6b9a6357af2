import { KEY_BYTES_MAX } from '../../key-value-store.js'
import {
  type CreateStore,
  key,
  prefixRange,
  put,
  putMany,
  read,
  readKeys,
  type SuiteTest,
  testWithStore
} from './fixture.js'

export function testValues(t: SuiteTest, create: CreateStore): void {
  testWithStore(t, create, [
    'get returns the stored value, undefined for a missing key, and an empty buffer for an empty value',
    async (t, store) => {
      await put(store, 'a', 'one')
      await put(store, 'empty', '')
      t.equal(await read(store, 'a'), 'one')
      t.equal(await read(store, 'b'), undefined)
      t.equal((await store.get(key('empty')))?.length, 0)
    }
  ])

  testWithStore(t, create, [
    'a 1 MiB binary value is returned intact',
    async (t, store) => {
      const large = Buffer.alloc(1024 * 1024, Buffer.from([0, 255, 1, 254, 127, 128]))
      const batch = store.batch()
      batch.put(key('large'), large)
      await batch.write({ sync: true })
      t.equal((await store.get(key('large')))?.equals(large), true)
    }
  ])

  testWithStore(t, create, [
    'keys of the maximum length can be read, used as range bounds, and deleted',
    async (t, store) => {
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
    }
  ])

  testWithStore(t, create, [
    'getMany returns values in the order of the keys, including misses, for zero keys and for thousands',
    async (t, store) => {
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
    }
  ])

  testWithStore(t, create, [
    'buffers are copied, so modifying one afterwards does not affect the store',
    async (t, store, { refusesMisuse }) => {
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
    }
  ])

  testWithStore(t, create, [
    'a range with data is estimated to be larger than an empty one, and compaction preserves the data',
    async (t, store) => {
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
    }
  ])
}
