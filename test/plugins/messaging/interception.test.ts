import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { openQueryCall, openSubscriptionCall } from '../../../plugins/messaging/query-service.js'
import { RequestIntake } from '../../../plugins/messaging/request-intake.js'
import type { StreamCall } from '../../../src/wire/grpc/index.js'
import { ALL_RIGHTS, type Hooks } from '../../../src/wire/index.js'
import {
  Handler,
  queriesWith,
  queryRequest,
  Subscriber,
  subscriptionRequest
} from '../../messaging/query/fixtures.js'
import { exhaust, smallAdmission, testOwner } from '../../support/admission.js'
import { interceptionWith } from '../../support/interception.js'

function setUp(hooks: Hooks) {
  const { queries } = queriesWith()
  const interception = interceptionWith(hooks)
  const depsOf = (kind: 'query' | 'subscription_query') => ({
    queries,
    interception,
    intake: new RequestIntake(kind, queries, interception)
  })
  const newCall = () =>
    Object.assign(new Subscriber(queries), {
      context: 'default',
      rights: ALL_RIGHTS,
      metadata: new Map(),
      pause() {},
      resume() {}
    }) as unknown as Subscriber & StreamCall
  const subscriber = newCall()
  const listener = openSubscriptionCall(subscriber, depsOf('subscription_query'))
  const query = () => openQueryCall(newCall(), depsOf('query')).onMessage(queryRequest())
  return { queries, handler: new Handler(queries), subscriber, listener, query }
}

t.test("a subscriber's requests keep their order while one of them waits for a hook", async t => {
  let release = () => {}
  const { handler, listener } = setUp({ query: () => new Promise<void>(resolve => (release = resolve)) })
  listener.onMessage(subscriptionRequest('subscribe', { id: 's1' }))
  listener.onHalfClose()
  await setImmediate()
  t.same(handler.log, [])
  release()
  await setImmediate()
  t.same(handler.log, ['subscribe s1', 'unsubscribe s1'])
})

t.test('a subscription that is cancelled while it waits for a hook never reaches a handler', async t => {
  const { handler, listener } = setUp({ query: async () => {} })
  listener.onMessage(subscriptionRequest('subscribe', { id: 's1' }))
  listener.onCancel()
  await setImmediate()
  t.same(handler.log, [])
})

t.test('an intercepted subscription query continues after its transport has drained', async t => {
  const { handler, subscriber, listener } = setUp({
    queryResponse: update => update.setPayload({ data: Buffer.from(`${update.kind} ${update.payload.data}`) })
  })
  listener.onMessage(subscriptionRequest('subscribe', { id: 's1', numberOfPermits: 10 }))
  await setImmediate()
  subscriber.memory = smallAdmission().memory.reserve(testOwner())
  exhaust(subscriber.memory)
  subscriber.hasBackpressure = true
  handler.update('s1', 'one')
  await setImmediate()
  listener.onDrain?.()
  handler.update('s1', 'two')
  await setImmediate()
  t.same(subscriber.results, ['update one', 'update two'])
})

t.test('a request that fails in an interceptor is counted by name', async t => {
  const { queries, handler, subscriber, listener, query } = setUp({ query: () => JSON.parse('{') })
  query()
  listener.onMessage(subscriptionRequest('subscribe', { id: 's', query: 'watch' }))
  await setImmediate()
  t.match([handler.log.length, subscriber.error], [0, { code: 'AXONIQ-6100' }])
  t.match(
    [...queries.stats.failuresByName.rows()],
    [
      { kind: 'query', name: 'find', reason: 'interceptor_failed', count: 1 },
      { kind: 'subscription_query', name: 'watch', reason: 'interceptor_failed', count: 1 }
    ]
  )
})
