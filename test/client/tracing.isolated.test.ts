import { context, propagation, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { CompositePropagator, W3CBaggagePropagator, W3CTraceContextPropagator } from '@opentelemetry/core'
import {
  InMemorySpanExporter,
  type ReadableSpan,
  SimpleSpanProcessor,
  TracerProvider
} from '@opentelemetry/sdk-trace'
import Fastify from 'fastify'
import t from 'tap'
import { z } from 'zod'
import {
  connect,
  defineEvent,
  defineProjection,
  defineSubscription,
  Rejection
} from '../../src/client/entry.js'
import { testServer } from '../support/test-server.js'
import { until } from '../support/until.js'
import { collect, failure } from './support/helpers.js'

const server = await testServer(t, { dcb: true })
const client = await connect({ servers: [server.address], onError() {} })
t.teardown(() => client.close())
const { commands, queries, events } = client

const exporter = new InMemorySpanExporter()
context.setGlobalContextManager(new AsyncLocalStorageContextManager())
propagation.setGlobalPropagator(
  new CompositePropagator({ propagators: [new W3CTraceContextPropagator(), new W3CBaggagePropagator()] })
)
trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }))
const inSpan = <Result>(name: string, task: () => Promise<Result>) =>
  trace.getTracer('test').startActiveSpan(name, span => task().finally(() => span.end()))
const eventNamed = (type: string) =>
  defineEvent(type, { schema: z.object({ order: z.string() }), tags: ({ order }) => ({ order }) })

async function spanNamed(name: string): Promise<ReadableSpan> {
  const find = () => exporter.getFinishedSpans().find(span => span.name === name)
  await until(`the span ${name} has ended`, () => find() !== undefined)
  return find()!
}

/** Returns the names of a span's ancestors and its own. */
function pathOf({ name, parentSpanContext }: ReadableSpan): string {
  const parent = exporter
    .getFinishedSpans()
    .find(span => span.spanContext().spanId === parentSpanContext?.spanId)
  return parent === undefined ? name : `${pathOf(parent)} > ${name}`
}

t.test('one trace runs from an HTTP request to the projection and the deadline', async t => {
  const [Placed, Overdue, Cancelled] = [eventNamed('Placed'), eventNamed('Overdue'), eventNamed('Cancelled')]
  await commands.handle('Place', () => events.append([Placed({ order: '1' })]))
  await events.start(
    defineProjection('orders', { initial: () => ({}) }).on(Placed, () => inSpan('INSERT', async () => {}))
  )
  await events.start(
    defineSubscription('payments')
      // Only the server's clock advances, so the timestamp stands in for a deadline that was set long ago.
      .on(Placed, data => events.schedule({ ...Overdue(data), timestamp: 1 }, { after: '2d' }))
      .on(Overdue, data => events.append([Cancelled(data)]))
  )
  const app = Fastify().post('/', () =>
    inSpan('POST', () => commands.dispatch({ type: 'Place', id: 'first' }))
  )
  t.teardown(() => app.close())
  await fetch(await app.listen({ host: '127.0.0.1', port: 0 }), { method: 'POST' })
  await spanNamed('schedule Overdue')
  await server.clock.advance('2d')
  t.has(await spanNamed('process Overdue'), {
    kind: SpanKind.CONSUMER,
    attributes: { 'messaging.destination.name': 'Overdue', 'messaging.consumer.group.name': 'payments' }
  })
  const start = 'POST > dispatch Place > process Place > append Placed > process Placed'
  t.equal(pathOf(await spanNamed('INSERT')), `${start} > INSERT`)
  t.equal(
    pathOf(await spanNamed('append Cancelled')),
    `${start} > schedule Overdue > process Overdue > append Cancelled`
  )
  const stored = await collect(events.source([{ tags: { order: '1' } }]))
  t.has(
    stored.map(event => event.metadata),
    ['first', stored[0]!.id, stored[1]!.id].map(causationId => ({ causationId, correlationId: 'first' }))
  )
})

t.test('an old event is linked to its trace instead of extending it', async t => {
  const Old = eventNamed('Old')
  await events.append([{ ...Old({ order: '2' }), timestamp: 1 }])
  await events.start(defineProjection('rebuilt', { initial: () => ({}) }).on(Old, () => {}))
  const span = await spanNamed('process Old')
  t.equal(pathOf(span), 'process Old')
  t.equal(span.links[0]?.context.spanId, (await spanNamed('append Old')).spanContext().spanId)
})

t.test('baggage reaches a handler, but no event', async t => {
  await queries.handle('Who', async () => {
    await events.append([{ type: 'Asked' }])
    return propagation.getActiveBaggage()?.getEntry('user')?.value
  })
  const active = propagation.setBaggage(
    context.active(),
    propagation.createBaggage({ user: { value: 'ada' } })
  )
  t.equal((await context.with(active, () => queries.first({ type: 'Who' }))).data, 'ada')
  const [event] = await collect(events.source([{ types: ['Asked'] }]))
  t.strictSame(Object.keys(event!.metadata).sort(), ['causationId', 'correlationId', 'traceparent'])
  t.equal(pathOf(await spanNamed('append Asked')), 'query Who > process Who > append Asked')
})

t.test('a bug is an error, and a rejection is not', async t => {
  for (const [type, error, code, attributes] of [
    ['Refuse', new Rejection('NO'), SpanStatusCode.UNSET, { 'myelin.rejection.code': 'NO' }],
    ['Crash', new RangeError(), SpanStatusCode.ERROR, { 'error.type': 'RangeError' }]
  ] as const) {
    await commands.handle(type, () => Promise.reject(error))
    await failure(commands.dispatch({ type }))
    t.has(await spanNamed(`process ${type}`), { status: { code }, attributes })
    t.has(await spanNamed(`dispatch ${type}`), { status: { code }, kind: SpanKind.CLIENT })
  }
})

t.test('a subscription does not inherit the span in which it was started', async t => {
  await inSpan('start', async () => void events.subscribe('batches', () => inSpan('batch', async () => {})))
  await events.append([{ type: 'Any' }])
  t.equal(pathOf(await spanNamed('batch')), 'batch')
})

t.test('tracing can be turned off', async t => {
  await queries.handle('Keys', ({ metadata }) => Object.keys(metadata))
  t.strictSame((await server.client.queries.first({ type: 'Keys' })).data, ['traceparent'])
  t.strictSame((await server.open({ tracing: false }).queries.first({ type: 'Keys' })).data, [])
})
