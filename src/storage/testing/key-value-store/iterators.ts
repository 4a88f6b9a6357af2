import {
  type CreateStore,
  key,
  prefixRange,
  put,
  putMany,
  readKeys,
  type SuiteTest,
  testWithStore,
  write
} from './fixture.js'

const LETTERS = ['a', 'b', 'ba', 'c', 'd']
const ALL = { gte: key('a'), lt: key('z') }

export function testIterators(t: SuiteTest, create: CreateStore): void {
  testWithStore(t, create, [
    'a range includes its lower bound and excludes its upper bound; reverse and limit work separately and together',
    async (t, store) => {
      await putMany(store, LETTERS)
      t.same(await readKeys(store, { gte: key('b'), lt: key('d') }), ['b', 'ba', 'c'])
      t.same(await readKeys(store, { gte: key('aa'), lt: key('bb') }), ['b', 'ba'])
      t.same(await readKeys(store, { gte: Buffer.alloc(0), lt: key('b') }), ['a'])
      t.same(await readKeys(store, { ...ALL, reverse: true }), [...LETTERS].reverse())
      t.same(await readKeys(store, { ...ALL, limit: 2 }), ['a', 'b'])
      t.same(await readKeys(store, { ...ALL, limit: 2, reverse: true }), ['d', 'c'])
      t.same(await readKeys(store, { gte: key('b'), lt: key('d'), reverse: true }), ['c', 'ba', 'b'])
      t.same(await readKeys(store, { ...ALL, limit: 100 }), LETTERS)
    }
  ])

  testWithStore(t, create, [
    'an empty range, an inverted range and a limit of zero yield nothing',
    async (t, store) => {
      await putMany(store, LETTERS)
      t.same(await readKeys(store, { gte: key('b'), lt: key('b') }), [])
      t.same(await readKeys(store, { gte: key('d'), lt: key('a') }), [])
      t.same(await readKeys(store, { gte: key('a'), lt: Buffer.alloc(0) }), [])
      t.same(await readKeys(store, { ...ALL, limit: 0 }), [])
      t.same(await readKeys(store, { gte: key('x'), lt: key('y'), reverse: true }), [])
    }
  ])

  testWithStore(t, create, [
    'keys are ordered by unsigned bytes, with a prefix before its extensions',
    async (t, store) => {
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
    }
  ])

  testWithStore(t, create, [
    'an iterator sees a snapshot from the time of the call, regardless of later writes',
    async (t, store) => {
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
    }
  ])

  testWithStore(t, create, [
    'breaking or throwing out of a loop does not leak iterators',
    async (t, store) => {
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
    }
  ])

  testWithStore(t, create, [
    'several iterators can run concurrently',
    async (t, store) => {
      await putMany(
        store,
        Array.from({ length: 2000 }, (_, i) => `s${i}`)
      )
      const walks = Array.from({ length: 20 }, () => readKeys(store, prefixRange('s')))
      for (const names of await Promise.all(walks)) t.equal(names.length, 2000)
    }
  ])
}
