import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Evaluator } from '../../../../plugins/add-ons/search/evaluator.js'
import { systemClock } from '../../../../src/kernel/index.js'
import { CommandProviderInbound, CommandProviderOutbound } from '../../../../src/wire/generated/command.js'
import { decodeMessage, encodeMessage } from '../../../../src/wire/index.js'
import { BytesClient } from '../../../support/bytes-client.js'
import { ClusterProcesses } from '../../../support/cluster-processes.js'
import { appendRequest } from '../../../support/dcb-messages.js'
import { testEvent } from '../../../support/event-client.js'
import { shippedServer } from '../../../support/shipped-server.js'
import { until } from '../../../support/until.js'
import { SearchClient } from './search-client.js'

// Node a stores the context `shop`. All requests go to node b, which only routes its messages.
const USER = 'token-of-the-user-of-shop'
const READER = 'token-of-a-reader-of-shop'
const cluster = new ClusterProcesses({
  'axoniq.axonserver.accesscontrol.enabled': 'true',
  'axoniq.axonserver.accesscontrol.internal-token': 'a-token-that-the-nodes-share',
  'myelin.audit.messages': 'true',
  'myelin.search.concurrent-max': '4',
  'myelin.search.waiting-rows-max': '50',
  'myelin.search.memory-max': '32MB'
})
t.teardown(() => cluster.remove())
const first = { 'axoniq.axonserver.autocluster.first': `localhost:${(await cluster.ports('a')).internal}` }
let a = await cluster.start('a', { properties: first })
const b = await cluster.start('b', { properties: first })
const systemToken = readFileSync(join(a.directory, 'security', '.token'), 'utf8').trim()
const client = new BytesClient(b.address, 'shop', { token: USER })
t.teardown(() => client.close())

function send(url: string, token: string, body?: unknown): Promise<Response> {
  const headers = {
    'AxonIQ-Access-Token': token,
    'Content-Type': 'application/json',
    ...(token !== systemToken && { 'AxonIQ-Context': 'shop' })
  }
  return fetch(url, {
    headers,
    ...(body !== undefined && {
      method: 'POST',
      body: typeof body === 'string' ? body : JSON.stringify(body)
    })
  })
}

/** Returns the response's status and body as one string. */
async function http(path: string, body?: unknown, token = USER): Promise<string> {
  const response = await send(b.url + path, token, body)
  return `${response.status} ${(await response.text()).replaceAll(/^:\n\n/gm, '')}`
}

const administer = (path: string, body: unknown) =>
  until(path, async () => (await send(a.url + path, systemToken, body)).ok)
const grant = (name: string, token: string, roles: Record<string, string>) =>
  administer('/v1/applications', {
    name,
    token,
    roles: Object.entries(roles).map(([context, role]) => ({ context, roles: [role] }))
  })
const search = (query: string, more = '') => http(`/v1/search?query=${encodeURIComponent(query)}${more}`)
const event = (aggregateIdentifier: string, aggregateSequenceNumber: number, data = '{}') => ({
  aggregateIdentifier,
  aggregateSequenceNumber,
  aggregateType: 'Order',
  payload: { type: 'Paid', data }
})
const append = (id: string, from: number, count = 1) =>
  http('/v1/events', { messages: Array.from({ length: count }, (_, i) => event(id, from + i)) })
const allEnded = () =>
  until('no search is running', async () =>
    /"value":0\b/.test(
      await (await send(`${a.url}/actuator/metrics/myelin.search.active`, systemToken)).text()
    )
  )

await administer('/v1/context', {
  context: 'shop',
  roles: [
    { node: 'a', role: 'PRIMARY' },
    { node: 'b', role: 'MESSAGING_ONLY' }
  ]
})
await grant('reader', READER, { shop: 'READ_EVENTS', _admin: 'READ_EVENTS' })
await grant('user', USER, { shop: 'USE_CONTEXT' })
await until('b serves shop', async () =>
  (await http('/v1/events?aggregateId=none')).includes('End of stream')
)

t.test('events and snapshots are appended and read over HTTP', async t => {
  const exact =
    '{"messageIdentifier":"e","aggregateIdentifier":"x","aggregateSequenceNumber":0,"aggregateType":"Order","payload":{"type":"Placed","data":"<a>é\\n</a>","revision":""},"timestamp":5,"metaData":{"n":9007199254740993,"d":0.5,"b":false}}'
  t.equal(await http('/v1/events', `{"messages":[${exact}]}`), '200 ')
  t.match(await append('x', 0), /^409 \[AXONIQ-2000/)
  t.match(await http('/v1/events', { messages: [event('x', 1), {}] }), /^400 .*messages.1.*payload/)
  t.match(await http('/v1/events', { messages: [] }), /^400 .*messages/)
  t.match(await http('/v1/events', { messages: [event('x', 1)] }, READER), /^403/)
  t.match(await http('/v1/events?maxEvents=many'), /^400 .*maxEvents/)
  t.equal(await http('/v1/events?aggregateId=x'), `200 data:${exact}\n\n:End of stream\n\n`)
  await until('the interceptor on the leader logs the caller', () => /user] sends an event/.test(a.output))

  const following = http('/v1/events?trackingToken=1&maxEvents=2000')
  // Append in batches, because 2,000 audit lines in one tick would keep a busy node from responding to its peer.
  for (let from = 0; from < 2000; from += 100) t.equal(await append('y', from, 100), '200 ')
  t.same(
    (await following).match(/id:\d+/g),
    Array.from({ length: 2000 }, (_, i) => `id:${i + 2}`)
  )
  t.equal(await http('/v1/events?trackingToken=2001&timeout=0'), '200 ')

  for (let i = 0; i < 6; i++) await http('/v1/snapshots', event('y', i, `state${i}`))
  t.same((await http('/v1/snapshots?aggregateId=y&initialSequence=4')).match(/state\d/g), [
    'state5',
    'state4'
  ])
  t.same((await http('/v1/snapshots?aggregateId=y&maxSequence=0')).match(/state\d/g), ['state0'])
})

t.test('a command reaches its handler on the other node, and failures are returned as responses', async t => {
  const command = { name: 'Pay', routingKey: 'x', payload: { data: 'ten' }, metaData: { k: 1 } }
  t.match(await http('/v1/commands/run', command), /^200 .*"errorCode":"AXONIQ-4000"/)
  t.match(await http('/v1/commands/run', { name: 'Pay' }), /^400 .*routingKey/)
  t.match(await http('/v1/queries/run', { query: 'Find' }), /^200 data:.*"errorCode":"AXONIQ-5000"/)
  const application = new BytesClient(a.address, 'shop', { token: USER })
  const handler = application
    .duplex('/io.axoniq.axonserver.grpc.command.CommandService/OpenStream')
    .on('error', () => {})
  t.teardown(() => {
    handler.cancel()
    application.close()
  })
  handler.on('data', (message: Buffer) => {
    const { request } = decodeMessage(CommandProviderInbound, message)
    if (request?.$case !== 'command') return
    const value = {
      ...request.value,
      requestIdentifier: request.value.messageIdentifier,
      errorCode: '',
      errorMessage: undefined
    }
    handler.write(
      encodeMessage(CommandProviderOutbound, {
        instructionId: '',
        request: { $case: 'commandResponse', value }
      })
    )
  })
  const subscription = { messageId: 'm', command: 'Pay', componentName: 'c', clientId: 'h', loadFactor: 100 }
  for (const request of [
    { $case: 'subscribe', value: subscription },
    { $case: 'flowControl', value: { clientId: 'h', permits: 10 } }
  ] as const)
    handler.write(encodeMessage(CommandProviderOutbound, { instructionId: '', request }))
  await until('the handler responds', async () =>
    /"data":"ten".*"k":1/.test(await http('/v1/commands/run', command))
  )
})

t.test('/v1/search sends columns, rows and a completion event, or an error', async t => {
  t.equal(
    await search(
      'token = 0 | select(metaData.n as n, xpath(payloadData, "/a"), timestamp)',
      '&forceleader=true'
    ),
    '200 event:metadata\ndata:["n","xpath","timestamp"]\n\nevent:row\ndata:{"idValues":[0],"sortValues":[0],"value":{"n":9007199254740993,"xpath":"é\\n","timestamp":"1970-01-01T00:00:00.005Z"}}\n\nevent:done\ndata:Done\n\n'
  )
  t.match(await search('count()', '&timewindow=last+hour'), /"count":2000}}\n\nevent:done/)
  t.equal((await search('')).match(/event:row/g)?.length, 200)
  t.match(await search(`select(${'1*'.repeat(7000)}1)`), /AXONIQ-2511.*nested too deeply/)
  t.match(await search('token >'), /^200 event:error\ndata:\[AXONIQ-2511\] At character 8/)
  const earlier = await send(`${b.url}/v1/search?query=limit(0)&liveupdates=true&clientToken=page`, USER)
  await search('limit(0)', '&clientToken=page')
  t.notMatch(await earlier.text(), /error/, "a page's next search cancels its previous one")
  await allEnded()
})

t.test('rows wait for permits, and live searches continue until the client disconnects', async t => {
  const query = 'aggregateIdentifier = "y" | aggregateSequenceNumber > 1997 | select(aggregateSequenceNumber)'
  const events = new SearchClient(client, { query, liveEvents: true, numberOfPermits: 1 })
  const snapshots = new SearchClient(client, { query: 'count()', liveEvents: true, querySnapshots: true })
  await Promise.all([events.gets('1998'), snapshots.gets('6')])
  t.match(await search(''), /AXONIQ-1900.*concurrent-max/)
  await append('y', 2000)
  await http('/v1/snapshots', event('x', 0))
  await snapshots.gets('7')
  t.same(events.received, ['columns', '1998'])
  events.send({ numberOfPermits: 3 })
  await events.gets('2000')
  t.same(events.received.slice(2), ['1999', 'filesCompleted', '2000'])
  events.call.end()
  snapshots.call.cancel()
  t.equal(await events.ended, 'OK')
  await allEnded()
})

t.test('permissions are checked in the requested context for as long as the search runs', async t => {
  t.match(await new SearchClient(client, { contextName: 'other' }).ended, /AXONIQ-1001/)
  const reader = new BytesClient(b.address, undefined, { token: READER })
  t.teardown(() => reader.close())
  t.match(await new SearchClient(reader, {}).ended, /AXONIQ-1001/)
  const live = new SearchClient(reader, { query: 'count()', contextName: 'shop', liveEvents: true })
  await live.gets('2002')
  await grant('reader', READER, { _admin: 'READ_EVENTS' })
  t.match(await live.ended, /AXONIQ-1001/)
  await allEnded()
})

t.test('a search that exceeds a resource limit fails without affecting others', async t => {
  const unread = new SearchClient(client, { numberOfPermits: 0 })
  t.match(await unread.ended, /AXONIQ-1900.*waiting-rows-max/)
  // Two searches together could reach the context's memory limit before one of them reaches its own.
  await allEnded()
  const doubled = `token = 0 | select("ab" as s)${' | select(upper(s + s) as s)'.repeat(27)}`
  t.match(await search(doubled), /AXONIQ-2002.*memory-max/)
  t.match(await search('limit(1)'), /event:done/)
})

t.test('myelin events shows an aggregate, and follows without missing an event', async t => {
  const options = ['events', '-c', 'shop', '-t', USER]
  const { output } = await cluster.run('b', ...options, '-a', 'x')
  t.match(output, /^Time +Aggregate +Sequence +Type +Payload\n1970\S+ +x +0 +Placed +<a>é <\/a>\n$/)
  const child = spawn(process.execPath, [
    shippedServer(),
    ...options,
    '-S',
    b.url,
    '--follow',
    '--limit',
    '1',
    '-o',
    'json'
  ])
  t.teardown(() => child.kill())
  const printed = { out: '', errors: '' }
  child.stdout.on('data', chunk => (printed.out += chunk))
  child.stderr.on('data', chunk => (printed.errors += chunk))
  await until('the last event is shown', () => printed.out !== '')
  await append('z', 0, 500)
  await until('the new events are shown', () => /"token":2501.*\n/.test(printed.out))
  t.same(
    printed.out
      .trim()
      .split('\n')
      .map(line => JSON.parse(line).token),
    Array.from({ length: 501 }, (_, i) => 2001 + i)
  )
  child.stdout.destroy()
  const [[exitCode]] = await Promise.all([once(child, 'close'), append('z', 500)])
  t.same([exitCode, printed.errors], [0, ''], 'the command exits quietly when its output is closed')
})

t.test('the events of a DCB context are found and shown with their tags', async t => {
  await administer('/v1/context', {
    context: 'school',
    dcbContext: true,
    roles: [{ node: 'a', role: 'PRIMARY' }]
  })
  const school = new BytesClient(a.address, 'school', { token: systemToken })
  t.teardown(() => school.close())
  const events = ['1', '2'].map(id => ({ id, name: 'Joined', tags: [`course=${id}`] }))
  await until('the events are stored', () =>
    school.unary('/io.axoniq.axonserver.grpc.event.dcb.DcbEventStore/Append', appendRequest(events)).then(
      () => true,
      () => false
    )
  )
  const { output } = await cluster.run(
    'a',
    'events',
    '-c',
    'school',
    '-t',
    systemToken,
    'tags contains "course=2" | last 100 years'
  )
  t.match(output, /^Token +Time +Tags +Type +Payload\n1 +1970\S+ +\["course=2"\] +Joined/)
  t.equal(await new SearchClient(school, { query: 'aggregateIdentifier = "x"' }).ended, 'OK')
  t.match(await new SearchClient(school, { querySnapshots: true }).ended, /AXONIQ-2311/)
})

t.test(
  'limits concurrent searches per caller, and limits buffered rows by size as well as by count',
  async t => {
    await a.stop()
    a = await cluster.start('a', {
      properties: { 'myelin.search.concurrent-per-caller-max': '1', 'myelin.search.memory-max': '256MB' }
    })
    await until('a searches again', async () => /event:done/.test(await search('limit(1)')))
    await allEnded()
    const live = new SearchClient(client, { query: 'count()', liveEvents: true })
    await live.gets('filesCompleted')
    t.match(await search(''), /AXONIQ-1900.*concurrent-per-caller-max/)
    live.call.cancel()
    await allEnded()
    const query = `token < 20 | select("ab" as s)${' | select(s + s as s)'.repeat(19)}`
    t.match(
      await new SearchClient(client, { query, numberOfPermits: 0 }).ended,
      /AXONIQ-1900.* (1[7-9]|20) rows are buffered/
    )
    await allEnded()
  }
)

t.test('a search ends on node shutdown, at its deadline, or when a step times out', async t => {
  const live = new SearchClient(client, { query: 'count()', liveEvents: true })
  await live.gets('filesCompleted')
  await a.stop()
  t.match(await live.ended, /UNAVAILABLE.*AXONIQ-1400/)
  await cluster.start('a', { properties: { 'axoniq.axonserver.query.timeout': '500' } })
  const endless = `select(xpath("<a>${'<b/>'.repeat(30)}</a>", "${'//*['.repeat(9)}1${']'.repeat(9)}"))`
  await until('the deadline ends the search', async () =>
    /event:error\n.*query.timeout/.test(await search(endless))
  )

  const evaluator = new Evaluator({ rssBytesMax: 2 ** 27, stepTimeoutMs: 500 }, systemClock)
  t.teardown(() => evaluator.kill())
  const bytes = testEvent('x', 0)
  const started = evaluator.run('start', {
    query: endless,
    nowMs: 0,
    hasTags: false,
    defaultLimit: 1,
    rowsMax: 1,
    rowBytesMax: 1024
  })
  await t.rejects(
    started.then(() => evaluator.run('add', { firstToken: 0, bytes, lengths: [bytes.length] })),
    /step-timeout/
  )
})
