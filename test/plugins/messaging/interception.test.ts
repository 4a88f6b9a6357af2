import t from 'tap'
import { interceptSubscription } from '../../../plugins/messaging/interception.js'
import type { StreamCall } from '../../../src/wire/grpc/index.js'
import { FakeStream, Handler, queriesWith, subscriptionRequest } from '../../messaging/query/fixtures.js'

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
