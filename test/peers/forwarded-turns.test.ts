import t from 'tap'
import { type GrpcMethod, unaryMethod } from '../../src/wire/grpc/index.js'
import { MIB, smallAdmission } from '../support/admission.js'
import { LinkedNodes } from '../support/linked-nodes.js'
import { manualScheduler } from '../support/scheduler.js'
import { CallRecorder, path, ServiceRecorder, until } from './call-recorder.js'

const NODE_PATH = '/test.Nodes/Method'
const STREAM_PATH = '/test.Service/Stream'
/** More than the scheduler's budget for one iteration. */
const HANDLER_MS = 50

/** Links a follower to a leader, each of whose unary handlers uses up the time of an iteration. */
function costlyLeader(memoryBytesMax = 16 * MIB) {
  const { scheduler, clock, iterate } = manualScheduler()
  const { memory } = smallAdmission(memoryBytesMax)
  const nodes = new LinkedNodes(['follower', 'leader'], { scheduler })
  const streams = new ServiceRecorder()
  const handled: string[] = []
  const costly = (path: string): GrpcMethod =>
    unaryMethod(path, request => {
      handled.push(request.toString())
      clock.advance(HANDLER_MS)
      return request
    })
  nodes.serve('leader', [costly(NODE_PATH)])
  nodes.methodsOf('leader').serve([costly(path), streams.method(STREAM_PATH)], undefined, undefined, memory)
  const open = (path: string, context = 'default') => {
    const received = new CallRecorder()
    return { received, call: nodes.callsOf('follower').open('leader', { path, context }, received) }
  }
  const send = (request: string, context?: string, to = path) => {
    const opened = open(to, context)
    opened.call.write(Buffer.from(request))
    opened.call.end()
    return opened
  }
  const waiting = (count: number) => until(`${count} calls are waiting`, () => scheduler.waiting === count)
  return { scheduler, iterate, memory, streams, handled, open, send, waiting }
}

t.test('forwarded calls that arrive together wait for their turns, in order within a context', async t => {
  const { iterate, handled, send, waiting } = costlyLeader()
  const calls = [...['a1', 'a2', 'a3', 'a4'].map(request => send(request, 'a')), send('b1', 'b')]
  await waiting(4)
  t.same(handled, ['a1'])
  while (handled.length < calls.length) t.ok((await iterate()) <= HANDLER_MS, 'at most one in an iteration')
  t.same(handled, ['a1', 'a2', 'b1', 'a3', 'a4'])
  await until('all have ended', () => calls.every(({ received }) => received.ended))
})

t.test("a node's own calls do not wait", async t => {
  const { handled, send, waiting } = costlyLeader()
  send('first')
  send('second')
  await waiting(1)
  const { received } = send('own', 'default', NODE_PATH)
  await until('it has ended', () => received.ended)
  t.same(handled, ['first', 'own'])
})

t.test('a cancelled call leaves the queue, and releases its memory', async t => {
  const { iterate, memory, handled, send, waiting } = costlyLeader()
  send('first')
  const { call } = send('cancelled')
  await waiting(1)
  t.ok(memory.used > 0)
  call.cancel()
  await waiting(0)
  await iterate()
  t.same([handled, memory.used], [['first'], 0])
})

t.test('waiting calls are bounded by admission control, and those that it ends have not run', async t => {
  const { scheduler, memory, handled, send } = costlyLeader(MIB)
  send('first')
  const calls = Array.from({ length: 100 }, () => send('x'.repeat(200_000)))
  const failed = () => calls.flatMap(({ received }) => received.failure ?? [])
  await until(
    'each call is waiting or has failed',
    () => scheduler.waiting + failed().length === calls.length
  )
  t.ok(memory.used < MIB)
  t.same(new Set(failed().map(({ error }) => error.code)), new Set(['AXONIQ-1900']))
  t.same(handled, ['first'])
})

t.test('a call that is evicted while it waits is reported as not executed', async t => {
  const { memory, send, waiting } = costlyLeader()
  send('first')
  const { received } = send('evicted')
  await waiting(1)
  const client = memory.accountOf({ context: 'default', caller: 'node follower', client: 'node follower' })
  for (const evictable of [...client.evictables]) evictable.evict('no memory')
  await until('it has failed', () => received.isOver)
  t.match(received.failure, { error: { code: 'AXONIQ-1900' } })
})

t.test('a stream gets its messages only if it has its turn and its service has not paused it', async t => {
  const { iterate, streams, open, send, waiting } = costlyLeader()
  send('first')
  const { call } = open(STREAM_PATH)
  call.write(Buffer.from('one'))
  call.write(Buffer.from('two'))
  call.end()
  await waiting(1)
  const served = streams.calls[0]!
  served.call.pause()
  served.call.resume()
  t.same(served.messages, [], 'resuming does not skip the queue')
  served.call.pause()
  await iterate()
  await waiting(0)
  t.same(served.messages, [], 'the turn does not end the pause')
  served.call.resume()
  t.same([served.messages.map(String), served.halfClosed], [['one', 'two'], true])
})
