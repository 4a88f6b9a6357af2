import { once } from 'node:events'
import Fastify from 'fastify'
import t from 'tap'
import { ConflictError, connect, HandlerError, Rejection, UnavailableError } from '../../src/client/entry.js'
import { systemClock } from '../../src/kernel/index.js'
import { Clients, contribute, definePlugin, HttpRoutes, Interceptor } from '../../src/plugin-api.js'
import { testServer } from '../support/test-server.js'
import { collect, failure } from './support/helpers.js'

function guard(message: { metaData: ReadonlyMap<string, unknown>; refuse(reason: string): never }): void {
  const hook = message.metaData.get('hook')
  if (hook === 'refuse') message.refuse('Not today')
  if (hook === 'reject') throw new Rejection('CLOSED', undefined, { message: 'Not today' })
}

const shop = definePlugin({
  name: 'shop',
  version: '1.0.0',
  kernel: '*',
  services: [
    contribute(Interceptor, {}, () => ({
      name: 'guard',
      command: guard,
      query: guard,
      append: async events => events.forEach(guard)
    })),
    contribute(HttpRoutes, Clients, clients => ({
      routes: [
        {
          method: 'GET',
          path: '/shop/:kind/:outcome',
          operation: 'DISPATCH_COMMAND',
          async handle(request) {
            const { commands, queries } = clients.for(request)
            const { kind, outcome } = request.params
            const message = { type: outcome === 'unhandled' ? 'Unhandled' : 'Outer', data: outcome }
            async function* stream() {
              for await (const { bytes } of queries.query(message)) yield bytes.toString()
            }
            if (kind === 'stream') return { body: stream() }
            return { json: await (kind === 'command' ? commands.dispatch(message) : queries.first(message)) }
          }
        }
      ]
    }))
  ]
})
const server = await testServer(t, { plugins: [shop] })
const reported: unknown[] = []
const client = await connect({ servers: [server.address], onError: error => reported.push(error) })
t.teardown(() => client.close())
t.beforeEach(() => void reported.splice(0))
const { commands, queries } = client

const bug = new TypeError('stock is undefined')
const outcomes: Record<string, () => unknown> = {
  rejection: () => Promise.reject(new Rejection('OUT_OF_STOCK', { left: 0 }, { message: 'Out of stock' })),
  missing: () => Promise.reject(new Rejection('NOT_FOUND', undefined, { statusCode: 404 })),
  impostor: () => Promise.reject(new Rejection('AXONIQ-4001')),
  unserializable: () => Promise.reject(new Rejection('BIG', 1n)),
  deliberate: () => Promise.reject(new HandlerError('Out of stock', { data: { left: 0 } })),
  oddStatus: () =>
    Promise.reject(new HandlerError('No', { data: { code: 'NO', statusCode: { toString: 1 } } })),
  oddCode: () => Promise.reject(new HandlerError('No', { data: Buffer.from('{"code":"\\ud800"}') })),
  conflict: () => Promise.reject(new ConflictError('Too late')),
  bug: () => Promise.reject(bug),
  outage: () => commands.dispatch({ type: 'Unhandled' }),
  database: () => Promise.reject(new UnavailableError('The database is down'))
}
const callers = {
  command: (data: unknown, type = 'Outer') => commands.dispatch({ type, data }),
  query: (data: unknown, type = 'Outer') => queries.first({ type, data }),
  subscription: (data: unknown, type = 'Outer') => collect(queries.subscribe({ type, data }))
}
await commands.handle('Inner', ({ data }) => outcomes[data as string]!())
await queries.handle('Inner', ({ data }) => outcomes[data as string]!())
await commands.handle('Outer', ({ data }) => callers.command(data, 'Inner'))
await queries.handle('Outer', ({ data }) => callers.query(data, 'Inner'))

for (const [kind, call] of Object.entries(callers)) {
  t.test(`a rejection reaches the caller of a ${kind} through another handler`, async t => {
    for (const outcome of ['rejection', 'missing', 'impostor'])
      t.strictSame(await failure(call(outcome)), await failure(outcomes[outcome]!))
    t.strictSame(reported, [])
  })

  t.test(`a bug in the handler of a ${kind} is reported once, where it happened`, async t => {
    t.has(await failure(call('bug')), { name: 'HandlerError', message: bug.message })
    t.strictSame(
      reported.map(error => (error as Error).cause),
      [bug]
    )
    t.ok((await failure(call('unserializable'))) instanceof HandlerError)
  })

  t.test(`an outage reaches the caller of a ${kind}, also if its handler ran into it`, async t => {
    t.has(await failure(call('', 'Unhandled')), { name: 'UnavailableError' })
    for (const outcome of ['outage', 'database']) {
      const error = await failure(call(outcome))
      t.ok(error instanceof UnavailableError)
      t.has(error, { name: kind === 'command' ? 'OutcomeUnknownError' : 'UnavailableError' })
    }
  })
}

t.test('by default, the stack of a bug is printed', async t => {
  const other = await connect({ servers: [server.address] })
  t.teardown(() => other.close())
  await other.commands.handle('Buggy', outcomes.bug!)
  const [[warning]] = await Promise.all([once(process, 'warning'), failure(callers.command('', 'Buggy'))])
  t.match(warning, { message: /command Buggy failed/, detail: /errors\.slow\.test\./ })
})

t.test('a rejection needs a code, and cannot have a 5xx status', async t => {
  t.throws(() => new Rejection(''), TypeError)
  t.throws(() => new Rejection('NO', null, { statusCode: 500 }), TypeError)
})

t.test('a web framework needs no error handler', async t => {
  const app = Fastify().get('/*', request => callers.command(request.url.slice(1)))
  const statuses = { rejection: 422, missing: 404, conflict: 409, bug: 500, outage: 503 }
  for (const [outcome, status] of Object.entries(statuses))
    t.equal((await app.inject(`/${outcome}`)).statusCode, status, outcome)
  t.has((await app.inject('/rejection')).json(), { code: 'OUT_OF_STOCK', message: 'Out of stock' })
})

t.test("a plugin's route needs no error handler", async t => {
  for (const kind of ['command', 'query', 'stream']) {
    const get = (outcome: string) => fetch(`${server.url}/shop/${kind}/${outcome}`)
    const rejected = await get('rejection')
    t.strictSame(await rejected.json(), { code: 'OUT_OF_STOCK', message: 'Out of stock', data: { left: 0 } })
    t.strictSame(
      [rejected.status, (await get('bug')).status, (await get('outage')).status],
      [422, 500, kind === 'command' ? 500 : 503],
      kind
    )
    t.strictSame([(await get('impostor')).status, (await get('unhandled')).status], [422, 503], kind)
  }
})

t.test('the server counts bugs, but not rejections', async t => {
  const counts = async () => {
    const text = await (await fetch(`${server.url}/actuator/prometheus?diagnostic=true`)).text()
    return Array.from(text.matchAll(/^myelin_\w+_handler_errors_total.* (\S+)$/gm), match => Number(match[1]))
  }
  const before = await counts()
  for (const call of [callers.command, callers.query])
    for (const outcome of ['rejection', 'bug']) await failure(call(outcome, 'Inner'))
  t.strictSame(
    (await counts()).map((count, i) => count - before[i]!),
    [1, 1]
  )
})

const post = (path: string, body: object) =>
  fetch(server.url + path, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(body)
  })

t.test('the REST API passes a rejection on', async t => {
  for (const kind of ['commands', 'queries']) {
    const response = await post(`/v1/${kind}/run`, {
      name: 'Outer',
      payload: { type: 'Outer', data: '"rejection"' },
      routingKey: 'any',
      query: 'Outer'
    })
    const { payload } = JSON.parse(/{.*}/.exec(await response.text())![0])
    t.equal(response.status, 200)
    t.strictSame(JSON.parse(payload.data), { code: 'OUT_OF_STOCK', data: { left: 0 }, statusCode: 422 })
  }
})

t.test("an interceptor's refusal is a rejection", async t => {
  await commands.handle('Store', ({ data }) =>
    client.events.append([{ type: 'Stored', metadata: { hook: `${data}` } }])
  )
  for (const hook of ['refuse', 'reject']) {
    const message = { type: 'Inner', metadata: { hook } }
    for (const [code, call] of Object.entries({
      'AXONIQ-3004': () => callers.command(hook, 'Store'),
      'AXONIQ-4004': () => commands.dispatch(message),
      'AXONIQ-5004': () => queries.first(message),
      'AXONIQ-5005': () => collect(queries.subscribe(message))
    }))
      t.has(
        await failure(call),
        {
          name: 'Rejection',
          code: hook === 'reject' ? 'CLOSED' : code,
          message: 'Not today',
          statusCode: 400
        },
        `${hook}: ${code}`
      )
    const response = await post('/v1/events', {
      messages: [{ payload: { type: 'Stored', data: '' }, metaData: { hook } }]
    })
    t.equal(response.status, 400)
    t.match(await response.text(), hook === 'reject' ? '"code":"CLOSED"' : '[AXONIQ-3004] Not today')
  }
  t.strictSame(reported, [])
})

t.test('a HandlerError that a handler throws arrives unchanged, and is reported once', async t => {
  t.has(await failure(callers.command('deliberate')), {
    name: 'HandlerError',
    code: 'AXONIQ-4002',
    message: 'Out of stock',
    data: { left: 0 }
  })
  t.match(reported, { length: 1, 0: { message: /Inner failed: Out of stock.*throw a Rejection/ } })
})

t.test('malformed details do not make the outcome unknown', async t => {
  t.has(await failure(callers.command('oddStatus')), { name: 'Rejection', statusCode: 422 })
  t.has(await failure(callers.command('oddCode')), { name: 'Rejection' })
})

t.test('a subscription query is not repeated after a slow rejection', async t => {
  let calls = 0
  const clock = { ...systemClock, monotonicMs: () => performance.now() + Math.min(calls, 1) * 60_000 }
  const caller = await connect({ servers: [server.address], clock, heartbeatMs: 60_000 })
  t.teardown(() => caller.close())
  await queries.handle('Slow', () => Promise.reject(new Rejection('NO', ++calls)))
  t.has(await failure(collect(caller.queries.subscribe({ type: 'Slow' }))), { code: 'NO', data: 1 })
})
