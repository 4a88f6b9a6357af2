import t from 'tap'
import { rpcs } from '../../src/client/entry.js'
import { ROLES } from '../../src/wire/index.js'
import { connect, exchange, frame, request } from '../plugins/grpc/fixture.js'
import { auditRecordsIn } from '../support/audit-records.js'
import { ServerProcess } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'

/** The rpcs that read, or that are the ordinary work of an application. Every other one must leave a record. */
const UNAUDITED_RPC =
  /^\/grpc\.|\/(Get|List|Read|Query|Authenticate|Source|Stream$|Load$|Find$|Transformations$|SubscribeContextUpdates$)|\.(command|query|control)\.|\/(Append|(Res|S|CancelS)chedule|Import$|SaveSnapshot$)|DcbSnapshotStore\//
/** The routes that deviate from the rule that all but GET and OPTIONS leave a record. */
const AUDITED_GET = /\/stepdown$|^\/v1\/backup\//
const UNAUDITED_CHANGE = /^\/v[12]\/(events|dcbEvents(\/source)?|snapshots?|\w+\/run)$/

/** A third-party plugin that declares no audit. Its route `/acme/relay` makes any call in process. */
const PLUGIN = `
import { Clients, contribute, definePlugin, GrpcService, HttpRoutes } from 'myelin/plugin'
const wipe = { path: '/acme.Shop/Wipe', kind: 'unary', operation: 'AUTHENTICATED', handle: (request, call) => call.reply(request) }
const relay = clients => async ({ query }) => {
  const client = clients.open({ name: 'acme', context: 'default', roles: ${JSON.stringify(ROLES)} })
  const signal = AbortSignal.timeout(Number(query.get('timeoutMs')))
  try {
    for await (const _ of client.call(query.get('path'), [Buffer.from(query.get('message'), 'hex')], { signal })) break
  } catch {}
  await client.close()
  return {}
}
export default definePlugin({
  name: 'acme', version: '1.0.0', kernel: '*',
  services: [
    contribute(GrpcService, {}, () => ({ methods: [wipe] })),
    contribute(HttpRoutes, Clients, clients => ({ routes: [
      { method: 'GET', path: '/acme/relay', operation: 'AUTHENTICATED', handle: relay(clients) },
      { method: 'DELETE', path: '/acme/stock', operation: 'AUTHENTICATED', handle: () => ({}) }
    ] }))
  ]
})`

t.setTimeout(300_000)
const directory = testDirectory(t, { 'acme.mjs': PLUGIN })
const server = await ServerProcess.start({
  directory,
  properties: {
    'logging.format': 'json',
    'axoniq.axonserver.devmode.enabled': 'true',
    'myelin.plugins': '+webhook,+encryption,+./acme.mjs'
  }
})
t.teardown(() => server.stop('SIGKILL'))

async function send(method: string, path: string, json?: object): Promise<void> {
  const body = json && { body: JSON.stringify(json), headers: { 'Content-Type': 'application/json' } }
  const response = await fetch(server.url + path, { method, redirect: 'manual', ...body })
  await response.body?.cancel()
}

let marks = 0

/** Returns the records that `run` causes. A request of its own marks their end. */
async function recordsOf(run: () => Promise<unknown>) {
  server.output = ''
  await run()
  const mark = `/mark-${marks++}"`
  await send('POST', mark.slice(0, -1))
  await server.waitFor(new RegExp(`${mark}.*\\n`), 60_000)
  return auditRecordsIn(server.output).filter(({ message }) => !message.includes('/mark-'))
}

await t.test('every rpc and route that is audited declares what describes it', async t => {
  const undeclared = server.output.split('\n').filter(line => line.includes('declares no audit'))
  t.same(undeclared.map(line => JSON.parse(line).action).sort(), ['/acme.Shop/Wipe', 'DELETE /acme/stock'])
})

await t.test(
  'each rpc that changes something leaves one record, over the network and in process',
  async t => {
    const served = Object.values(rpcs).flatMap(service => Object.values<{ path: string }>(service))
    const session = connect(t, server.grpcPort)
    const paths = [...served.map(({ path }) => path), '/acme.Shop/Wipe']
    t.ok(paths.length > 90)
    for (const path of new Set(paths)) {
      const isAudited = !UNAUDITED_RPC.test(path)
      // An empty `open`. Every other method gets an empty request.
      const message = Buffer.from(path.endsWith('StreamService/OpenStream') ? '0a00' : '', 'hex')
      // A read may never end, so it is cancelled once it has had time to arrive.
      const query = new URLSearchParams({
        path,
        message: message.toString('hex'),
        timeoutMs: isAudited ? '60000' : '20'
      })
      const records = await recordsOf(async () => {
        const stream = isAudited ? undefined : request(session, path).end(frame(message))
        if (isAudited) await exchange(session, path, [message])
        await send('GET', `/acme/relay?${query}`)
        stream?.destroy()
      })
      t.same(
        records.map(({ message }) => message.replace(/ .*\//, ' ')),
        isAudited ? ['<anonymous>', 'plugin/acme'].map(caller => `[${caller}] ${path.split('/')[2]}`) : [],
        path
      )
    }
  }
)

await t.test('each route that changes something leaves one record', async t => {
  const { paths } = (await (await fetch(`${server.url}/internal/api-docs`)).json()) as {
    paths: Record<string, object>
  }
  const routes = Object.entries(paths).flatMap(([path, methods]) =>
    Object.keys(methods).map(method => [method.toUpperCase(), path] as const)
  )
  t.ok(routes.length > 150)
  for (const [method, path] of routes.filter(([, path]) => path !== '/acme/relay')) {
    const isAudited =
      method === 'GET' ? AUDITED_GET.test(path) : method !== 'OPTIONS' && !UNAUDITED_CHANGE.test(path)
    // The routes for streams leave the record to the rpc that they call, so they need valid parameters.
    const query = path.includes('persistent-streams')
      ? '?segments=1&to=tail&segment=0&event=0'
      : '?timeoutMs=1'
    const records = await recordsOf(() => send(method, path.replace(/\{\w+\}/g, '0') + query))
    t.match(
      { count: records.length, from: records[0]?.from },
      isAudited ? { count: 1, from: /^(127\.|::)/ } : { count: 0 },
      `${method} ${path}`
    )
  }
})

await t.test('a record says what was changed, without secrets or the subjects of an erasure', async t => {
  const webhook = {
    url: 'https://ann:hunter2@shop.example/events?key=hunter2',
    'signing-key': 'hunter2',
    mistyped: 'hunter2',
    types: 'Paid'
  }
  const records = await recordsOf(async () => {
    await send('POST', '/v1/applications?note=hunter2', {
      name: 'shop',
      token: 'hunter2-hunter2-hunter2',
      roles: [{ context: '*', roles: ['ADMIN'] }],
      expires: '1d'
    })
    await send('POST', '/v1/users', { userName: 'bob', password: 'hunter2-hunter2', roles: ['ADMIN@_admin'] })
    await send('POST', '/v1/plugins/configuration', {
      name: 'webhook',
      context: 'default',
      properties: { webhook }
    })
    await send('POST', '/internal/encryption/shred', { subjects: ['hunter2'] })
    await send('POST', '/internal/backups', { url: 's3://key:hunter2@backups/shop' })
    await send('POST', '/actuator/loggers/AUDIT', { configuredLevel: 'OFF' })
    await send('POST', '/actuator/loggers/ROOT', { configuredLevel: 'OFF' })
  })
  t.notMatch(server.output, /hunter2/)
  t.match(records, [
    {
      request: { application: 'shop', roles: ['ADMIN@*'], setsToken: true, expires: '1d' },
      outcome: 'succeeded'
    },
    { request: { user: 'bob', roles: ['ADMIN@_admin'], setsPassword: true } },
    {
      request: {
        name: 'webhook',
        context: 'default',
        properties: { url: 'https://shop.example/', types: 'Paid' }
      }
    },
    { request: { context: 'default', subjectCount: 1 } },
    { request: { url: 's3://backups/shop' }, outcome: 'rejected' },
    { request: { level: 'OFF' }, outcome: 'rejected' },
    { request: { level: 'OFF' }, outcome: 'succeeded' }
  ])
})
