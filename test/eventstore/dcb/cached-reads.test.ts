import { setImmediate } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { aggregateFeature, type ContextStore, dcbFeature } from '../../../src/eventstore/index.js'
import type { FaultyFileSystem } from '../../../src/storage/testing.js'
import { countOperations } from '../../storage/segments/stores.js'
import { sourceRequest } from '../../support/dcb-messages.js'
import { streamEvents } from '../batches.js'
import { event } from '../store-fixture.js'
import { Member } from '../transfer-fixture.js'
import { append, dcbDisk, source, untilIndexIdle } from './dcb-fixture.js'

const SIZES = { extentBytes: 8192, segmentBytesMax: 16_384, tailBytesMax: 0 }

const ORDER = { from: 0, criteria: [{ tags: ['order=1'] }] }

async function countEvents(store: ContextStore, aggregateId: string): Promise<number> {
  const request = { aggregateId, initialSequence: 0, maxSequence: 0 }
  let count = 0
  for await (const events of store.feature(aggregateFeature).events(request)) count += events.length
  return count
}

/** Appends an event that matches `ORDER`, and enough others to move it into a table. */
async function appendToOrder(store: ContextStore, id: string): Promise<void> {
  const others = Array.from({ length: 499 }, (_, i) => ({ id: '', name: 'N', tags: [`other=${i}`] }))
  await append(store, [{ id, name: 'N', tags: ['order=1'] }, ...others])
  await append(store, others)
}

/** Appends an aggregate, and enough other events to move it out of the tail. */
async function appendAggregate(store: ContextStore, id: string, length: number, text = ''): Promise<void> {
  const aggregates = store.feature(aggregateFeature)
  await aggregates.append(Array.from({ length }, (_, sequence) => event(id, sequence, 1000, text)))
  for (let i = 0; i < 3; i++)
    await aggregates.append(Array.from({ length: 300 }, (_, sequence) => event(`${id}-${i}`, sequence)))
}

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
    const create = (id: string) => appendAggregate(store, id, 2)
    const read = (id: string) => jobsOf(() => countEvents(store, id))
    await create('old')
    t.ok((await read('old'))[1] > 0, 'appends are cached only once the replica serves entities')
    t.same(await read('old'), [2, 0])
    if (dcb) return
    await create('new')
    t.same(await read('new'), [2, 0])
    t.ok((await read('new-0'))[1] > 0, 'a large transaction is not cached')
  })

t.test('a source from a later position extends the cached matches, unless it leaves a gap', async t => {
  const { store, jobsOf } = await open(t)
  const read = (from: number) => jobsOf(async () => (await source(store, { ...ORDER, from })).join(''))
  await appendToOrder(store, 'a')
  await read(0)
  await appendToOrder(store, 'b')
  t.equal((await read(1))[0], 'b')
  t.same(await read(0), ['ab', 0])
  for (const id of 'cd') await appendToOrder(store, id)
  t.equal((await read(2500))[0], 'd')
  t.equal((await read(0))[0], 'abcd')
})

for (const dcb of [false, true])
  t.test(`no batch of a long aggregate is cached (dcb: ${dcb})`, async t => {
    const { store, jobsOf } = await open(t, dcb)
    await appendAggregate(store, 'long', 1100, 'x'.repeat(dcb ? 0 : 2000))
    const added = t.capture(store.options.cache, 'addEvent', store.options.cache.addEvent)
    t.equal((await jobsOf(() => countEvents(store, 'long')))[0], 1100)
    // In a DCB context, the first event is read on its own, for the aggregate's type.
    t.equal(added.calls.length, dcb ? 1 : 0)
  })

t.test('a search for the highest sequence number reads only the event that has the type', async t => {
  const { store, jobsOf } = await open(t)
  await appendAggregate(store, 'a', 20)
  const added = t.capture(store.options.cache, 'addEvent', store.options.cache.addEvent)
  t.equal((await jobsOf(() => store.feature(aggregateFeature).highestSequence('a')))[0], 19)
  t.equal(added.calls.length, 1)
})

t.test('a stream caches neither its matches nor its events', async t => {
  const { store, jobsOf } = await open(t)
  await appendToOrder(store, 'a')
  const { reads } = store.feature(dcbFeature)
  const stream = streamEvents(reads, reads.decodeSelection(sourceRequest(ORDER)), new AbortController())
  await jobsOf(() => stream.next())
  await stream.return(undefined)
  t.same(await jobsOf(() => source(store, ORDER)), [['a'], 1])
})

for (const dcb of [false, true])
  t.test(`a read that an invalidation overtakes caches no events or matches (dcb: ${dcb})`, async t => {
    const { member, store, jobsOf } = await open(t, dcb)
    const { cache } = store.options
    await appendAggregate(store, 'a', 2)
    const added = t.capture(cache, 'addEvent', cache.addEvent)
    const set = t.capture(cache, 'set', cache.set)
    await jobsOf(async () => {})
    const disk = member.options.fs as FaultyFileSystem
    disk.injectFault(() => void cache.invalidate())
    t.equal(await countEvents(store, 'a'), 2)
    t.same([added.calls.length, set.calls.filter(({ args }) => 'matches' in args[1]).length], [0, 0])
  })

t.test('many hits on a long entity do not all run in one event loop tick', async t => {
  const { store, jobsOf } = await open(t, false)
  await appendAggregate(store, 'a', 500)
  await jobsOf(() => countEvents(store, 'a'))
  let finished = 0
  const reads = Array.from({ length: 100 }, () => countEvents(store, 'a').then(() => finished++))
  for (let tick = 0; tick < 3; tick++) await setImmediate()
  t.ok(finished <= 12, `${finished} reads`)
  await Promise.all(reads)
})
