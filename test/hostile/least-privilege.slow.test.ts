import { once } from 'node:events'
import { chmodSync, readdirSync, statSync } from 'node:fs'
import { connect as connectTcp, type Socket } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { warnIfDataIsWorldReadable } from '../../src/cli/index.js'
import { connect as connectClient } from '../../src/client/entry.js'
import { rpcs } from '../../src/client/index.js'
import { silentLogger } from '../../src/kernel/index.js'
import { encodeLiteralFields } from '../../src/wire/http2/hpack/encoder-table.js'
import { wrapMessage } from '../../src/wire/index.js'
import { collect, failure } from '../client/support/helpers.js'
import { processorInfo } from '../messaging/processor-fixtures.js'
import { connect, exchange, frame, request } from '../plugins/grpc/fixture.js'
import { MIB } from '../support/admission.js'
import { EventClient } from '../support/event-client.js'
import { ServerProcess } from '../support/server-process.js'
import { streamProperties } from '../support/stream-client.js'
import { until } from '../support/until.js'
import { frame as http2Frame, preface } from './support/raw-connection.js'

const TOKEN = 'application-token-0123456789'
const APPLICATION = { 'axoniq-access-token': TOKEN }
const ADMINISTRATOR = { 'axoniq-access-token': 'administrator-token-0123456789' }
const EVENTS = '/io.axoniq.axonserver.grpc.event.EventStore'
const DESCRIPTORS = 512

t.setTimeout(300_000)
const server = await ServerProcess.start({
  prefix: ['sh', '-c', `umask 022; ulimit -n ${DESCRIPTORS}; exec "$@"`, 'sh'],
  properties: {
    'axoniq.axonserver.accesscontrol.enabled': 'true',
    'axoniq.axonserver.accesscontrol.token': TOKEN,
    'axoniq.axonserver.accesscontrol.admin-token': ADMINISTRATOR['axoniq-access-token'],
    'myelin.admission.memory-max': '64MB',
    'myelin.streams.streams-max': '9',
    'axoniq.axonserver.keep-alive-time': '0'
  }
})
const client = new EventClient(server.address, 'default', TOKEN)
t.teardown(async () => {
  client.close()
  await server.stop()
  await server.remove()
})

async function send(
  method: string,
  path: string,
  headers: Record<string, string> = {},
  body?: object | string
) {
  const response = await fetch(server.url + path, {
    method,
    redirect: 'manual',
    headers: { 'content-type': 'application/json', ...headers },
    body: typeof body === 'object' ? JSON.stringify(body) : (body ?? null)
  })
  return {
    status: response.status,
    text: await response.text(),
    cookie: response.headers.get('set-cookie')?.split(';')[0] ?? ''
  }
}

/** Waits until a metric satisfies the predicate, and asserts that it does. */
async function assertMetric(t: Test, name: string, isExpected: (value: number) => boolean): Promise<void> {
  const read = async (): Promise<number> =>
    JSON.parse(
      (await send('GET', `/actuator/metrics/${name}${name.includes('?') ? '&' : '?'}diagnostic=true`)).text
    ).measurements[0].value
  const endMs = Date.now() + 20_000
  let value = await read()
  for (; !isExpected(value) && Date.now() < endMs; value = await read()) await sleep(20)
  t.ok(isExpected(value), `${name} is ${value}`)
}

async function dial(t: Test, port: number): Promise<Socket> {
  const socket = connectTcp(port, '127.0.0.1').on('error', () => {})
  t.teardown(() => socket.destroy())
  await once(socket, 'connect')
  return socket.resume()
}

t.test(
  'unauthenticated connections can neither exhaust the file descriptors nor lock out other clients',
  async t => {
    const lastToken = (session = connect(t, server.grpcPort)) =>
      exchange(session, `${EVENTS}/GetLastToken`, [Buffer.alloc(0)], APPLICATION)
    const earlier = connect(t, server.grpcPort)
    await lastToken(earlier)
    for (const port of [server.grpcPort, server.httpPort])
      for (let i = 0; i < DESCRIPTORS; i++) await dial(t, port)
    t.equal((await send('GET', '/actuator/health/liveness')).status, 200)
    t.match(await lastToken(), { status: '0' }, 'a new client can connect')
    t.match(await lastToken(earlier), { status: '0' }, 'an authenticated client keeps its connection')
    await client.append('first', 0, 20, 100_000)
    await assertMetric(t, 'process.files.open', open => open < DESCRIPTORS * 0.6)
    t.match(server.output, /WARN.*open file limit allows fewer/)
  }
)

t.test('a flood of calls without a token is throttled', async t => {
  const head = encodeLiteralFields([
    [':method', 'POST'],
    [':scheme', 'http'],
    [':path', `${EVENTS}/GetLastToken`],
    ['content-type', 'application/grpc']
  ])
  const calls = Array.from({ length: 5000 }, (_, i) => http2Frame(1, 5, 2 * i + 1, head))
  const unauthenticated = await dial(t, server.grpcPort)
  unauthenticated.write(Buffer.concat([preface, http2Frame(4, 0, 0, Buffer.alloc(0)), ...calls]))
  await assertMetric(t, 'grpc.server.connections.slowed', count => count === 1)
  t.equal(await client.lastToken(), 19)
})

t.test('a stalled reader uses only its share of memory', async t => {
  const sizes = [600_000, 10, 300_000, 300_000, 3_000_000, 10, 3_000_000]
  for (const [sequence, bytes] of sizes.entries()) await client.append('large', sequence, 1, bytes)
  const [path, readRequest] = [`${EVENTS}/ListAggregateEvents`, wrapMessage(1, Buffer.from('large'))]
  const stalled = connect(t, server.grpcPort)
  for (let i = 0; i < 300; i++) request(stalled, path, APPLICATION).end(frame(readRequest))
  await assertMetric(t, 'myelin.admission.waiting', count => count > 200)
  // A client may use half of what the read worker leaves of the 64 MB.
  await assertMetric(t, 'myelin.admission.memory', bytes => bytes > 19 * MIB && bytes < 25 * MIB)
  const { messages } = await exchange(connect(t, server.grpcPort), path, [readRequest], APPLICATION)
  t.same(
    messages.map(({ length }) => Math.floor(length / 1000)),
    sizes.map(bytes => Math.floor(bytes / 1000)),
    'another reader gets all the events'
  )
  stalled.destroy()
  await assertMetric(t, 'myelin.admission.waiting', count => count === 0)
})

t.test('registrations on a stream count against the memory budget until the stream ends', async t => {
  const session = connect(t, server.grpcPort)
  const named = (name: string) => wrapMessage(1, Buffer.from(name))
  const open = (method: string) => request(session, `/io.axoniq.axonserver.grpc.${method}`, APPLICATION)
  for (const stream of [open('command.CommandService/OpenStream'), open('query.QueryService/OpenStream')])
    for (let i = 0; i < 100; i++)
      stream.write(frame(wrapMessage(1, wrapMessage(2, Buffer.from(`${i}`.padEnd(1000, 'x'))))))
  await assertMetric(t, 'myelin.admission.memory', bytes => bytes > 1_000_000)
  open('event.EventStore/ListEvents').write(frame(wrapMessage(6, named('x'.repeat(500_000)))))
  await assertMetric(t, 'myelin.admission.memory', bytes => bytes > 1_500_000)
  session.destroy()
  await assertMetric(t, 'myelin.admission.memory', bytes => bytes < 50_000)
})

/** Creates or changes an application with one role, and returns its token. */
async function grant(name: string, role: string, context = 'default'): Promise<string> {
  const token = `token-of-${name}-0123456789`
  await send('POST', '/v1/applications', ADMINISTRATOR, { name, token, roles: [{ context, roles: [role] }] })
  return token
}

async function clientWith(t: Test, token: string, clientId = 'client') {
  const client = await connectClient({ servers: [server.address], token, clientId, onError() {} })
  t.teardown(() => client.close())
  return client
}

t.test(
  'an observer can connect, but neither counts as a client nor uses the memory of the context',
  async t => {
    const listed = async () => (await send('GET', '/v1/components/clients', ADMINISTRATOR)).text
    const tokens = [await grant('monitor', 'MONITOR'), await grant('viewer', 'VIEW_CONFIGURATION', '_admin')]
    for (const token of tokens) await clientWith(t, token, 'observer')
    await clientWith(t, await grant('demoted', 'READ_EVENTS'), 'participant')
    t.match(await listed(), /participant/)
    t.notMatch(await listed(), /observer/)
    await grant('demoted', 'MONITOR')
    await until(
      'a participant that becomes an observer is removed',
      async () => !/participant/.test(await listed())
    )
    const promoted = await clientWith(t, await grant('promoted', 'MONITOR'), 'late')
    await grant('promoted', 'READ_EVENTS')
    await until('an observer that is granted more registers', async () => {
      await promoted.events.head()
      return /"late"/.test(await listed())
    })

    const path = '/io.axoniq.axonserver.grpc.control.PlatformService/OpenStream'
    const incomplete = frame(Buffer.alloc(3 * MIB)).subarray(0, -1)
    for (const token of tokens)
      request(connect(t, server.grpcPort), path, { 'axoniq-access-token': token }).write(incomplete)
    await assertMetric(t, 'myelin.admission.memory', bytes => bytes > 6 * MIB)
    const { text } = await send('GET', '/actuator/prometheus', ADMINISTRATOR)
    t.ok(
      Number(/^myelin_admission_used\{.*context="<none>".*resource="memory".* (\S+)$/m.exec(text)?.[1]) >
        6 * MIB
    )
    t.notMatch(text, /^myelin_admission_used\{.*context="default".* \d{7,}(\.0)?$/m)
  }
)

t.test(
  "a reader can neither take the events of another's persistent stream nor use up the streams",
  async t => {
    const [owner, reader] = await Promise.all(
      ['owner', 'reader'].map(async name => clientWith(t, await grant(name, 'READ_EVENTS')))
    )
    const manager = await clientWith(t, TOKEN)
    const open = (client: typeof manager, streamId: string, segments?: number) => {
      const initializationProperties = segments === undefined ? undefined : streamProperties({ segments })
      const request = { $case: 'open', value: { streamId, clientId: 'c', initializationProperties } } as const
      return collect(client.call(rpcs.PersistentStreamService.OpenStream, [{ request }]), 1)
    }
    await open(owner!, 'mailer', 2)
    for (const segments of [undefined, 1])
      t.match(await failure(open(reader!, 'mailer', segments)), { code: 'AXONIQ-1001' })
    t.match(await failure(open(reader!, 'myelin-webhook', 1)), { code: 'AXONIQ-1001' })
    const skip = (client: typeof manager) =>
      failure(
        collect(client.call(rpcs.StreamControl.SkipEvent, [{ streamId: 'mailer', segment: 0, token: 0 }]))
      )
    t.match(await skip(reader!), { code: 'AXONIQ-1001' })
    t.match(await skip(owner!), { message: /not stuck/ })
    await t.resolves(open(owner!, 'mailer'))
    const create = (client: typeof manager, streamId: string) =>
      collect(
        client.call(rpcs.PersistentStreamService.CreateStream, [
          { streamId, initializationProperties: streamProperties({ segments: 1 }) }
        ])
      )
    await create(await clientWith(t, ADMINISTRATOR['axoniq-access-token']), 'unassigned')
    await create(manager, 'private')
    t.match(await failure(open(reader!, 'private')), { code: 'AXONIQ-1001' })
    await send('DELETE', '/v1/applications/owner', ADMINISTRATOR)
    const roles = [{ context: 'default', roles: ['READ_EVENTS'] }]
    const token = 'another-token-of-owner-0123456789'
    await send('POST', '/v1/applications', ADMINISTRATOR, { name: 'owner', token, roles })
    const successor = await clientWith(t, token)
    await t.resolves(open(successor, 'mailer'), 'the owner is known by its name')

    const results = await Promise.allSettled(
      Array.from({ length: 9 }, (_, i) => open(reader!, `own-${i}`, 1))
    )
    t.equal(results.filter(({ status }) => status === 'fulfilled').length, 3)
    t.match(await failure(open(reader!, 'another', 1)), { message: /reader has used up its share/ })
    await t.resolves(open(successor, 'second', 1))
  }
)

t.test("a reader cannot join another application's event processor", async t => {
  const report = async (token: string, clientId: string, ...processorNames: string[]) => {
    const client = await clientWith(t, token)
    const register = { clientId, componentName: 'shop', tags: {}, version: '4.6' }
    const requests = async function* () {
      yield { request: { $case: 'register', value: register }, instructionId: '' } as const
      for (const processorName of processorNames) {
        const value = processorInfo({ processorName })
        yield { request: { $case: 'eventProcessorInfo', value }, instructionId: '' } as const
      }
      await new Promise(() => {})
    }
    collect(client.call(rpcs.PlatformService.OpenStream, requests())).catch(() => {})
  }
  const listed = async () =>
    (await send('GET', '/v1/components/shop/processors?context=default', ADMINISTRATOR)).text
  await report(TOKEN, 'genuine', 'orders')
  await report(await grant('forger', 'READ_EVENTS'), 'forger', 'orders', 'own')
  await until(
    'both have reported',
    async () => /"own"/.test(await listed()) && /genuine/.test(await listed())
  )
  const orders = JSON.parse(await listed()).find(({ name }: { name: string }) => name === 'orders')
  t.notMatch(JSON.stringify(orders), /forger/)
})

t.test('an unauthenticated client can neither send a large body nor pipeline many requests', async t => {
  const sender = await dial(t, server.httpPort)
  sender.write(
    `POST /login HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n${'1\r\na\r\n'.repeat(50_000)}`
  )
  t.match(String(await once(sender, 'data')), /^HTTP\/1.1 413 .*Without a login/s)
  t.equal((await send('POST', '/login', {}, 'x'.repeat(20_000))).status, 413)
  const pipelining = await dial(t, server.httpPort)
  pipelining.write('GET /actuator/prometheus HTTP/1.1\r\nHost: x\r\n\r\n'.repeat(100))
  await new Promise(resolve => pipelining.once('close', resolve))
  t.equal(pipelining.bytesRead, 0)
  await assertMetric(t, 'myelin.http.limited?tag=limit:strangerBody', count => count === 2)
  await assertMetric(t, 'myelin.http.limited?tag=limit:pipelining', count => count > 0)
})

t.test(
  'denied requests from an authenticated application are logged with limits on rate and length',
  async t => {
    for (let i = 0; i < 30; i++) await send('DELETE', `/v1/users/${'y'.repeat(1900)}`, APPLICATION)
    await send('DELETE', '/v1/users/nobody', ADMINISTRATOR)
    await server.waitFor(/users\/nobody/, 10_000)
    const lines = server.output.split('\n').filter(line => line.includes('/v1/users/y'))
    t.ok(lines.length >= 10 && lines.length <= 20, 'ten lines per period, for at most two periods')
    t.ok(lines.every(({ length }) => length < 500))
  }
)

t.test('the last administrator cannot be removed, or be logged out by another user', async t => {
  const asTool = { 'axoniq-access-token': 'token-of-the-tool-0123456789' }
  const tool = {
    name: 'tool',
    token: asTool['axoniq-access-token'],
    roles: [{ context: '_admin', roles: ['ADMIN'] }]
  }
  await send('POST', '/v1/applications', ADMINISTRATOR, tool)
  const refused = { text: /last administrator/ }
  t.match(await send('DELETE', '/v1/applications/tool', asTool), refused)
  t.match(await send('POST', '/v1/applications', asTool, { ...tool, roles: [] }), refused)
  for (const method of ['DeleteApplication', 'CreateOrUpdateApplication'])
    t.match(
      await exchange(
        connect(t, server.grpcPort),
        `/io.axoniq.axonserver.grpc.admin.ApplicationAdminService/${method}`,
        [wrapMessage(1, Buffer.from('tool'))],
        asTool
      ),
      refused
    )
  for (const [userName, role] of [
    ['ann', 'ADMIN'],
    ['guest', 'MONITOR']
  ])
    await send('POST', '/v1/users', asTool, { userName, password: 'a-long-password', roles: [role] })
  t.equal((await send('DELETE', '/v1/applications/tool', asTool)).status, 200)

  const logIn = async (name: string) => ({
    cookie: (await send('POST', '/login', {}, `username=${name}&password=a-long-password`)).cookie
  })
  const [ann, guest] = [await logIn('ann'), await logIn('guest')]
  t.match(await send('DELETE', '/v1/users/ann', ann), { status: 403, text: /own account/ })
  for (let i = 0; i < 100; i++) await logIn('guest')
  t.equal((await send('GET', '/v1/public/user', ann)).status, 200)
  t.equal(
    (await send('GET', '/v1/public/user', guest)).status,
    401,
    'a login evicts only sessions of the same user'
  )
  await assertMetric(t, 'myelin.http.sessions', count => count === 101)
  await assertMetric(t, 'myelin.http.sessions.replaced', count => count === 1)
})

t.test('other users on the machine cannot read any file that the node writes', async t => {
  const data = join(server.directory, 'data')
  const names = readdirSync(data, { recursive: true, encoding: 'utf8' })
  t.ok(names.length > 5)
  t.same(
    ['', ...names].filter(name => (statSync(join(data, name), { throwIfNoEntry: false })?.mode ?? 0) & 0o007),
    []
  )
  let warnings = 0
  const log = { ...silentLogger, warn: () => void warnings++ }
  warnIfDataIsWorldReadable(data, log)
  t.equal(warnings, 0)
  for (const path of [data, join(data, 'state')]) chmodSync(path, 0o755)
  warnIfDataIsWorldReadable(data, log)
  t.equal(warnings, 1, 'world-readable data causes a warning')
})
