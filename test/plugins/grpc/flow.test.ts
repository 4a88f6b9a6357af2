import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import t, { type Test } from 'tap'
import { Scheduler, systemClock } from '../../../src/kernel/index.js'
import { listStreamMethod, unaryMethod } from '../../../src/wire/grpc/index.js'
import { frame as http2Frame } from '../../wire/http2/support/fake-socket.js'
import {
  activeCalls,
  connect,
  connectWithSocket,
  eventually,
  exchange,
  frame,
  readResponse,
  recorder,
  request,
  serve
} from './fixture.js'

t.test(
  'a client that does not read applies backpressure to the writer, and eventually receives everything',
  async t => {
    const total = 20_000
    let sent = 0
    let refusals = 0
    const feed = recorder('/test.Service/Feed', 'serverStream', ({ call }) => {
      const send = (): void => {
        while (sent < total) {
          const message = Buffer.alloc(1000)
          message.writeUInt32BE(sent++, 0)
          if (call.write(message)) continue
          refusals++
          return
        }
        call.end()
      }
      return { onMessage: send, onDrain: send }
    })
    const server = await serve(t, [feed.method], { streamBufferBytes: 100_000 })
    const session = connect(t, server.port)
    const stream = request(session, '/test.Service/Feed')
    stream.pause()
    stream.end(frame(Buffer.of(1)))
    await eventually(() => refusals > 0, 'the writer got backpressure')
    await new Promise(resolve => setTimeout(resolve, 100))
    t.ok(sent < 500, `only ${sent} of ${total} were accepted while the client was not reading`)
    const responded = readResponse(stream)
    stream.resume()
    const { messages, status } = await responded
    t.equal(status, '0')
    t.equal(messages.length, total)
    t.ok(
      messages.every((message, index) => message.readUInt32BE(0) === index),
      'in order'
    )
    t.equal(feed.calls[0]?.events.filter(word => word === 'drain').length, refusals)
  }
)

t.test('a paused call applies backpressure to its client and loses no messages', async t => {
  const total = 3000
  const take = recorder('/test.Service/Take', 'clientStream', ({ call }) => {
    call.pause()
    return { onHalfClose: () => call.end() }
  })
  const server = await serve(t, [take.method])
  const session = connect(t, server.port)
  const stream = request(session, '/test.Service/Take')
  const responded = readResponse(stream)
  let accepted = 0
  const message = frame(Buffer.alloc(1000))
  const push = (): void => {
    while (accepted < total) {
      accepted++
      if (!stream.write(message)) {
        stream.once('drain', push)
        return
      }
    }
    stream.end()
  }
  push()
  await eventually(() => take.calls.length === 1, 'the call is open')
  await new Promise(resolve => setTimeout(resolve, 200))
  t.equal(take.calls[0]?.messages.length, 0, 'no message is delivered while the call is paused')
  t.ok(accepted < 1000, `the client was able to send ${accepted} of ${total}`)
  await eventually(() => take.calls[0]!.call.memory.amount > 500_000, 'the buffered window is charged')
  take.calls[0]?.call.resume()
  t.match(await responded, { status: '0' })
  t.equal(take.calls[0]?.messages.length, total)
  t.strictSame(take.calls[0]?.events, ['halfClose'])
})

t.test('a listener can pause and resume while it handles a message', async t => {
  const take = recorder('/test.Service/Take', 'bidiStream', ({ call, messages }) => ({
    onMessage() {
      call.pause()
      if (messages.length % 2 === 0) call.resume()
      else setImmediate(() => call.resume())
    },
    onHalfClose: () => call.end()
  }))
  const server = await serve(t, [take.method])
  const session = connect(t, server.port)
  const sent = Array.from({ length: 500 }, (_, index) => Buffer.alloc(index))
  t.match(await exchange(session, '/test.Service/Take', sent), { status: '0' })
  t.strictSame(
    take.calls[0]?.messages.map(({ length }) => length),
    sent.map(({ length }) => length)
  )
})

t.test('a list is sent as fast as its caller reads, and ends when it fails or is cancelled', async t => {
  const list = listStreamMethod('/test.Service/List', request =>
    Array.from({ length: request.readUInt32BE(0) }, (_, index) => Buffer.alloc(1000, index))
  )
  const failing = listStreamMethod('/test.Service/Fail', async () => {
    throw new Error('not today')
  })
  const server = await serve(t, [list, failing], { streamBufferBytes: 10_000 })
  const session = connect(t, server.port)
  const { messages, status } = await exchange(session, '/test.Service/List', [Buffer.of(0, 0, 3, 0xe8)])
  t.equal(status, '0')
  t.equal(messages.length, 1000)
  t.match(await exchange(session, '/test.Service/Fail', [Buffer.of(1)]), { status: '1', text: 'not today' })
  const left = request(session, '/test.Service/List')
  left.end(frame(Buffer.of(0, 0, 3, 0xe8)))
  left.pause()
  await eventually(() => activeCalls(server) === 1, 'the list is being sent')
  left.close(8)
  await eventually(() => activeCalls(server) === 0, 'the call has ended')
})

t.test('messages written in one tick are sent together and in order', async t => {
  const chat = recorder('/test.Service/Chat', 'bidiStream', ({ call }) => ({
    onMessage(message) {
      for (let index = 0; index < 100; index++) call.write(Buffer.concat([message, Buffer.of(index)]))
    },
    onHalfClose: () => call.end()
  }))
  const server = await serve(t, [chat.method])
  const session = connect(t, server.port)
  const { messages } = await exchange(session, '/test.Service/Chat', [Buffer.of(1), Buffer.of(2)])
  t.equal(messages.length, 200)
  t.ok(messages.every((message, index) => message[0] === (index < 100 ? 1 : 2) && message[1] === index % 100))
  t.match(server.methods.methods[0]?.counters, {
    calls: 1,
    active: 0,
    errors: 0,
    messagesReceived: 2,
    messagesSent: 200
  })
})

t.test('shutdown waits for open calls and cancels the rest after a timeout', async t => {
  const slow = recorder('/test.Service/Slow', 'bidiStream', ({ call }) => ({
    onMessage: () => void setTimeout(() => call.end(), 100)
  }))
  const endless = recorder('/test.Service/Endless', 'bidiStream')
  const server = await serve(t, [slow.method, endless.method], { drainMs: 400 })
  const session = connect(t, server.port)
  const finished = exchange(session, '/test.Service/Slow', [Buffer.of(1)])
  request(session, '/test.Service/Endless').write(frame(Buffer.of(1)))
  await eventually(() => slow.calls.length === 1 && endless.calls.length === 1, 'both are open')
  const { port } = server
  const begun = Date.now()
  const stopped = server.close()
  t.match(await finished, { status: '0' })
  await stopped
  t.ok(Date.now() - begun < 2000)
  t.strictSame(slow.calls[0]?.events, ['halfClose'])
  t.strictSame(endless.calls[0]?.events, ['cancel'])
  t.equal(server.connections.open, 0)
  const again = await serve(t, [], { port })
  t.equal(again.port, port, 'the port is free')
})

t.test('shutdown is immediate when no calls are open', async t => {
  const server = await serve(t, [], { drainMs: 10_000 })
  const session = connect(t, server.port)
  await new Promise<void>(resolve => session.ping(() => resolve()))
  const begun = Date.now()
  await server.close()
  t.ok(Date.now() - begun < 2000)
})

t.test('startup fails with a clear error if the port is in use', async t => {
  const server = await serve(t, [])
  await t.rejects(serve(t, [], { port: server.port }), {
    message: `Port ${server.port} for gRPC is already in use by another process. Stop that process, or set axoniq.axonserver.port to a free port.`
  })
  await t.rejects(serve(t, [], { host: '203.0.113.1' }), { message: /cannot be opened/ })
})

t.test('rejects and counts connections over the limit', async t => {
  const server = await serve(t, [], { connectionsMax: 2 })
  const sessions = [connect(t, server.port), connect(t, server.port)]
  await Promise.all(sessions.map(session => new Promise<void>(resolve => session.ping(() => resolve()))))
  const third = connect(t, server.port)
  await new Promise(resolve => third.on('close', resolve))
  await eventually(() => server.connections.dropped === 1, 'the rejected connection was counted')
  t.equal(server.connections.open, 2)
})

t.test('an ended call does not retain its request while the response is unread', async t => {
  let received: WeakRef<Buffer> | undefined
  const server = await serve(t, [
    {
      kind: 'unary',
      path: '/test.Service/Large',
      handle(message, call) {
        received = new WeakRef(message)
        call.onCancel(() => message.fill(0))
        call.reply(Buffer.alloc(1_000_000))
      }
    }
  ])
  const stream = request(connect(t, server.port), '/test.Service/Large')
  stream.pause()
  stream.end(frame(Buffer.alloc(100_000)))
  await eventually(() => received !== undefined, 'the call was handled')
  await new Promise(resolve => setImmediate(resolve))
  setFlagsFromString('--expose-gc')
  runInNewContext('gc()')
  t.ok(received!.deref() === undefined)
  stream.destroy()
})

/** Counts event loop iterations until the test ends. */
function iterationCounter(t: Test): () => number {
  let count = 0
  let immediate = setImmediate(function next() {
    count++
    immediate = setImmediate(next)
  })
  t.teardown(() => clearImmediate(immediate))
  return () => count
}

const largestGroup = (iterations: readonly number[]) =>
  Math.max(...[...Map.groupBy(iterations, iteration => iteration).values()].map(({ length }) => length))

t.test('costly calls that arrive together are spread over event loop iterations, in order', async t => {
  let nowMs = 0
  const iteration = iterationCounter(t)
  const served: { number: number; iteration: number }[] = []
  const costly = unaryMethod('/test.Service/Costly', request => {
    nowMs += 3
    served.push({ number: request[0]!, iteration: iteration() })
    return request
  })
  const clock = { ...systemClock, monotonicMs: () => nowMs }
  const server = await serve(t, [costly], { transport: 'own', clock, scheduler: new Scheduler(clock) })
  const session = connect(t, server.port)
  await exchange(session, costly.path, [Buffer.of(0)])
  const numbers = Array.from({ length: 200 }, (_, i) => i + 1)
  await Promise.all(numbers.map(number => exchange(session, costly.path, [Buffer.of(number)])))
  t.same(
    served.map(({ number }) => number),
    [0, ...numbers]
  )
  t.ok(largestGroup(served.map(({ iteration }) => iteration)) <= 10)
})

t.test('lists that are requested together are encoded over several event loop iterations', async t => {
  const iteration = iterationCounter(t)
  const encodedIn: number[] = []
  const list = listStreamMethod('/test.Service/List', function* () {
    for (let i = 0; i < 4; i++) {
      encodedIn.push(iteration())
      for (const untilMs = performance.now() + 1; performance.now() < untilMs;);
      yield Buffer.alloc(8192)
    }
  })
  const session = connect(t, (await serve(t, [list])).port)
  const responses = await Promise.all(
    Array.from({ length: 100 }, () => exchange(session, list.path, [Buffer.of(1)]))
  )
  t.ok(responses.every(({ status, messages }) => status === '0' && messages.length === 4))
  t.ok(largestGroup(encodedIn) <= 32)
})

t.test(
  'messages that precede the end of a connection are delivered, even if reading them takes several turns',
  async t => {
    let nowMs = 0
    const sink = recorder('/test.Service/Sink', 'bidiStream', () => ({
      onMessage() {
        nowMs += 5
      }
    }))
    const clock = { ...systemClock, monotonicMs: () => nowMs }
    const server = await serve(t, [sink.method], { transport: 'own', clock, scheduler: new Scheduler(clock) })
    const { session, socket } = connectWithSocket(t, server.port)
    const stream = request(session, sink.method.path)
    stream.write(frame(Buffer.of(0)))
    await eventually(() => sink.calls[0]?.messages.length === 1, 'the call is open')
    socket.end(Buffer.concat(Array(200).fill(http2Frame(0, 0, stream.id!, frame(Buffer.of(1))))))
    await eventually(() => activeCalls(server) === 0, 'the call has ended')
    t.equal(sink.calls[0]!.messages.length, 201)
  }
)
