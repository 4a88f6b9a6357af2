import assert from 'node:assert/strict'
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { type Client, type Rpc, rpcs } from '../../src/client/index.js'
import type { InterceptedEvent } from '../../src/plugin-api.js'
import { Event } from '../../src/wire/generated/event.js'
import { encodeMessage } from '../../src/wire/index.js'
import { collect } from '../client/support/helpers.js'
import { allSettled } from '../support/cluster-processes.js'
import { testServer } from '../support/test-server.js'
import { until } from '../support/until.js'
import { intercepting, rewrite } from './fixtures.js'

// Clients send SENT. The plugin stores STORED instead, and serves that as SERVED. So a reader sees SERVED only if both hooks have run.
const data = Buffer.from('"SENT"')
const stage = (from: string, to: string) => async (events: readonly InterceptedEvent[]) => {
  await setImmediate()
  for (const event of events) rewrite(event, from, to)
}
const plugin = intercepting('stages', { append: stage('SENT', 'STORED'), read: stage('STORED', 'SERVED') })

const event = (aggregateSequenceNumber: number, aggregateIdentifier = 'a') => ({
  messageIdentifier: `${aggregateIdentifier}-${aggregateSequenceNumber}`,
  aggregateIdentifier,
  aggregateSequenceNumber,
  aggregateType: aggregateIdentifier && 'A',
  timestamp: 1,
  payload: { type: 'T', revision: '1', data },
  metaData: {},
  snapshot: false
})
const dcbEvent = (identifier: string) => ({
  identifier,
  timestamp: 1,
  name: 'T',
  version: '1',
  payload: data,
  metadata: {}
})
const key = Buffer.from('a')

const server = await testServer(t, { plugins: [plugin] })
await server.run('register-context', '-c', 'tagged', '-g', 'default', '--dcb')
await allSettled(server.url)
const clients = { default: server.client, tagged: server.open({ context: 'tagged' }) }
const covered = new Set<string>()

function call<Request, Response>(
  client: Client,
  rpc: Rpc<Request, Response>,
  requests: Partial<NoInfer<Request>>[],
  count = Infinity
) {
  covered.add(rpc.path)
  return collect(client.call(rpc, requests), count)
}

function assertServed(what: string, text: string, count: number): void {
  assert.deepEqual(text.match(/SENT|STORED|SERVED/g), Array(count).fill('SERVED'), `${what}: ${text}`)
}

async function read<Request>(
  client: Client,
  rpc: Rpc<Request, unknown>,
  requests: Partial<NoInfer<Request>>[],
  count: number,
  responses = Infinity
) {
  const encoded = (await call(client, rpc, requests, responses)).map(response =>
    rpc.response.encode(response).finish()
  )
  assertServed(rpc.path, Buffer.concat(encoded).toString(), count)
}

const post = (body: object) => ({
  method: 'POST',
  headers: { 'Content-Type': 'application/json' },
  body: JSON.stringify(body)
})

async function readHttp(path: string, count: number, init?: RequestInit): Promise<void> {
  const text = await (await fetch(server.url + path, init)).text()
  // The dashboard gets payloads in Base64.
  assertServed(
    path,
    text.replace(/IlN[\w+/]+=*/g, encoded => atob(encoded)),
    count
  )
}

/** The reads that work in both kinds of context. */
async function readEverywhere(context: keyof typeof clients, count: number): Promise<void> {
  const client = clients[context]
  await until('the scheduled events are published', async () => (await client.events.head()) === count)
  await read(client, rpcs.EventStore.ListEvents, [{ numberOfPermits: 100 }], count, count)
  await read(client, rpcs.EventExport.Read, [{ toToken: count }], count)
  await read(
    client,
    rpcs.EventStore.QueryEvents,
    [{ query: 'payloadData contains "SERVED"', numberOfPermits: 100 }],
    count
  )
  const done = new AbortController()
  const delivered: unknown[] = []
  const deliver = (events: readonly { data: unknown }[]) =>
    delivered.push(...events.map(({ data }) => data)) === count && done.abort()
  await client.events.subscribe('projection', deliver, { signal: done.signal })
  covered.add(rpcs.PersistentStreamService.OpenStream.path)
  assertServed('a persistent stream', delivered.join(), count)
  await readHttp(`/v1/events?context=${context}&maxEvents=${count}`, count)
  await readHttp(`/v1/search?context=${context}`, count)
  await readHttp(`/internal/dashboard/events?context=${context}`, count)
  await readHttp(`/internal/dashboard/events?context=${context}&from=0&count=1`, 1)
}

for (const context of Object.keys(clients)) await server.activate('stages', {}, context)

t.test('a classic context', async () => {
  const client = clients.default
  await call(client, rpcs.EventStore.AppendEvent, [event(0)])
  await call(client, rpcs.EventImport.AppendAt, [{ firstToken: 1, event: [event(1)] }])
  await call(client, rpcs.EventStore.AppendSnapshot, [event(0)])
  await call(client, rpcs.EventScheduler.ScheduleEvent, [{ instant: 0, event: event(0, '') }])
  await call(client, rpcs.EventScheduler.RescheduleEvent, [{ instant: 0, event: event(1, '') }])
  const [transformationId] = await call(client, rpcs.EventTransformationService.StartTransformation, [{}])
  const request = { $case: 'replaceEvent', value: { token: 1, event: event(1) } } as const
  await call(
    client,
    rpcs.EventTransformationService.TransformEvents,
    [{ transformationId, sequence: 0, request }],
    1
  )
  await call(client, rpcs.EventTransformationService.ApplyTransformation, [
    { transformationId, lastSequence: 0 }
  ])
  await until(
    'the transformation is applied',
    async () => (await call(client, rpcs.EventTransformationService.Transformations, [{}]))[0]!.state === 3
  )

  await readEverywhere('default', 4)
  await read(client, rpcs.EventStore.ListAggregateEvents, [{ aggregateId: 'a', allowSnapshots: true }], 2)
  await read(client, rpcs.EventStore.ListAggregateSnapshots, [{ aggregateId: 'a' }], 1)
  await read(client, rpcs.EventStore.QueryEvents, [{ querySnapshots: true, numberOfPermits: 100 }], 1)
  await read(client, rpcs.Erasure.ReadEvents, [{ token: [{ token: 0 }, { token: 1 }] }], 2)
  const [scheduled] = await call(client, rpcs.EventScheduler.ScheduleEvent, [
    { instant: 9e12, event: event(2, '') }
  ])
  const content = { $case: 'event', value: encodeMessage(Event, event(2, '')) } as const
  await call(client, rpcs.Erasure.UpdateScheduledEvent, [{ scheduleToken: scheduled!.token, content }])
  await read(client, rpcs.Erasure.ListCopies, [{ withSnapshots: true }], 2)
  await call(client, rpcs.Schedules.Schedule, [{ content, dueMs: 9e12 }])
  await call(client, rpcs.Schedules.SetMode, [{ mode: 1 }])
  await call(client, rpcs.Schedules.Import, [{ content, token: 'copy' }])
  await read(client, rpcs.Schedules.List, [{}], 3)
  await readHttp('/internal/scheduled-events', 3)
  await readHttp('/v1/events?aggregateId=a', 2)
  await readHttp('/v1/snapshots?aggregateId=a', 1)
  await readHttp('/internal/dashboard/events?aggregate=a', 2)
  await call(client, rpcs.Receipts.Append, [{ key: 'k', event: event(0, 'keyed') }])
  await read(client, rpcs.EventStore.ListAggregateEvents, [{ aggregateId: 'keyed' }], 1)
})

t.test('a DCB context', async () => {
  const client = clients.tagged
  await call(client, rpcs.DcbEventStore.Append, [
    { event: [{ event: dcbEvent('one'), tag: [{ key, value: key }] }] }
  ])
  await call(client, rpcs.EventStore.AppendEvent, [event(0)])
  const snapshot = { name: 'S', version: '1', payload: data, timestamp: 1, metadata: {} }
  await call(client, rpcs.DcbSnapshotStore.Add, [{ key, sequence: 1, snapshot }])
  await call(client, rpcs.DcbEventScheduler.ScheduleEvent, [{ instant: 0, event: dcbEvent('two') }])
  await call(client, rpcs.DcbEventScheduler.RescheduleEvent, [{ instant: 0, event: dcbEvent('three') }])

  await readEverywhere('tagged', 4)
  await read(client, rpcs.DcbEventStore.Source, [{}], 4)
  await read(client, rpcs.DcbEventStore.Stream, [{}], 4, 4)
  await read(client, rpcs.SnapshottedDcbEventStore.Source, [{ snapshotKey: key }], 3)
  await read(client, rpcs.States.Load, [{ state: [{ criterion: [], snapshotKey: 'key' }] }], 4)
  await read(client, rpcs.Erasure.ListCopies, [{ withDcbSnapshots: true }], 1)
  await read(client, rpcs.DcbSnapshotStore.GetLast, [{ key }], 1)
  await read(client, rpcs.DcbSnapshotStore.List, [{ key, toSequence: 10 }], 1)
  await read(client, rpcs.EventStore.ListAggregateEvents, [{ aggregateId: 'a' }], 1)

  await client.events.schedule({ type: 'T', data, tags: { a: 'b' } }, { after: '1d' })
  await read(client, rpcs.Schedules.List, [{}], 1)
  await readHttp(`/internal/dashboard/events?context=tagged&tag=${key}=${key}`, 1)

  const events = [{ event: { name: 'T', payload: data.toString('base64') } }]
  await fetch(`${server.url}/v2/dcbEvents?context=tagged`, post({ events }))
  await readHttp('/v2/dcbEvents/source?context=tagged', 5, post([]))
})

t.test('the preview of an erasure', async () => {
  const client = clients.tagged
  await client.events.append([{ type: 'P', data: { name: 'Ada', stage: 'SENT' }, tags: { person: 'p' } }])
  const version = [{ type: 'P', number: 1, path: ['name'] }]
  await read(
    client,
    rpcs.PersonalData.Erase,
    [{ tagKey: 'person', tagValue: 'p', version, isPreview: true }],
    1
  )
})

const WITHOUT_CONTENT =
  /StreamControl|States\/SaveSnapshot|\/(Cancel\w+|Get(Status|Head|Tail|SequenceAt|Tags|\w+Token|TokenAt)|(Add|Remove)Tags|Delete(DcbSnapshots)?|Find|ArmCopy|ReadHighestSequenceNr|Compact|(Create|Delete|Update|Reset)Stream|ListStreams|ListEncryptedFields)$/

t.test('every rpc that carries events or snapshots has been tested', async t => {
  const paths = Object.values(rpcs).flatMap(service =>
    Object.values<Rpc<unknown, unknown>>(service).map(({ path }) => path)
  )
  t.same(
    paths.filter(
      path =>
        /\.grpc\.(event|streams)\.|^\/myelin\./.test(path) &&
        !covered.has(path) &&
        !WITHOUT_CONTENT.test(path)
    ),
    []
  )
})
