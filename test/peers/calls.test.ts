import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import * as fc from 'fast-check'
import t from 'tap'
import { ManualClock } from '../../src/kernel/index.js'
import { beginFrame, callNode, FrameKind, NodeCallError, parseFrameHeader } from '../../src/peers/index.js'
import {
  type GrpcMethod,
  listStreamMethod,
  type UnaryCall,
  unaryMethod,
  unknownContextError
} from '../../src/wire/grpc/index.js'
import { GrpcStatus, ServerError } from '../../src/wire/index.js'
import { linkNodes } from '../support/linked-nodes.js'
import { CallRecorder, path, recorded, until, writeUntilBackpressure } from './call-recorder.js'

const KiB = 1024
const MiB = 1024 * KiB
const anyContext = true

function echo(options = { anyContext }): GrpcMethod {
  return unaryMethod(path, request => request, options)
}

t.test('a unary call returns its response, and the service sees the caller and the context', async t => {
  const seen: unknown[] = []
  const method = unaryMethod(
    path,
    (request, { context, peer, metadata, rights }) => {
      seen.push([context, peer, metadata.get('axoniq-context'), rights.identity.name])
      return request
    },
    { anyContext }
  )
  const nodes = linkNodes(['a', 'b'], { b: [method] })
  const request = { path, context: 'orders', caller: '{"id":"user/jane","name":"jane"}' }
  const response = await callNode(nodes.callsOf('a'), 'b', request, Buffer.from('hello'), { timeoutMs: 5000 })
  t.equal(response.toString(), 'hello')
  await callNode(nodes.callsOf('a'), 'b', { path }, Buffer.alloc(0), { timeoutMs: 5000 })
  t.strictSame(seen, [
    ['orders', 'a', 'orders', 'jane'],
    ['default', 'a', 'default', '<anonymous>']
  ])
  t.equal(nodes.pipeOf('a', 'b').calls.openCalls + nodes.pipeOf('a', 'b').served.openCalls, 0)
})

t.test(
  'propagates the code, message and status of a failure, and maps other errors to AXONIQ-0001',
  async t => {
    const errors = [
      new ServerError('AXONIQ-2000', 'sequence 3 is taken'),
      new ServerError('AXONIQ-1100', 'no leader', { status: GrpcStatus.ABORTED }),
      new Error('a bug')
    ]
    const method = unaryMethod(path, ([at]) => Promise.reject(errors[at!]), { anyContext })
    const nodes = linkNodes(['a', 'b'], { b: [method] })
    const failure = (at: number) =>
      callNode(nodes.callsOf('a'), 'b', { path }, Buffer.from([at]), { timeoutMs: 5000 }).catch(
        error => error
      )
    t.match(await failure(0), { code: 'AXONIQ-2000', message: 'sequence 3 is taken', isUnprocessed: false })
    t.match(await failure(1), { code: 'AXONIQ-1100', status: GrpcStatus.ABORTED })
    const other = await failure(2)
    t.match(other, { code: 'AXONIQ-0001', message: 'a bug' })
    t.ok(other instanceof ServerError && other instanceof NodeCallError)
  }
)

t.test('delivers messages of any size intact and in order, in both directions', async t => {
  const { openServed } = recorded()
  const { received, call, served } = await openServed()
  const sizes = [0, 1, 15_000, 17_000, MiB - 64, MiB, 3 * MiB + 7, 0, 5]
  const messages = sizes.map(size => randomBytes(size))
  for (const message of messages) call.write(message)
  call.end()
  await until('the half-close', () => served.halfClosed)
  t.ok(served.messages.every((message, i) => message.equals(messages[i]!)))
  t.equal(served.messages.length, messages.length)
  for (const message of messages) served.call.write(message)
  served.call.end()
  await until('the end', () => received.ended)
  t.ok(received.messages.every((message, i) => message.equals(messages[i]!)))
  t.equal(received.messages.length, messages.length)
})

t.test('sends all messages of one tick in a single write', async t => {
  const { nodes, openServed, pipe } = recorded()
  await openServed()
  const before = pipe().writes
  const calls = Array.from({ length: 100 }, () => nodes.callsOf('a').open('b', { path }, new CallRecorder()))
  for (const call of calls) {
    call.write(Buffer.from('one'))
    call.write(Buffer.alloc(100))
    call.end()
  }
  await until('sent', () => pipe().served.openCalls === 101)
  t.equal(pipe().writes - before, 1)
})

t.test('a paused reader delays only its own call, in both directions', async t => {
  const { openServed, pipe } = recorded()
  const slow = await openServed()
  const quick = await openServed()
  slow.served.call.pause()
  slow.call.pause()
  const message = Buffer.alloc(10 * KiB)
  const there = writeUntilBackpressure(slow.call, message)
  const back = writeUntilBackpressure(slow.served.call, message)
  t.ok(there < 30 && back < 30, `${there} and ${back} messages are in flight`)
  for (let i = 0; i < 20; i++) slow.call.write(message)
  t.equal(
    pipe().calls.queuedBytes,
    20 * message.length,
    'messages beyond the window are queued on the sending node'
  )
  quick.call.write(Buffer.from('one'))
  quick.served.call.write(Buffer.from('two'))
  await until(
    'the other call continues',
    () => quick.served.messages.length + quick.received.messages.length === 2
  )
  t.equal(slow.served.messages.length + slow.received.messages.length, 0)
  t.equal(slow.received.drains + slow.served.drains, 0)
  slow.served.call.resume()
  slow.call.resume()
  await until('all have arrived', () => slow.served.messages.length === there + 20)
  await until(
    'both senders receive a drain event',
    () => slow.received.drains === 1 && slow.served.drains === 1
  )
  t.equal(slow.received.messages.length, back)
  // The last credit is sent one tick later.
  const { calls, served } = pipe()
  await until('all buffers are empty', () =>
    [calls, served].every(side => side.waitingBytes + side.heldBytes === 0)
  )
})

t.test('empty messages count toward flow control', async t => {
  const { openServed } = recorded()
  const { call, served } = await openServed()
  served.call.pause()
  t.ok(writeUntilBackpressure(call, Buffer.alloc(0)) < 10_000)
})

t.test('a caller that pauses after every message still receives all of a long response', async t => {
  const list = Array.from({ length: 2000 }, (_, i) => Buffer.from(`${i}`.padEnd(1000)))
  const nodes = linkNodes(['a', 'b'], { b: [listStreamMethod(path, () => list, { anyContext })] })
  const received = new CallRecorder()
  const call = nodes.callsOf('a').open(
    'b',
    { path, lane: 'data' },
    {
      onMessage: message => {
        received.onMessage(message)
        call.pause()
        if (received.messages.length % 3 === 0) call.resume()
        else setImmediate(() => call.resume())
      },
      onEnd: () => received.onEnd(),
      onFail: (error, isUnprocessed) => received.onFail(error, isUnprocessed)
    }
  )
  call.write(Buffer.from('all'))
  call.end()
  await until('the end', () => received.isOver)
  t.strictSame(received.messages, list)
})

t.test('delivers every message before the end of its call, for any interleaving', async t => {
  const step = fc.record({
    size: fc.oneof(fc.nat(2000), fc.nat(400_000)),
    pauses: fc.boolean(),
    turns: fc.nat(2)
  })
  await fc.assert(
    fc.asyncProperty(fc.array(step, { maxLength: 30 }), fc.boolean(), async (steps, fails) => {
      const { openServed, pipe } = recorded()
      const { received, call, served } = await openServed()
      let at = 0
      for (const { size, pauses, turns: ticks } of steps) {
        const message = Buffer.alloc(size, at++)
        if (pauses) {
          call.pause()
          served.call.pause()
        }
        call.write(message)
        served.call.write(message)
        for (let i = 0; i < ticks; i++) await new Promise(resolve => setImmediate(resolve))
        if (!pauses) {
          call.resume()
          served.call.resume()
        }
      }
      call.end()
      served.call.resume()
      await until('half-closed', () => served.halfClosed)
      if (fails) served.call.fail(new ServerError('AXONIQ-2000', 'no'))
      else served.call.end()
      call.resume()
      await until('over', () => received.isOver)
      t.equal(received.ended, !fails)
      for (const messages of [received.messages, served.messages])
        if (
          messages.length !== steps.length ||
          messages.some((m, i) => m.length !== steps[i]!.size || (m[0] ?? i) !== i)
        )
          throw new Error('messages are missing or out of order')
      const { calls, served: there } = pipe()
      await until('all buffers are empty', () =>
        [calls, there].every(side => side.openCalls + side.waitingBytes + side.heldBytes === 0)
      )
    }),
    { numRuns: 60 }
  )
})

t.test('a cancelled call ends on the peer, and its caller receives nothing more', async t => {
  const { openServed, pipe } = recorded()
  const { received, call, served } = await openServed()
  served.call.write(Buffer.from('too late'))
  call.cancel()
  await until('events', () => served.cancelled)
  t.equal(served.call.cancelled, true)
  served.call.write(Buffer.from('nobody hears this'))
  served.call.end()
  await sleep(5)
  t.strictSame([received.messages, received.ended, received.failure], [[], false, undefined])
  t.equal(pipe().calls.openCalls + pipe().served.openCalls, 0)
})

t.test('a lost connection fails its calls, and only unsent calls are reported as unprocessed', async t => {
  const { nodes, open, openServed } = recorded()
  const begun = await openServed()
  const complete = await openServed()
  complete.call.pause()
  complete.served.call.write(Buffer.from('answer'))
  complete.served.call.end()
  await until('the response is buffered', () => nodes.pipeOf('a', 'b').calls.heldBytes > 0)
  const fresh = open()
  fresh.call.write(Buffer.from('request'))
  fresh.call.end()
  nodes.cut('a', 'b')
  const late = open()
  t.equal(late.received.failure, undefined, 'the failure is reported asynchronously')
  await until('all have failed', () => late.received.isOver)
  t.match(begun.received.failure, { error: { code: 'AXONIQ-1500' }, isUnprocessed: false })
  t.match(fresh.received.failure, { error: { code: 'AXONIQ-1500' }, isUnprocessed: true })
  t.match(late.received.failure, { error: { code: 'AXONIQ-1500' }, isUnprocessed: true })
  t.equal(begun.served.cancelled, true)
  complete.call.resume()
  t.match(
    complete.received,
    { ended: true, messages: [Buffer.from('answer')] },
    'a fully received response is still delivered'
  )
  nodes.mend('a', 'b')
  await openServed()
})

t.test('rejects a call as unprocessed if its method is not served or its context is missing', async t => {
  const nodes = linkNodes(['a', 'b'])
  const failure = () =>
    callNode(nodes.callsOf('a'), 'b', { path, context: 'x' }, Buffer.alloc(1), { timeoutMs: 5000 }).catch(
      e => e
    )
  t.match(await failure(), { code: 'AXONIQ-1500', isUnprocessed: true })
  nodes.methodsOf('b').serve([echo({ anyContext: false })], {
    refusal: context => (context === 'default' ? undefined : unknownContextError(context))
  })
  t.match(await failure(), { code: 'AXONIQ-1302', isUnprocessed: true })
  nodes.methodsOf('b').serve([])
  t.match(await failure(), { code: 'AXONIQ-0001', status: GrpcStatus.UNIMPLEMENTED, isUnprocessed: true })
  nodes.methodsOf('b').serve([echo()])
  t.same(await failure(), Buffer.alloc(1))
})

t.test('an exception in a service or listener ends only its own call', async t => {
  const nodes = linkNodes(['a', 'b'], {
    b: [
      {
        kind: 'bidiStream',
        anyContext,
        path,
        open: () => {
          throw new ServerError('AXONIQ-1302', 'not here')
        }
      },
      unaryMethod('/test.Service/Echo', request => request, { anyContext })
    ]
  })
  const received = new CallRecorder()
  nodes.callsOf('a').open('b', { path }, received)
  await until('failed', () => received.isOver)
  t.match(received.failure, { error: { code: 'AXONIQ-1302' }, isUnprocessed: false })
  const calls = nodes.callsOf('a')
  const bad = new CallRecorder()
  bad.onMessage = () => {
    throw new Error('a bug')
  }
  const call = calls.open('b', { path: '/test.Service/Echo' }, bad)
  call.write(Buffer.alloc(1))
  call.end()
  const fine = await callNode(calls, 'b', { path: '/test.Service/Echo' }, Buffer.alloc(2), {
    timeoutMs: 5000
  })
  t.equal(fine.length, 2)
  t.equal(bad.isOver, false)
})

t.test('a call without a response times out', async t => {
  const { nodes, service } = recorded()
  const clock = new ManualClock()
  const response = callNode(nodes.callsOf('a'), 'b', { path }, Buffer.alloc(1), { timeoutMs: 700, clock })
  await until('the call arrives', () => service.calls.length === 1)
  clock.advance(699)
  clock.advance(1)
  await t.rejects(response, { code: 'AXONIQ-1500', isUnprocessed: false, message: /within 700 ms/ })
  await until('the service receives the cancel', () => service.calls[0]!.cancelled)
})

t.test('a unary service learns that its caller has cancelled', async t => {
  const served: UnaryCall[] = []
  const nodes = linkNodes(['a', 'b'], {
    b: [{ path, kind: 'unary', anyContext, handle: (_, call) => void served.push(call) }]
  })
  const call = nodes.callsOf('a').open('b', { path }, new CallRecorder())
  call.write(Buffer.alloc(1))
  call.end()
  await until('the call arrives', () => served.length === 1)
  let cancellations = 0
  served[0]!.onCancel(() => cancellations++)
  call.cancel()
  await until('the cancellation arrives', () => cancellations === 1)
  served[0]!.onCancel(() => cancellations++)
  t.equal(cancellations, 2, 'a listener that is registered afterwards runs immediately')
})

t.test('a unary call requires exactly one request message', async t => {
  const nodes = linkNodes(['a', 'b'], { b: [echo()] })
  for (const [count, reason] of [
    [0, /received none/],
    [2, /received more than one/]
  ] as const) {
    const received = new CallRecorder()
    const call = nodes.callsOf('a').open('b', { path }, received)
    for (let i = 0; i < count; i++) call.write(Buffer.alloc(1))
    call.end()
    await until('the call ends', () => received.isOver)
    t.match(received.failure?.error, { status: GrpcStatus.INTERNAL, message: reason })
  }
})

t.test('a peer cannot open a call on a connection that this node initiated', async t => {
  const writer = beginFrame(FrameKind.callOpen, 1)
  writer.varint(1)
  t.throws(() => recorded().pipe().calls.onFrame(parseFrameHeader(writer.finish())), /did not initiate/)
})

t.test('a call that ends without a response fails', async t => {
  const nodes = linkNodes(['a', 'b'], { b: [listStreamMethod(path, () => [], { anyContext })] })
  await t.rejects(callNode(nodes.callsOf('a'), 'b', { path }, Buffer.alloc(1), { timeoutMs: 5000 }), {
    code: 'AXONIQ-0001',
    message: /without a response/
  })
})

t.test('a call fails if its paused caller would have to buffer too many responses', async t => {
  const { received, call, served } = await recorded({ heldBytesMax: 10 * KiB }).openServed()
  call.pause()
  for (let i = 0; i < 20; i++) served.call.write(Buffer.alloc(KiB))
  t.ok(served.call.unsentBytes! >= 20 * KiB, 'the service sees what is not sent yet')
  await until('both sides have ended', () => received.isOver && served.cancelled)
  t.match(received.failure, { error: { code: 'AXONIQ-1900' }, isUnprocessed: false })
})

t.test("an endless stream may end with OK, which the client's own node turns into an error", async t => {
  const method = { ...listStreamMethod(path, request => [request], { anyContext }), isEndless: true }
  const calls = linkNodes(['a', 'b'], { b: [method] }).callsOf('a')
  const received = new CallRecorder()
  calls.open('b', { path }, received).write(Buffer.alloc(1))
  await until('the call ends', () => received.isOver)
  t.equal(received.ended, true)
})

t.test('a caller that is not valid JSON makes the frame malformed', async t => {
  const writer = beginFrame(FrameKind.callOpen, KiB)
  writer.varint(1)
  for (const text of [path, 'default', '{']) writer.text(text)
  t.throws(() => recorded().pipe().served.onFrame(parseFrameHeader(writer.finish())), {
    name: 'MalformedFrameError'
  })
})

t.test('a forwarded call carries events if its method declares a route under the former name', async t => {
  const nodes = linkNodes(['a', 'b'])
  const uses: string[] = []
  const method = unaryMethod(path, request => request, { place: 'store' })
  nodes.methodsOf('b').serve([method], { refusal: (_context, use) => void uses.push(use) })
  await callNode(nodes.callsOf('a'), 'b', { path }, Buffer.alloc(1), { timeoutMs: 5000 })
  t.strictSame(uses, ['events'])
})
