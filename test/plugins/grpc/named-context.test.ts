import t from 'tap'
import { withContextFromMessage } from '../../../plugins/grpc/context-from-message.js'
import type { StreamMethod } from '../../../src/wire/grpc/index.js'
import { CallRights, type RevocableCall, ServerError } from '../../../src/wire/index.js'
import { Caller } from '../../peers/caller.js'
import { TrackedStream } from '../../peers/forwarding-nodes.js'

/** Opens a stream whose first message is the name of its context. */
function open() {
  const held = new Set<RevocableCall>()
  const hold = (call: RevocableCall) => {
    held.add(call)
    return () => void held.delete(call)
  }
  const rights = new CallRights(
    { may: () => true, check() {}, hold },
    { id: 'a', name: 'a' },
    'SEARCH_EVENTS'
  )
  const served: TrackedStream[] = []
  const method: StreamMethod = {
    path: '/test.Service/Search',
    kind: 'bidiStream',
    contextOf: String,
    open: call => served[served.push(new TrackedStream(call)) - 1]!
  }
  const wrapped = withContextFromMessage(method, undefined) as StreamMethod
  return { caller: new Caller(method.path, call => wrapped.open(call), rights), served, held }
}

t.test('a stream that ends before naming a context never reaches the service', async t => {
  const { caller, served } = open()
  caller.halfClose()
  t.same([caller.outcome, served.length], ['OK', 0])
})

t.test('the rights in the named context are watched until the stream ends', async t => {
  for (const [end, event] of [
    ['halfClose', '(half-close)'],
    ['cancel', '(cancel)']
  ] as const) {
    const { caller, served, held } = open()
    caller.send('orders')
    t.same([served[0]!.call.context, [...held][0]!.context], ['orders', 'orders'])
    caller.drain()
    caller[end]()
    t.same(served[0]!.received, ['orders', '(drain)', event])
    t.equal(held.size, 0)
  }
})

t.test('revoking the rights in the named context fails the stream and cancels the service', async t => {
  const { caller, served, held } = open()
  caller.send('orders')
  for (const call of held) call.refuse(new ServerError('AXONIQ-1001', 'revoked'))
  t.equal(caller.outcome, 'AXONIQ-1001')
  t.same(served[0]!.received, ['orders', '(cancel)'])
})
