import t, { type Test } from 'tap'
import { deliverTo } from '../../../../plugins/add-ons/webhook/delivery.js'
import type { BatchHandler } from '../../../../src/plugin-api.js'
import { listen } from '../../../support/http-servers.js'
import { receiverWithoutDelays, TestReceiver, TIMEOUT_MS } from './receiver-fixture.js'

const range = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => from + i)

/** Returns a function that hands the events at some positions to the plugin's handler, as the client does. Delays pass at once. */
function deliveryTo(url: string, { payloadBytes = 100, types = [] as string[] } = {}) {
  const { receiver, clock, waits } = receiverWithoutDelays({ url: new URL(url) })
  const handle = deliverTo(receiver, 'default', { types, bodyBytesMax: 2 ** 24 })
  const lease = new AbortController()
  const data = 'x'.repeat(payloadBytes)
  const bytes = Buffer.from(JSON.stringify(data))
  const eventAt = (position: number) =>
    ({
      position,
      id: `e${position}`,
      type: position % 2 === 0 ? 'Even' : 'Odd',
      metadata: {},
      data,
      bytes
    }) as Parameters<BatchHandler>[0][number]
  const deliver = async (positions: number[], { signal } = lease) =>
    handle(positions.map(eventAt) as never, { segment: 0, signal })
  return { deliver, waits, timeOut: () => clock.advance(TIMEOUT_MS) }
}

async function setUp(t: Test, statusOf: (positions: number[], body: string) => number, types: string[] = []) {
  const remote = await TestReceiver.start(t)
  const positionsOf = ({ events }: TestReceiver['requests'][number]) => events.map(({ position }) => position)
  remote.respond = (response, request) =>
    response.writeHead(statusOf(positionsOf(request), request.body)).end()
  return {
    ...deliveryTo(remote.url, { types }),
    remote,
    sent: () => remote.requests.splice(0).map(positionsOf),
    accepted: () => remote.accepted.flatMap(positionsOf)
  }
}

t.test('a request that is too large is split without delay, and later ones are small enough', async t => {
  const { deliver, waits, remote, sent, accepted } = await setUp(t, (_, body) =>
    body.length > 2000 ? 413 : 200
  )
  await deliver(range(100, 150))
  t.same(waits, [])
  sent()
  await deliver(range(150, 200))
  t.same(accepted(), range(100, 200))
  t.ok(remote.requests.every(({ body }) => body.length <= 2000))
  t.ok(remote.requests.length <= 13, 'but not much smaller')
})

t.test('the events before a refused one arrive, and those after it wait', async t => {
  for (const status of [400, 409, 413, 415, 422]) {
    let isFixed = false
    const { deliver, waits, sent, accepted } = await setUp(t, positions =>
      positions.includes(5) && !isFixed ? status : 200
    )
    const message = `status ${status}. The event at position 5 blocks the rest: Odd, id e5`
    await t.rejects(deliver(range(0, 8)), { message })
    t.same(accepted(), range(0, 5))
    sent()
    await t.rejects(deliver(range(0, 10)), { message })
    t.same([sent(), waits], [[[5]], [500]], 'only that event is repeated, after a backoff')
    isFixed = true
    await deliver(range(0, 10))
    t.same(accepted(), range(0, 10))
    sent()
    await deliver(range(10, 20))
    t.same(sent(), [range(10, 20)], 'requests have their full size again')
  }
})

t.test('a halved batch repeats the same request, and a reset or a skip ends the backoff', async t => {
  const { deliver, waits, sent } = await setUp(t, positions => (positions.includes(0) ? 503 : 200))
  await t.rejects(deliver([0, 1]))
  await t.rejects(deliver([0]))
  await deliver([1], new AbortController())
  t.same(sent(), [[0, 1], [0, 1], [1]])
  t.same(waits, [500])
})

t.test('an outage between two halves loses and repeats no event', async t => {
  let requests = 0
  const { deliver, accepted } = await setUp(
    t,
    positions => (++requests % 3 === 0 ? 503 : positions.length > 2 ? 400 : 200),
    ['Odd']
  )
  for (let isDone = false; !isDone;)
    isDone = await deliver(range(0, 30)).then(
      () => true,
      () => false
    )
  t.same(
    accepted(),
    range(0, 15).map(i => 2 * i + 1)
  )
})

t.test('a failure that does not depend on the body splits nothing, and blames no event', async t => {
  for (const status of [401, 404, 429, 503]) {
    const { deliver, sent } = await setUp(t, () => status)
    for (let i = 0; i < 6; i++) await t.rejects(deliver([0, 1]), new RegExp(`status ${status}$`))
    t.same(sent(), Array(6).fill([0, 1]))
  }
})

t.test('a status that may mean an outage splits a request at the fifth failure', async t => {
  for (const status of [403, 406, 500, 502, 504]) {
    const { deliver, sent } = await setUp(t, positions => (positions.includes(1) ? status : 200))
    for (let i = 0; i < 4; i++) await t.rejects(deliver([0, 1]), new RegExp(`status ${status}$`))
    await t.rejects(deliver([0, 1]))
    t.same(sent(), [...Array(5).fill([0, 1]), [0], [1]])
    for (let i = 0; i < 3; i++) await t.rejects(deliver([0, 1]))
    await t.rejects(deliver([0, 1]), /Unless every request fails, the event at position 1 blocks/)
  }
})

t.test('a request is split if the receiver never finishes it in time', async t => {
  const { deliver, remote, accepted, timeOut } = await setUp(t, () => 200)
  remote.respond = (response, { events }) => (events.length > 2 ? timeOut() : response.end())
  for (let i = 0; i < 4; i++) await t.rejects(deliver(range(0, 8)), /did not respond/)
  await deliver(range(0, 8))
  t.same(accepted(), range(0, 8))
})

t.test('requests grow again if a short outage was mistaken for a limit', async t => {
  const { deliver, remote, sent } = await setUp(t, () => 200)
  let outages = 2
  remote.respond = response => (outages-- > 0 ? response.destroy() : response.end())
  await t.rejects(deliver(range(100, 103)))
  await deliver(range(100, 103))
  await deliver(range(103, 200))
  sent()
  await deliver(range(200, 204))
  t.equal(sent().length, 2)
})

t.test('the halves wait for Retry-After', async t => {
  const { deliver, waits, remote } = await setUp(t, () => 200)
  remote.respond = (response, { events }) =>
    response.writeHead(events.length > 1 ? 413 : 200, { 'Retry-After': '7' }).end()
  await deliver([0, 1])
  t.same(waits, [7000])
})

t.test('a request is split if the receiver hangs up instead of reading it', async t => {
  let acceptedBytes = 0
  const url = await listen(t, (request, response) => {
    const bytes = Number(request.headers['content-length'])
    if (bytes > 300_000) return void request.socket.destroy()
    acceptedBytes += bytes
    request.resume().on('end', () => response.end())
  })
  const { deliver } = deliveryTo(url, { payloadBytes: 100_000 })
  await t.rejects(deliver(range(0, 8)), /cannot be reached/)
  await deliver(range(0, 8))
  await deliver(range(8, 16))
  t.equal(Math.floor(acceptedBytes / 100_000), 16)
})
