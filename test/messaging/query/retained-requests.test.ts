import t from 'tap'
import { BoundedOutput } from '../../../src/messaging/flow/bounded-output.js'
import { SubscriptionCall } from '../../../src/messaging/subscription/subscription-call.js'
import type { SubscriptionDescription } from '../../../src/messaging/subscription/subscription-query.js'
import { Caller, FakeStream, Handler, queriesWith, queryRequest, subscriptionRequest } from './fixtures.js'

const MiB = 1024 * 1024

/** Returns the message as a view into a large read buffer, the way it arrives from the network. */
function received(message: Buffer): Buffer {
  const chunk = Buffer.alloc(MiB)
  message.copy(chunk, 1000)
  return chunk.subarray(1000, 1000 + message.length)
}

t.test('a long-running query retains only its own request, not the whole read buffer', async t => {
  const { queries } = queriesWith()
  new Handler(queries)
  const request = queryRequest({ streaming: true })
  const query = queries.query('default', received(request), new Caller())
  t.same(query?.request, request)
  t.ok(query!.request.buffer.byteLength < MiB)
})

t.test('a long-running subscription query also retains only its own request', async t => {
  const opened: SubscriptionDescription[] = []
  const host = {
    randomId: () => '',
    open: (description: SubscriptionDescription) => {
      opened.push(description)
      throw new Error('enough')
    },
    close: () => {},
    requestInitialResult: () => {},
    failed: () => {},
    callEnded: () => {}
  }
  const call = new SubscriptionCall(new BoundedOutput(new FakeStream()), host, '')
  const request = subscriptionRequest('subscribe', { id: 's1' })
  call.onMessage(received(request))
  t.same(opened[0]?.request, request)
  t.ok(opened[0]!.request.buffer.byteLength < MiB)
  t.ok(opened[0]!.subscriptionQuery.buffer.byteLength < MiB)
})
