import t from 'tap'
import { until } from '../../../support/until.js'
import { setUp } from './server-fixture.js'

// Each test has its own node, and spends most of its time waiting for it.
t.jobs = 3

t.test('tagged events are sent in bounded requests, and only the failed request is repeated', async t => {
  const { receiver, server, activate } = await setUp(t, { dcb: true })
  const sizes = [300, 300, 300, 5000, 1, 1, 1, 1, 1, 1]
  const append = (size: number) => ({ type: 'Noted', tags: { course: 'logic' }, data: 'é'.repeat(size) })
  await server.client.events.append(sizes.map(append))
  receiver.respond = response => response.writeHead(receiver.requests.length === 2 ? 503 : 200).end()
  await activate({ 'body-size': '2KB', 'batch-size': 4 })
  await receiver.hasAccepted(...sizes.keys())
  for (const { body, events } of receiver.requests)
    t.ok(events.length <= 4 && (Buffer.byteLength(body) <= 2048 || events.length === 1))
  t.ok(receiver.requests.some(({ events }) => events.length > 1))
  const ids = receiver.requests.map(({ headers }) => headers['webhook-id'])
  t.equal(ids[2], ids[1])
  t.equal(new Set(ids).size, ids.length - 1)
})

t.test(
  'a failing receiver is named in the status until it recovers, and the context stays available',
  async t => {
    const { receiver, server, activate, append, status } = await setUp(t)
    receiver.respond = response => response.writeHead(500).end('hidden')
    await activate({ url: `${receiver.url}/hidden?hidden` })
    await append('A')
    const named = `The webhook receiver at ${receiver.url} responded with status 500`
    await until('the status names it', async () => (await status()).replace(/\s+/g, ' ').includes(named))
    await append('B')
    t.notMatch(JSON.stringify(server.log), named)
    t.notMatch(JSON.stringify(server.log) + (await status()), /hidden|whsec_/)
    receiver.respond = response => response.end()
    await receiver.hasAccepted(0, 1)
    t.equal(receiver.accepted[0]!.body, receiver.requests[0]!.body, 'a retry does not grow')
    await until('the finding is gone', async () => !(await status()).includes('myelin-webhook'))
  }
)

t.test('a refused event is named in the status, and blocks until the stream is reset past it', async t => {
  const { receiver, server, activate, status, changeStream } = await setUp(t)
  await server.client.events.append(
    ['A', 'B', 'Poison', 'D', 'E'].map(type => ({ type, id: `id-of-${type}`, data: {} }))
  )
  receiver.respond = (response, { body }) => response.writeHead(body.includes('Poison') ? 422 : 200).end()
  await activate()
  const named = 'status 422. The event at position 2 blocks the rest: Poison, id id-of-Poison'
  await until('the status names it', async () => (await status()).replace(/\s+/g, ' ').includes(named))
  await receiver.hasAccepted(0, 1)
  await changeStream('POST', '/reset?to=3')
  await receiver.hasAccepted(0, 1, 3, 4)
})

t.test('park-after parks a refused event, and a retry sends it', async t => {
  const { receiver, server, activate, append, status } = await setUp(t)
  await append('A', 'B', 'Poison', 'D', 'E')
  receiver.respond = (response, { body }) => response.writeHead(body.includes('Poison') ? 422 : 200).end()
  await activate({ 'park-after': 2 })
  await receiver.hasAccepted(0, 1, 3, 4)
  t.equal(
    receiver.requests.filter(({ events }) => events.length === 1 && events[0]!.position === 2).length,
    2
  )
  t.match(await server.run('streams', 'list', 'myelin-webhook'), /\n2 +Poison .* status 422/)
  await server.run('pause-plugin', '-p', 'webhook')
  t.match(await server.run('streams'), /myelin-webhook .* paused/)
  await activate()
  await append('F')
  await receiver.hasAccepted(0, 1, 3, 4, 5)
  await until('the status reports it', async () => /parked events/.test(await status()))
  receiver.respond = response => response.writeHead(200).end()
  await server.run('streams', 'retry', 'myelin-webhook')
  await receiver.hasAccepted(0, 1, 3, 4, 5, 2)
  t.match(receiver.events.at(-1), { isRetry: true })
  await until('nothing is parked', async () => !/parked events/.test(await status()))
})

t.test('a pause ends a long backoff, and so does stopping the node', async t => {
  const { receiver, server, activate, append, status } = await setUp(t)
  receiver.respond = response => response.writeHead(429, { 'Retry-After': '3600' }).end()
  await activate()
  await append('A')
  await until('the status names it', async () => (await status()).includes('429'))
  await server.run('pause-plugin', '-p', 'webhook')
  t.equal(receiver.requests.length, 1)
  await activate()
  await until('the request is repeated', () => receiver.requests.length === 2)
})

t.test('the position survives every change except a reset or a deletion of the stream', async t => {
  const { receiver, server, activate, append, changeStream, hasClients } = await setUp(t)
  await append('A', 'A')
  await activate({ from: 1, types: ['A', 'shop.*'] })
  await append('AB', 'shop.Placed', 'shopping', 'A')
  await receiver.hasAccepted(1, 3, 5)

  await activate({ url: `${receiver.url}/second`, from: 'head', types: 'B' })
  await append('A', 'B')
  await receiver.hasAccepted(1, 3, 5, 7)
  t.equal(receiver.accepted.at(-1)!.path, '/second')

  for (const command of ['pause-plugin', 'unregister-plugin']) {
    const count = receiver.events.length
    await server.run(command, '-p', 'webhook')
    await hasClients(0)
    await append('B')
    await activate({ from: 7 })
    await until('the event arrives', () => receiver.events.length > count)
  }
  await receiver.hasAccepted(1, 3, 5, 7, 8, 9)

  receiver.accepted.length = 0
  await changeStream('POST', '/reset?to=8')
  await receiver.hasAccepted(8, 9)
  t.match(receiver.events, [{ isReplay: true }, { isReplay: true }])
  await changeStream('DELETE')
  await receiver.hasAccepted(8, 9, 7, 8, 9)
})

t.test('from=head sends only new events, which stay in order with more segments', async t => {
  const { receiver, activate, append, changeStream, hasClients } = await setUp(t)
  await append('Old')
  await activate({ from: 'head' })
  await hasClients(1)
  await changeStream('PATCH', '?segments=4')
  await append(...'ABCDEFGH')
  await receiver.hasAccepted(1, 2, 3, 4, 5, 6, 7, 8)
})

t.test('an invalid configuration or key is refused, and the error does not quote it', async t => {
  const { server, activate } = await setUp(t)
  for (const [config, expected] of [
    [{ url: 'https://ann:hunter2@shop.example' }, /must not contain credentials/],
    [{ url: 'file:///hunter2' }, /url must be an http or https URL/],
    [{ 'signing-key': 'hunter2' }, /signing-key is sensitive/],
    [{ 'signing-key': 'secret:bad' }, /Nothing was changed.*signing-key must be whsec_/],
    [{ from: 'yesterday' }, /from must be tail, head or a position/],
    [{ 'batch-size': 1001 }, /batch-size must be from 1 to 1000/],
    [{ 'body-size': '17MB' }, /body-size must be from/],
    [{ timeout: '0s' }, /timeout must be from/]
  ] as const) {
    const message = await activate(config).catch((error: Error) => error.message)
    t.match(message, expected)
    t.notMatch(message, 'hunter2')
  }
  t.notMatch(JSON.stringify(server.log), 'hunter2')

  const configure = (url: string) => server.run('configure-plugin', '-p', 'webhook', '-prop', `url=${url}`)
  await t.rejects(
    configure('https://ann:hunter2@shop.example'),
    /must not contain credentials/,
    'even before the key is set'
  )
  await t.resolves(configure('https://shop.example'))
})
