import t from 'tap'
import { streamHealth } from '../../../plugins/eventstore/streams/stream-health.js'
import type { ChangeStreamRequest } from '../../../src/wire/generated/stream-control.js'
import { range, runPendingWork, StreamFixture, TAIL } from './stream-fixture.js'

async function passSeconds(fixture: StreamFixture, seconds: number): Promise<void> {
  for (let passed = 0; passed < seconds; passed += 10) await fixture.pass(10_000)
}

async function findings({ member }: StreamFixture): Promise<string> {
  await runPendingWork()
  const { problems = [] } = await streamHealth({ stores: () => [member.store] }).check()
  return problems.map(({ kind, meaning }) => `${kind}: ${meaning}`).join()
}

async function change({ streams }: StreamFixture, change: ChangeStreamRequest['change']): Promise<void> {
  await streams.change({ streamId: 's', change })
  await runPendingWork()
}

async function statusOf({ streams }: StreamFixture) {
  await runPendingWork()
  return [...streams.statuses()][0]!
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
  t.match(await findings(fixture), /^streamStalled: .* stuck at event 3 \(/)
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

t.test('parked events are bounded, and a discard or a replay makes room', async t => {
  const { fixture, client } = await withParked([0, 1], { parkedMax: 2 })
  client.fail(0, 2)
  await t.rejects(fixture.streams.skip('s', 0, 2), /parked-max/)
  t.same(await fixture.positions(), [1])
  await t.rejects(change(fixture, { $case: 'discard', value: 2 }), /no parked event 2/)
  await change(fixture, { $case: 'discard', value: 0 })
  await fixture.streams.skip('s', 0, 2)
  t.match(await statusOf(fixture), { parked: [{ token: 1 }, { token: 2 }] })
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
