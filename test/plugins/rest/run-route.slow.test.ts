import { once } from 'node:events'
import { request } from 'node:http'
import { connect } from 'node:net'
import { Readable } from 'node:stream'
import t, { type Test } from 'tap'
import { clientRoutes } from '../../../plugins/messaging/routes/client-routes.js'
import { createAuthGuard } from '../../../plugins/rest/access/guard.js'
import { loginRoutes, plainLoginPage } from '../../../plugins/rest/access/login-routes.js'
import { Sessions } from '../../../plugins/rest/access/sessions.js'
import { ManualClock, readBundledFile, systemClock } from '../../../src/kernel/index.js'
import type { HttpRoute } from '../../../src/wire/index.js'
import { messagingWith } from '../../messaging/fixtures.js'
import { connect as connectClient } from '../../messaging/platform-fixtures.js'
import { accessControl } from '../../support/access-control.js'
import { ErrorLog, listener, serve } from './fixtures.js'

const ROUTE: HttpRoute = {
  method: 'GET',
  path: '/a',
  operation: 'LIST_EVENTS',
  handle: ({ context }) => ({ body: context })
}

/** Opens a port with a context path. The caller may read the events of the context `own`. */
async function start(t: Test, ...changes: Partial<HttpRoute>[]) {
  const { gate, deleteAll } = accessControl({ shop: ['READ_EVENTS@own'] })
  const options = { gate, sessions: new Sessions(systemClock, 1000), clientOf: () => undefined }
  const log = new ErrorLog()
  const http = listener(t, { contextPath: '/base', log, guard: createAuthGuard(options) })
  const routes = changes.map(change => ({ ...ROUTE, ...change }))
  await http.listen(routes)
  const headers = { 'AxonIQ-Access-Token': 'shop', 'Content-Type': 'application/json' }
  const ask = (path: string, init: RequestInit = {}) =>
    fetch(`http://127.0.0.1:${http.port}/base${path}`, { headers, ...init })
  return { ask, gate, deleteAll, http, log }
}

t.test('a route receives the fields of its request, and sets the status and headers', async t => {
  const { ask } = await start(t, {
    method: 'POST',
    path: '/a/:context/*',
    handle: ({ params, query, json, rights }) => ({
      status: 201,
      headers: { Location: 'there' },
      json: [params, query.getAll('q'), json(), rights.identity.name]
    })
  })
  const response = await ask('/a/own/b/c%20d?q=1&q=2', { method: 'POST', body: '{"e":3}' })
  t.same([response.status, response.headers.get('location')], [201, 'there'])
  t.same(await response.json(), [{ context: 'own', '*': 'b/c d' }, ['1', '2'], { e: 3 }, 'shop'])
  t.equal((await ask('/a/own/b', { method: 'POST', body: '{' })).status, 400)
  t.match(await (await ask('/a/own/b', { method: 'POST', body: '[]' })).json(), {
    status: 400,
    message: /must be a JSON object/
  })
  t.equal((await ask('/a/own/b')).status, 405)
})

t.test('a route receives the context that was authorized', async t => {
  const handle: HttpRoute['handle'] = ({ rights }) => ({ json: [rights.may('own'), rights.may('default')] })
  const { ask } = await start(
    t,
    {},
    { path: '/a/:context' },
    { path: '/any', anyContext: true, handle },
    { path: '/open', operation: 'OPEN', handle }
  )
  t.equal(await (await ask('/a?context=own')).text(), 'own')
  t.equal((await ask('/a?context=own', { headers: {} })).status, 401)
  t.equal((await ask('/a?context=own', { headers: { Authorization: 'Bearer unknown' } })).status, 401)
  for (const path of ['/a', '/a?context=other', '/a/other?context=own'])
    t.equal((await ask(path)).status, 403, path)
  t.same(await (await ask('/any')).json(), [true, false])
  t.same(await (await ask('/open', { headers: {} })).json(), [false, false])
})

t.test('an administration route checks every named context, and otherwise _admin', async t => {
  const { ask } = await start(
    t,
    { adminContext: true },
    { adminContext: true, method: 'POST', path: '/a/:context' }
  )
  const status = async (method: string, path: string) => (await ask(path, { method })).status
  t.equal(await status('GET', '/a'), 200, 'a GET needs the permission in any context')
  t.equal(await status('GET', '/a?context=own,other'), 403)
  t.equal(await status('POST', '/a/own'), 403)
  t.equal(await status('POST', '/a/other?context=own'), 200)
})

for (const cause of ['its caller disconnects', 'its caller is deleted', 'the port closes']) {
  t.test(`an endless response stops when ${cause}`, async t => {
    let ended: Promise<unknown> | undefined
    async function* events(signal: AbortSignal) {
      ended = once(signal, 'abort')
      yield 'data: 1\n\n'
      await ended
      signal.throwIfAborted()
    }
    const { ask, gate, deleteAll, http, log } = await start(t, {
      handle: ({ signal }) => ({ type: 'text/event-stream', body: events(signal) })
    })
    t.equal((await ask('/a?context=own', { method: 'HEAD' })).status, 200)
    t.equal(ended, undefined)
    const reader = (await ask('/a?context=own')).body!.getReader()
    t.equal(Buffer.from((await reader.read()).value).toString(), 'data: 1\n\n')
    if (cause === 'its caller disconnects') await reader.cancel()
    else if (cause === 'its caller is deleted') deleteAll()
    else await http.close()
    await ended
    t.same([gate.watchedCallCount, log.errors], [0, []])
  })
}

t.test('an invalid route fails with a clear error', async t => {
  await t.rejects(start(t, {}, {}), { message: /^Cannot serve the route GET \/a: .* already declared/ })
  await t.rejects(start(t, { operation: 'READ' as never }), {
    message: /operation is READ, but must be one of APPEND_EVENT/
  })
  const { ask } = await start(t, { handle: () => ({ moon: 'full' }) as never })
  t.match(await (await ask('/a?context=own')).json(), {
    status: 500,
    message: /only these members: status/
  })
})

t.test('rejects a caller that is deleted before it sends its body', async t => {
  const { http, deleteAll } = await start(t, { method: 'POST' })
  const headers = { 'AxonIQ-Access-Token': 'shop', 'Content-Type': 'text/plain', Expect: '100-continue' }
  const begun = request(`http://127.0.0.1:${http.port}/base/a?context=own`, { method: 'POST', headers })
  await once(begun, 'continue')
  deleteAll()
  const [response] = await once(begun.end('late'), 'response')
  t.equal(response.resume().statusCode, 403)
})

t.test('a caller that is deleted while its route prepares a stream does not receive the stream', async t => {
  const { ask, deleteAll } = await start(t, {
    handle() {
      deleteAll()
      return { body: Readable.from(['secret']) }
    }
  })
  t.equal((await ask('/a?context=own')).status, 403)
})

t.test('pipelined requests are served in order, and leak nothing when their caller disconnects', async t => {
  const signals: AbortSignal[] = []
  const handle: HttpRoute['handle'] = ({ signal }) => {
    signals.push(signal)
    const body = new Readable({ read() {} })
    body.push('begun')
    return { body }
  }
  const { http, gate } = await start(t, {}, { path: '/endless', handle })
  const socket = connect(http.port, '127.0.0.1')
  const get = (path: string) =>
    `GET /base/${path}?context=own HTTP/1.1\r\nHost: a\r\nAxonIQ-Access-Token: shop\r\n\r\n`
  socket.write(get('a') + get('endless').repeat(3))
  for await (const chunk of socket) if (chunk.includes('begun')) break
  if (!signals[0]!.aborted) await once(signals[0]!, 'abort')
  t.same([signals.filter(({ aborted }) => !aborted).length, gate.watchedCallCount], [0, 0])
})

t.test('a route receives every spelling of a boolean as true or false', async t => {
  const flag = { name: 'all', in: 'query', description: 'All', schema: { type: 'boolean' } } as const
  const { ask } = await start(t, {
    description: { summary: 'List', parameters: [flag], answers: {} },
    handle: ({ query }) => ({ body: query.get('all')! })
  })
  for (const [given, got] of Object.entries({ TRUE: true, yes: true, 1: true, False: false, off: false }))
    t.equal(await (await ask(`/a?context=own&all=${given}`)).json(), got, given)
  t.equal((await ask('/a?context=own&all=perhaps')).status, 400)
})

t.test('without access control, a cross-origin page can start neither a backup nor a search', async t => {
  for (const operation of [
    'CREATE_CONTROLDB_BACKUP',
    'LIST_BACKUP_FILENAMES',
    'LIST_BACKUP_LOGFILES',
    'SEARCH_EVENTS'
  ] as const) {
    const app = await serve(t, [{ ...ROUTE, operation }])
    for (const [headers, status] of [
      [{ 'sec-fetch-site': 'cross-site' }, 403],
      [{ referer: 'http://elsewhere/' }, 403],
      [{ referer: 'http://localhost/swagger-ui/index.html' }, 200],
      [{}, 200]
    ] as const)
      t.equal((await app.inject({ url: '/a', headers })).statusCode, status)
  }
})

t.test(
  'an oversized body without a login gets 413, and its connection is closed after ten seconds',
  async t => {
    const { gate } = accessControl({})
    const clock = new ManualClock()
    const guard = createAuthGuard({ gate, sessions: new Sessions(clock, 1000), clientOf: () => undefined })
    const http = listener(t, { clock, guard })
    await http.listen([{ ...ROUTE, method: 'POST', operation: 'OPEN' }])
    const openConnections = () => [...http.measurements()][0]!.value
    const socket = connect(http.port, '127.0.0.1')
    socket.write(
      `POST /a HTTP/1.1\r\nHost: a\r\nContent-Type: text/plain\r\nContent-Length: 99999\r\n\r\n${'x'.repeat(20_000)}`
    )
    t.match(String(await once(socket, 'data')), /^HTTP\/1.1 413 /)
    t.equal(openConnections(), 1, 'the client may still be sending')
    clock.advance(10_000)
    await once(socket, 'close')
  }
)

t.test('without the dashboard, the login page is a plain form', async t => {
  const { gate } = accessControl({})
  const app = await serve(t, loginRoutes(plainLoginPage('<Store>'), gate, new Sessions(systemClock, 1000)))
  const { headers, body } = await app.inject('/login?error')
  t.match(headers['content-security-policy'], "default-src 'none'")
  t.match(body, /Invalid user name or password.*<form method="post" action="login">/s)
  t.notMatch(body, '<Store>', 'the product name is escaped')
})

t.test('a missing bundled file fails with advice', async t => {
  await t.rejects(readBundledFile('dashboard/none.js'), { message: /dashboard\/none\.js.*npm run bundle/ })
})

t.test('with access control, a reconnect request applies only to the context that it names', async t => {
  const { messaging } = messagingWith()
  const clients = ['own', 'other'].map(context => connectClient(messaging, { context }))
  const { gate } = accessControl({ admin: ['USE_CONTEXT@*'] })
  const guard = createAuthGuard({
    gate,
    sessions: new Sessions(systemClock, 1000),
    clientOf: () => undefined
  })
  const http = listener(t, { guard })
  await http.listen(clientRoutes(messaging))
  const reconnect = async (query: string) => {
    const init = { method: 'PATCH', headers: { 'AxonIQ-Access-Token': 'admin' } }
    return (await fetch(`http://127.0.0.1:${http.port}/v1/instructions?${query}`, init)).status
  }
  const written = () => clients.map(({ out }) => out.written.length)
  t.same([await reconnect('client=client&context=own'), written()], [200, [1, 0]])
  t.same([await reconnect('client=client'), written()], [400, [1, 0]], 'several contexts need all=true')
  t.same([await reconnect('client=client&all=true'), written()], [200, [2, 1]])
})
