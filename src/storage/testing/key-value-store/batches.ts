import { systemClock, yieldToEventLoop } from '../../../kernel/index.js'
import {
  asPromise,
  type CreateStore,
  key,
  prefixRange,
  putMany,
  read,
  readKeys,
  type SuiteTest,
  testWithStore
} from './fixture.js'

export function testBatches(t: SuiteTest, create: CreateStore): void {
  testWithStore(t, create, [
    'a batch is invisible until it is written, and fully visible afterwards',
    async (t, store) => {
      await putMany(store, ['old'])
      const batch = store.batch()
      batch.put(key('new'), key('1'))
      batch.delete(key('old'))
      t.equal(batch.length, 2)
      t.same([await read(store, 'new'), await read(store, 'old')], [undefined, 'value of old'])
      await batch.write({ sync: true })
      t.same([await read(store, 'new'), await read(store, 'old')], ['1', undefined])
    }
  ])

  testWithStore(t, create, [
    'a reader never sees a partially applied batch',
    async (t, store) => {
      for (let round = 0; round < 20; round++) {
        const batch = store.batch()
        for (let i = 0; i < 50; i++) batch.put(key(`half${i}`), key(`${round}`))
        const writing = batch.write({ sync: false })
        const seen = new Set<string>()
        for await (const [, value] of store.iterate(prefixRange('half'))) seen.add(value.toString())
        await writing
        t.equal(seen.size <= 1, true)
      }
    }
  ])

  testWithStore(t, create, [
    'the last change to a key within a batch wins',
    async (t, store) => {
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
    }
  ])

  testWithStore(t, create, [
    'a discarded batch changes nothing and cannot be written',
    async (t, store, { refusesMisuse }) => {
      const batch = store.batch()
      batch.put(key('discarded'), key('1'))
      batch.discard()
      batch.discard()
      if (refusesMisuse === true) await t.rejects(asPromise(() => batch.write({ sync: true })))
      t.equal(await read(store, 'discarded'), undefined)
    }
  ])

  testWithStore(t, create, [
    'a batch can be written only once, and discarding it afterwards is harmless',
    async (t, store, { refusesMisuse }) => {
      const batch = store.batch()
      batch.put(key('once'), key('1'))
      await batch.write({ sync: true })
      batch.discard()
      if (refusesMisuse === true) {
        await t.rejects(asPromise(() => batch.put(key('once'), key('2'))))
        await t.rejects(asPromise(() => batch.write({ sync: true })))
      }
      t.equal(await read(store, 'once'), '1')
    }
  ])

  testWithStore(t, create, [
    'an empty batch can be written',
    async (_t, store) => store.batch().write({ sync: true })
  ])

  testWithStore(t, create, [
    'a batch of 100,000 keys can be built incrementally and is written atomically',
    async (t, store) => {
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
    }
  ])
}
