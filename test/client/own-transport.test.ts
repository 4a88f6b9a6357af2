// The client's own HTTP/2 against that of Node.js, and against servers that break the protocol.
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import {
  constants,
  createServer,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
  type ServerOptions
} from 'node:http2'
import { type AddressInfo, createServer as createTcpServer, type Server, type Socket } from 'node:net'
import { buffer } from 'node:stream/consumers'
import * as fc from 'fast-check'
import t, { type Test } from 'tap'
import { Connection } from '../../src/client/grpc/own/connection.js'
import { frameMessage, MessageSplitter } from '../../src/client/grpc/own/framing.js'
import { OwnTransport } from '../../src/client/grpc/own/own-transport.js'
import { type Headers, type Status, type Transport, WINDOW_BYTES } from '../../src/client/grpc/transport.js'
import { FrameType, Setting } from '../../src/wire/http2/frames.js'
import { until } from '../support/until.js'
import { gate, range } from './support/helpers.js'

const OPTIONS = { proxy: false, tls: undefined } as const
const OK = { code: 0, description: '' }
const HELLO = Buffer.from('hello')
type Handler = (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => void

function respond(stream: ServerHttp2Stream, trailers: object = { 'grpc-status': '0' }): ServerHttp2Stream {
  stream.respond({ ':status': 200 }, { waitForTrailers: true })
  return stream.on('wantTrailers', () => stream.sendTrailers({ ...trailers }))
}

const echo: Handler = stream => stream.pipe(respond(stream))

async function listen(t: Test, server: Server) {
  const sockets: Socket[] = []
  server.on('connection', socket => sockets.push(socket.on('error', () => {})))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const endpoint = { address: `127.0.0.1:${(server.address() as AddressInfo).port}` }
  const transport = new OwnTransport(endpoint, OPTIONS)
  t.teardown(() => {
    transport.close()
    server.close()
  })
  return { transport, endpoint, sockets }
}

function serve(t: Test, handler: Handler, options: ServerOptions = {}) {
  const server = createServer({ maxSessionMemory: 1000, ...options })
  return listen(
    t,
    server.on('stream', (stream, headers) =>
      handler(stream.on('error', () => {}) as ServerHttp2Stream, headers)
    )
  )
}

function start(transport: Pick<Transport, 'start'>, path = '/test/Call', headers: Headers = {}) {
  const responses: Buffer[] = []
  const { promise: status, resolve } = Promise.withResolvers<Status>()
  const drained = gate()
  const listener = {
    onMessage: (bytes: Buffer) => responses.push(bytes),
    onDrain: drained.open,
    onStatus: resolve
  }
  return { call: transport.start(path, headers, listener), responses, status, drained }
}

async function send(
  transport: Pick<Transport, 'start'>,
  requests = [HELLO],
  path?: string,
  headers?: Headers
) {
  const { call, responses, status } = start(transport, path, headers)
  for (const request of requests) call.write(request)
  call.end()
  return { status: await status, responses }
}

function frame(type: number, flags: number, streamId: number, payload: Iterable<number> = []): Buffer {
  const bytes = Buffer.from([...Buffer.alloc(9), ...payload])
  bytes.writeUInt32BE((bytes.length - 9) * 256 + type)
  bytes[4] = flags
  bytes.writeUInt32BE(streamId, 5)
  return bytes
}
const SETTINGS = frame(FrameType.SETTINGS, 0, 0)

for (const [name, options] of Object.entries<ServerOptions>({
  'its defaults': {},
  padding: { paddingStrategy: constants.PADDING_STRATEGY_MAX },
  'small windows': { settings: { initialWindowSize: 1000 } },
  'no header table': { settings: { headerTableSize: 0 } },
  'two streams at a time': { settings: { maxConcurrentStreams: 2 } }
}))
  t.test(`messages of any size return unchanged from a server with ${name}`, async t => {
    const { transport } = await serve(t, echo, options)
    const calls = [[], [0], [1, 0, 16_379, 16_380], [3_000_000], [70_000, 5, 70_000]].map(async sizes => {
      const requests = sizes.map(size => randomBytes(size))
      const { status, responses } = await send(transport, requests)
      t.strictSame(status, OK)
      t.ok(responses.length === sizes.length && requests.every((request, i) => request.equals(responses[i]!)))
    })
    await Promise.all(calls)
  })

t.test('headers arrive unchanged, however many paths and tokens there are', async t => {
  const { transport } = await serve(t, (stream, headers) => {
    const description = `${headers[':path']} ${headers['x-token']}`
    stream.session!.settings({ headerTableSize: description.includes('/150 ') ? 100 : 4096 })
    stream.respond(
      { 'grpc-status': '2', 'grpc-message': encodeURIComponent(description) },
      { endStream: true }
    )
  })
  const fixed = { 'x-token': 'fixed' }
  for (const i of range(400)) {
    const path = `/test/${i % 3 === 0 ? i : i % 5}`
    // The longest needs CONTINUATION frames in both directions.
    const headers = i % 7 > 0 ? fixed : { 'x-token': randomBytes(i === 70 ? 20_000 : i + 1).toString('hex') }
    const { status } = await send(transport, [], path, headers)
    if (status.description !== `${path} ${headers['x-token']}`) t.fail(`call ${i}: ${status.description}`)
  }
})

t.test('a cancelled call is never half-closed, and sends no more', async t => {
  const received: string[] = []
  const { sockets, transport } = await listen(t, createTcpServer())
  const { call } = start(transport)
  call.write(HELLO)
  await until('the client has connected', () => sockets.length > 0)
  let input = Buffer.alloc(0)
  sockets[0]!.on('data', (chunk: Buffer) => (input = Buffer.concat([input, chunk]))).write(SETTINGS)
  await until('the request has arrived', () => input.includes(HELLO))
  call.write(Buffer.alloc(100_000))
  call.end()
  call.cancel()
  sockets[0]!.write(Buffer.concat([0, 1].map(id => frame(FrameType.WINDOW_UPDATE, 0, id, [1, 0, 0, 0]))))
  sockets[0]!.write(frame(FrameType.PING, 0, 0, Buffer.from('the ping')))
  await until('the ping has been answered', () => input.includes('the ping'))
  for (let at = 24; at < input.length; at += 9 + input.readUIntBE(at, 3))
    if (input.readUInt32BE(at + 5) === 1) received.push(`${input[at + 3]}/${input[at + 4]}`)
  t.match(received.join(' '), /^1\/4( 0\/0)+ 3\/0$/)
})

t.test('the server is promised that, so that it need not wait after a half-close', async t => {
  let settings: unknown
  const record: Handler = (stream, headers) => {
    settings = stream.session!.remoteSettings
    echo(stream, headers)
  }
  await send((await serve(t, record, { remoteCustomSettings: [Setting.CANCELS_BY_RESET] })).transport)
  t.match(settings, { customSettings: { [Setting.CANCELS_BY_RESET]: 1 } })
})

t.test('a call that the server has reset sends no more', async t => {
  const { sockets, transport } = await listen(t, createTcpServer())
  const { call, status } = start(transport)
  call.write(Buffer.concat([Buffer.alloc(100_000), HELLO]))
  await until('the client has connected', () => sockets.length > 0)
  let input = Buffer.alloc(0)
  sockets[0]!.on('data', (chunk: Buffer) => (input = Buffer.concat([input, chunk]))).write(SETTINGS)
  await until('the window is used up', () => input.length > 65_535)
  const updates = [0, 1].map(id => frame(FrameType.WINDOW_UPDATE, 0, id, [1, 0, 0, 0]))
  sockets[0]!.write(Buffer.concat([...updates, frame(FrameType.RST_STREAM, 0, 1, [0, 0, 0, 2])]))
  await status
  sockets[0]!.write(frame(FrameType.PING, 0, 0, Buffer.from('the ping')))
  await until('the ping has been answered', () => input.includes('the ping'))
  t.notOk(input.includes(HELLO))
})

t.test('a paused call receives no more than a window, and holds up no other', async t => {
  const message = frameMessage(Buffer.alloc(100_000))
  const { transport } = await serve(t, (stream, headers) =>
    headers[':path'] === '/test/Call'
      ? respond(stream).end(Buffer.concat(range(50).map(() => message)))
      : echo(stream, headers)
  )
  const { call, responses, status } = start(transport)
  call.pause()
  call.end()
  const count = Math.floor(WINDOW_BYTES / message.length)
  await until('the window is used up', () => responses.length >= count)
  for (const _ of range(20)) await send(transport, [HELLO], '/test/Echo')
  t.equal(responses.length, count)
  call.resume()
  t.strictSame([await status, responses.length], [OK, 50])
})

t.test('a server that does not read causes backpressure for that call alone', async t => {
  const reading = gate()
  const { transport } = await serve(t, async (stream, headers) => {
    if (headers[':path'] === '/test/Echo') return echo(stream, headers)
    await reading.opened
    respond(stream).end(frameMessage(Buffer.from(`${(await buffer(stream)).length}`)))
  })
  const { call, responses, status, drained } = start(transport)
  t.equal(call.write(Buffer.alloc(5_000_000)), false)
  t.strictSame(await send(transport, [HELLO], '/test/Echo'), { status: OK, responses: [HELLO] })
  reading.open()
  await drained.opened
  call.end()
  t.strictSame([await status, `${responses}`], [OK, '5000005'])
})

t.test('after GOAWAY, open calls finish, and new ones use a new connection', async t => {
  const { transport, sockets } = await serve(t, (stream, headers) => {
    echo(stream, headers)
    stream.session!.goaway()
  })
  const first = start(transport)
  first.call.write(HELLO)
  await until('the first call has a response', () => first.responses.length > 0)
  t.strictSame(await send(transport), { status: OK, responses: [HELLO] })
  first.call.write(HELLO)
  first.call.end()
  t.strictSame([await first.status, first.responses], [OK, [HELLO, HELLO]])
  t.equal(sockets.length, 2)
  await until('both connections are closed', () => sockets.every(socket => socket.destroyed))
})

t.test('a connection that has used its last stream id takes no more calls, and closes', async t => {
  const { endpoint } = await serve(t, echo)
  const closed = gate()
  const connection = new Connection(endpoint, OPTIONS, closed.open, 2)
  await send(connection)
  const last = send(connection)
  t.equal(connection.acceptsCalls, false)
  t.strictSame((await last).status, OK)
  await closed.opened
})

t.test('a response that is not a complete gRPC response fails its call, and no other', async t => {
  const cases: Record<string, [Handler, Partial<Record<keyof Status, unknown>>]> = {
    failure: [
      stream =>
        respond(stream, {
          'grpc-status': '7',
          'grpc-message': 'gr%C3%B6%C3%9Fer',
          'axoniq-errorcode': 'X'
        }).end(),
      { code: 7, description: 'größer', errorCode: 'X' }
    ],
    gateway: [stream => stream.respond({ ':status': 502 }), { code: 14, description: /HTTP status 502/ }],
    unknown: [stream => stream.respond({ ':status': 404 }, { endStream: true }), { code: 12 }],
    noTrailers: [stream => stream.end(frameMessage(HELLO)), { code: 14, description: /without a status/ }],
    noStatus: [
      stream => respond(stream, { other: '1' }).end(),
      { code: 14, description: /without a status/ }
    ],
    oddStatus: [stream => respond(stream, { 'grpc-status': 'ok' }).end(), { code: 14 }],
    cut: [
      stream => respond(stream).end(frameMessage(HELLO).subarray(0, 7)),
      { description: /inside a message/ }
    ],
    page: [stream => respond(stream).end('<html></html>'), { code: 14, description: /not gRPC/ }],
    huge: [
      stream => respond(stream).write(Buffer.from([0, 0x7f, 0, 0, 0])),
      { code: 8, description: /exceeds/ }
    ],
    reset: [stream => stream.close(constants.NGHTTP2_REFUSED_STREAM), { code: 14, description: /reset .* 7/ }]
  }
  const { transport, sockets } = await serve(t, (stream, headers) =>
    (cases[headers[':path']!.slice(1)]?.[0] ?? echo)(stream, headers)
  )
  for (const [name, [, expected]] of Object.entries(cases))
    t.match((await send(transport, [HELLO], `/${name}`)).status, expected, name)
  t.strictSame([(await send(transport)).status, sockets.length], [OK, 1])
})

t.test('a server that breaks the protocol fails the calls with a reason', async t => {
  const data = frame(FrameType.DATA, 0, 1, Buffer.alloc(16_380))
  const cases: [Buffer[], RegExp][] = [
    [[Buffer.from('HTTP/1.1 400 Bad Request\r\n\r\n')], /does not speak HTTP\/2/],
    [[], /closed it before responding/],
    [[SETTINGS], /the server has closed it$/],
    [[SETTINGS, frame(FrameType.GOAWAY, 0, 0, [0, 0, 0, 1, 0, 0, 0, 11, ...HELLO])], /error code 11: hello/],
    [[SETTINGS, frame(FrameType.GOAWAY, 0, 0, Buffer.alloc(8))], /has refused the call/],
    [[SETTINGS, frame(FrameType.PUSH_PROMISE, 4, 1, [0, 0, 0, 2])], /pushed a stream/],
    [[SETTINGS, frame(FrameType.HEADERS, 0, 1), data], /interrupted a header block/],
    [[SETTINGS, frame(FrameType.HEADERS, 4, 1, [0xff, 0x7f])], /invalid table index/],
    [[SETTINGS, frame(FrameType.DATA, 8, 1, [9, 0])], /shorter than its padding/],
    [[SETTINGS, ...range(70).map(() => data)], /exceeded a flow-control window/]
  ]
  for (const [frames, description] of cases) {
    const server = createTcpServer(socket => socket.resume().end(Buffer.concat(frames)))
    const { call, status } = start((await listen(t, server)).transport)
    call.pause()
    t.match(await status, { code: 14, description })
  }
})

t.test('a server that pings without reading loses its connection', async t => {
  const pings = Buffer.concat(range(10_000).map(() => frame(FrameType.PING, 0, 0, Buffer.alloc(8))))
  const server = createTcpServer(socket => {
    socket.pause().write(SETTINGS)
    // 68 MB, of which the kernel's buffers hold a few.
    for (const _ of range(400)) socket.write(pings)
  })
  const { transport, sockets } = await listen(t, server)
  t.match(await start(transport).status, { description: /does not read/ })
  sockets[0]!.destroy()
})

t.test('the messages do not depend on how the response is split', async () => {
  const messages = fc.array(fc.uint8Array({ maxLength: 20 }).map(bytes => Buffer.from(bytes)))
  fc.assert(
    fc.property(messages, fc.array(fc.nat(12)), (sent, lengths) => {
      const received: Buffer[] = []
      const splitter = new MessageSplitter(message => received.push(message))
      let rest = Buffer.concat(sent.map(frameMessage))
      for (const length of [...lengths, rest.length]) {
        splitter.push(rest.subarray(0, length))
        rest = rest.subarray(length)
      }
      return !splitter.isInsideMessage && JSON.stringify(received) === JSON.stringify(sent)
    })
  )
})
