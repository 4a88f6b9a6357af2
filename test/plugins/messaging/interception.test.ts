import t from 'tap'
import { RequestIntake } from '../../../plugins/messaging/request-intake.js'
import type { StreamCall } from '../../../src/wire/grpc/index.js'
import { ServerError } from '../../../src/wire/index.js'
import {
  FakeStream,
  Handler,
  queriesWith,
  queryRequest,
  Subscriber,
  subscriptionRequest
} from '../../messaging/query/fixtures.js'
import { exhaust, smallAdmission, testOwner } from '../../support/admission.js'

for (const end of ['onHalfClose', 'onCancel'] as const) {
  t.test(`handlers receive the intercepted subscription query, until ${end}`, async t => {
    const { queries } = queriesWith()
    const handler = new Handler(queries)
    const subscription = queries.openSubscription('default', new FakeStream())
    const intercept = () => subscriptionRequest('subscribe', { id: 'intercepted' })
    const listener = new RequestIntake('subscription_query', queries, intercept).wrap(
      subscription,
      {} as StreamCall
    )
    listener.onMessage(subscriptionRequest('subscribe', { id: 'original' }))
    t.same(handler.log, ['subscribe intercepted'])
    listener[end]?.()
    t.same(handler.log, ['subscribe intercepted', 'unsubscribe intercepted'])
  })
}

t.test('an intercepted subscription query continues after its transport has drained', async t => {
  const { queries } = queriesWith()
  const handler = new Handler(queries)
  const subscriber = new Subscriber(queries)
  const listener = new RequestIntake('subscription_query', queries, request => request).wrap(
    subscriber.call,
    {} as StreamCall
  )
  listener.onMessage(subscriptionRequest('subscribe', { id: 's1', numberOfPermits: 10 }))
  subscriber.memory = smallAdmission().memory.reserve(testOwner())
  exhaust(subscriber.memory)
  subscriber.hasBackpressure = true
  handler.update('s1', 'one')
  listener.onDrain?.()
  handler.update('s1', 'two')
  t.same(subscriber.results, ['one', 'two'])
})

t.test('a request that fails in an interceptor is counted by name', async t => {
  const { queries } = queriesWith()
  const call = { context: 'default' } as StreamCall
  const broken = () => {
    throw new ServerError('AXONIQ-6100', 'defect')
  }
  t.ok(new RequestIntake('query', queries, broken).submit(queryRequest(), call, () => t.fail('routed')))
  const listener = new RequestIntake('subscription_query', queries, broken).wrap(
    new Subscriber(queries).call,
    call
  )
  t.throws(() => listener.onMessage(subscriptionRequest('subscribe', { id: 's', query: 'watch' })))
  t.match(
    [...queries.stats.failuresByName.rows()],
    [
      { kind: 'query', name: 'find', reason: 'interceptor_failed', count: 1 },
      { kind: 'subscription_query', name: 'watch', reason: 'interceptor_failed', count: 1 }
    ]
  )
})
