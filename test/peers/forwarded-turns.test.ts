import t from 'tap'
import { type GrpcMethod, unaryMethod } from '../../src/wire/grpc/index.js'
import { MIB, smallAdmission, testOwner } from '../support/admission.js'
import { LinkedNodes } from '../support/linked-nodes.js'
import { manualScheduler } from '../support/scheduler.js'
import { CallRecorder, path, ServiceRecorder, until } from './call-recorder.js'

const NODE_PATH = '/test.Nodes/Method'
const STREAM_PATH = '/test.Service/Stream'
const UPLOAD_PATH = '/test.Service/Upload'
/** More than the scheduler's budget for one iteration, and than the grace that follows it. */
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
  const upload: GrpcMethod = { ...streams.method(UPLOAD_PATH), kind: 'clientStream' }
  nodes
    .methodsOf('leader')
    .serve([costly(path), streams.method(STREAM_PATH), upload], undefined, undefined, memory)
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
  /** Uses up the budget and the grace of this iteration. */
  const saturate = () => {
    for (let i = 0; i < 2; i++) scheduler.runInput('<others>', () => clock.advance(HANDLER_MS))
  }
  const waiting = (count: number) => until(`${count} calls are waiting`, () => scheduler.waiting === count)
  const pipe = nodes.pipeOf('follower', 'leader')
  return { scheduler, clock, iterate, memory, streams, handled, open, send, saturate, waiting, pipe }
}

t.test('forwarded calls that arrive together wait for their turns, in order within a context', async t => {
  const { iterate, handled, send, waiting } = costlyLeader()
  const calls = [...['a1', 'a2', 'a3', 'a4', 'a5'].map(request => send(request, 'a')), send('b1', 'b')]
  await waiting(4)
  t.same(handled, ['a1', 'a2'], 'one runs within the budget, and one within the grace')
  while (handled.length < calls.length) t.ok((await iterate()) <= HANDLER_MS, 'at most one in an iteration')
  t.same(handled, ['a1', 'a2', 'a3', 'b1', 'a4', 'a5'])
  await until('all have ended', () => calls.every(({ received }) => received.ended))
})

t.test("a node's own calls do not wait", async t => {
  const { handled, send, saturate, waiting } = costlyLeader()
  saturate()
  send('forwarded')
  await waiting(1)
  const { received } = send('own', 'default', NODE_PATH)
  await until('it has ended', () => received.ended)
  t.same(handled, ['own'])
})

t.test('a cancelled call leaves the queue, and releases its memory', async t => {
  const { iterate, memory, handled, send, saturate, waiting } = costlyLeader()
  saturate()
  const { call } = send('cancelled')
  await waiting(1)
  t.ok(memory.used > 0)
  call.cancel()
  await waiting(0)
  await iterate()
  t.same([handled, memory.used], [[], 0])
})

t.test('waiting calls are bounded by admission control, and those that it ends have not run', async t => {
  const { scheduler, memory, handled, send, saturate } = costlyLeader(MIB)
  saturate()
  const calls = Array.from({ length: 100 }, () => send('x'.repeat(200_000)))
  const failed = () => calls.flatMap(({ received }) => received.failure ?? [])
  await until(
    'each call is waiting or has failed',
    () => scheduler.waiting + failed().length === calls.length
  )
  t.ok(memory.used < MIB)
  t.same(new Set(failed().map(({ error }) => error.code)), new Set(['AXONIQ-1900']))
  t.same(handled, [])
})

t.test('a call that is evicted while it waits is reported as not executed', async t => {
  const { memory, send, saturate, waiting } = costlyLeader()
  saturate()
  const { received } = send('evicted')
  await waiting(1)
  const client = memory.accountOf({ context: 'default', caller: 'node follower', client: 'node follower' })
  for (const evictable of [...client.evictables]) evictable.evict('no memory')
  await until('it has failed', () => received.isOver)
  t.match(received.failure, { error: { code: 'AXONIQ-1900' } })
})

t.test('a stream gets its messages only if it has its turn and its service has not paused it', async t => {
  const { iterate, streams, open, saturate, waiting } = costlyLeader()
  saturate()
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

t.test(
  'without access control, the clients of a peer do not share a queue with connections or jobs',
  async t => {
    const { scheduler, clock, iterate, handled, send, saturate, waiting } = costlyLeader()
    saturate()
    for (let i = 0; i < 10; i++)
      for (const owner of [testOwner(`direct ${i}`), { context: 'default', caller: `hook ${i}` }])
        scheduler.enqueue(owner, () => clock.advance(HANDLER_MS))
    send('forwarded')
    await waiting(21)
    while (handled.length === 0) await iterate()
    t.equal(scheduler.waiting, 18, 'one of each has run first')
  }
)

t.test('empty messages that wait are charged too', async t => {
  const { memory, open, saturate } = costlyLeader()
  saturate()
  const { call } = open(STREAM_PATH)
  for (let i = 0; i < 8_000; i++) call.write(Buffer.alloc(0))
  await t.resolves(until('each is charged 100 bytes', () => memory.used > 8_000 * 100))
})

t.test('the cancellation of a bidirectional stream does not overtake its messages', async t => {
  const { iterate, memory, streams, open, saturate, waiting, pipe } = costlyLeader()
  saturate()
  const { call } = open(STREAM_PATH)
  call.write(Buffer.from('acknowledgment'))
  await waiting(1)
  call.cancel()
  await waiting(2)
  t.equal(pipe.served.openCalls, 0, "it no longer counts towards the connection's limit")
  await iterate()
  const served = streams.calls[0]!
  t.same([served.messages.map(String), served.cancelled, memory.used], [['acknowledgment'], true, 0])
})

t.test('a stopping node reports its waiting calls as unprocessed, and never runs them', async t => {
  const { iterate, handled, send, saturate, waiting, pipe } = costlyLeader()
  saturate()
  const { received } = send('late')
  await waiting(1)
  pipe.served.goodbye()
  t.equal(pipe.served.waitingBytes, 0, 'the refusal is written before the last frame')
  await iterate()
  await until('it has failed', () => received.isOver)
  t.match(received.failure, { error: { code: 'AXONIQ-1500' }, isUnprocessed: true })
  t.same(handled, [])
})

t.test('a stopping node does not report a call as unprocessed if its service has seen a message', async t => {
  const { streams, open, saturate, waiting, pipe } = costlyLeader()
  const { call } = open(UPLOAD_PATH)
  call.write(Buffer.from('first'))
  await until('it has arrived', () => streams.calls[0]?.messages.length === 1)
  saturate()
  call.end()
  await waiting(1)
  pipe.served.goodbye()
  t.equal(pipe.served.openCalls, 1)
})
