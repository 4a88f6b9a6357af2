import assert from 'node:assert'
import * as fc from 'fast-check'
import t from 'tap'
import { streamService } from '../../../plugins/eventstore/streams/stream-service.js'
import { encodeEntry } from '../../../src/eventstore/core/entry.js'
import { encodeSortable } from '../../../src/eventstore/core/state/keys.js'
import { RetentionEntry } from '../../../src/eventstore/features/retention/retention-entries.js'
import { assignSegments } from '../../../src/eventstore/features/streams/stream-delivery.js'
import { aggregateFeature, streamFeature } from '../../../src/eventstore/index.js'
import { SeededRandom } from '../../../src/storage/testing.js'
import {
  CreateResult,
  CreateStreamRequest,
  CreateStreamResponse
} from '../../../src/wire/generated/persistent-streams.js'
import { decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import { exhaust, MIB, smallAdmission, testOwner } from '../../support/admission.js'
import { DcbPort } from '../../support/dcb-port.js'
import { NO_INTERCEPTION } from '../../support/interception.js'
import { streamProperties, WORK_DONE } from '../../support/stream-client.js'
import { event } from '../store-fixture.js'
import { range, runPendingWork, StreamFixture, TAIL } from './stream-fixture.js'

t.test('delivery respects permits, and resumes after the last acknowledged event', async t => {
  const fixture = await StreamFixture.open()
  await fixture.append(10)
  const first = await fixture.connect({ permits: 4 })
  t.same(first.tokens, range(0, 4))
  for (const position of [2, 1, 4, Number.MAX_SAFE_INTEGER, Number.MIN_SAFE_INTEGER])
    first.acknowledge(0, position)
  first.acknowledge(7, 3)
  first.send({ $case: 'error', value: { suspect: undefined, segment: 0, error: 'x'.repeat(5000) } })
  first.call.halfClose()
  await runPendingWork()
  t.equal(first.call.outcome, 'OK')
  const suspect = { token: 3, type: '', id: '', isIsolated: false, attempts: 0 }
  t.same(fixture.segments, [
    { segment: 0, position: 2, lag: 7, clientId: '', error: 'x'.repeat(1000), suspect }
  ])
  t.equal(
    fixture.streams.deliveries.get([...fixture.streams.statuses()][0]!.id),
    undefined,
    'a stream without clients is inactive'
  )

  const second = await fixture.connect()
  await fixture.append(2)
  t.same(second.tokens, [3], 'after a failure, events are sent one at a time for a while')
  await fixture.pass(10_000)
  second.acknowledgeAll()
  await runPendingWork()
  t.same(second.tokens, range(3, 12))
  second.acknowledgeAll()
  await runPendingWork()
  t.same(fixture.segments, [
    { segment: 0, position: 11, lag: 0, clientId: 'reader', error: '', suspect: undefined }
  ])
  await fixture.streams.delete('s')
  t.equal(second.call.outcome, 'OK')
  t.same([...(await fixture.streams.list())], [])
})

t.test('a stream that is catching up gives way to live streams', async t => {
  const fixture = await StreamFixture.open()
  await fixture.append(1000)
  await fixture.streams.create('live', streamProperties({ initialPosition: 999 }))
  const clients = [await fixture.connect({ permits: 0 }), await fixture.connect({ id: 'live', permits: 0 })]
  const order: number[] = []
  for (const [i, client] of clients.entries()) {
    client.call.write = () => order.push(i) > 0
    client.request(0, 1)
  }
  await runPendingWork()
  t.same(order, [1, 0])
})

t.test('a segment is reassigned when its client releases it, or after a timeout', async t => {
  const fixture = await StreamFixture.open({ segments: 4 })
  const first = await fixture.connect()
  const second = await fixture.connect()
  t.same([first.closed, [...second.segments]], [[2, 3], []])
  first.closed.pop()
  first.releaseClosed()
  await fixture.pass(9999)
  t.same([...second.segments], [2])
  await fixture.pass(1)
  t.same([...second.segments], [2, 3])
  first.call.cancel()
  await fixture.pass(999)
  t.equal(second.segments.size, 2, 'a disconnected client may still be processing')
  await fixture.pass(1)
  t.equal(second.segments.size, 4)

  fixture.member.machine.leaderChanged!(false)
  t.same([second.call.outcome, second.segments.size], ['AXONIQ-1400', 0])
  t.equal((await fixture.connect()).call.outcome, 'AXONIQ-1400')
  fixture.member.machine.leaderChanged!(true)
  const third = await fixture.connect()
  t.equal(third.segments.size, 0, "the previous leader's clients may still be processing")
  await fixture.pass(1000)
  t.equal(third.segments.size, 4)
})

t.test('segments are assigned evenly, and only those of a joining or leaving client move', async () => {
  const holds = (segments: number, changes: number[]) => {
    const clients = new Set<number>()
    let owners: (number | undefined)[] = Array(segments).fill(undefined)
    for (const client of changes) {
      if (!clients.delete(client)) clients.add(client)
      const next = assignSegments(owners, [...clients])
      const shares = [...clients].map(one => next.filter(owner => owner === one).length)
      assert(Math.max(...shares) - Math.min(...shares) <= 1)
      assert(clients.size === 0 || next.every(owner => clients.has(owner!)))
      assert(next.every((owner, i) => owner === owners[i] || owner === client || owners[i] === client))
      owners = next
    }
  }
  fc.assert(fc.property(fc.integer({ min: 1, max: 20 }), fc.array(fc.nat(6)), holds), { seed: 1 })
})

t.test('a client that stops reading receives one batch and does not block other clients', async t => {
  const fixture = await StreamFixture.open({ segments: 2 })
  const [stalled, other] = await Promise.all([fixture.connect(), fixture.connect()])
  stalled.releaseClosed()
  stalled.call.isReading = false
  await fixture.append(3000)
  const { length } = other.events
  t.ok(stalled.events.length <= 500)
  stalled.call.drain()
  await runPendingWork()
  t.equal(stalled.events.length + length, 3000)
})

t.test('the streams of a client that has no memory left wait, and continue once it has', async t => {
  const fixture = await StreamFixture.open()
  const { memory } = smallAdmission(64 * MIB, fixture.member.clock)
  const clients = []
  for (const id of ['a', 'b', 'c']) {
    await fixture.streams.create(id, streamProperties())
    const client = await fixture.connect({ id })
    client.call.memory = memory.reserve(testOwner(id === 'c' ? 'other' : 'full'))
    clients.push(client)
  }
  const held = memory.reserve(testOwner('full'))
  exhaust(held)
  await fixture.member.store.feature(aggregateFeature).append([event('a', 0, 0, 'x'.repeat(600_000))])
  await runPendingWork()
  t.same([clients.map(({ events }) => events.length), memory.waiting], [[0, 0, 1], 2])
  clients[0]!.call.cancel()
  t.equal(memory.waiting, 1, 'a closed stream stops waiting')
  held.close()
  await runPendingWork()
  t.same([clients.map(({ events }) => events.length), memory.used], [[0, 1, 1], 0])
})

t.test('a stream skips the events that retention has deleted', async t => {
  const fixture = await StreamFixture.open()
  const { store } = fixture.member
  await fixture.append(5)
  await store
    .feature(aggregateFeature)
    .append([event('large', 0, 0, 'x'.repeat(store.options.segmentBytesMax))])
  await fixture.append(3)
  const client = await fixture.connect({ permits: 2 })
  await store.propose(encodeEntry(store.header(RetentionEntry.deleteBefore), encodeSortable(6)))
  client.request(0, 10)
  await runPendingWork()
  t.same(client.tokens, [0, 1, 6, 7, 8])
})

t.test('the service creates a stream once, and stores the last acknowledgements before shutdown', async t => {
  const fixture = await StreamFixture.open({}, { bufferMs: 60_000 })
  const { eventStore, clock } = fixture.member
  const service = streamService(eventStore, { interception: NO_INTERCEPTION, clock })
  const request = encodeMessage(CreateStreamRequest, {
    streamId: 'new',
    initializationProperties: streamProperties()
  })
  for (const result of [CreateResult.created, CreateResult.already_exists]) {
    const [response] = await new DcbPort(service).call('/CreateStream', request)
    t.same(decodeMessage(CreateStreamResponse, response!), { result })
  }
  await fixture.append(5)
  const client = await fixture.connect()
  const leaving = service.leave!(10_000)
  await runPendingWork()
  client.acknowledge(0, 3)
  client.releaseClosed()
  await leaving
  service.drain!()
  t.same([await fixture.positions(), client.call.outcome], [[3], 'AXONIQ-1400'])
})

t.test('a reset marks handled events as replays, and late acknowledgements do not undo it', async t => {
  const fixture = await StreamFixture.open()
  await fixture.append(6)
  const client = await fixture.connect()
  for (let i = 0; i < 2; i++) await fixture.streams.reset('s', TAIL)
  client.acknowledge(0, 2)
  t.same(await fixture.positions(), [-1])
  for (let i = 0; i < 20; i++) await fixture.streams.reset('s', TAIL)
  t.equal(fixture.member.store.state.stateOf(streamFeature).records.get('s')!.earlier.length, 8)
  await fixture.pass(10_000)
  t.same(
    client.events.slice(6).map(({ isReplay }) => isReplay),
    [true, true, true, false, false, false]
  )
  client.acknowledge(0, 4)
  client.releaseClosed()
  await fixture.pass(1000)
  t.same(await fixture.positions(), [-1], 'even if the handler outlasts the timeout')

  await fixture.streams.reset('s', TAIL)
  await fixture.pass(10_000)
  client.acknowledge(0, 3)
  await fixture.pass(1000)
  t.same(await fixture.positions(), [3], 'a client that never releases its lease still makes progress')
})

t.test('a handler that outlasts two resets does not undo the second', async t => {
  const fixture = await StreamFixture.open()
  await fixture.append(6)
  const client = await fixture.connect()
  await fixture.streams.reset('s', TAIL)
  await fixture.pass(10_000)
  await fixture.streams.reset('s', TAIL)
  await runPendingWork()
  client.acknowledge(0, WORK_DONE)
  await runPendingWork()
  client.acknowledge(0, 4)
  client.acknowledge(0, WORK_DONE)
  await fixture.pass(1000)
  t.same([client.events.length, await fixture.positions()], [18, [-1]])
})

t.test('a stream can start at or be reset to the head, the tail, a token or a time', async t => {
  const fixture = await StreamFixture.open()
  await fixture.append(10)
  for (const [target, position] of [
    [{ $case: 'head', value: {} }, 9],
    [{ $case: 'position', value: 4 }, 3],
    [{ $case: 'position', value: Number.MAX_SAFE_INTEGER }, Number.MAX_SAFE_INTEGER - 1],
    [{ $case: 'datetime', value: 7 }, 6],
    [{ $case: 'position', value: Number.MIN_SAFE_INTEGER }, -1]
  ] as const) {
    await fixture.streams.reset('s', target)
    t.same(await fixture.positions(), [position])
  }
  await fixture.streams.create('head', streamProperties({ initialPosition: -99 }))
  await fixture.streams.create('token', streamProperties({ initialPosition: 9 }))
  await fixture.append(1)
  t.same((await fixture.connect({ id: 'head' })).tokens, [10])
  t.same((await fixture.connect({ id: 'token' })).tokens, [9, 10])
  t.match((await fixture.connect()).events.at(-1), { token: 10, isReplay: false })
})

t.test('a segment without events advances automatically, but never past an unacknowledged event', async t => {
  const fixture = await StreamFixture.open({
    segments: 2,
    sequencingPolicy: { policyName: 'SequentialPolicy', parameter: [] }
  })
  await fixture.connect()
  await fixture.append(5)
  t.match(fixture.segments, [{ lag: 5 }, { lag: 0 }])
  await fixture.pass(10_000)
  t.same(await fixture.positions(), [-1, 4])
  // The next sample records the stall.
  await fixture.pass(10_000)
  const timers = t.capture(fixture.member.clock, 'after', fixture.member.clock.after)
  const { lastIndex } = fixture.member.options.history
  await fixture.pass(10_000)
  t.same(
    [timers().filter(({ args }) => args[0] === 10_000).length, fixture.member.options.history.lastIndex],
    [1, lastIndex],
    'the stream is then idle, and only its context samples it'
  )
})

t.test('acknowledgements share log entries, can be buffered, and survive rejected proposals', async t => {
  const fixture = await StreamFixture.open({}, { bufferMs: 500 })
  const { sequencer, options } = fixture.member
  await fixture.append(100)
  const client = await fixture.connect()
  const { lastIndex } = options.history
  for (const token of range(0, 50)) client.acknowledge(0, token)
  t.same(await fixture.positions(), [-1])
  await fixture.pass(500)
  t.same([await fixture.positions(), options.history.lastIndex], [[49], lastIndex + 1])

  const refusing = t.capture(sequencer, 'propose', () => Promise.reject(new Error('the disk is full')))
  client.acknowledge(0, 97)
  client.call.halfClose()
  await runPendingWork()
  t.same((await fixture.connect()).tokens, [98, 99])
  refusing.restore()
  await fixture.pass(1000)
  t.same(await fixture.positions(), [97])
})

t.test(
  'each event is handled once and in order while clients join and leave and the stream is resized',
  async t => {
    for (let seed = 1; seed <= (process.env.CI_FULL ? 200 : 5); seed++) {
      const random = new SeededRandom(seed)
      const fixture = await StreamFixture.open({ segments: 4 })
      const clients = [await fixture.connect({ permits: 3 })]
      const handled: number[] = []
      const work = (client: (typeof clients)[0], permits: number) => {
        handled.push(...client.events.splice(0).map(({ token }) => token))
        client.acknowledgeAll()
        client.releaseClosed()
        for (const segment of client.segments) client.request(segment, permits)
      }
      for (let step = 0; step < 80; step++) {
        if (step % 4 === 0) await fixture.append(20)
        if (step % 10 === 5) await fixture.streams.update('s', { name: '', segments: 1 + random.below(9) })
        if (random.chance(0.2)) clients.push(await fixture.connect({ permits: 3 }))
        if (clients.length > 1 && random.chance(0.2)) clients.shift()!.call.halfClose()
        work(clients[random.below(clients.length)]!, random.below(5))
        await runPendingWork(random.below(4))
      }
      for (let round = 0; round < 5; round++) {
        for (const client of clients) work(client, 1000)
        await runPendingWork()
      }
      const byAggregate = (tokens: number[]) => tokens.sort((a, b) => (a % 10) - (b % 10)).join()
      t.equal(byAggregate(handled), byAggregate(range(0, 400)), `seed ${seed}`)
    }
  }
)

t.test('rejects invalid input with a clear error and changes nothing', async t => {
  const fixture = await StreamFixture.open({}, { streamsMax: 1, clientsMax: 1 })
  const { streams } = fixture
  const before = [...streams.statuses()]
  const policy = (policyName: string, ...parameter: string[]) => ({
    sequencingPolicy: { policyName, parameter }
  })
  for (const [properties, pattern] of [
    [{ segments: 0 }, /1 to 256 segments/],
    [{ segments: 257 }, /1 to 256 segments/],
    [{ streamName: 'x'.repeat(501) }, /1 to 500 characters/],
    [{ filter: '€'.repeat(11_000) }, /at most 32768 bytes/],
    [{ filter: 'token = 1' }, /require the "search" plugin/],
    [policy('Other'), /Unknown sequencing policy "Other". Use one of/],
    [policy('MetaDataSequencingPolicy'), /at least one metadata key/],
    [policy('PropertySequencingPolicy', 'YAML', 'T', 'a', 'SequentialPolicy'), /groups of four/],
    [policy('PropertySequencingPolicy', 'JSON', 'T', 'a', 'Other'), /Unknown sequencing policy/],
    [{}, /at most 1 persistent streams/]
  ] as const)
    await t.rejects(streams.create('new', streamProperties(properties)), {
      code: 'AXONIQ-2311',
      message: pattern
    })
  await t.rejects(streams.create('', streamProperties()), /The id/)
  await t.rejects(streams.update('s', { name: 'n', segments: -1 }), /segments/)
  await t.rejects(streams.update('other', { name: 'n', segments: 0 }), /no persistent stream "other"/)
  await t.rejects(streams.reset('other', TAIL), /no persistent stream/)
  await t.rejects(streams.reset('s', undefined), /requires a target/)
  await streams.delete('other')
  t.equal(await streams.create('s', streamProperties({ segments: 5 })), false)
  t.same([...streams.statuses()], before)

  t.match((await fixture.connect({ id: 'other' })).call.error?.message, /no persistent stream/)
  const only = await fixture.connect()
  t.match((await fixture.connect()).call.error?.message, /at most 1 clients/)
  t.match(only.open('s').call.error?.message, /may be sent only once/)
  t.equal([...streams.statuses()][0]!.clients, 0)
})
