import t from 'tap'
import { streamHealth } from '../../../plugins/eventstore/streams/stream-health.js'
import { parkEvent } from '../../../src/eventstore/features/streams/parked-events.js'
import { retentionFeature, streamFeature, transformationFeature } from '../../../src/eventstore/index.js'
import type { ChangeStreamRequest } from '../../../src/wire/generated/stream-control.js'
import { deleteStep } from '../../support/store-calls.js'
import { Member, transferState } from '../transfer-fixture.js'
import { disk } from '../transfer-pair.js'
import { transform } from '../transformations/transformation-fixture.js'
import { range, runPendingWork, StreamFixture, TAIL } from './stream-fixture.js'

async function passSeconds(fixture: StreamFixture, seconds: number): Promise<void> {
  for (let passed = 0; passed < seconds; passed += 10) await fixture.pass(10_000)
}

async function findings({ member }: StreamFixture): Promise<string> {
  await runPendingWork()
  const { problems = [] } = await streamHealth({ stores: () => [member.store] }).check()
  return problems.map(({ kind, title, meaning }) => `${kind}: ${title}. ${meaning}`).join()
}

async function change({ streams }: StreamFixture, change: ChangeStreamRequest['change']): Promise<void> {
  await streams.change({ streamId: 's', change })
  await runPendingWork()
}

async function statusOf({ streams }: StreamFixture) {
  await runPendingWork()
  return [...streams.statuses()][0]!
}

async function deleteBefore({ member }: StreamFixture, token: number): Promise<void> {
  const retention = member.store.feature(retentionFeature)
  await retention.sealSegment()
  await deleteStep(member.store, token)
}

/** Returns a stream of ten events that has parked these, and whose client has received the rest. */
async function withParked(tokens: number[], options = {}) {
  const fixture = await StreamFixture.open({}, options)
  await fixture.append(10)
  const client = await fixture.connect()
  for (const token of tokens) {
    client.fail(0, token)
    await fixture.streams.skip('s', 0, token)
    client.releaseClosed()
    await runPendingWork()
  }
  client.events.length = 0
  return { fixture, client }
}

t.test('a batch that fails silently is narrowed down, and only its culprit is skipped', async t => {
  const fixture = await StreamFixture.open()
  const client = await fixture.connect()
  await fixture.append(10)
  await passSeconds(fixture, 20)
  await t.rejects(fixture.streams.skip('s', 0, 0), /may be a later event/)
  client.releaseClosed()
  client.events.length = 0
  for (const token of range(0, 4)) {
    await runPendingWork()
    t.same(client.tokens, range(0, token + 1))
    if (token < 3) client.acknowledgeAll()
  }
  await passSeconds(fixture, 70)
  t.match(await findings(fixture), /^streamFailing: .* is stalled: .* stuck at event 3 \(/)
  t.match(await statusOf(fixture), {
    progress: { lag: 7, lagMs: fixture.member.clock.now() - 3, isStalled: true }
  })
  await t.rejects(fixture.streams.skip('s', 0, 4), /not stuck at that event/)
  for (let i = 0; i < 2; i++) await fixture.streams.skip('s', 0, 3)
  client.fail(0, 3)
  client.releaseClosed()
  t.match(await findings(fixture), /^eventsParked: .* skipped 1,/, 'a late failure does not count')
  t.same(client.tokens, range(0, 10))
})

t.test('a slow batch may finish, and the next one has its full size', async t => {
  const fixture = await StreamFixture.open()
  const client = await fixture.connect()
  await fixture.append(10)
  await passSeconds(fixture, 300)
  t.same(client.events.splice(0).length, 10, 'nothing is delivered twice')
  client.acknowledge(0, 4)
  client.releaseClosed()
  t.equal(await findings(fixture), '')
  t.same(client.tokens, range(5, 10))
})

t.test('a recall ends in time, and after an outage only one event is sent alone', async t => {
  const fixture = await StreamFixture.open()
  const client = await fixture.connect()
  await fixture.append(10)
  client.events.length = 0
  await passSeconds(fixture, 640)
  t.same(client.tokens, [0])
  client.acknowledgeAll()
  t.equal(await findings(fixture), '')
  t.same(client.tokens, range(0, 10))
})

t.test('an event that crashes each client between two samples is named', async t => {
  const fixture = await StreamFixture.open()
  await fixture.append(2)
  for (let i = 0; i < 8; i++) {
    const { call } = await fixture.connect()
    call.cancel()
    await passSeconds(fixture, 10)
  }
  t.match(await findings(fixture), /stuck at event 0/)
})

t.test('a stream without clients is a finding, but an idle or a paused one is not', async t => {
  const fixture = await StreamFixture.open()
  const { call } = await fixture.connect()
  await passSeconds(fixture, 90)
  t.equal(await findings(fixture), '')
  t.match(await statusOf(fixture), { progress: { advancedAtMs: fixture.member.clock.now() - 80_000 } })
  call.halfClose()
  await passSeconds(fixture, 70)
  t.match(await findings(fixture), /^streamAbandoned/)
  await change(fixture, { $case: 'paused', value: true })
  await fixture.append(1)
  await passSeconds(fixture, 90)
  const client = await fixture.connect()
  t.same([await findings(fixture), client.tokens], ['', []])
  await change(fixture, { $case: 'paused', value: false })
  t.same([await findings(fixture), client.tokens], ['', [0]])
})

t.test('a retried event is sent alone, and stays parked until it is acknowledged', async t => {
  const { fixture, client } = await withParked([2, 4, 6])
  await change(fixture, { $case: 'retry', value: -1 })
  await fixture.append(1)
  t.same(client.tokens, [], 'it waits for the running batch')
  client.acknowledgeAll()
  await runPendingWork()
  client.fail(0, 2, 'again')
  client.releaseClosed()
  // The second one fails silently.
  await passSeconds(fixture, 20)
  client.releaseClosed()
  await runPendingWork()
  t.same(client.tokens, [2, 4, 6])
  client.acknowledgeAll()
  const { parked } = await statusOf(fixture)
  t.same(
    parked.map(({ token, attempts, error, isRetrying }) => [token, attempts, error, isRetrying]),
    [
      [2, 2, 'again', false],
      [4, 2, 'boom', false]
    ]
  )
  t.same(client.tokens, [2, 4, 6, 10])
})

t.test('after a resize, an event is retried in the segment of its key', async t => {
  const { fixture, client } = await withParked([1, 2, 3])
  client.acknowledgeAll()
  await fixture.streams.update('s', { name: '', segments: 7 })
  client.releaseClosed()
  await fixture.append(10)
  await change(fixture, { $case: 'retry', value: -1 })
  for (let i = 0; i < 4; i++) await runPendingWork().then(() => client.acknowledgeAll())
  const segmentOf = (token: number) => client.events.find(event => event.token === token)?.segment
  t.same([1, 2, 3].map(segmentOf), [11, 12, 13].map(segmentOf))
  t.same((await statusOf(fixture)).parked, [])
})

t.test('a retry does not move a segment that a resize has put behind the event', async t => {
  const fixture = await StreamFixture.open({ segments: 2 })
  await fixture.append(10)
  const client = await fixture.connect()
  const { segment } = client.events.find(({ token }) => token === 9)!
  const unhandled = client.events.filter(event => event.segment !== segment).map(({ token }) => token)
  client.fail(segment, 9)
  await fixture.streams.skip('s', segment, 9)
  await fixture.streams.update('s', { name: '', segments: 1 })
  await change(fixture, { $case: 'retry', value: 9 })
  client.events.length = 0
  client.releaseClosed()
  for (let i = 0; i < 2; i++) await runPendingWork().then(() => client.acknowledgeAll())
  t.same(client.tokens, [...unhandled, 9])
})

t.test('parked events are bounded, and a discard or a replay makes room', async t => {
  const { fixture, client } = await withParked([0, 1], { parkedMax: 2 })
  client.fail(0, 2)
  await t.rejects(fixture.streams.skip('s', 0, 2), /parked-max/)
  t.same(await fixture.positions(), [1])
  const record = fixture.streams.records.get('s')!
  const fullContext = { nowMs: 0, records: Array(5000).fill(record), hasShares: false }
  t.match(parkEvent(record, { segment: 0, token: 2, parkedMax: 3 }, fullContext), { code: 'AXONIQ-2311' })
  await t.rejects(change(fixture, { $case: 'discard', value: 2 }), /no parked event 2/)
  await change(fixture, { $case: 'discard', value: 0 })
  await fixture.streams.skip('s', 0, 2)
  t.match(await statusOf(fixture), { parked: [{ token: 1 }, { token: 2 }] })
  await fixture.streams.reset('s', { $case: 'position', value: 2 })
  t.match(await statusOf(fixture), { parked: { length: 1, 0: { token: 1 } } })
  await fixture.streams.reset('s', TAIL)
  t.same((await statusOf(fixture)).parked, [])
})

t.test('the recorded stalls are bounded, and those of idle segments end when a client returns', async t => {
  const fixture = await StreamFixture.open({ segments: 40 })
  await fixture.append(1)
  await passSeconds(fixture, 30)
  const stalls = () => Object.keys(fixture.streams.records.get('s')!.stalls!).length
  t.equal(stalls(), 32)
  const client = await fixture.connect()
  client.acknowledgeAll()
  await runPendingWork()
  t.equal(stalls(), 0)
})

t.test('a state transfer carries parked events, stalls and the pause', async t => {
  const { fixture, client } = await withParked([2])
  client.fail(0, 3)
  await change(fixture, { $case: 'paused', value: true })
  await fixture.member.checkpoint()
  const follower = await Member.open(disk(fixture.member.options.history, { isLeader: false }))
  await transferState(fixture.member, follower)
  t.match(follower.store.feature(streamFeature).records.get('s'), {
    parked: [{ token: 2, error: 'boom' }],
    stalls: { 0: { suspect: { token: 3 } } },
    isPaused: true
  })
})

t.test('a parked event that retention deletes stays listed, without its error text', async t => {
  const { fixture, client } = await withParked([2, 6])
  client.acknowledgeAll()
  await deleteBefore(fixture, 5)
  const deleted = { token: 2, error: 'Retention has deleted the event', isRetrying: false }
  t.match(await statusOf(fixture), { parked: [deleted, { token: 6, error: 'boom' }] })
  await change(fixture, { $case: 'retry', value: -1 })
  t.same(client.tokens, [6], 'no other event is sent in its place')
  t.match(await statusOf(fixture), { parked: [deleted] })
})

t.test('a segment is no longer in error once its failing event is gone', async t => {
  const { fixture, client } = await withParked([])
  client.fail(0, 9)
  client.call.halfClose()
  await deleteBefore(fixture, 10)
  await fixture.connect()
  t.equal(await findings(fixture), '')
})

t.test('a transformation removes error texts, and a failing client gets its event again', async t => {
  const { fixture, client } = await withParked([2])
  client.fail(0, 3)
  await transform(fixture.member.store, new Map([[3, undefined]]))
  const erased = { parked: [{ token: 2, error: /erasure/ }], segments: [{ error: /erasure/ }] }
  t.match(await statusOf(fixture), erased)
  client.fail(0, 3)
  t.match(await statusOf(fixture), erased, 'the client still has the old content')
  client.releaseClosed()
  await runPendingWork()
  t.same(client.tokens, [3])
  client.fail(0, 3, 'empty')
  t.match(await statusOf(fixture), { segments: [{ error: 'empty' }] })
})

t.test('an error text that is under way during an erasure never reaches the log', async t => {
  for (const step of ['buffered failure', 'buffered retry', 'failed retry', 'running retry']) {
    const { fixture, client } = await withParked([2], { bufferMs: 1000 })
    const { store, options } = fixture.member
    if (step !== 'buffered failure') client.acknowledgeAll()
    await change(fixture, { $case: 'retry', value: 2 })
    const fail = () => client.fail(0, step === 'buffered failure' ? 3 : 2, 'personal')
    if (step !== 'running retry') fail()
    if (step === 'buffered retry') client.releaseClosed()
    await store.feature(transformationFeature).compact()
    if (step === 'running retry') fail()
    client.releaseClosed()
    await fixture.streams.deliveries.flush()
    t.notOk(
      options.history.entries.some(({ data }) => data.includes('personal')),
      step
    )
  }
})

t.test('during an upgrade, a record changes only as it does in feature version 6', async t => {
  const fixture = await StreamFixture.open({}, {}, 6)
  await fixture.append(1)
  await passSeconds(fixture, 30)
  const client = await fixture.connect()
  client.fail(0, 0)
  await runPendingWork()
  await fixture.member.store.feature(transformationFeature).compact()
  const { errors, stalls, abandonedSinceMs } = fixture.streams.records.get('s')!
  t.strictSame([errors, stalls, abandonedSinceMs], [{ 0: 'boom' }, undefined, undefined])
})

t.test(
  'a batch that its client reports as slow is not recalled, and a pause restarts its timeout',
  async t => {
    const { fixture, client } = await withParked([])
    const suspect = { token: 0, type: 'Slow', id: 'e0', isIsolated: false, attempts: 0 }
    client.send({ $case: 'error', value: { segment: 0, error: '', suspect } })
    await passSeconds(fixture, 70)
    t.same(client.closed, [])
    t.match(await findings(fixture), /^streamFailing: .* is stalled/)
    for (const value of [true, false]) await change(fixture, { $case: 'paused', value })
    t.equal(await findings(fixture), '')
  }
)

t.test('discarding an event interrupts its retry', async t => {
  const { fixture, client } = await withParked([9])
  await change(fixture, { $case: 'retry', value: 9 })
  await change(fixture, { $case: 'discard', value: 9 })
  t.same([client.tokens, client.closed], [[9], [0]])
})

t.test('a new policy skips no event because of the positions under the old one', async t => {
  const fixture = await StreamFixture.open({ segments: 2 })
  await fixture.append(10)
  const first = await fixture.connect()
  const handled = first.events.filter(({ segment }) => segment === 0).map(({ token }) => token)
  first.acknowledge(0, handled.at(-1)!)
  first.call.halfClose()
  await fixture.streams.update('s', { name: '', segments: 1 })
  await change(fixture, { $case: 'split', value: { segments: 2, policy: ['SequentialPolicy'] } })
  const second = await fixture.connect()
  t.same(new Set([...handled, ...second.tokens]).size, 10)
})

t.test('a client that declines has no segments for a minute, unless no other wants them', async t => {
  const fixture = await StreamFixture.open({ segments: 2 })
  const clients = [await fixture.connect()]
  const decline = (i: number) =>
    clients[i]!.send({
      $case: 'error',
      value: { segment: 0, error: 'Newer', suspect: undefined, declines: true }
    })
  const sharesAfter = async (ms: number) => {
    await fixture.pass(ms)
    for (const client of clients) client.releaseClosed()
    await runPendingWork()
    return clients.map(({ segments }) => segments.size)
  }
  decline(0)
  t.same(await sharesAfter(0), [2])
  clients.push(await fixture.connect())
  t.same(await sharesAfter(0), [0, 2])
  t.same(await sharesAfter(59_999), [0, 2])
  t.same(await sharesAfter(1), [1, 1])
  decline(1)
  t.same(await sharesAfter(0), [2, 0])
  decline(0)
  t.same(await sharesAfter(0), [1, 1])
})
