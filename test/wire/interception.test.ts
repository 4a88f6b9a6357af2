import t from 'tap'
import { ManualClock } from '../../src/kernel/index.js'
import { Event } from '../../src/wire/generated/event.js'
import { QueryResponse, SubscriptionQueryRequest } from '../../src/wire/generated/query.js'
import { ALL_RIGHTS, decodeMessage, type Interceptor, wrapMessage } from '../../src/wire/index.js'
import { chainInterceptors } from '../../src/wire/intercept/interception.js'
import { InterceptorRejections } from '../../src/wire/intercept/interceptor-rejections.js'
import { connect, exchange } from '../plugins/grpc/fixture.js'
import { ErrorLog } from '../plugins/rest/fixtures.js'
import { testEvent } from '../support/event-client.js'
import { ServerProcess } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'

const ORIGIN = { context: 'orders', rights: ALL_RIGHTS }
const text = (field: number, value: string) => wrapMessage(field, Buffer.from(value))
const subscribe = (query: string) => wrapMessage(1, wrapMessage(3, text(2, query)))

function chainOf(...hooks: Omit<Interceptor, 'name'>[]) {
  const log = new ErrorLog()
  const interceptors = hooks.map(hook => ({ name: 'tested', ...hook }))
  const rejections = new InterceptorRejections()
  const options = { messageBytesMax: 1000, clock: new ManualClock(), log, rejections }
  return { log, rejections, ...chainInterceptors(interceptors, options) }
}

t.test('nothing runs without an interceptor, and messages are decoded and copied only on demand', async t => {
  const { event, snapshot, command, query, subscriptionRequest } = chainOf({ event() {} })
  t.notOk(snapshot ?? command ?? query ?? subscriptionRequest)
  const unreadable = Buffer.of(0xff)
  t.equal(event!(unreadable, ORIGIN), unreadable)
})

t.test('each interceptor sees the earlier changes, and all other bytes are preserved', async t => {
  const unknown = text(99, 'of a later version')
  const sent = Buffer.concat([testEvent('order', 7), unknown])
  const original = decodeMessage(Event, Buffer.from(sent))
  const { event } = chainOf(
    {
      event(message) {
        t.equal(message.metaData.size, 0)
        for (const [key, value] of Object.entries({ a: 'old', b: -2, c: 0.5, d: true }))
          message.setMetaData(key, value)
        message.setPayload({ data: Buffer.from('new') })
      }
    },
    {
      event(message) {
        t.match(message.head, { messageIdentifier: 'order/7', aggregateType: 'Order', sequenceNumber: 7 })
        message.setMetaData('a', message.metaData.get('d'))
        message.setMetaData('d', undefined)
      }
    }
  )
  const changed = event!(sent, ORIGIN)
  t.same(decodeMessage(Event, changed), {
    ...original,
    payload: { ...original.payload, data: Buffer.from('new') },
    metaData: {
      a: { data: { $case: 'textValue', value: 'true' } },
      b: { data: { $case: 'numberValue', value: -2 } },
      c: { data: { $case: 'doubleValue', value: 0.5 } }
    }
  })
  t.same([changed.includes(unknown), changed.includes('old')], [true, false])
  t.same(decodeMessage(Event, sent), original, 'a retry on the next leader would get the original event')
})

t.test('rejects an interceptor that would have no effect', async t => {
  t.throws(() => chainOf({ onEvent() {} } as never), /needs a method named event/)
  const { event } = chainOf({ event: ({ metaData }) => void (metaData as Map<string, string>).set('a', 'b') })
  t.throws(() => event!(testEvent('order', 0), ORIGIN), { code: 'AXONIQ-6100' })
})

t.test('rejections are counted by interceptor, kind and outcome', async t => {
  const { event, command, rejections } = chainOf({
    event: () => JSON.parse('{'),
    command: message => message.refuse('no')
  })
  for (const chain of [event, event, command]) t.throws(() => chain!(Buffer.alloc(0), ORIGIN))
  t.match(
    [...rejections.measurements()],
    [
      { value: 2, tags: { interceptor: 'tested', kind: 'event', outcome: 'failed' } },
      { value: 1, tags: { interceptor: 'tested', kind: 'command', outcome: 'refused' } }
    ]
  )
})

t.test('a failing interceptor fails every message and is logged once', async t => {
  for (const faulty of [() => JSON.parse('{'), async () => JSON.parse('{')]) {
    const { event, log } = chainOf({ event: faulty })
    for (let i = 0; i < 2; i++) t.throws(() => event!(testEvent('a', 0), ORIGIN), { code: 'AXONIQ-6100' })
    t.equal(log.errors.length, 1)
  }
})

t.test('an interceptor cannot grow a message beyond the maximum message size', async t => {
  const { command } = chainOf({ command: message => message.setMetaData('a', 'x'.repeat(1000)) })
  t.throws(() => command!(text(2, 'Ship'), ORIGIN), { code: 'AXONIQ-4004', message: /max-message-size/ })
})

t.test('a subscription proceeds with the intercepted query and no other', async t => {
  const { subscriptionRequest } = chainOf({
    query: message => message.setMetaData('seen', message.head.query)
  })
  const request = subscriptionRequest!(Buffer.concat([subscribe('Hidden'), subscribe('Find')]), ORIGIN)
  t.match(decodeMessage(SubscriptionQueryRequest, request).request?.value.queryRequest, {
    query: 'Find',
    metaData: { seen: { data: { value: 'Find' } } }
  })
  t.notOk(request.includes('Hidden'))
})

t.test('no server method lets a message bypass the interceptors', async t => {
  const plugins = testDirectory(t, {
    'strict.mjs': `import { contribute, Interceptor } from 'myelin/plugin'
      const check = message => message.head.sequenceNumber === 0 || message.refuse('no')
      export default { name: 'strict', version: '1.0.0', kernel: '*',
        services: [contribute(Interceptor, {}, () => ({ name: 'strict', event: check, snapshot: check, query: check }))] }`
  })
  const server = await ServerProcess.start({ properties: { 'myelin.plugins': `+${plugins}/strict.mjs` } })
  t.teardown(async () => {
    await server.stop()
    await server.remove()
  })
  const session = connect(t, server.grpcPort)
  const call = (method: string, ...messages: Buffer[]) =>
    exchange(session, `/io.axoniq.axonserver.grpc.${method}`, messages)
  const refused = testEvent('a', 1)
  t.equal((await call('event.EventStore/AppendEvent', testEvent('a', 0), refused)).errorCode, 'AXONIQ-3004')
  t.equal(
    (await call('event.EventStore/AppendEvent', testEvent('a', 0))).status,
    '0',
    'nothing of the transaction was stored'
  )
  t.equal((await call('event.EventStore/AppendSnapshot', refused)).errorCode, 'AXONIQ-3005')
  t.equal(
    (await call('event.EventScheduler/ScheduleEvent', wrapMessage(2, refused))).errorCode,
    'AXONIQ-3004'
  )
  t.equal(
    (await call('event.EventScheduler/RescheduleEvent', wrapMessage(3, refused))).errorCode,
    'AXONIQ-3004'
  )
  t.equal((await call('query.QueryService/Subscription', subscribe('Find'))).errorCode, 'AXONIQ-5005')
  const { status, messages } = await call('query.QueryService/Query', text(1, 'id'))
  t.equal(status, '0')
  t.match(decodeMessage(QueryResponse, messages[0]!), { errorCode: 'AXONIQ-5004', requestIdentifier: 'id' })
})

t.test('a subscription request without a query passes, and cannot smuggle one in', async t => {
  const { subscriptionRequest } = chainOf({ query: message => message.refuse('no') })
  const unsubscribe = wrapMessage(2, text(1, 'id'))
  t.equal(subscriptionRequest!(unsubscribe, ORIGIN), unsubscribe)
  const empty = wrapMessage(1, text(1, 'id'))
  t.same(subscriptionRequest!(Buffer.concat([subscribe('Hidden'), empty]), ORIGIN), empty)
})
