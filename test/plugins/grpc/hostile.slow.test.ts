import { once } from 'node:events'
import { type AddressInfo, connect as connectTcp, createServer, type Socket } from 'node:net'
import { Client, credentials } from '@grpc/grpc-js'
import t, { type Test } from 'tap'
import { unaryMethod } from '../../../src/wire/grpc/index.js'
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

const echo = unaryMethod('/test.Service/Echo', message => message)
const megabyte = 1024 * 1024
const preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')

t.test('rejects a 5 MiB message and keeps the connection open', async t => {
  const take = recorder('/test.Service/Take', 'clientStream')
  const server = await serve(t, [echo, take.method])
  const session = connect(t, server.port)
  const big = Buffer.alloc(5 * megabyte)
  const refused = await exchange(session, '/test.Service/Echo', [big])
  t.match(refused, { status: '8' })
  t.match(
    refused.text,
    /5242880 bytes exceeds the maximum of 4194304; .* axoniq\.axonserver\.max-message-size/
  )
  t.match(await exchange(session, '/test.Service/Take', [Buffer.of(1), big]), { status: '8' })
  t.strictSame(take.calls[0]?.events, ['cancel'])
  const fits = await exchange(session, '/test.Service/Echo', [Buffer.alloc(4 * megabyte)])
  t.equal(fits.messages[0]?.length, 4 * megabyte)
  t.equal(activeCalls(server), 0)
})

t.test('a lost connection is never mistaken for a half-close', async t => {
  const append = recorder('/test.Service/Append', 'clientStream', ({ call }) => ({
    onHalfClose: () => call.end()
  }))
  const server = await serve(t, [append.method])
  const rounds = 60
  for (let round = 0; round < rounds; round++) {
    const { session, socket } = connectWithSocket(t, server.port)
    const stream = request(session, '/test.Service/Append')
    stream.write(frame(Buffer.alloc(1 + round * 700)))
    await eventually(() => append.calls[round]?.messages.length === 1, 'the message arrived')
    if (round % 3 === 0) socket.destroy()
    else if (round % 3 === 1) socket.resetAndDestroy()
    else session.destroy()
    await eventually(() => append.calls[round]?.events.length === 1, 'the listener was notified')
  }
  t.strictSame(
    append.calls.map(({ events }) => events.join()),
    new Array(rounds).fill('cancel')
  )
  t.ok(append.calls.every(({ call }) => call.cancelled))
  t.equal(activeCalls(server), 0)
  await eventually(() => server.connections.open === 0, 'all connections are closed')
})

t.test('a reset stream is cancelled once, and an earlier half-close is still reported', async t => {
  const append = recorder('/test.Service/Append', 'clientStream')
  const server = await serve(t, [append.method])
  const { session, socket } = connectWithSocket(t, server.port)
  const stream = request(session, '/test.Service/Append')
  stream.write(frame(Buffer.of(1)))
  await eventually(() => append.calls[0]?.messages.length === 1, 'the message arrived')
  // Do not use close(8), because the Node.js client would half-close before that reset.
  stream.destroy()
  await eventually(() => append.calls[0]?.events.length === 1, 'the call was cancelled')
  append.calls[0]?.call.write(Buffer.of(1))
  append.calls[0]?.call.fail(new Error('too late'))
  t.strictSame(append.calls[0]?.events, ['cancel'])

  const finished = request(session, '/test.Service/Append')
  finished.end(frame(Buffer.of(1)))
  await eventually(() => append.calls[1]?.events.length === 1, 'the call was half-closed')
  socket.destroy()
  await eventually(() => append.calls[1]?.events.length === 2, 'the call was cancelled')
  t.strictSame(append.calls[1]?.events, ['halfClose', 'cancel'])
  t.match(server.methods.methods[0]?.counters, { calls: 2, active: 0, cancelled: 2, errors: 0 })
})

t.test('a cancellation by the Node.js gRPC client is never mistaken for a half-close', async t => {
  const append = recorder('/test.Service/Append', 'clientStream', ({ call }) => ({
    onHalfClose: () => {
      call.write(Buffer.of(1))
      call.end()
    }
  }))
  const server = await serve(t, [append.method])
  const client = new Client(`127.0.0.1:${server.port}`, credentials.createInsecure())
  t.teardown(() => client.close())
  const same = (bytes: Buffer) => bytes
  const open = (done: (error: unknown) => void) =>
    client.makeClientStreamRequest('/test.Service/Append', same, same, done)
  const rounds = 50
  for (let round = 0; round < rounds; round++) {
    const stream = open(() => {})
    stream.write(Buffer.of(1))
    await eventually(() => append.calls[round]?.messages.length === 1, 'the message arrived')
    stream.cancel()
  }
  await eventually(() => append.calls.every(({ events }) => events.length > 0), 'all calls ended')
  t.strictSame(
    append.calls.flatMap(({ events }) => events),
    new Array(rounds).fill('cancel')
  )
  const finished = await Promise.all(
    Array.from({ length: rounds }, () => new Promise(resolve => open(resolve).end(Buffer.of(1))))
  )
  t.strictSame(finished, new Array(rounds).fill(null), 'calls that finish at the same time all succeed')
})

t.test(
  'a cancellation by any other Node.js HTTP/2 client is not mistaken for a half-close either',
  async t => {
    const append = recorder('/test.Service/Append', 'clientStream', ({ call }) => ({
      onHalfClose: () => call.end()
    }))
    const server = await serve(t, [append.method])
    const session = connect(t, server.port)
    for (const headers of [{ 'user-agent': 'connect-es/1.7.0' }, {}]) {
      const count = append.calls.length
      const stream = request(session, '/test.Service/Append', headers)
      stream.write(frame(Buffer.of(1)))
      await eventually(() => append.calls[count]?.messages.length === 1, 'the message arrived')
      stream.close(8)
      await eventually(() => append.calls[count]?.events.length === 1, 'the call ended')
    }
    t.strictSame(
      append.calls.flatMap(({ events }) => events),
      ['cancel', 'cancel']
    )
    t.match(await exchange(session, '/test.Service/Append', [Buffer.of(1)]), { status: '0' })
  }
)

t.test('a stream that ends in the middle of a message is an error, not a shorter stream', async t => {
  const append = recorder('/test.Service/Append', 'clientStream')
  const server = await serve(t, [append.method, echo])
  const session = connect(t, server.port)
  for (const path of ['/test.Service/Append', '/test.Service/Echo']) {
    const stream = request(session, path)
    const responded = readResponse(stream)
    stream.end(Buffer.concat([frame(Buffer.of(1)), Buffer.of(0, 0, 0, 0, 9, 1)]))
    t.match(await responded, { status: '13' })
  }
  t.strictSame(append.calls[0]?.events, ['cancel'])
})

t.test('unary and server-streaming calls require exactly one request message', async t => {
  const feed = recorder('/test.Service/Feed', 'serverStream')
  const server = await serve(t, [echo, feed.method])
  const session = connect(t, server.port)
  for (const path of ['/test.Service/Echo', '/test.Service/Feed']) {
    t.match(await exchange(session, path, []), { status: '13', text: /received none/ })
    t.match(await exchange(session, path, [Buffer.of(1), Buffer.of(2)]), {
      status: '13',
      text: /more than one/
    })
  }
  t.equal(activeCalls(server), 0)
})

t.test(
  'closes a connection that does not speak HTTP/2, at the latest after a keepalive timeout, without affecting others',
  async t => {
    const server = await serve(t, [echo], { keepAliveMs: 100, keepAliveTimeoutMs: 200 })
    const session = connect(t, server.port)
    const settings = Buffer.from('000000040000000000', 'hex')
    const attacks: ReadonlyArray<readonly [string, Buffer]> = [
      ['nothing', Buffer.alloc(0)],
      ['HTTP/1', Buffer.from('GET / HTTP/1.1\r\nHost: x\r\n\r\n')],
      ['TLS', Buffer.from('16030100c8010000c40303', 'hex')],
      ['noise', Buffer.from(Array.from({ length: 5000 }, (_, index) => (index * 7919) & 255))],
      [
        'a frame larger than announced',
        Buffer.concat([preface, settings, Buffer.from('ffffff000000000001', 'hex')])
      ],
      ['DATA on stream 0', Buffer.concat([preface, settings, Buffer.from('00000100000000000041', 'hex')])],
      [
        'DATA on an idle stream',
        Buffer.concat([preface, settings, Buffer.from('00000100000000000541', 'hex')])
      ],
      [
        'headers that are not HPACK',
        Buffer.concat([preface, settings, Buffer.from('000004010400000001ffffffff', 'hex')])
      ],
      [
        'a window update of zero',
        Buffer.concat([preface, settings, Buffer.from('00000408000000000000000000', 'hex')])
      ],
      ['settings of five bytes', Buffer.concat([preface, Buffer.from('0000050400000000000000000000', 'hex')])]
    ]
    for (const [name, bytes] of attacks) {
      const socket = await open(server.port)
      socket.write(bytes)
      await closed(socket)
      t.match(await exchange(session, '/test.Service/Echo', [Buffer.of(1)]), { status: '0' }, name)
    }
    await eventually(() => server.connections.open === 1, 'only the good connection is left')
    t.equal(activeCalls(server), 0)
  }
)

t.test('rejects HTTP/2 requests that are not gRPC', async t => {
  const server = await serve(t, [echo])
  const session = connect(t, server.port)
  const stream = request(session, '/test.Service/Echo', { 'content-type': 'text/html' })
  const status = new Promise(resolve => stream.on('response', headers => resolve(headers[':status'])))
  stream.end()
  t.equal(await status, 415)
})

t.test('acknowledges pings, however many a client sends', async t => {
  const server = await serve(t, [echo])
  const session = connect(t, server.port)
  await once(session, 'connect')
  for (let round = 0; round < 300; round++) {
    await new Promise<void>((resolve, reject) => session.ping(error => (error ? reject(error) : resolve())))
  }
  t.match(await exchange(session, '/test.Service/Echo', [Buffer.of(1)]), { status: '0' })
})

t.test('a thousand calls that are opened and immediately reset leave nothing open', async t => {
  const chat = recorder('/test.Service/Chat', 'bidiStream')
  const server = await serve(t, [chat.method, echo])
  const session = connect(t, server.port)
  for (let index = 0; index < 1000; index++) {
    const stream = request(session, '/test.Service/Chat')
    stream.write(frame(Buffer.of(1)))
    setImmediate(() => stream.destroy())
  }
  await eventually(
    () => chat.calls.every(({ events }) => events.length === 1) && activeCalls(server) === 0,
    'all services were notified'
  )
  t.match(await exchange(session, '/test.Service/Echo', [Buffer.of(1)]), { status: '0' })
})

t.test('disconnects a client on a dead connection when it does not acknowledge a ping', async t => {
  const chat = recorder('/test.Service/Chat', 'bidiStream')
  const server = await serve(t, [chat.method], { keepAliveMs: 50, keepAliveTimeoutMs: 100 })
  const line = await blackHoleProxy(t, server.port)
  request(connect(t, line.port), '/test.Service/Chat').write(frame(Buffer.of(1)))
  await eventually(() => chat.calls[0]?.messages.length === 1, 'the call is open')
  line.cut()
  await eventually(() => chat.calls[0]?.events.includes('cancel') === true, 'the call was cancelled')
  await eventually(() => server.connections.open === 0, 'the connection is closed')
})

/** A proxy that can stop forwarding without closing its connections. */
async function blackHoleProxy(t: Test, port: number): Promise<{ port: number; cut: () => void }> {
  const ends: Socket[] = []
  let alive = true
  const proxy = createServer(near => {
    const far = connectTcp(port, '127.0.0.1')
    ends.push(near, far)
    near.on('data', bytes => alive && far.write(bytes))
    far.on('data', bytes => alive && near.write(bytes))
    for (const end of [near, far]) end.on('error', () => {})
  })
  await new Promise<void>(resolve => proxy.listen(0, '127.0.0.1', resolve))
  t.teardown(() => {
    for (const end of ends) end.destroy()
    proxy.close()
  })
  const cut = (): void => {
    alive = false
  }
  return { port: (proxy.address() as AddressInfo).port, cut }
}

function open(port: number): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = connectTcp(port, '127.0.0.1', () => resolve(socket))
    socket.on('error', reject)
  })
}

function closed(socket: Socket): Promise<void> {
  return new Promise(resolve => {
    socket.removeAllListeners('error')
    socket.on('error', () => {})
    socket.on('close', () => resolve())
    socket.resume()
  })
}
