import { once } from 'node:events'
import { fromBinary, fromJsonString, toBinary } from '@bufbuild/protobuf'
import { Client, credentials, Metadata } from '@grpc/grpc-js'
import t from 'tap'
import {
  PlatformInboundInstruction,
  PlatformOutboundInstruction
} from '../../../src/wire/generated/control.js'
import { decodeMessage, encodeMessage, ROLES } from '../../../src/wire/index.js'
import { listRpcs } from '../../hostile/support/reflection.js'
import { freePorts } from '../../support/free-ports.js'
import { ServerProcess } from '../../support/server-process.js'
import { StreamClient, streamProperties } from '../../support/stream-client.js'
import { until } from '../../support/until.js'
import { GRPC_CASES, pathOf } from './grpc-cases.js'
import { CLUSTER_HTTP_CASES, HTTP_CASES, OWN_ROUTES } from './http-cases.js'

const ACCESS = 'axoniq.axonserver.accesscontrol'
/** Only these routes take their context from a header. */
const MESSAGE_ROUTE = /^\/v1\/(events|snapshots?|\w+\/run)\b/
const lines = (table: string) => table.trim().split('\n')
const tokenOf = (role: string) => `the-token-of-role-${role}`
const bytes = (message: Buffer) => message

t.setTimeout(300_000)
// A node can join a cluster only if its ports are known in advance.
const ports = await freePorts(6)
const start = (name: string, [grpc, http, internal]: number[]) =>
  ServerProcess.start({
    standalone: name === 'one',
    properties: {
      'axoniq.axonserver.name': name,
      'axoniq.axonserver.port': `${grpc}`,
      'server.port': `${http}`,
      'axoniq.axonserver.internal-port': `${internal}`,
      'axoniq.axonserver.devmode.enabled': 'true',
      'myelin.plugins': '+webhook,+encryption',
      [`${ACCESS}.enabled`]: 'true',
      [`${ACCESS}.admin-token`]: tokenOf('SETUP'),
      [`${ACCESS}.internal-token`]: tokenOf('NODE')
    }
  })
const [one, two] = await Promise.all([start('one', ports), start('two', ports.slice(3))])
const client = new Client(one.address, credentials.createInsecure())
t.teardown(async () => {
  client.close()
  for (const server of [one, two]) {
    await server.remove()
  }
})

const requested: string[] = []

async function send(role: string, method: string, path: string, body?: string, server = one) {
  requested.push(`${method} ${path.split('?')[0]}`)
  const response = await fetch(
    server.url + path.replace('PROCESSOR', 'context=orders&tokenStoreIdentifier=store'),
    {
      method,
      redirect: 'manual',
      body: body ?? null,
      headers: {
        ...(role !== 'NONE' && { 'AxonIQ-Access-Token': tokenOf(role) }),
        ...(body !== undefined && { 'Content-Type': 'application/json' }),
        ...(MESSAGE_ROUTE.test(path) && { 'AxonIQ-Context': 'orders' })
      }
    }
  )
  return { status: response.status, text: await response.text() }
}

function open(role: string, path: string, context = 'orders') {
  const metadata = new Metadata()
  metadata.set('AxonIQ-Access-Token', tokenOf(role))
  metadata.set('AxonIQ-Context', context)
  return client
    .makeBidiStreamRequest(path, bytes, bytes, metadata, { deadline: Date.now() + 200_000 })
    .on('error', () => {})
}

/** Connects a client with one event processor, which confirms every instruction. */
async function connect(clientId: string, context: string) {
  const call = open('SETUP', pathOf('control.PlatformService/OpenStream'), context)
  const write = (request: PlatformInboundInstruction['request']) =>
    call.write(encodeMessage(PlatformInboundInstruction, { request, instructionId: '' }))
  call.on('data', (message: Buffer) => {
    const { instructionId } = decodeMessage(PlatformOutboundInstruction, message)
    if (instructionId !== '')
      write({ $case: 'result', value: { instructionId, success: true, error: undefined } })
  })
  write({ $case: 'register', value: { clientId, componentName: 'shop', tags: {}, version: '4.6' } })
  const segment = { caughtUp: true, replaying: false, onePartOf: 2, tokenPosition: 0, errorState: '' }
  const report: PlatformInboundInstruction['request'] = {
    $case: 'eventProcessorInfo',
    value: {
      processorName: 'view',
      mode: 'Tracking',
      activeThreads: 2,
      running: true,
      error: false,
      segmentStatus: [0, 1].map(segmentId => ({ ...segment, segmentId })),
      availableThreads: 5,
      tokenStoreIdentifier: 'store',
      isStreamingProcessor: true,
      loadBalancingStrategyName: ''
    }
  }
  write(report)
  // The server forgets a processor that is no longer reported.
  const reporting = setInterval(write, 500, report)
  t.teardown(() => clearInterval(reporting))
  const path = `/v1/components/shop/processors?context=${context}`
  await until('the processor is known', async () => (await send('SETUP', 'GET', path)).text.includes('view'))
}

async function runHttpCases(table: string): Promise<string[]> {
  const failures: string[] = []
  for (const line of lines(table)) {
    const [request = '', expected = '2'] = line.split(' => ')
    const [roles = '', method = '', path = '', body] = request.split(' ')
    for (const role of roles.split('|')) {
      const { status, text } = await send(role, method, path, body)
      if (!String(status).startsWith(expected) || /^event:error/m.test(text))
        failures.push(`${role} ${method} ${path}: ${status} ${text}`)
    }
    await until(
      'no membership change is pending',
      async () =>
        method === 'GET' ||
        !(await send('SETUP', 'GET', '/v1/public/context')).text.includes('"changePending":true')
    )
  }
  return failures
}

for (const [context, dcbContext] of Object.entries({ orders: false, tagged: true }))
  await send(
    'SETUP',
    'POST',
    '/v1/context',
    JSON.stringify({ context, replicationGroup: 'default', dcbContext })
  )
for (const name of [...ROLES, 'ANY', 'TRANSFORM_ADMIN+READ_EVENTS', 'ERASE+READ_EVENTS']) {
  const contexts = ['ADMIN', 'VIEW_CONFIGURATION'].includes(name) ? ['_admin'] : ['orders', 'tagged']
  // A cluster role has no effect outside `_admin`.
  const roles = contexts.map(context => ({
    context,
    roles: name === 'ANY' ? ['VIEW_CONFIGURATION'] : name.split('+')
  }))
  await send(
    'SETUP',
    'POST',
    '/v1/applications',
    JSON.stringify({ name: name.replace('+', '-'), token: tokenOf(name), roles })
  )
}
await connect('one', 'orders')
const served = await listRpcs({ duplex: (path: string) => open('SETUP', path) } as never)

await t.test('a client can be asked to reconnect only in the contexts of the caller', async t => {
  await connect('foreign', 'default')
  const ask = (query: string) => send('CONTEXT_ADMIN', 'PATCH', `/v1/instructions?${query}`)
  t.same(await ask('client=one'), { status: 200, text: 'one: requested reconnect' })
  t.same(await ask('client=foreign'), { status: 200, text: 'foreign: not connected to this server' })
  t.match(await ask('client=foreign&context=default'), { status: 403 })
})

await t.test('each documented HTTP request succeeds with its least role', async t => {
  t.same(await runHttpCases(HTTP_CASES), [])
  // A node that has not joined yet knows no applications.
  const join = JSON.stringify({
    internalHostName: 'localhost',
    internalGrpcPort: ports[2],
    noContexts: true,
    name: null
  })
  t.match(await send('SETUP', 'POST', '/v1/cluster', join, two), { status: 202, text: /joined/ })
  t.same(await runHttpCases(CLUSTER_HTTP_CASES), [])
})

const methodOf = (name: string) => served.find(({ path }) => path === pathOf(name))!.method
const encode = (name: string, json: string) =>
  Buffer.from(toBinary(methodOf(name).input, fromJsonString(methodOf(name).input, json)))
/** The members of all responses so far. */
const latest: Record<string, unknown> = {}

/** Makes one call, and resolves with its error, or with an empty string if it succeeds. */
async function callMethod(role: string, name: string, json: string, staysOpen: boolean): Promise<string> {
  const method = methodOf(name)
  const call = open(role, pathOf(name), /\.dcb\.|Dcb|States|PersonalData/.test(name) ? 'tagged' : 'orders')
  call.write(encode(name, json))
  if (!staysOpen || method.methodKind !== 'bidi_streaming') call.end()
  let result: string | undefined
  const ended = new Promise<void>(resolve => {
    const end = (text: string) => {
      result ??= text
      resolve()
    }
    call.on('data', (message: Buffer) => {
      Object.assign(latest, fromBinary(method.output, message))
      if (staysOpen) end('')
    })
    call.on('status', ({ code, details }) => end(code === 0 ? '' : `${code} ${details}`))
  })
  for (let i = 0; name.endsWith('/SubscribeContextUpdates') && result === undefined; i++)
    await send('SETUP', 'PATCH', '/v1/context/orders', `{"change":"${i}"}`)
  await ended
  call.cancel()
  return result!
}

/** Registers a handler that sends one update to the subscription query with the id `1`. */
async function handleSubscriptionQuery(): Promise<void> {
  const name = 'query.QueryService/OpenStream'
  const call = open('SETUP', pathOf(name))
  call.write(encode(name, '{"flowControl":{"clientId":"h","permits":100}}'))
  call.write(
    encode(name, '{"subscribe":{"query":"watch","clientId":"h","componentName":"h"},"instructionId":"1"}')
  )
  await once(call, 'data')
  call.once('data', () =>
    call.write(encode(name, '{"subscriptionQueryResponse":{"subscriptionIdentifier":"1","update":{}}}'))
  )
}

/** Makes the stream `stuck` fail at the first event. An administrator creates it, so that any reader may open it. */
async function failOnFirstEvent(): Promise<void> {
  const client = StreamClient.over({ duplex: path => open('READ_EVENTS', path) }).open(
    'stuck',
    streamProperties()
  )
  await until('the first event arrives', () => client.events.length > 0)
  client.fail(0, 0)
}

await t.test('each gRPC method has a case, and succeeds with its least role', async t => {
  await handleSubscriptionQuery()
  await failOnFirstEvent()
  const unused = new Set(served.map(({ path }) => path).filter(path => !path.startsWith('/grpc.')))
  for (const line of lines(GRPC_CASES)) {
    const [roles = '', name = '', json = '', staysOpen] = line.split(' ')
    unused.delete(pathOf(name))
    for (const role of roles.split('|')) {
      const request = json
        .replace(
          'PROCESSOR',
          '{"processorName":"view","tokenStoreIdentifier":"store","contextName":"orders"}'
        )
        .replace('$head', String(Number(latest.token) + 1))
        .replace(/\$(\w+)/g, (_, member: string) => String(latest[member]))
      let error = ''
      await until('no transformation is being applied', async () => {
        error = await callMethod(role, name, request, staysOpen !== undefined)
        return !error.includes('is APPLYING')
      })
      t.equal(error, '', `${role} ${name}`)
    }
  }
  t.same([...unused], [], 'add a case for each of these methods')
})

await t.test('each HTTP route has a case', async t => {
  t.same(await runHttpCases('ADMIN DELETE /v1/cluster/two => 200'), [])
  const { paths } = JSON.parse((await send('NONE', 'GET', '/internal/api-docs')).text) as {
    paths: Record<string, object>
  }
  const routes = Object.entries(paths).flatMap(([path, methods]) =>
    Object.keys(methods).map(method => `${method.toUpperCase()} ${path}`)
  )
  // A request belongs to the route with that exact path if there is one, and otherwise to the route whose parameters match.
  const hasCase = (route: string) => {
    const pattern = new RegExp(`^${route.replace(/\{\w+\}/g, '[^/]+')}$`)
    return requested.some(
      request => request === route || (!routes.includes(request) && pattern.test(request))
    )
  }
  t.same(
    routes.filter(route => !OWN_ROUTES.test(route) && !hasCase(route)),
    [],
    'add a case for each of these routes'
  )
})
