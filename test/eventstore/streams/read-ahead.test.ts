import t from 'tap'
import {
  BATCH_BYTES_MAX,
  FeedReader,
  HOLD_MS_MAX
} from '../../../src/eventstore/features/streams/feed-reader.js'
import type { Lease } from '../../../src/eventstore/features/streams/lease.js'
import { AdmissionControl } from '../../../src/kernel/index.js'
import { transform } from '../transformations/transformation-fixture.js'
import { connectTo, range, runPendingWork, StreamFixture } from './stream-fixture.js'

const EVENTS = 5000

async function setUp() {
  const fixture = await StreamFixture.open({ segments: 2 })
  for (let count = 0; count < EVENTS; count += 1000) await fixture.append(1000)
  const { store } = fixture.member
  const { memory } = new AdmissionControl({ memoryBytesMax: 2 ** 26 })
  const call = memory.reserve({ context: 'a', caller: 'ann', client: 'one' })
  const lease = { permits: EVENTS, consumer: { memory: call } } as Lease
  const reader = new FeedReader({ store, state: fixture.streams.deliveries.state })
  /** Reads two consecutive batches, and returns the token after them. */
  const readTwo = async () => {
    let token = 0
    for (const _ of range(0, 2)) token += (await reader.read(token, lease)).events.length
    await runPendingWork()
    return token
  }
  return { fixture, store, memory, call, lease, reader, readTwo }
}

t.test(
  'a batch that was read ahead is used neither for another token nor after a transformation',
  async t => {
    const { store, lease, reader, readTwo } = await setUp()
    await readTwo()
    t.equal((await reader.read(7, lease)).firstToken, 7)
    const token = await readTwo()
    await transform(store, new Map([[token, undefined]]))
    t.match((await reader.read(token, lease)).events[0]!.toString(), 'empty')
  }
)

t.test('the rest of a batch is not used after a transformation', async t => {
  const { store, lease, reader } = await setUp()
  const [, second] = (await reader.read(0, lease)).events
  t.equal((await reader.read(1, lease)).events[0], second, 'it is not read again otherwise')
  await transform(store, new Map([[2, undefined]]))
  t.match((await reader.read(2, lease)).events[0]!.toString(), 'empty')
})

t.test('a replay holds three batches at most', async t => {
  const { memory, lease, reader } = await setUp()
  for (const token of [2500, 2000, 1500, 1000, 500, 0]) await reader.read(token, lease)
  await runPendingWork()
  t.equal(memory.used, 3 * BATCH_BYTES_MAX)
})

t.test('a client that trickles permits holds batches only for a moment, and misses no event', async t => {
  const { fixture, store, memory, call } = await setUp()
  const client = connectTo(store, 's', { memory: call, permits: 10 })
  await fixture.pass(HOLD_MS_MAX - 1)
  t.ok(memory.used >= BATCH_BYTES_MAX)
  client.request(0, 10)
  await fixture.pass(1)
  t.ok(memory.used < 2 ** 16, 'only the cached hashes are charged')
  for (const _ of range(0, EVENTS / 100)) {
    for (const segment of client.segments) client.request(segment, 100)
    await runPendingWork(10)
  }
  await runPendingWork()
  t.same(client.tokens, range(0, EVENTS))
})

t.test('holding a batch needs memory', async t => {
  const { memory, call, reader, readTwo } = await setUp()
  await readTwo()
  t.ok(memory.used > 0)
  reader.release()
  await runPendingWork()
  t.equal(memory.used, 0)
  call.charge(2 ** 27)
  await readTwo()
  call.close()
  await runPendingWork()
  t.equal(memory.used, 0, 'no loan is granted later')
})

t.test(
  'a replay holds no events while its client is not reading, and then continues without a gap',
  async t => {
    const { store, memory, call } = await setUp()
    const client = connectTo(store, 's', { memory: call })
    client.call.write = signal => {
      client.receive(signal)
      return client.events.length !== 2000
    }
    await runPendingWork()
    t.equal(client.events.length, 2000)
    t.ok(memory.used < 2 ** 16, 'only the cached hashes are charged')
    client.call.drain()
    await runPendingWork()
    t.same(client.tokens, range(0, EVENTS))
  }
)

t.test('a held batch supplies no event that retention has deleted', async t => {
  const { store, lease, reader } = await setUp()
  await reader.read(0, lease)
  store.state.sealSegment()
  store.state.deleteEventsBefore(EVENTS)
  t.same(await reader.read(1, lease), { firstToken: EVENTS, events: [] })
})
