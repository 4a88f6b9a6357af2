import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import t from 'tap'
import { streamHealth } from '../../../plugins/eventstore/streams/stream-health.js'
import type { StreamOptions } from '../../../src/eventstore/index.js'
import type { ChangeStreamRequest } from '../../../src/wire/generated/stream-control.js'
import type { StreamClient } from '../../support/stream-client.js'
import { range, runPendingWork, StreamFixture } from './stream-fixture.js'

const ORDERED = { open: { keepsOrder: true } }
const HOUR_MS = 3_600_000

/** Returns a stream of 30 events. Those whose tokens end in the same digit have the same sequence key. */
async function open(options: Partial<StreamOptions> = {}, featureVersion?: number) {
  const fixture = await StreamFixture.open({}, options, featureVersion)
  await fixture.append(30)
  return { fixture, client: await fixture.connect(ORDERED) }
}

/** Fails on an event, and returns the tokens that the next lease delivers. */
async function fail(
  client: StreamClient,
  token: number,
  afterMs?: number,
  stopsSegment = false,
  error = 'boom'
) {
  client.fail(0, token, error, { afterMs, stopsSegment })
  await runPendingWork()
  client.events.length = 0
  client.releaseClosed()
  await runPendingWork()
  return client.tokens
}

/** Reports that an attempt goes on in the background, and returns the tokens that the next lease delivers. */
function runOn(client: StreamClient, token: number) {
  return fail(client, token, HOUR_MS, false, '')
}

async function reportAttempt(client: StreamClient, token: number, afterMs = 0): Promise<number[]> {
  client.send({ $case: 'runningAttempt', value: { token, afterMs } })
  await runPendingWork()
  return client.tokens
}

/** Acknowledges until nothing more arrives, and returns the tokens that have arrived since the last call. */
async function drain(client: StreamClient): Promise<number[]> {
  for (let count = -1; count < client.events.length; await runPendingWork()) {
    count = client.events.length
    client.acknowledgeAll()
  }
  return client.events.splice(0).map(({ token }) => token)
}

async function parkedOf(fixture: StreamFixture) {
  await fixture.pass(10)
  return [...fixture.streams.statuses()][0]!.parked
}

async function change({ streams }: StreamFixture, change: ChangeStreamRequest['change']): Promise<void> {
  await streams.change({ streamId: 's', change })
  await runPendingWork()
}

async function findings({ member }: StreamFixture): Promise<string> {
  const { problems = [] } = await streamHealth({ stores: () => [member.store] }).check()
  return problems.map(({ kind, meaning }) => `${kind}: ${meaning}`).join()
}

const except = (from: number, ...tokens: number[]) => range(from, 30).filter(token => !tokens.includes(token))

t.test('an event waits for its time, its key waits behind it, and other keys go on', async t => {
  const { fixture, client } = await open()
  t.same(await fail(client, 3, HOUR_MS), except(4, 13, 23))
  await drain(client)
  t.match(await parkedOf(fixture), [
    { token: 3, attempts: 1, error: 'boom', isRetrying: true, retryAtMs: Number, behind: undefined },
    { token: 13, attempts: 0, behind: 3 },
    { token: 23, attempts: 0, behind: 3 }
  ])
  t.match(
    await findings(fixture),
    /^streamFailing: Event 3 .* has failed once. The later events of its entity/
  )

  await fixture.pass(HOUR_MS - 100)
  t.same(client.tokens, [])
  await fixture.pass(100)
  t.same(client.tokens, [3])
  t.same(await fail(client, 3, 1000), [])
  t.match(await parkedOf(fixture), [{ token: 3, attempts: 2 }])
  await fixture.pass(1000)
  t.same(await drain(client), [3, 13, 23])
  t.same(await parkedOf(fixture), [])
  t.equal(await findings(fixture), '')
})

t.test('the time and the attempts outlast the client and the delivery', async t => {
  const { fixture, client } = await open()
  await fail(client, 3, HOUR_MS)
  await drain(client)
  client.call.halfClose()
  await fixture.pass(1000)
  t.equal(fixture.streams.deliveries.get('s'), undefined)
  const next = await fixture.connect(ORDERED)
  t.same(next.tokens, [])
  await fixture.pass(HOUR_MS)
  t.same(await drain(next), [3, 13, 23])
})

t.test('a retry that ends without a word does not count, and does not park the event', async t => {
  const { fixture, client } = await open()
  await fail(client, 3, 1000)
  await drain(client)
  await fixture.pass(1000)
  client.call.halfClose()
  const next = await fixture.connect(ORDERED)
  t.match(await parkedOf(fixture), [{ token: 3, attempts: 1, isRetrying: true }])
  await fixture.pass(10_000)
  t.same(await drain(next), [3, 13, 23])
})

t.test('a slow attempt holds up only its key, and counts only once it has failed', async t => {
  const { fixture, client } = await open()
  t.same(await runOn(client, 3), except(4, 13, 23))
  await drain(client)
  t.match(await parkedOf(fixture), [{ token: 3, attempts: 0, error: '', isRunning: true }, { behind: 3 }, {}])
  t.equal(await findings(fixture), '')
  await fixture.pass(HOUR_MS - 1000)
  await reportAttempt(client, 3, HOUR_MS)
  await fixture.pass(HOUR_MS - 1000)
  t.same(client.tokens, [], 'a report defers it')
  await fixture.pass(1000)
  t.same(client.tokens, [3], 'silence does not')
  t.same(await runOn(client, 3), [])

  t.same(await reportAttempt(client, 3), [3])
  await fail(client, 3, 1000)
  t.match(await parkedOf(fixture), [{ token: 3, attempts: 1, error: 'boom', isRunning: undefined }])
  t.same(await reportAttempt(client, 3), [], 'a late report does not shorten the backoff')

  await fixture.pass(1000)
  await runOn(client, 3)
  t.match(await parkedOf(fixture), [{ token: 3, attempts: 1, error: 'boom', isRunning: true }])
  await reportAttempt(client, 3)
  t.same(await drain(client), [3, 13, 23])
  t.same(await parkedOf(fixture), [])
})

t.test('an attempt that has ended goes before new events and other retries', async t => {
  const { client } = await open()
  await runOn(client, 0)
  await fail(client, 1, 0)
  await reportAttempt(client, 0)
  t.same(await runOn(client, 2), [0])
})

t.test('a client that gives up its segment during a slow attempt keeps that event', async t => {
  const ways: Record<string, (client: Awaited<ReturnType<StreamFixture['connect']>>) => void> = {
    leave: client => client.send({ $case: 'leave', value: {} }),
    finish: client => client.call.halfClose(),
    release: client => client.releaseClosed()
  }
  for (const [way, giveUp] of Object.entries(ways)) {
    const { fixture, client } = await open()
    const next = await fixture.connect(ORDERED)
    if (way === 'release')
      client.send({ $case: 'error', value: { segment: -1, error: '', suspect: undefined, declines: true } })
    await runPendingWork()
    // The server gets both requests before it has parked the event.
    client.fail(0, 3, '', { afterMs: HOUR_MS, stopsSegment: false })
    giveUp(client)
    await runPendingWork()
    t.same(await drain(next), except(4, 13, 23), way)
    await reportAttempt(way === 'finish' ? next : client, 3)
    t.same(await drain(next), [3, 13, 23], way)
  }
})

t.test('a client that has left gets no segment, even if there is no other', async t => {
  const { fixture, client } = await open()
  client.send({ $case: 'leave', value: {} })
  await runPendingWork()
  t.match(fixture.segments, [{ clientId: /^$/ }])
  t.equal(client.outcome, undefined)
})

t.test(
  'the outcome of a slow attempt is due at once if its client returns it, but not if it dies',
  async t => {
    for (const isReturned of [true, false]) {
      const { fixture, client } = await open()
      await runOn(client, 3)
      await drain(client)
      const next = await fixture.connect(ORDERED)
      t.same(await reportAttempt(client, 3), [3])
      if (isReturned) client.call.halfClose()
      else client.call.cancel()
      await runPendingWork()
      await fixture.pass(2000)
      t.same(await drain(next), isReturned ? [3, 13, 23] : [])
    }
  }
)

t.test('an event that has waited behind another is due at once if its client returns it', async t => {
  const { fixture, client } = await open()
  await runOn(client, 3)
  await drain(client)
  const next = await fixture.connect(ORDERED)
  await reportAttempt(client, 3)
  client.acknowledgeAll()
  await runPendingWork()
  t.same(client.tokens, [3, 13])
  client.call.halfClose()
  await runPendingWork()
  t.same(await drain(next), [13, 23])
})

t.test("the end of one client's attempt does not make that of another due", async t => {
  const { fixture, client } = await open()
  await runOn(client, 3)
  await drain(client)
  client.send({ $case: 'leave', value: {} })
  const next = await fixture.connect({ open: { keepsOrder: true, clientId: 'next' } })
  await reportAttempt(client, 3)
  t.same(next.tokens, [3])
  await runOn(next, 3)
  await reportAttempt(client, 3)
  t.same(next.tokens, [], 'the first client repeats its report')
  t.same(await reportAttempt(next, 3), [3])
})

t.test('a slow attempt keeps its event and its key across a resize', async t => {
  const { fixture, client } = await open()
  await fixture.streams.update('s', { name: '', segments: 2 })
  await runPendingWork()
  await runOn(client, 3)
  t.same(
    (await drain(client)).sort((a, b) => a - b),
    except(4, 13, 23)
  )
  await reportAttempt(client, 3)
  t.same(await drain(client), [3, 13, 23])
})

t.test('a slow attempt does not park an event that a reset has passed over', async t => {
  const { fixture, client } = await open()
  await fixture.streams.reset('s', { $case: 'head', value: {} })
  await runPendingWork()
  await runOn(client, 3)
  t.same(await parkedOf(fixture), [])
})

t.test('at the limit, a slow attempt keeps its segment', async t => {
  const { fixture, client } = await open({ parkedMax: 3 })
  await runOn(client, 3)
  t.same(await runOn(client, 4), [])
  t.match(await parkedOf(fixture), { length: 3 })
  t.match(fixture.segments, [{ error: '' }])
})

t.test('the key of a parked event waits for an operator', async t => {
  for (const [action, released] of [
    ['retry', [3, 13, 23]],
    ['discard', [13, 23]]
  ] as const) {
    const { fixture, client } = await open()
    await fail(client, 3)
    await drain(client)
    await fixture.pass(HOUR_MS)
    t.same(client.tokens, [])
    t.match(await findings(fixture), /^eventsParked/)
    await change(fixture, { $case: action, value: -1 })
    t.same(await drain(client), released)
  }
})

t.test('an operator can retry a waiting event at once, or end its retries', async t => {
  const { fixture, client } = await open()
  await fail(client, 3, HOUR_MS, true)
  await change(fixture, { $case: 'retry', value: 3 })
  t.same(client.tokens, [3])
  t.same(await fail(client, 3, HOUR_MS, true), [], 'it stops its segment')
  await fixture.streams.skip('s', 0, 3)
  await runPendingWork()
  t.same(await drain(client), except(4, 13, 23))
  await fixture.pass(HOUR_MS)
  t.same(client.tokens, [])
  await t.rejects(
    change(fixture, { $case: 'split', value: { segments: 2, policy: ['SequentialPolicy'] } }),
    /parked events/
  )
})

t.test("an operator's skip keeps the order only if a client has asked for that", async t => {
  for (const keepsOrder of [true, false]) {
    const fixture = await StreamFixture.open()
    await fixture.append(30)
    const client = await fixture.connect({ open: { keepsOrder } })
    client.fail(0, 3)
    await fixture.streams.skip('s', 0, 3)
    await runPendingWork()
    client.events.length = 0
    client.releaseClosed()
    await runPendingWork()
    t.same(await drain(client), keepsOrder ? except(4, 13, 23) : except(4))
  }
})

t.test('at the limit, the stream stops, and goes on when there is room', async t => {
  const { fixture, client } = await open({ parkedMax: 2 })
  t.same(
    await fail(client, 3, 1000),
    range(4, 23).filter(token => token !== 13)
  )
  t.same(await fail(client, 15, 2000), [], 'a failing event then stops it')
  t.match(await parkedOf(fixture), [{ token: 3 }, { token: 13 }, { token: 15 }])
  t.match(await findings(fixture), /reached its limit of 3 parked events/)
  await fixture.pass(1000)
  t.same(
    (await drain(client)).sort((a, b) => a - b),
    [3, 13, ...except(16, 25)]
  )
  await fixture.pass(1000)
  t.same(await drain(client), [15, 25])
})

t.test('an event that keeps failing does not starve the retries of others', async t => {
  const { fixture, client } = await open()
  await fail(client, 3, 1000)
  await fail(client, 4, 1000)
  await drain(client)
  await fixture.pass(2000)
  t.same(client.tokens, [3])
  t.same(await fail(client, 3, -1e15), [4])
})

t.test('until all nodes are upgraded, a failed event stays with its client', async t => {
  const { fixture, client } = await open({}, 7)
  t.same(await fail(client, 3, 1000), [])
  t.same(await parkedOf(fixture), [])
  t.match(fixture.segments, [{ error: 'boom', suspect: { token: 3 } }])
  t.equal((await fixture.streams.progress('s')).schedulesRetries, false)
})

t.test('whatever fails, each event is handled once, and in the order of its key', async t => {
  const step = fc.oneof(
    { weight: 20, arbitrary: fc.constantFrom('handle') },
    { weight: 8, arbitrary: fc.constantFrom('fail', 'fail', 'park', 'stop', 'slow', 'slow') },
    { weight: 5, arbitrary: fc.constantFrom('wait', 'append', 'retry', 'resize', 'reconnect', 'end') }
  )
  const run = async (steps: string[], parkedMax: number) => {
    const fixture = await StreamFixture.open({ segments: 2 }, { parkedMax })
    await fixture.append(25)
    let client = await fixture.connect({ ...ORDERED, permits: 10_000 })
    const handled: number[] = []
    const slow: number[] = []
    const settle = async () => {
      for (let isQuiet = false; !isQuiet; client.releaseClosed()) {
        await runPendingWork(20)
        isQuiet = client.closed.length === 0
        const kept = client.events.filter(({ segment }) => !client.closed.includes(segment))
        client.events.splice(0, Infinity, ...kept)
      }
    }
    const act = async (action: string) => {
      const [event] = client.events
      if (action === 'wait') await fixture.pass(1000)
      else if (action === 'append') await fixture.append(7)
      else if (action === 'retry') await change(fixture, { $case: 'retry', value: -1 })
      else if (action === 'end') for (const token of slow.splice(0)) await reportAttempt(client, token)
      else if (action === 'resize')
        await fixture.streams.update('s', { name: '', segments: (fixture.segments.length % 3) + 1 })
      else if (action === 'reconnect') {
        client.call.halfClose()
        client = await fixture.connect(ORDERED)
      } else if (event !== undefined && action === 'handle') {
        handled.push(client.events.shift()!.token)
        client.acknowledge(event.segment, event.token)
      } else if (event !== undefined) {
        const next = { afterMs: action === 'park' ? undefined : 1500, stopsSegment: action === 'stop' }
        if (action === 'slow') slow.push(event.token)
        client.fail(event.segment, event.token, action === 'slow' ? '' : 'boom', next)
      }
      await settle()
    }
    for (const action of steps) await act(action)
    const all = range(0, fixture.member.store.lastToken() + 1)
    for (let round = 0; round < 20 && handled.length < all.length; round++) {
      await act('retry')
      await act('wait')
      while (client.events.length > 0) await act('handle')
    }
    const byKey = (tokens: number[]) => tokens.toSorted((a, b) => (a % 10) - (b % 10))
    assert.deepEqual(byKey(handled), byKey(all))
  }
  const numRuns = process.env.CI_FULL ? 1000 : 40
  await fc.assert(
    fc.asyncProperty(fc.array(step, { minLength: 20, maxLength: 80 }), fc.constantFrom(1, 4, 1000), run),
    { numRuns }
  )
  t.pass()
})
