import t from 'tap'
import type {
  GrpcMethod,
  StreamCall,
  StreamMethod,
  UnaryCall,
  UnaryMethod
} from '../../src/wire/grpc/index.js'
import { ServerError } from '../../src/wire/index.js'
import { Caller } from './caller.js'
import { LIST, StoreNodes, TrackedStream, WAIT_MS } from './forwarding-nodes.js'

const path = '/test.Store/Method'

/** Wraps a method for forwarding on the leader, so that the local service receives the wrapper instead of the client's call. */
function onLeader<Method extends GrpcMethod>(method: Method): Method {
  return new StoreNodes().a.forwarding.route({ ...method, route: 'leader' }) as Method
}

function callUnary(): { caller: Caller; served: UnaryCall[] } {
  const served: UnaryCall[] = []
  const caller = new Caller(path)
  const method = onLeader<UnaryMethod>({ path, kind: 'unary', handle: (_, call) => void served.push(call) })
  method.handle(Buffer.from('?'), caller)
  return { caller, served }
}

t.test("a unary service sees its client's headers and cancellation", async t => {
  const { caller, served } = callUnary()
  const call = served[0]!
  let cancellations = 0
  call.onCancel(() => cancellations++)
  t.equal(call.metadata, caller.metadata)
  t.equal(call.cancelled, false)
  caller.cancel()
  t.same([call.cancelled, cancellations], [true, 1])
})

t.test('a unary call with an unknown outcome is not retried', async t => {
  const { caller, served } = callUnary()
  served[0]!.fail(new ServerError('AXONIQ-10003', 'no quorum'))
  t.same([caller.outcome, served.length], ['AXONIQ-10003', 1])
})

for (const kind of ['clientStream', 'bidiStream'] as const)
  t.test(`backpressure passes between the client and the service of a ${kind}`, async t => {
    let service: TrackedStream | undefined
    const method = onLeader<StreamMethod>({
      path,
      kind,
      routeOf: () => 'leader',
      open: call => (service = new TrackedStream(call))
    })
    const caller = new Caller(path, call => method.open(call))
    caller.send('1')
    service!.call.pause()
    t.equal(caller.isPaused, true)
    service!.call.resume()
    t.equal(caller.isPaused, false)
    caller.drain()
    t.same(service!.received, ['1', '(drain)'])
  })

t.test('a method that uses the deprecated names is routed, even if it is a class', async t => {
  class OldMethod {
    readonly path = path
    readonly kind = 'clientStream'
    readonly place = 'store'
    readonly #leader = 'leader'
    opened = 0

    placeOf() {
      return this.#leader
    }

    repeatable() {
      return { mark: () => Buffer.alloc(0), isVerdict: (error: unknown) => error === 'conflict' }
    }

    open(call: StreamCall) {
      this.opened++
      return new TrackedStream(call)
    }
  }
  const method = new OldMethod()
  const nodes = new StoreNodes()
  nodes.elect(nodes.a)
  const routed = nodes.a.forwarding.route(method as unknown as StreamMethod) as StreamMethod
  const caller = new Caller(path, call => routed.open(call))
  const retry = routed.repeatable!(caller as unknown as StreamCall)!
  t.same([routed.route, routed.routeOf!(Buffer.alloc(0)), method.opened], ['store', 'leader', 1])
  t.same([retry.provesFailure('conflict'), retry.provesFailure('timeout')], [true, false])
})

t.test('a stream fails once no node has served it within the timeout', async t => {
  const nodes = new StoreNodes()
  nodes.c.routes.learn({ store: undefined })
  const caller = nodes.c.open(LIST)
  caller.send('?')
  await nodes.settle()
  t.equal(caller.outcome, undefined)
  nodes.clock.advance(WAIT_MS)
  await nodes.settle()
  t.equal(caller.outcome, 'AXONIQ-1400')
})

t.test('a stream fails if its service throws after the stream has waited for a leader', async t => {
  const nodes = new StoreNodes()
  nodes.elect(undefined)
  const open = () => {
    throw new ServerError('AXONIQ-2000', 'rejected')
  }
  const routed = nodes.a.forwarding.route({ path, kind: 'serverStream', route: 'leader', open })
  const caller = new Caller(path, call => (routed as StreamMethod).open(call))
  caller.send('?')
  nodes.elect(nodes.a)
  await nodes.settle()
  t.equal(caller.outcome, 'AXONIQ-2000')
})

t.test('a forwarded call that ends without a response fails and releases its retry buffer', async t => {
  const nodes = new StoreNodes()
  const method: StreamMethod = {
    path,
    kind: 'clientStream',
    route: 'leader',
    open: call => new TrackedStream(call)
  }
  nodes.links.methodsOf('a').serve([method])
  const routed = nodes.b.forwarding.route(method) as StreamMethod
  const caller = new Caller(path, call => routed.open(call))
  caller.send('?')
  caller.halfClose()
  await nodes.settle()
  t.match(caller.error, { code: 'AXONIQ-0001', message: /ended without a response/ })
  t.equal(nodes.b.memory.used, 0)
})
