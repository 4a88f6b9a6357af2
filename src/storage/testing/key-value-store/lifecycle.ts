import {
  asPromise,
  type CreateStore,
  key,
  put,
  putMany,
  read,
  readKeys,
  type SuiteTest,
  testWithStore
} from './fixture.js'

const ALL = { gte: key('a'), lt: key('z') }
const NOT_OPEN = { message: /not open/ }

export function testLifecycle(t: SuiteTest, create: CreateStore): void {
  testWithStore(t, create, [
    'closing twice is harmless, and a reopened store still has its data',
    async (t, store) => {
      await put(store, 'a', '1')
      await Promise.all([store.close(), store.close()])
      await store.close()
      await store.open()
      t.equal(await read(store, 'a'), '1')
    }
  ])

  testWithStore(t, create, [
    'a closed store rejects every call with a clear error',
    async (t, store) => {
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
    }
  ])

  testWithStore(t, create, [
    'closing the store fails an open iterator with a clear error',
    async (t, store, { refusesMisuse }) => {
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
    }
  ])

  testWithStore(t, create, [
    'closing waits for in-flight calls',
    async (t, store) => {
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
    }
  ])

  testWithStore(t, create, [
    'written data is visible to another store over the same data',
    async (t, store, { reopen }) => {
      if (reopen === undefined) return
      await putMany(store, ['a', 'b'])
      await store.close()
      const again = reopen()
      await again.open()
      t.same(await readKeys(again, ALL), ['a', 'b'])
      await again.close()
    }
  ])

  testWithStore(t, create, [
    'opening a second store over the same data fails with a clear error while the first is open',
    async (t, store, { reopen, isExclusive }) => {
      if (reopen === undefined || isExclusive !== true) return
      const second = reopen()
      await t.rejects(second.open(), { message: /in use by another process/ })
      await second.close()
      await put(store, 'a', '1')
      t.equal(await read(store, 'a'), '1')
    }
  ])
}
