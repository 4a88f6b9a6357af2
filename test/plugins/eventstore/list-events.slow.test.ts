import { status } from '@grpc/grpc-js'
import t from 'tap'
import { ListEventsCall } from '../../../plugins/eventstore/event-service.js'
import { EventWithToken, GetEventsRequest } from '../../../src/wire/generated/event.js'
import type { StreamCall } from '../../../src/wire/grpc/index.js'
import { decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import { event } from '../../eventstore/store-fixture.js'
import { MIB, smallAdmission, testOwner } from '../../support/admission.js'
import { testEvent } from '../../support/event-client.js'
import { activeCalls, eventually } from '../grpc/fixture.js'
import { EVENT_STORE, failureOf, MESSAGE_BYTES_MAX, serveEvents } from './service-fixture.js'

const run = (aggregate: string, count: number, first = 0) =>
  Array.from({ length: count }, (_, i) => event(aggregate, first + i))

t.test(
  'ListEvents: each event uses one permit, later requests add permits, and a half-close completes the call with OK',
  async t => {
    const { client } = await serveEvents(t)
    await client.append(run('a', 10))
    const tracked = client.track()
    tracked.send({ trackingToken: 2, numberOfPermits: 3 })
    await eventually(() => tracked.received.length === 3, 'three events arrive')
    await client.token('GetLastToken')
    t.same(tracked.tokens, [2, 3, 4])
    tracked.send({ trackingToken: 0, numberOfPermits: 100 })
    await eventually(() => tracked.received.length === 8, 'the remaining events arrive')
    await client.append(run('a', 2, 10))
    await eventually(() => tracked.received.length === 10, 'live events arrive')
    t.same(tracked.tokens, [2, 3, 4, 5, 6, 7, 8, 9, 10, 11])
    tracked.call.end()
    t.equal((await tracked.ended).status, status.OK)
  }
)

t.test('ListEvents: a half-close without a request completes the call with OK', async t => {
  const { client, node } = await serveEvents(t)
  await client.append(run('a', 3))
  const tracked = client.track()
  tracked.call.end()
  t.equal((await tracked.ended).status, status.OK)
  t.same(tracked.tokens, [])
  t.equal(node.store.trackers.size, 0)
})

t.test(
  'ListEvents: a negative token starts at the first event, and a future token waits for its event',
  async t => {
    const { client } = await serveEvents(t)
    await client.append(run('a', 2))
    const negative = client.track()
    negative.send({ trackingToken: -7, numberOfPermits: 10 })
    const ahead = client.track()
    ahead.send({ trackingToken: 3, numberOfPermits: 10 })
    await eventually(() => negative.received.length === 2, 'both events arrive')
    await client.append(run('a', 2, 2))
    await eventually(() => ahead.received.length === 1, 'the awaited event arrives')
    t.same(ahead.tokens, [3])
    for (const tracked of [negative, ahead]) {
      tracked.call.cancel()
      t.equal((await tracked.ended).status, status.CANCELLED)
    }
  }
)

t.test('ListEvents: events of blacklisted types are skipped and use no permit', async t => {
  const { client } = await serveEvents(t)
  const unwanted = { type: 'Happened', revision: '1' }
  await client.append([event('a', 0), event('a', 1)])
  const tracked = client.track()
  tracked.send({ numberOfPermits: 1, blacklist: [{ ...unwanted, revision: '2' }] })
  await eventually(() => tracked.received.length === 1, 'a different revision is not excluded')
  tracked.send({ numberOfPermits: 1, blacklist: [unwanted] })
  const plain = Buffer.from([0x0a, 1, 0x78])
  await client.append([event('a', 2), plain])
  await eventually(() => tracked.received.length === 2, 'an event of another type arrives')
  t.same(tracked.tokens, [0, 3])
  tracked.call.cancel()
  await tracked.ended
})

t.test('ListEvents: a stream without permits fails with AXONIQ-0001 after the timeout', async t => {
  const { client, node } = await serveEvents(t)
  await client.append(run('a', 3))
  const tracked = client.track()
  tracked.send({ numberOfPermits: 2 })
  await eventually(() => tracked.received.length === 2, 'its permits are used up')
  node.clock.advance(120_000)
  t.match(await tracked.ended, { status: status.CANCELLED, errorCode: 'AXONIQ-0001', text: /permits/ })
})

t.test('ListEvents: deleting the context or cancelling the call fully closes the stream', async t => {
  const { client, node, server } = await serveEvents(t)
  await node.contexts.createContext({ context: 'other' })
  const tracked = client.track('other')
  tracked.send({ numberOfPermits: 5 })
  const store = node.eventStore.get('other')
  await eventually(() => store.trackers.size === 1, 'the stream is open')
  await node.contexts.deleteContext('other')
  t.equal((await tracked.ended).status, status.UNAVAILABLE)
  t.match(await failureOf(client.token('GetLastToken', 'other')), { errorCode: 'AXONIQ-1302' })

  const cancelled = client.track()
  cancelled.send({ numberOfPermits: 5 })
  await eventually(() => node.store.trackers.size === 1, 'the stream is open')
  cancelled.call.cancel()
  await eventually(
    () => node.store.trackers.size === 0 && activeCalls(server) === 0,
    'the stream and its call are gone'
  )
})

t.test('ListEvents: a first request after the context was deleted fails with UNAVAILABLE', async t => {
  const { client, node, server } = await serveEvents(t)
  await node.contexts.createContext({ context: 'other' })
  await client.append(run('a', 3), 'other')
  const late = client.track('other')
  await eventually(() => activeCalls(server) === 1, 'the call is open')
  await node.contexts.deleteContext('other')
  late.send({ numberOfPermits: 10 })
  t.equal((await late.ended).status, status.UNAVAILABLE)
  t.same(late.tokens, [])
})

t.test('the largest accepted event can be read by a client with the same message limit', async t => {
  const { client } = await serveEvents(t)
  const sized = (bytes: number) => {
    const rest = bytes - event('a', 0, 1000, 'x'.repeat(bytes - 100)).length
    return event('a', 0, 1000, 'x'.repeat(bytes - 100 + rest))
  }
  const largest = MESSAGE_BYTES_MAX - 32
  const refused = { status: status.INVALID_ARGUMENT, errorCode: 'AXONIQ-2001', text: /at most 4194272 bytes/ }
  t.match(await failureOf(client.append([sized(largest + 1)])), refused)
  t.match(await failureOf(client.unary(`${EVENT_STORE}/AppendSnapshot`, sized(largest + 1))), refused)
  await client.append([sized(largest)])
  await client.unary(`${EVENT_STORE}/AppendSnapshot`, sized(largest))
  const tracked = client.track()
  tracked.send({ numberOfPermits: 10 })
  await eventually(() => tracked.received.length === 1, 'the event arrives')
  t.equal((await client.aggregate({ allowSnapshots: true })).length, 1)
  tracked.call.cancel()
})

t.test(
  'ListEvents: streams on one connection share its memory for a large event, and none misses an event',
  async t => {
    const { client, node } = await serveEvents(t)
    await client.append([10, 600_000, 10].map((bytes, i) => testEvent('a', i, bytes)))
    const { memory } = smallAdmission(128 * MIB)
    const request = { ...decodeMessage(GetEventsRequest, Buffer.alloc(0)), numberOfPermits: 3 }
    const open = (peer: string) => {
      const tokens: number[] = []
      const unsent = memory.reserve(testOwner(peer))
      const write = (message: Buffer) => {
        unsent.charge(message.length)
        tokens.push(decodeMessage(EventWithToken, message).token)
        return message.length < 1000
      }
      const call = new ListEventsCall({ peer, write, memory: unsent } as StreamCall, node.store)
      call.onMessage(encodeMessage(GetEventsRequest, request))
      return { call, tokens, unsent }
    }
    const streams = Array.from({ length: 200 }, () => open('crowded'))
    const other = open('other')
    await eventually(
      () => memory.used > 63 * MIB && memory.node.borrowed === 0,
      'the memory of the connection is used up'
    )
    await eventually(() => other.tokens.length === 2, 'another connection does not wait')
    t.ok(streams.filter(({ tokens }) => tokens.length === 2).length <= (64 * MIB) / 600_000)
    const { waiting } = memory

    for (const { call } of [streams.pop()!, other]) call.onCancel()
    t.equal(memory.waiting, waiting - 1, 'a closed stream leaves the queue')
    await eventually(() => {
      for (const { call, unsent } of streams) {
        unsent.release(unsent.amount)
        call.onDrain()
      }
      return streams.every(({ tokens }) => tokens.join() === '0,1,2')
    }, 'all streams have received all events')
    for (const { call } of streams) call.onCancel()
    t.equal(memory.node.borrowed, 0)
  }
)

t.test('ListEvents: paused streams do not block the reads and appends of their connection', async t => {
  const { client, memory } = await serveEvents(t, { memoryBytesMax: 128 * MIB })
  await client.append([...[0, 1, 2].map(i => testEvent('large', i, 2 * MIB)), event('small', 0)])
  for (let i = 0; i < 60; i++) {
    const paused = client.track()
    paused.call.pause()
    paused.send({ numberOfPermits: 10 })
  }
  await eventually(
    () => memory.used > 60 * MIB && memory.node.borrowed === 0 && memory.waiting > 0,
    'the streams have used up their memory'
  )
  await client.append([testEvent('large', 3, 2 * MIB)])
  t.equal((await client.aggregate({ aggregateId: 'small', allowSnapshots: true })).length, 1)
})

t.test('ListEvents: a stream does not retain a long client id', async t => {
  const { client, node } = await serveEvents(t)
  const track = t.capture(node.store, 'track', node.store.track)
  await client.append(run('a', 1))
  const tracked = client.track()
  tracked.send({ numberOfPermits: 1, clientId: 'x'.repeat(MIB) })
  await eventually(() => tracked.tokens.length === 1, 'the stream works')
  t.equal((track()[0]!.args[1] as { clientId: string }).clientId.length, 0)
})
