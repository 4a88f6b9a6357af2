import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { aggregateFeature, dcbFeature } from '../../src/eventstore/index.js'
import { NodeFileSystem } from '../../src/storage/index.js'
import { EventWithToken } from '../../src/wire/generated/event.js'
import { decodeMessage } from '../../src/wire/index.js'
import { testPool } from '../plugins/eventstore/read-workers/test-pool.js'
import { testDirectory } from '../support/test-directory.js'
import { until } from '../support/until.js'
import { sendEach } from './batches.js'
import { append, source } from './dcb/dcb-fixture.js'
import { event } from './store-fixture.js'
import { GroupHistory, Member } from './transfer-fixture.js'
import { disk } from './transfer-pair.js'

const EVENTS = 24_000
const numbers = (test: (n: number) => boolean) => Array.from({ length: EVENTS }, (_, n) => n).filter(test)
const withTags = (...tags: string[]) => ({ from: 0, criteria: [{ tags }] })

/** Opens a context on the real disk, with a real worker. */
async function open(t: Test, dcb: boolean) {
  const workers = testPool(t)
  await workers.warmUp()
  const directory = testDirectory(t)
  const event = { segmentBytesMax: 400_000, extentBytes: 300_000, tailBytesMax: 0 }
  const options = { fs: new NodeFileSystem(), directory, dcb, event, readWorkers: workers.pool }
  const member = await Member.open(disk(new GroupHistory(), options))
  t.teardown(() => member.close())
  return { ...workers, member, store: member.store, directory }
}

async function openTagged(t: Test) {
  const opened = await open(t, true)
  const { store } = opened
  for (let first = 0; first < EVENTS; first += 1000)
    await append(
      store,
      Array.from({ length: 1000 }, (_, i) => {
        const n = first + i
        return {
          id: `${n}`,
          name: 'A',
          tags: [`rare=${n % 997}`, `odd=${n % 2}`, `even=${n === 20_001 ? 1 : 1 - (n % 2)}`]
        }
      })
    )
  await until('the index is idle', async () => !store.feature(dcbFeature).indexStats.isBusy)
  return opened
}

t.test('workers search the tag index and read the matches, even while they are being killed', async t => {
  const { store, member, pool, threads, warmUp } = await openTagged(t)
  t.ok(store.feature(dcbFeature).indexStats.tables > 2)
  const queries = [
    [withTags('rare=5'), numbers(n => n % 997 === 5)],
    [withTags('rare=6', 'odd=1'), numbers(n => n % 997 === 6 && n % 2 === 1)],
    [withTags('odd=1'), numbers(n => n % 2 === 1)],
    // Two dense lists with one common event exceed the cost of a short job.
    [withTags('odd=1', 'even=1'), [20_001]],
    [withTags('none=1'), []],
    [{ from: 777, criteria: [] }, numbers(n => n >= 777)]
  ] as const
  const readAll = () => Promise.all(queries.map(async ([query]) => (await source(store, query)).join()))
  const expected = queries.map(([, ids]) => ids.join())
  t.same(await readAll(), expected)
  t.same([member.eventStore.readResources.readScheduler.stats.inProcess, pool.counts.failed], [0, 0])
  store.options.cache.invalidate()
  const { completed } = pool.counts
  threads[0]!.on('message', () => pool.counts.completed > completed + 5 && void threads[0]!.terminate())
  t.same(await readAll(), expected)
  await warmUp()
  t.match(pool.counts, { started: 2, died: 1 })
  t.equal(await append(store, [{ id: 'x', name: 'A', tags: [] }], withTags('odd=1', 'even=1')), 'conflict')
})

t.test('a table that a worker finds corrupt is rebuilt, and the result is complete', async t => {
  const { store, pool, directory } = await openTagged(t)
  const tags = join(directory, 'default', 'tags')
  const path = join(tags, readdirSync(tags)[0]!)
  writeFileSync(path, readFileSync(path).fill(1, 4096))
  t.same(await source(store, withTags('rare=5')), numbers(n => n % 997 === 5).map(String))
  t.equal(pool.counts.failed, 1)
})

t.test(
  'workers read aggregates across segments, and replay a stream with its permits and blacklist',
  async t => {
    const { store, member, pool } = await open(t, false)
    const aggregates = store.feature(aggregateFeature)
    const events = numbers(() => true).map(n => (n % 40 === 0 ? event('a', n / 40) : event(`other-${n}`, 0)))
    for (let first = 0; first < EVENTS; first += 1000)
      await aggregates.append(events.slice(first, first + 1000))
    await store.state.syncEvents()
    const found: Buffer[] = []
    const request = { aggregateId: 'a', initialSequence: 2, maxSequence: 0 }
    for await (const batch of aggregates.events(request)) found.push(...batch)
    t.ok(Buffer.concat(found).equals(Buffer.concat(events.filter((_, n) => n >= 80 && n % 40 === 0))))
    const { completed } = pool.counts
    t.ok(completed > 0 && completed < 10, `${completed} jobs`)

    const received: EventWithToken[] = []
    const send = sendEach(message => received.push(decodeMessage(EventWithToken, message)) > 0)
    const tracker = store.track(0, { send, end: () => {} })
    const receive = (count: number) =>
      until(`${count} events arrive`, async () => {
        member.clock.advance(0)
        return received.length >= count
      })
    tracker.start(5000)
    await receive(5000)
    t.equal(tracker.nextToken, 5000)
    const { type, revision } = received[0]!.event!.payload!
    tracker.blacklist(type, revision)
    tracker.addPermits(100_000)
    await receive(5018)
    t.same(
      received.map(({ token }) => token).join(),
      numbers(n => n < 5000 || (n - 4999) % 1001 === 0).join()
    )
    t.ok(pool.counts.completed > completed)
    t.same([member.eventStore.readResources.readScheduler.stats.inProcess, pool.counts.failed], [0, 0])
  }
)
