import t from 'tap'
import type { GrpcMethod, StreamCall, StreamMethod, UnaryMethod } from '../../src/wire/grpc/index.js'
import { testOwner } from '../support/admission.js'
import { Caller } from './caller.js'
import { APPEND, StoreNodes } from './forwarding-nodes.js'

const REPEATABLE = '/test.Store/Repeatable'
const STATUS = '/test.Store/Status'

/** Creates nodes whose leader a receives calls, stays connected, and responds only when the test tells it to. Clients call c. */
function createNodes() {
  const nodes = new StoreNodes()
  const held: (() => void)[] = []
  const methodsOf = (name: string): [StreamMethod, UnaryMethod] => {
    const respond = (now: () => void) => (name === 'a' ? held.push(now) : now())
    const open = (call: StreamCall) => {
      const received: string[] = []
      return {
        onMessage: (message: Buffer) => void received.push(String(message)),
        onHalfClose: () =>
          void respond(() => {
            call.write(Buffer.from(`${name}: ${received}`))
            call.end()
          }),
        onCancel: () => {}
      }
    }
    const repeatable = () => ({ mark: () => Buffer.from('again'), provesFailure: () => false })
    return [
      { path: REPEATABLE, kind: 'clientStream', route: 'leader', repeatable, open },
      {
        path: STATUS,
        kind: 'unary',
        route: 'leader',
        operation: 'GET_LAST_TOKEN',
        handle: (_, call) => void respond(() => call.reply(Buffer.from(name)))
      }
    ]
  }
  for (const { name, served } of nodes.all) nodes.links.methodsOf(name).serve([...served, ...methodsOf(name)])
  const [stream, unary] = methodsOf('c').map((method: GrpcMethod) => nodes.c.forwarding.route(method))
  const memory = () => nodes.c.memory.reserve(testOwner())
  const write = new Caller(REPEATABLE, call =>
    (stream as StreamMethod).open(Object.assign(call, { memory: memory() }))
  )
  write.send('event')
  write.halfClose()
  const read = Object.assign(new Caller(STATUS), { memory: memory() })
  ;(unary as UnaryMethod).handle(Buffer.alloc(0), read)
  return { nodes, held, write, read }
}

t.test('reads and repeatable writes move to the next leader if the former one does not respond', async t => {
  const { nodes, write, read } = createNodes()
  await nodes.settle()
  nodes.elect(undefined)
  await nodes.advance(2000)
  t.same([write.outcome, read.outcome], [undefined, undefined], 'the leader may be elected again')
  nodes.elect(nodes.b)
  await nodes.advance(600)
  t.same([write.received, read.received], [['b: event,again'], ['b']])
  t.equal(nodes.links.pipeOf('c', 'a').calls.openCalls, 0)
})

t.test('a call is not repeated if the former leader responds promptly', async t => {
  const { nodes, held, write, read } = createNodes()
  await nodes.settle()
  nodes.elect(nodes.b)
  await nodes.advance(200)
  for (const respond of held) respond()
  await nodes.advance(1000)
  t.same([write.received, read.received], [['a: event'], ['a']])
  t.equal(nodes.c.forwarding.counts.sent, 2)
})

t.test('any other write waits for the former leader, which alone knows its outcome', async t => {
  const nodes = new StoreNodes()
  const pipe = nodes.links.pipeOf('c', 'a')
  nodes.a.onAppend = () => (pipe.isStuck = true)
  const append = nodes.c.open(APPEND)
  append.send('event')
  append.halfClose()
  await nodes.settle()
  nodes.elect(nodes.b)
  await nodes.advance(1000)
  pipe.release()
  await nodes.settle()
  t.same([append.received, nodes.stored], [['stored by a'], ['event']])
})
