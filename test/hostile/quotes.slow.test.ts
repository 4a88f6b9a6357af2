// Every source of outside text says the same secret. Then callers who may not read events look for it in every route and list.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { type Client, rpcs } from '../../src/client/entry.js'
import { PlatformInboundInstruction, PlatformOutboundInstruction } from '../../src/wire/generated/control.js'
import { decodeMessage, encodeMessage } from '../../src/wire/index.js'
import { collect, failure } from '../client/support/helpers.js'
import { processorInfo, processorSegment } from '../messaging/processor-fixtures.js'
import { BytesClient } from '../support/bytes-client.js'
import { securedNodes, tokenOf } from '../support/secured-nodes.js'
import { testDirectory } from '../support/test-directory.js'
import { until } from '../support/until.js'

const SECRET = 'ada@example.com'
const PLUGIN = `
import { Client, contribute, definePlugin, HttpRoutes } from 'myelin/plugin'

const fail = source => { throw new Error(source + ' ${SECRET}\\n    at ${SECRET} (file:///forged.js:1:1)') }
const route = { method: 'POST', path: '/leak', operation: 'APPEND_EVENT', handle: () => fail('route') }
export default definePlugin({
  name: 'leaky',
  version: '1.0.0',
  kernel: '*',
  services: [contribute(HttpRoutes, {}, () => ({ routes: [route] }))],
  perContext: {
    roles: ['USE_CONTEXT'],
    inject: Client,
    intercept: () => ({
      append([event], { onFailure }) {
        if (event.payload.type !== 'Crash') return
        onFailure(() => fail('compensation'))
        fail('hook')
      },
      command: command => command.head.name === 'Refused' ? command.refuse('refusal ${SECRET}') : undefined
    }),
    async lead(client) {
      await client.commands.handle('Buggy', () => fail('handler')).catch(() => {})
      client.events.subscribe('myelin-leaky', () => fail('subscriber')).catch(() => {})
      fail('lead')
    }
  }
})
`
/** The roles that show something of a context, but not its events. */
const OTHERS = ['MONITOR', 'CONTEXT_ADMIN', 'WRITE', 'TRANSFORM_ADMIN']
  .map(role => `${role}@shop`)
  .concat('ADMIN@_admin', 'VIEW_CONFIGURATION@_admin', 'USE_CONTEXT@_admin')
  .join()
const PROCESSOR = { processorName: 'p', tokenStoreIdentifier: 'store', contextName: 'shop' }

t.setTimeout(120_000)
const plugin = join(testDirectory(t), 'leaky.mjs')
await writeFile(plugin, PLUGIN)
const { nodes, myelin, register, open } = await securedNodes(t, {
  'myelin.plugins': `+${plugin}`,
  'logging.level.root': 'TRACE'
})
await register('shop', 'USE_CONTEXT@shop,CONTEXT_ADMIN@shop,ADMIN@_admin')
await register('other', OTHERS)
await register('reader', 'READ_EVENTS@shop')
await myelin('activate-plugin -p leaky -c shop')
const [shop, other] = [await open(t, 'shop'), await open(t, 'other')]

async function send(node: string, caller: string, path: string, method = 'GET'): Promise<string> {
  const headers = { 'AxonIQ-Access-Token': tokenOf(caller), 'AxonIQ-Context': 'shop' }
  const response = await fetch(nodes.server(node).url + path, { method, headers, redirect: 'manual' })
  if (!response.headers.get('content-type')?.includes('event-stream')) return response.text()
  await response.body?.cancel()
  return ''
}

/** Returns the sources whose quotes a text has. */
function sourcesIn(text: string): string[] {
  return [...new Set(Array.from(text.matchAll(/(\w+) ada@example/g), ([, source]) => source!))].sort()
}

/** Reports a processor in error to `store`, and fails every instruction. */
function runFailingProcessor(): void {
  const client = new BytesClient(nodes.server('store').address, 'shop', { token: tokenOf('shop') })
  const platform = client
    .duplex('/io.axoniq.axonserver.grpc.control.PlatformService/OpenStream')
    .on('error', () => {})
  const write = (request: PlatformInboundInstruction['request']) =>
    platform.write(encodeMessage(PlatformInboundInstruction, { request, instructionId: '' }))
  platform.on('data', (bytes: Buffer) => {
    const { instructionId } = decodeMessage(PlatformOutboundInstruction, bytes)
    const error = { message: `instruction ${SECRET}`, errorCode: '', location: '', details: [] }
    write({ $case: 'result', value: { instructionId, success: false, error } })
  })
  write({ $case: 'register', value: { clientId: 'java', componentName: 'shop', tags: {}, version: '4.6' } })
  const segmentStatus = [processorSegment(0, 1, { errorState: `processor ${SECRET}` })]
  const report = () => write({ $case: 'eventProcessorInfo', value: processorInfo({ segmentStatus }) })
  const timer = setInterval(report, 500)
  t.teardown(() => {
    clearInterval(timer)
    client.close()
  })
}

await shop.events.append([{ type: 'Registered', aggregate: { type: 'User', id: 'a', sequence: 0 } }])
const thrower = (source: string) => () => Promise.reject(new Error(`${source} ${SECRET}`))
shop.events.subscribe('failing', thrower('stream')).catch(() => {})
shop.events.subscribe('parking', thrower('parked'), { parkWhen: () => true }).catch(() => {})
runFailingProcessor()
await failure(shop.events.append([{ type: 'Crash' }]))
await failure(shop.commands.dispatch({ type: 'Refused' }))
await until('the plugin handles commands', async () =>
  /handler ada/.test(`${await failure(shop.commands.dispatch({ type: 'Buggy' }))}`)
)
await send('store', 'shop', '/leak', 'POST')
const STATE = '/internal/dashboard/state?details=true'
const ENTITY = '/internal/dashboard/events?context=shop&aggregate=a&unhandled=true'
const IN_STATUS = ['hook', 'lead', 'processor', 'stream', 'subscriber']
const IN_DASHBOARD = [...IN_STATUS, 'parked', 'refusal'].sort()

await t.test('those who may read the data see the quotes, also on another node', async t => {
  const hasAll = (text: string, sources: string[]) => `${sourcesIn(text)}` === `${sources}`
  await until('the dashboard has all', async () => hasAll(await send('relay', 'shop', STATE), IN_DASHBOARD))
  const status = async () => (await nodes.run('relay', 'status', '-t', tokenOf('reader'))).output
  await until('the status has all', async () => hasAll(await status(), IN_STATUS))
  t.notOk(sourcesIn(await send('relay', 'reader', STATE)).includes('refusal'), 'a command is not an event')
  t.same(sourcesIn(await send('relay', 'reader', ENTITY)), ['parked', 'stream', 'subscriber'])
  t.same(sourcesIn(await send('relay', 'shop', '/v1/plugins')), ['lead'])
})

await t.test('no route shows them to anyone else', async t => {
  const { paths } = JSON.parse(await send('store', 'shop', '/internal/api-docs'))
  const query =
    '?context=shop&targetContext=shop&tokenStoreIdentifier=store&details=true&timeoutMs=1&name=leaky'
  const pathsOf = (method: string) =>
    Object.keys(paths)
      .filter(path => method in paths[path])
      .map(
        path =>
          path
            .replace('{processor}', 'p')
            .replace('{segment}', '0')
            .replace(/\{\w+\}/g, 'shop') + query
      )
  const requests = [
    ['GET', ENTITY] as const,
    ...pathsOf('get').map(path => ['GET', path] as const),
    ...pathsOf('patch').flatMap(path => (path.includes('/processors/') ? [['PATCH', path] as const] : []))
  ]
  let hidden = 0
  for (const node of ['store', 'relay'])
    for (const [method, path] of requests) {
      const text = await send(node, 'other', path, method)
      if (text.includes(SECRET)) t.fail(`${method} ${path} on ${node} has ${sourcesIn(text)}`)
      if (text.includes('(hidden, because')) hidden++
    }
  t.ok(hidden >= 12, `${hidden} responses would have had one`)
})

await t.test('nor does a list or an error over gRPC', async t => {
  const { EventProcessorAdminService: processors } = rpcs
  const calls: Record<string, (client: Client) => Promise<unknown>> = {
    'parked,stream,subscriber': client =>
      collect(client.call(rpcs.PersistentStreamService.ListStreams, [{}])),
    stream: client => collect(client.call(rpcs.StreamControl.GetProgress, [{ streamId: 'failing' }])),
    processor: client =>
      Promise.all([
        collect(client.call(processors.GetAllEventProcessors, [{}])),
        collect(client.call(processors.GetEventProcessorsByComponent, [{ component: 'shop' }])),
        collect(
          client.call(rpcs.ApplicationAdminService.GetConnectedApplicationsByContext, [
            { contextName: 'shop' }
          ])
        )
      ]),
    instruction: client => collect(client.call(processors.PauseEventProcessor, [PROCESSOR])).catch(String)
  }
  for (const [sources, call] of Object.entries(calls)) {
    await until(
      `${sources} is shown`,
      async () => `${sourcesIn(JSON.stringify(await call(shop)))}` === sources
    )
    const text = JSON.stringify(await call(other))
    t.notMatch(text, SECRET)
    t.match(text, '(hidden, because')
  }
})

await t.test('no node logs them, at any level', async t => {
  const store = nodes.server('store')
  for (const line of [/streamFailing/, /processorFailing/, /interceptorFailing/, /pluginUnavailable/])
    await store.waitFor(line, 30_000)
  t.match(store.output, /interceptor failed.*\n.*\n\s+at .*leaky\.mjs/, 'the stack trace is logged')
  for (const node of ['store', 'relay'])
    t.same(
      nodes
        .server(node)
        .output.split('\n')
        .filter(line => line.includes(SECRET)),
      []
    )
})
