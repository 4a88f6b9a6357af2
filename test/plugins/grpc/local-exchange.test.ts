import t from 'tap'
import { LocalServerCall } from '../../../plugins/grpc/local-server-call.js'
import { unlimitedReservation } from '../../../src/kernel/index.js'
import type { UnaryMethod } from '../../../src/wire/grpc/index.js'
import { ALL_RIGHTS } from '../../../src/wire/index.js'

function call(handle: UnaryMethod['handle'], signal = new AbortController().signal) {
  const caller = {
    context: 'default',
    rights: ALL_RIGHTS,
    memory: unlimitedReservation(),
    from: '127.0.0.1',
    signal
  }
  return LocalServerCall.run(
    { path: '/test.Service/Echo', kind: 'unary', handle },
    [Buffer.from('hello')],
    caller
  )
}

t.test('an in-process unary call yields its reply and ends', async t => {
  const responses = call((request, served) => void setImmediate(() => served.reply(request)))
  t.equal(String((await responses.next()).value), 'hello')
  t.equal((await responses.next()).done, true)
})

t.test('aborting an in-process unary call cancels its service and ends it without an error', async t => {
  const controller = new AbortController()
  let cancellations = 0
  const next = call((_, served) => served.onCancel(() => cancellations++), controller.signal).next()
  controller.abort()
  t.equal((await next).done, true)
  t.equal(cancellations, 1)
})
