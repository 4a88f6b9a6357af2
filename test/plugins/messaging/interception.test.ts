import t from 'tap'
import { interceptSubscription } from '../../../plugins/messaging/interception.js'
import type { StreamCall } from '../../../src/wire/grpc/index.js'
import {
  FakeStream,
  Handler,
  queriesWith,
  Subscriber,
  subscriptionRequest
} from '../../messaging/query/fixtures.js'

for (const end of ['onHalfClose', 'onCancel'] as const) {
  t.test(`handlers receive the intercepted subscription query, until ${end}`, async t => {
    const { queries } = queriesWith()
    const handler = new Handler(queries)
    const subscription = queries.openSubscription('default', new FakeStream())
    const intercept = () => subscriptionRequest('subscribe', { id: 'intercepted' })
    const listener = interceptSubscription(subscription, {} as StreamCall, intercept)
    listener.onMessage(subscriptionRequest('subscribe', { id: 'original' }))
    t.same(handler.log, ['subscribe intercepted'])
    listener[end]?.()
    t.same(handler.log, ['subscribe intercepted', 'unsubscribe intercepted'])
  })
}

t.test('an intercepted subscription query continues after its transport has drained', async t => {
  const { queries } = queriesWith({ unsentBytesMax: 1 })
  const handler = new Handler(queries)
  const subscriber = new Subscriber(queries)
  const listener = interceptSubscription(subscriber.call, {} as StreamCall, request => request)
  listener.onMessage(subscriptionRequest('subscribe', { id: 's1', numberOfPermits: 10 }))
  subscriber.hasBackpressure = true
  handler.update('s1', 'one')
  listener.onDrain?.()
  handler.update('s1', 'two')
  t.same(subscriber.results, ['one', 'two'])
})
