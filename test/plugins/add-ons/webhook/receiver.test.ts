import t, { type Test } from 'tap'
import { Receiver } from '../../../../plugins/add-ons/webhook/receiver.js'
import { ManualClock } from '../../../../src/kernel/index.js'
import { freePorts } from '../../../support/free-ports.js'
import { until } from '../../../support/until.js'
import { KEY, OPTIONS, receiverWithoutDelays, TestReceiver, TIMEOUT_MS, verify } from './receiver-fixture.js'

const BODY = Buffer.from('{"events":[]}')

async function setUp(t: Test, changes: Partial<ConstructorParameters<typeof Receiver>[0]> = {}) {
  const remote = await TestReceiver.start(t)
  const url = new URL(`${remote.url}/hook?key=hidden`)
  const { receiver, clock, waits } = receiverWithoutDelays({ url, ...changes })
  const stop = new AbortController()
  return { remote, clock, waits, stop, post: () => receiver.post(BODY, stop.signal) }
}

t.test('the backoff doubles up to five minutes, and a success resets it', async t => {
  const { remote, waits, post } = await setUp(t)
  remote.respond = response => response.writeHead(500).end('internal details')
  for (let i = 0; i < 12; i++)
    t.equal(
      await post().catch(error => error.message),
      `The webhook receiver at ${remote.url} responded with status 500`
    )
  remote.respond = response => response.writeHead(204).end()
  await post()
  await post()
  t.same(
    waits.map(ms => ms / 1000),
    [0.5, 1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300]
  )
  t.equal(new Set(remote.requests.map(({ headers }) => headers['webhook-id'])).size, 1)
  t.ok(remote.connections < remote.requests.length / 2, 'connections are reused')
})

t.test('Retry-After extends the backoff, up to an hour', async t => {
  for (const [retryAfter, expectedMs] of [
    [() => '120', 120_000],
    [(nowMs: number) => new Date(nowMs + 90_000).toUTCString(), 90_000],
    [() => '9'.repeat(400), 3_600_000],
    [() => '0', 500],
    [() => 'soon', 500]
  ] as const) {
    const { remote, clock, waits, post } = await setUp(t)
    remote.respond = response => response.writeHead(429, { 'Retry-After': retryAfter(clock.now()) }).end()
    await t.rejects(post())
    await t.rejects(post())
    t.same(waits, [expectedMs])
  }
})

t.test('a redirect is a failure, and is not followed', async t => {
  const { remote, post } = await setUp(t)
  remote.respond = response => response.writeHead(307, { Location: '/elsewhere' }).end()
  await t.rejects(post(), /status 307/)
  t.same(
    remote.requests.map(({ path }) => path),
    ['/hook?key=hidden']
  )
})

t.test("a proxy's demand for credentials is named", async t => {
  const { remote, post } = await setUp(t)
  remote.respond = response => response.writeHead(407).end()
  await t.rejects(post(), /status 407/)
})

t.test('an endless response is cut off', async t => {
  const { remote, post } = await setUp(t)
  let isClosed = false
  remote.respond = response => response.on('close', () => (isClosed = true)).write('and so on')
  await t.resolves(post())
  await until('the connection is closed', () => isClosed)
})

t.test('a request ends at the timeout, or shortly after the activation', async t => {
  for (const how of ['timeout', 'stop']) {
    const { remote, clock, stop, post } = await setUp(t)
    let isClosed = false
    remote.respond = response => response.on('close', () => (isClosed = true))
    const failed = t.rejects(post(), /did not respond within 12345 ms/)
    await until('the request arrives', () => remote.requests.length === 1)
    if (how === 'timeout') clock.advance(TIMEOUT_MS)
    else stop.abort()
    await failed
    await until('the connection is closed', () => isClosed)
  }
})

t.test('the error for an unreachable receiver has the cause, but not the path', async t => {
  const origin = `http://127.0.0.1:${(await freePorts(1))[0]}`
  const { post } = await setUp(t, { url: new URL(`${origin}/hidden`) })
  t.equal(
    await post().catch(error => error.message),
    `The webhook receiver at ${origin} cannot be reached (ECONNREFUSED)`
  )
})

t.test('each key signs the request, so that keys can be rotated', async t => {
  const [next, other] = ['next', 'other'].map(fill => `whsec_${Buffer.alloc(24, fill).toString('base64')}`)
  const { remote, post } = await setUp(t, { signingKey: `${KEY}\n${next}`, authorization: 'Bearer abc' })
  await post()
  const [request] = remote.requests
  t.ok(verify(next!, request!))
  t.throws(() => verify(other!, request!))
  t.match(request!.headers, { authorization: 'Bearer abc', 'content-type': 'application/json' })
})

t.test('a secret that was not made for the webhook is refused', async t => {
  const create = (changes: object) => () => new Receiver({ ...OPTIONS, ...changes }, new ManualClock())
  for (const signingKey of ['whsec_c2hvcnQ=', KEY.slice('whsec_'.length), `${KEY}\nother`])
    t.throws(create({ signingKey }), /signing-key must be whsec_/)
  for (const authorization of ['a-master-key', 'Bearer a\nX-Other: b'])
    t.throws(create({ authorization }), /authorization must be Basic or Bearer/)
})
