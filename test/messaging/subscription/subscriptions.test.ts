import t from 'tap'
import { SubscriptionCountTable } from '../../../src/messaging/subscription/subscription-stats.js'
import { QueryResponse } from '../../../src/wire/generated/query.js'
import { decodeMessage, GrpcStatus } from '../../../src/wire/index.js'
import { exhaust, identifiedOwner, MIB, smallAdmission, testOwner } from '../../support/admission.js'
import { Handler, queriesWith, queryResponse, Subscriber } from '../query/fixtures.js'

function subscribed(changes = {}, permits = 100) {
  const world = queriesWith(changes)
  const handler = new Handler(world.queries)
  const subscriber = new Subscriber(world.queries)
  subscriber.permits(permits)
  subscriber.subscribe('s1')
  return { ...world, handler, subscriber }
}

function initialResult(handler: Handler, id: string, data = 'state') {
  const value = decodeMessage(QueryResponse, queryResponse(id, { data }))
  return handler.send(id, { $case: 'initialResult', value })
}

t.test('a new subscription query', async t => {
  t.test('is sent to all instances of all components, without permits', async t => {
    const { queries } = queriesWith()
    const handlers = ['a1', 'a2', 'b1'].map(
      clientId => new Handler(queries, { clientId, component: clientId[0]!, permits: 0 })
    )
    const subscriber = new Subscriber(queries)
    subscriber.permits(10)
    const request = subscriber.subscribe('s1')
    for (const { log, out } of handlers) {
      t.same(log, ['subscribe s1'])
      t.ok(out.written[0]!.includes(request), 'the request is forwarded unchanged')
    }
    t.match(queries.subscriptions, { total: 1, active: 1, updates: 0 })
  })

  t.test('fails with status CANCELLED and AXONIQ-5000 if there is no handler', async t => {
    const { queries } = queriesWith()
    const subscriber = new Subscriber(queries)
    subscriber.permits(10)
    subscriber.subscribe('s1')
    t.equal(subscriber.outcome, 'failed')
    t.match(subscriber.error, { code: 'AXONIQ-5000', status: GrpcStatus.CANCELLED })
    t.match(queries.subscriptions, { total: 0, active: 0 })
  })

  t.test('is accepted once per call until it is unsubscribed', async t => {
    const { handler, subscriber } = subscribed()
    subscriber.subscribe('s2')
    t.same(handler.log, ['subscribe s1'])
    subscriber.unsubscribe('s1')
    subscriber.subscribe('s2')
    t.same(handler.log, ['subscribe s1', 'unsubscribe s1', 'subscribe s2'])
  })

  t.test('is rejected with AXONIQ-5007 if its id is in use, and the original continues', async t => {
    const { queries, handler, subscriber } = subscribed()
    const second = new Subscriber(queries)
    second.subscribe('s1')
    t.match(second.error, { code: 'AXONIQ-5007' })
    handler.update('s1')
    t.same(subscriber.results, ['update'])
  })

  t.test("is rejected above the node's limit", async t => {
    const { queries } = subscribed({ subscriptionsMax: 1 })
    const second = new Subscriber(queries)
    second.subscribe('s2')
    t.match(second.error, { code: 'AXONIQ-1900' })
  })

  t.test('of one application is accepted although another has reached the limit', async t => {
    const { queries } = queriesWith({ subscriptionsMax: 8 })
    new Handler(queries)
    const fill = (caller: string) =>
      Array.from({ length: 10 }, (_, i) => {
        const subscriber = new Subscriber(queries)
        subscriber.memory.transfer(identifiedOwner(caller, 'default'))
        subscriber.subscribe(`${caller}-${i}`)
        return subscriber
      }).filter(({ error }) => error === undefined)
    const accepted = ['greedy', 'shop', 'mail'].map(fill)
    t.same(
      accepted.map(({ length }) => length),
      [8, 4, 2]
    )
    for (const { call } of accepted.flat()) call.onCancel()
    t.equal(fill('shop').length, 8)
  })

  t.test('ends, along with its call, on a malformed request', async t => {
    const { handler, subscriber } = subscribed()
    subscriber.call.onMessage(Buffer.of(0x0a, 0x7f))
    t.equal(subscriber.outcome, 'failed')
    t.same(handler.log, ['subscribe s1', 'unsubscribe s1'])
  })
})

t.test('waits while its only handler moves to another node', async t => {
  const { queries, clients, clock, handler, subscriber } = subscribed()
  clients.markMoving('handler', 'default')
  handler.stream.close('moved')
  const second = new Subscriber(queries)
  second.subscribe('s2', { numberOfPermits: 10 })
  second.requestInitialResult('s2')
  t.same([second.outcome, second.results], ['open', []])
  const back = new Handler(queries)
  t.same(
    back.log,
    ['subscribe s1', 'subscribe s2', 'getInitialResult s2'],
    'the initial result is requested once'
  )
  initialResult(back, 's2')
  t.same([second.results, subscriber.results], [['initial state'], []])

  clients.markMoving('handler', 'default')
  back.stream.close('moved')
  const third = new Subscriber(queries)
  third.subscribe('s3', { numberOfPermits: 10 })
  third.requestInitialResult('s3')
  third.requestInitialResult('s3')
  clock.advance(5000)
  t.same(third.results, ['initial AXONIQ-5000'], 'no handler has connected')
  t.equal(third.outcome, 'open', 'but one may still connect')
})

t.test('updates of a subscription query', async t => {
  t.test('are forwarded in order and unchanged, and cost one permit each', async t => {
    const { queries, handler, subscriber } = subscribed()
    const sent = ['1', '2', '3'].map(data => handler.update('s1', data))
    t.same(subscriber.written, sent)
    t.equal(subscriber.call.permits, 97)
    t.equal(queries.subscriptions.updates, 3)
  })

  t.test('may come from every instance', async t => {
    const { queries, handler, subscriber } = subscribed()
    const late = new Handler(queries, { clientId: 'late' })
    handler.update('s1', 'first')
    late.update('s1', 'late')
    t.same(subscriber.results, ['first', 'late'])
  })

  t.test('end the call of a subscriber without permits, and unsubscribe it at its handlers', async t => {
    const { handler, subscriber, queries } = subscribed({}, 2)
    for (const data of ['1', '2', '3', '4']) handler.update('s1', data)
    t.same(subscriber.results, ['1', '2'])
    t.equal(subscriber.outcome, 'failed')
    t.match(subscriber.error, { code: 'AXONIQ-0001', status: GrpcStatus.CANCELLED })
    t.same(
      handler.log,
      ['subscribe s1', 'unsubscribe s1', 'unsubscribe s1'],
      'update 4 triggers a second unsubscribe'
    )
    t.match(queries.subscriptions, { active: 0, updates: 2 })
  })

  t.test(
    'use the permits from both flow control and subscribe requests, ignoring negative values',
    async t => {
      const { queries } = queriesWith()
      new Handler(queries)
      const subscriber = new Subscriber(queries)
      subscriber.permits(2)
      subscriber.permits(-5)
      subscriber.subscribe('s1', { numberOfPermits: 3 })
      subscriber.permits(1)
      t.equal(subscriber.call.permits, 6)
    }
  )

  t.test('end the call of a subscriber that has permits but does not read', async t => {
    const { handler, subscriber } = subscribed({}, 1_000_000)
    subscriber.memory = smallAdmission(8 * MIB).memory.reserve(testOwner())
    subscriber.hasBackpressure = true
    for (let n = 0; n < 1000; n++) handler.update('s1', 'x'.repeat(1000))
    t.ok(subscriber.written.reduce((sum, { length }) => sum + length, 0) < MIB / 2 + 1100)
    t.match(subscriber.error, { code: 'AXONIQ-1900', message: /myelin\.admission\.client-percent/ })
  })

  t.test('do not end the call of a subscriber that reads again in time', async t => {
    const { handler, subscriber } = subscribed({}, 1_000_000)
    subscriber.memory = smallAdmission(MIB).memory.reserve(testOwner())
    exhaust(subscriber.memory)
    for (let n = 0; n < 100; n++) {
      subscriber.hasBackpressure = true
      handler.update('s1')
      subscriber.hasBackpressure = false
      subscriber.call.onDrain()
    }
    t.equal(subscriber.written.length, 100)
    t.equal(subscriber.outcome, 'open')
  })

  t.test('complete and completeExceptionally are forwarded, and the call stays open', async t => {
    const { handler, subscriber } = subscribed()
    handler.send('s1', { $case: 'complete', value: { clientId: 'handler', componentName: 'answers' } })
    const failure = { clientId: '', componentName: '', errorCode: 'AXONIQ-5001', errorMessage: undefined }
    handler.send('s1', { $case: 'completeExceptionally', value: failure })
    t.same(subscriber.results, ['complete', 'completeExceptionally'])
    t.equal(subscriber.outcome, 'open')
    t.equal(subscriber.call.permits, 98)
  })

  t.test('trigger an unsubscribe if their subscription id is unknown', async t => {
    const { queries } = queriesWith()
    const handler = new Handler(queries, { permits: 0 })
    handler.update('never heard of')
    t.same(handler.log, ['unsubscribe never heard of'])
  })
})

t.test('the initial result of a subscription query', async t => {
  t.test('is requested from one instance of each component', async t => {
    const { queries } = queriesWith()
    const handlers = ['a1', 'a2', 'b1'].map(
      clientId => new Handler(queries, { clientId, component: clientId[0]! })
    )
    const subscriber = new Subscriber(queries)
    subscriber.permits(10)
    subscriber.subscribe('s1')
    subscriber.requestInitialResult('s1')
    const asked = handlers.filter(({ log }) => log.includes('getInitialResult s1'))
    t.equal(asked.length, 2)
    for (const handler of asked) initialResult(handler, 's1', 'state')
    t.same(subscriber.results, ['initial state', 'initial state'])
    t.equal(subscriber.call.permits, 8)
  })

  t.test('fails the call if it is requested before subscribing', async t => {
    const { queries } = queriesWith()
    new Handler(queries)
    const subscriber = new Subscriber(queries)
    subscriber.requestInitialResult('s1')
    t.match(subscriber.error, { code: 'AXONIQ-0001' })
  })

  t.test('is an error if all handlers from which it was requested have left', async t => {
    const { queries } = queriesWith()
    const handlers = ['a1', 'b1'].map(clientId => new Handler(queries, { clientId, component: clientId[0]! }))
    const subscriber = new Subscriber(queries)
    subscriber.permits(10)
    subscriber.subscribe('s1')
    subscriber.requestInitialResult('s1')
    handlers[0]!.stream.terminate('gone')
    t.same(subscriber.results, [])
    handlers[1]!.stream.terminate('gone')
    t.same(subscriber.results, ['initial AXONIQ-4001'])
    subscriber.requestInitialResult('s1')
    t.same(subscriber.results.slice(1), ['initial AXONIQ-5000'], 'no handler is left')
    t.equal(subscriber.outcome, 'open')
  })

  t.test('is not an error if a handler responded before leaving', async t => {
    const { handler, subscriber } = subscribed()
    subscriber.requestInitialResult('s1')
    initialResult(handler, 's1')
    handler.stream.terminate('gone')
    t.same(subscriber.results, ['initial state'])
  })
})

t.test('ending a subscription query', async t => {
  t.test(
    'each handler is notified once after an unsubscribe, half-close or cancel; a half-close completes the call',
    async t => {
      for (const end of ['unsubscribe', 'onHalfClose', 'onCancel'] as const) {
        const { queries, handler, subscriber } = subscribed()
        const second = new Handler(queries, { clientId: 'second' })
        if (end === 'unsubscribe') subscriber.unsubscribe('s1')
        else subscriber.call[end]()
        t.same(handler.log, ['subscribe s1', 'unsubscribe s1'], end)
        t.same(second.log, ['subscribe s1', 'unsubscribe s1'], end)
        if (end !== 'onCancel') subscriber.call.onHalfClose()
        t.equal(subscriber.outcome, end === 'onCancel' ? 'open' : 'ended')
        t.equal(handler.log.length, 2)
        t.match(queries.subscriptions, { total: 1, active: 0 })
      }
    }
  )

  t.test('a late update does not reach the subscriber, and its handler gets another unsubscribe', async t => {
    const { queries, handler, subscriber } = subscribed()
    subscriber.unsubscribe('s1')
    handler.update('s1')
    t.same(subscriber.results, [])
    t.same(handler.log, ['subscribe s1', 'unsubscribe s1', 'unsubscribe s1'])
    t.same(new Handler(queries, { clientId: 'late' }).log, [])
  })
})

t.test('handler changes during a subscription query', async t => {
  t.test('a new handler gets each active subscription once', async t => {
    const { queries } = subscribed()
    const other = new Subscriber(queries)
    other.permits(5)
    other.subscribe('s2')
    const late = new Handler(queries, { clientId: 'late' })
    t.same(late.log, ['subscribe s1', 'subscribe s2'])
    late.subscribe('find', 'Another')
    late.stream.unsubscribe('find')
    late.subscribe('find', 'Item')
    t.equal(late.log.length, 2)
  })

  t.test('a new handler of another query gets no subscription', async t => {
    const { queries } = subscribed()
    t.same(new Handler(queries, { query: 'other' }).log, [])
  })

  t.test('a subscription stays open when its handler leaves, and the next handler continues it', async t => {
    const { queries, handler, subscriber } = subscribed()
    handler.stream.terminate('gone')
    t.same(subscriber.results, [])
    t.equal(subscriber.outcome, 'open')
    const next = new Handler(queries)
    t.same(next.log, ['subscribe s1'])
    next.update('s1', 'again')
    t.same(subscriber.results, ['again'])
    subscriber.call.onCancel()
    t.same(handler.log, ['subscribe s1'], 'nothing is sent to a stream that has ended')
  })
})

t.test('a thousand subscription queries in a row cost no permits and leave no state behind', async t => {
  const { queries } = queriesWith()
  const handlers = ['a1', 'a2', 'a3'].map(clientId => new Handler(queries, { clientId, permits: 16 }))
  for (let n = 0; n < 1000; n++) {
    const subscriber = new Subscriber(queries)
    subscriber.permits(100)
    subscriber.subscribe(`s${n}`)
    handlers[n % 3]!.update(`s${n}`)
    if (subscriber.written.length !== 1) t.fail(`no update for s${n}`)
    subscriber.unsubscribe(`s${n}`)
    subscriber.call.onHalfClose()
  }
  for (const { stream, out } of handlers) {
    t.equal(stream.queue.permits, 16)
    t.equal(out.written.length, 2000)
  }
  t.match(queries.subscriptions, { total: 1000, active: 0, updates: 1000 })
})

t.test('no state remains once either the subscription or the handler is gone', async t => {
  const { queries, subscriber } = subscribed()
  const handler = new Handler(queries, { clientId: 'second' })
  const entries = () => [...queries.contexts()].map(({ subscriptions }) => subscriptions.entries)
  t.same(entries(), [4])
  handler.stream.terminate('gone')
  t.same(entries(), [2])
  subscriber.unsubscribe('s1')
  t.same(entries(), [0])
})

t.test('subscription query statistics', async t => {
  t.test('are recorded in total, per query and per subscribing component', async t => {
    const { queries, handler } = subscribed()
    const other = new Subscriber(queries)
    other.permits(10)
    other.subscribe('s2', { component: 'reports' })
    handler.update('s1')
    handler.update('s2')
    handler.update('s2')
    const { byQuery, byComponent } = queries.context('default').subscriptions
    t.same(new Map(byQuery.entries()).get('find'), { total: 2, active: 2, updates: 3 })
    t.same(new Map(byComponent.entries()).get('reports'), { total: 1, active: 1, updates: 2 })
    t.notOk(new Map(byComponent.entries()).has('nobody'))
    t.same([...queries.context('nowhere').subscriptions.byQuery.entries()], [])
  })

  t.test(
    'a new key evicts the oldest key without an active subscription, or is not stored if all are active',
    async t => {
      const table = new SubscriptionCountTable(2)
      table.get('a').active = 1
      table.get('b').total = 7
      table.get('c').active = 1
      t.notOk(new Map(table.entries()).has('b'))
      table.get('d').total = 1
      t.same(
        [...table.entries()].map(([key]) => key),
        ['a', 'c']
      )
    }
  )
})

t.test('an initial-result request that must wait for a handler counts against the memory limit', async t => {
  const { queries } = queriesWith()
  const handler = new Handler(queries)
  const subscriber = new Subscriber(queries)
  subscriber.memory = smallAdmission().memory.reserve(testOwner())
  subscriber.subscribe('s1', { numberOfPermits: 10 })
  handler.stream.unsubscribe('find')
  exhaust(subscriber.memory)
  subscriber.requestInitialResult('s1', { component: 'x'.repeat(200) })
  t.same(subscriber.results, ['initial AXONIQ-1900'])
})

t.test('an initial-result request is charged only while it waits', async t => {
  const { queries, clients } = queriesWith()
  const handler = new Handler(queries)
  const subscriber = new Subscriber(queries)
  const { memory } = smallAdmission()
  subscriber.memory = memory.reserve(testOwner())
  subscriber.subscribe('s1', { numberOfPermits: 10 })
  const subscribedBytes = memory.used
  clients.markMoving('handler', 'default')
  handler.stream.unsubscribe('find')
  for (let n = 0; n < 3; n++) subscriber.requestInitialResult('s1', { component: 'x'.repeat(1000) })
  t.equal(Math.floor((memory.used - subscribedBytes) / 1000), 1, 'a request replaces the previous one')
  new Handler(queries)
  t.equal(memory.used, subscribedBytes)
})
