import t from 'tap'
import { smallAdmission, testOwner } from '../../support/admission.js'
import { Caller, Handler, queriesWith, queryRequest, Subscriber, subscriptionRequest } from './fixtures.js'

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

t.test('a subscription query retains one copy of its request, and not the read buffer', async t => {
  const { queries } = queriesWith()
  const handler = new Handler(queries)
  const subscriber = new Subscriber(queries)
  const { memory } = smallAdmission()
  subscriber.memory = memory.reserve(testOwner())
  const metaData = { token: { data: { $case: 'textValue', value: 'x'.repeat(3000) } } } as const
  const request = subscriptionRequest('subscribe', { id: 's1', metaData })
  const view = received(request)
  subscriber.call.onMessage(view)
  view.fill(0)
  const announcement = handler.out.written.at(-1)!
  t.equal(announcement.buffer.byteLength, announcement.length)
  t.ok(memory.used > request.length && memory.used < 1.5 * request.length, `${memory.used} bytes are charged`)
  subscriber.call.onCancel()
  t.same(handler.calls, ['subscribe s1', 'unsubscribe s1'])
})
