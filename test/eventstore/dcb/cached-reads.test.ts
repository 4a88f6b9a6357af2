import t, { type Test } from 'tap'
import { aggregateFeature } from '../../../src/eventstore/index.js'
import type { FaultyFileSystem } from '../../../src/storage/testing.js'
import { countOperations } from '../../storage/segments/stores.js'
import { event } from '../store-fixture.js'
import { Member } from '../transfer-fixture.js'
import { append, dcbDisk, source, untilIndexIdle } from './dcb-fixture.js'

const SIZES = { extentBytes: 8192, segmentBytesMax: 16_384, tailBytesMax: 0 }

async function open(t: Test, dcb = true) {
  const options = { ...dcbDisk(undefined, SIZES), dcb }
  const member = await Member.open(options)
  t.teardown(() => member.close())
  const { store } = member
  /** Returns the result of a read, and the number of jobs that it took. Fails if it reads a file without a job. */
  async function jobsOf<T>(read: () => Promise<T>): Promise<[T, number]> {
    await member.checkpoint()
    await untilIndexIdle(store)
    const before = store.options.readScheduler.stats.inProcess
    const reads = countOperations(options.fs as FaultyFileSystem, 'read')
    const result = await read()
    const jobs = store.options.readScheduler.stats.inProcess - before
    t.equal(reads.count > 0, jobs > 0)
    return [result, jobs]
  }
  return { member, store, jobsOf }
}

t.test('the first source of an entity takes one job, and the next takes none', async t => {
  const { member, store, jobsOf } = await open(t)
  for (let round = 0; round < 30; round++) {
    const key = round < 10 ? 'order' : 'other'
    await append(
      store,
      Array.from({ length: 100 }, (_, i) => ({
        id: `${round}`,
        name: `N${round % 2}`,
        tags: [`${key}=${i}`]
      }))
    )
  }
  const read = (order: number, from = 0, names: string[] = []) =>
    jobsOf(async () =>
      (await source(store, { from, criteria: [{ tags: [`order=${order}`], names }] })).join('')
    )
  // Opens the segments.
  await read(0)
  t.same(await read(1), ['0123456789', 1])
  t.same(await read(1), ['0123456789', 0])
  t.same(await read(1, 500), ['56789', 0])
  t.same(await read(1, 0, ['N1']), ['13579', 1])
  t.same(await read(2, 500), ['56789', 1])
  t.same(await read(2), ['0123456789', 1])
  await append(store, [{ id: '+', name: 'N0', tags: ['order=1'] }])
  t.same(await read(1), ['0123456789+', 0])
  await member.close()
  t.equal(store.options.cache.shared.stats.bytes, 0)
})

for (const dcb of [false, true])
  t.test(`appends and reads cache the events of an aggregate (dcb: ${dcb})`, async t => {
    const { store, jobsOf } = await open(t, dcb)
    const aggregates = store.feature(aggregateFeature)
    const create = async (id: string) => {
      await aggregates.append([event(id, 0), event(id, 1)])
      for (let i = 0; i < 3; i++)
        await aggregates.append(Array.from({ length: 300 }, (_, sequence) => event(`${id}-${i}`, sequence)))
    }
    const read = (aggregateId: string) =>
      jobsOf(async () => {
        const request = { aggregateId, initialSequence: 0, maxSequence: 0, allowSnapshots: false }
        let count = 0
        for await (const events of aggregates.events(request)) count += events.length
        return count
      })
    await create('old')
    t.ok((await read('old'))[1] > 0, 'appends are cached only once the replica serves entities')
    t.same(await read('old'), [2, 0])
    if (dcb) return
    await create('new')
    t.same(await read('new'), [2, 0])
    t.ok((await read('new-0'))[1] > 0, 'a large transaction is not cached')
  })
