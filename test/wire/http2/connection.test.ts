import assert from 'node:assert'
import * as fc from 'fast-check'
import t from 'tap'
import { okTrailers, responseHeaders } from '../../../src/wire/http2/grpc/response-headers.js'
import { EncoderTable, encodeLiteralFields } from '../../../src/wire/http2/hpack/encoder-table.js'
import { FieldDecoder } from '../../../src/wire/http2/hpack/field-decoder.js'
import type { Http2Stream, RequestHandler, RequestHead } from '../../../src/wire/http2/index.js'
import { Http2ErrorCode, PREFACE } from '../../../src/wire/http2/protocol.js'
import { connectionOptions } from './support/body-server.js'
import { FakeSocket, frame, postRequest, type SentFrame, setting, uint32 } from './support/fake-socket.js'

const nothing = Buffer.alloc(0)

/** Echoes the body of each request, and records all events. */
class Echo implements RequestHandler {
  readonly events: string[] = []

  onRequest(stream: Http2Stream, head: RequestHead): void {
    const { events } = this
    const note = (what: string) => void events.push(`${stream.id} ${what}`)
    note(`${head.method} ${head.path} ${head.fields.map(({ name, value }) => `${name}=${value}`)}`)
    const bodyChunks: Buffer[] = []
    stream.listener = {
      onData: (bytes, from, to) => void bodyChunks.push(bytes.subarray(from, to)),
      onEnd() {
        const body = Buffer.concat(bodyChunks)
        note(`ended after ${body.toString('hex')}`)
        stream.respond(Buffer.of(0x88))
        stream.write(nothing, body)
        stream.end()
      },
      onAbort() {
        note(`gone after ${Buffer.concat(bodyChunks).toString('hex')}`)
        return false
      },
      onDrain: () => note('drain')
    }
  }
}

/** Headers in three frames, padding, priorities, a repeated indexed field, a reset, trailers, and all kinds of control frames. */
const conversation = Buffer.concat([
  PREFACE,
  frame(4, 0, 0, Buffer.concat([setting(4, 100), setting(1, 100)])),
  frame(1, 0, 1, Buffer.of(0x83, 0x86)),
  frame(9, 0, 1, Buffer.of(0x84, 0x40, 1, 97)),
  frame(9, 4, 1, Buffer.of(1, 98)),
  frame(0, 8, 1, Buffer.of(2, 65, 66, 0, 0)),
  frame(6, 0, 0, Buffer.alloc(8, 7)),
  frame(1, 0x2c, 3, Buffer.concat([Buffer.of(1), uint32(0), Buffer.of(9), postRequest, Buffer.of(0xbe, 0)])),
  frame(0, 1, 1, Buffer.alloc(300, 1)),
  frame(2, 0, 9, Buffer.alloc(5)),
  frame(3, 0, 3, uint32(8)),
  frame(99, 0, 0, Buffer.alloc(3)),
  frame(8, 0, 1, uint32(1000)),
  frame(1, 4, 5, postRequest),
  frame(0, 0, 5, Buffer.of(1)),
  frame(1, 5, 5, encodeLiteralFields([['grpc-note', 'done']])),
  frame(8, 0, 0, uint32(1000)),
  frame(1, 5, 7, Buffer.concat([postRequest, Buffer.of(0xbe)])),
  frame(7, 0, 0, Buffer.alloc(8))
])

function outcomeOf(chunks: readonly Buffer[]) {
  const echo = new Echo()
  const options = connectionOptions()
  const socket = new FakeSocket(echo, options)
  for (const chunk of chunks) socket.send(chunk)
  const { ended, refused } = options.counters
  return { events: echo.events, sent: joined(socket.frames()), isEnded: socket.isEnded, ended, refused }
}

/** Formats frames as text. Consecutive DATA frames of a stream are merged, because their number depends on timing. */
function joined(frames: readonly SentFrame[]): string[] {
  const texts: string[] = []
  let last = ''
  for (const { type, flags, id, payload } of frames) {
    const head = `${type} ${flags} ${id} `
    if (head === last && type === 0 && flags === 0) texts.push(texts.pop() + payload.toString('hex'))
    else texts.push(head + payload.toString('hex'))
    last = head
  }
  return texts
}

function cut(bytes: Buffer, sizes: readonly number[]): Buffer[] {
  const chunks: Buffer[] = []
  for (let at = 0, index = 0; at < bytes.length; index++) {
    const end = at + sizes[index % sizes.length]!
    chunks.push(Buffer.from(bytes.subarray(at, end)))
    at = end
  }
  return chunks
}

const sizes = fc.array(fc.oneof(fc.integer({ min: 1, max: 12 }), fc.integer({ min: 1, max: 700 })), {
  minLength: 1,
  maxLength: 8
})

t.test('a conversation has the same result regardless of how its bytes are split', t => {
  const whole = outcomeOf([conversation])
  t.strictSame(whole.events, [
    '1 POST / a=b',
    '3 POST / a=b',
    '1 ended after 4142'.replace('4142', `4142${'01'.repeat(300)}`),
    '3 gone after ',
    '5 POST / ',
    '5 ended after 01',
    '7 POST / a=b',
    '7 ended after '
  ])
  t.equal(whole.isEnded, false)
  t.strictSame(outcomeOf(cut(conversation, [1])), whole, 'one byte at a time')
  fc.assert(
    fc.property(sizes, sizes => assert.deepEqual(outcomeOf(cut(conversation, sizes)), whole)),
    {
      numRuns: 500
    }
  )
  t.end()
})

t.test('a corrupted conversation is also independent of splitting, and at worst closes the connection', t => {
  const changes = fc.array(fc.tuple(fc.nat(conversation.length - 1), fc.nat(255)), {
    minLength: 1,
    maxLength: 5
  })
  fc.assert(
    fc.property(changes, sizes, (changes, sizes) => {
      const bytes = Buffer.from(conversation)
      for (const [at, value] of changes) bytes[at] = value
      assert.deepEqual(outcomeOf(cut(bytes, sizes)), outcomeOf([bytes]))
    }),
    { numRuns: process.env.CI_FULL === '1' ? 200_000 : 2_000 }
  )
  t.pass('the outcome is the same for all mutations')
  t.end()
})

t.test('data respects the stream and connection windows, and streams are served round-robin', t => {
  const echo = new Echo()
  const socket = new FakeSocket(echo, connectionOptions())
  socket
    .sendPreface()
    .send(frame(1, 4, 1, postRequest), frame(1, 4, 3, postRequest))
    .frames()
  socket.send(
    frame(0, 0, 1, Buffer.alloc(16_000)),
    frame(0, 0, 1, Buffer.alloc(16_000)),
    frame(0, 0, 1, Buffer.alloc(16_000))
  )
  socket.send(frame(0, 1, 1, Buffer.alloc(12_000, 1)))
  socket.send(frame(0, 0, 3, Buffer.alloc(16_000)), frame(0, 1, 3, Buffer.alloc(16_000, 3)))
  const dataOf = (id: number, frames = socket.frames()) =>
    frames
      .filter(frame => frame.type === 0 && frame.id === id)
      .reduce((sum, { payload }) => sum + payload.length, 0)
  const first = socket.frames()
  t.equal(dataOf(1, first), 60_000)
  t.equal(dataOf(3, first), 5_535, 'only what is left of the connection window')
  socket.send(frame(8, 0, 3, uint32(100_000)))
  t.equal(dataOf(3), 0, 'opening the stream window alone is not enough')
  socket.send(frame(8, 0, 0, uint32(1)))
  t.equal(dataOf(3), 1)
  socket.send(frame(8, 0, 0, uint32(100_000)))
  const rest = socket.frames()
  t.equal(dataOf(3, rest), 26_464)
  t.strictSame([rest.at(-1)?.type, rest.at(-1)?.flags], [0, 1], 'the last frame ends the stream')
  t.equal(socket.connection.openStreams, 0)
  t.end()
})

t.test('a draining connection serves requests in flight, refuses later ones, and then closes', t => {
  const echo = new Echo()
  const socket = new FakeSocket(echo, connectionOptions())
  socket
    .sendPreface()
    .send(frame(1, 4, 1, postRequest))
    .frames()
  socket.connection.drain()
  t.strictSame(
    socket.frames().map(({ type, payload }) => [type, payload.readUInt32BE(0)]),
    [
      [7, 2 ** 31 - 1],
      [6, 0]
    ]
  )
  socket.send(frame(1, 5, 3, postRequest), frame(6, 1, 0, Buffer.alloc(8)), frame(1, 5, 5, postRequest))
  t.strictSame(
    socket
      .frames()
      .filter(({ type }) => type === 7 || type === 3)
      .map(({ type, id, payload }) => [type, id, payload.readUInt32BE(0)]),
    [
      [7, 0, 3],
      [3, 5, 7]
    ]
  )
  t.notOk(socket.isEnded)
  socket.send(frame(0, 1, 1))
  t.ok(socket.isEnded)
  t.strictSame(
    echo.events.filter(text => text.includes('ended')),
    ['3 ended after ', '1 ended after ']
  )
  t.end()
})

t.test('a paused listener receives at most one stream window, which is replenished later', t => {
  let stream: Http2Stream | undefined
  const handler: RequestHandler = {
    onRequest(begun) {
      stream = begun
      begun.listener = {
        onData: (_bytes, from, to) => begun.hold(begun.heldBytes + to - from),
        onEnd: () => {},
        onAbort: () => false,
        onDrain: () => {}
      }
    }
  }
  const limits = { streamWindowBytes: 30_000, connectionWindowBytes: 100_000 }
  const socket = new FakeSocket(handler, connectionOptions(limits))
  socket
    .sendPreface()
    .send(frame(1, 4, 1, postRequest))
    .frames()
  socket.send(frame(0, 0, 1, Buffer.alloc(16_000)), frame(0, 0, 1, Buffer.alloc(14_000)))
  t.strictSame(socket.frames(), [], 'the window is not replenished')
  stream?.hold(0)
  t.strictSame(
    socket.frames().map(({ type, id, payload }) => [type, id, payload.readUInt32BE(0)]),
    [[8, 1, 30_000]]
  )
  socket.send(
    frame(0, 0, 1, Buffer.alloc(16_000)),
    frame(0, 0, 1, Buffer.alloc(14_000)),
    frame(0, 0, 1, Buffer.of(1))
  )
  const [reset] = socket.frames().filter(({ type }) => type === 3)
  t.equal(reset?.payload.readUInt32BE(0), 3, 'data beyond the window is a FLOW_CONTROL_ERROR')
  t.end()
})

const data = (id: number, size: number): Buffer => frame(0, 0, id, Buffer.alloc(size))

/** Records each new stream and holds all of its data unread. */
class Holder implements RequestHandler {
  readonly streams: Http2Stream[] = []
  drains = 0

  onRequest(stream: Http2Stream): void {
    this.streams.push(stream)
    stream.listener = {
      onData: (_bytes, from, to) => stream.hold(stream.heldBytes + to - from),
      onEnd: () => {},
      onAbort: () => false,
      onDrain: () => void this.drains++
    }
  }
}

t.test('when paused streams are reset, their share of the connection window is returned', t => {
  const limits = { streamWindowBytes: 35_000, connectionWindowBytes: 70_000 }
  const socket = new FakeSocket(new Holder(), connectionOptions(limits)).sendPreface()
  for (const id of [1, 3])
    socket.send(frame(1, 4, id, postRequest), ...[15_000, 15_000, 5000].map(size => data(id, size)))
  socket.frames()
  socket.send(frame(3, 0, 1, uint32(8)), frame(3, 0, 3, uint32(8)))
  t.strictSame(
    socket.frames().map(({ type, id, payload }) => [type, id, payload.readUInt32BE(0)]),
    [
      [8, 0, 35_000],
      [8, 0, 35_000]
    ]
  )
  t.end()
})

t.test('a paused stream that holds most of the connection window does not block other streams', t => {
  const limits = { streamWindowBytes: 50_000, connectionWindowBytes: 80_000 }
  const holder = new Holder()
  const socket = new FakeSocket(holder, connectionOptions(limits)).sendPreface()
  socket.send(frame(1, 4, 1, postRequest), frame(1, 4, 3, postRequest))
  socket.send(...[1, 1, 1, 1, 1, 3, 3, 3].map(id => data(id, 10_000)))
  socket.frames()
  holder.streams[1]?.hold(0)
  t.strictSame(
    socket.frames().map(({ type, id, payload }) => [type, id, payload.readUInt32BE(0)]),
    [
      [8, 3, 30_000],
      [8, 0, 30_000]
    ]
  )
  t.end()
})

t.test('a backpressured stream receives a drain event, even after further writes', t => {
  const holder = new Holder()
  const socket = new FakeSocket(holder, connectionOptions({ streamBufferBytes: 100_000 })).sendPreface()
  socket.send(frame(1, 4, 1, postRequest))
  const stream = holder.streams[0]!
  t.equal(stream.write(nothing, Buffer.alloc(170_000)), false)
  socket.send(frame(8, 0, 1, uint32(20_000)), frame(8, 0, 0, uint32(20_000)))
  t.equal(holder.drains, 0, 'more than half of the buffer is still full')
  t.equal(stream.write(nothing, Buffer.of(1)), false)
  socket.send(frame(8, 0, 1, uint32(100_000)), frame(8, 0, 0, uint32(100_000)))
  t.equal(holder.drains, 1)
  t.end()
})

t.test('sends the end of a response even if other streams have exhausted the connection window', t => {
  const holder = new Holder()
  const socket = new FakeSocket(holder, connectionOptions()).sendPreface()
  socket.send(frame(1, 4, 1, postRequest), frame(1, 4, 3, postRequest))
  socket.send(frame(8, 0, 0, uint32(128 * 1024 - 65_535)), frame(8, 0, 1, uint32(1_000_000)))
  socket.frames()
  socket.completesWrites = false
  holder.streams[0]?.write(nothing, Buffer.alloc(300_000))
  holder.streams[1]?.end(encodeLiteralFields([['grpc-status', '5']]))
  socket.completeWrites()
  t.strictSame(
    socket
      .frames()
      .filter(({ id }) => id === 3)
      .map(({ type }) => type),
    [1, 3]
  )
  t.end()
})

t.test('concurrent round trips share a ping, but later ones do not', t => {
  const socket = new FakeSocket(new Echo(), connectionOptions()).sendPreface()
  const done: number[] = []
  const ask = (number: number) => socket.connection.afterRoundTrip(() => void done.push(number))
  const pings = () => socket.frames().filter(({ type, flags }) => type === 6 && flags === 0).length
  const pong = frame(6, 1, 0, Buffer.alloc(8))
  socket.frames()
  ask(1)
  ask(2)
  t.equal(pings(), 1)
  ask(3)
  t.equal(pings(), 1)
  socket.send(pong)
  t.same(done, [1, 2], 'the client had not received the second ping')
  socket.send(pong)
  t.same(done, [1, 2, 3])
  ask(4)
  socket.connection.drain()
  t.equal(pings(), 2, 'the client must learn that no further requests are accepted')
  t.end()
})

t.test(
  'violations of the stream state, content-length and flow control reset the stream or close the connection',
  async t => {
    const silent: RequestHandler = { onRequest: () => {} }
    /** Returns the error code of each RST_STREAM and GOAWAY frame that the server sends. */
    const errorsAfter = (...frames: Buffer[]) =>
      new FakeSocket(silent, connectionOptions())
        .sendPreface()
        .send(...frames)
        .frames()
        .flatMap<object>(({ type, payload }) => {
          if (type === 3) return { reset: payload.readUInt32BE(0) }
          return type === 7 ? { goAway: payload.readUInt32BE(4) } : []
        })
    const complete = frame(1, 5, 1, postRequest)
    const trailers = frame(1, 5, 1, encodeLiteralFields([['note', 'late']]))
    t.same(errorsAfter(complete), [])
    t.same(errorsAfter(complete, frame(0, 0, 1, Buffer.of(1))), [{ reset: Http2ErrorCode.STREAM_CLOSED }])
    t.same(errorsAfter(complete, trailers), [{ reset: Http2ErrorCode.STREAM_CLOSED }])

    const sized = frame(1, 4, 1, Buffer.concat([postRequest, encodeLiteralFields([['content-length', '2']])]))
    t.same(errorsAfter(sized, frame(0, 1, 1, Buffer.of(1, 2))), [])
    t.same(errorsAfter(sized, frame(0, 1, 1, Buffer.of(1))), [{ reset: Http2ErrorCode.PROTOCOL_ERROR }])

    const badPath = Buffer.concat([Buffer.of(0x83, 0x86), encodeLiteralFields([[':path', '/a\nb']])])
    t.same(errorsAfter(frame(1, 5, 1, badPath)), [{ reset: Http2ErrorCode.PROTOCOL_ERROR }])

    const largestWindow = frame(8, 0, 1, uint32(2 ** 31 - 1 - 65_535))
    t.same(errorsAfter(complete, largestWindow), [])
    t.same(errorsAfter(complete, largestWindow, frame(4, 0, 0, setting(4, 65_536))), [
      { goAway: Http2ErrorCode.FLOW_CONTROL_ERROR }
    ])
  }
)

t.test('a client that exceeds the connection window is disconnected', async t => {
  const holding: RequestHandler = { onRequest: stream => stream.hold(65_535) }
  const socket = new FakeSocket(holding, connectionOptions({ connectionWindowBytes: 65_536 })).sendPreface()
  const data = frame(0, 0, 1, Buffer.alloc(16_384))
  socket.send(frame(1, 4, 1, postRequest), data, data, data, data)
  t.equal(socket.isEnded, false)
  const goAway = socket
    .send(data)
    .frames()
    .find(({ type }) => type === 7)!
  t.same([socket.isEnded, goAway.payload.readUInt32BE(4)], [true, Http2ErrorCode.FLOW_CONTROL_ERROR])
})

t.test('a client without a header table can decode every response', async t => {
  const table = new EncoderTable()
  table.limit(0)
  const decoder = new FieldDecoder(0, 10)
  const names = [responseHeaders, okTrailers, responseHeaders, okTrailers].map(block => {
    const bytes = typeof block === 'function' ? block(table) : block
    return decoder
      .decode(bytes, 0, bytes.length, 1000)!
      .map(({ name }) => name)
      .join()
  })
  t.same(names, [':status,content-type', 'grpc-status', ':status,content-type', 'grpc-status'])
})

t.test('a small write behind a pending one is sent intact', async t => {
  const socket = new FakeSocket(new Echo(), connectionOptions())
  socket.completesWrites = false
  socket.sendPreface().frames()
  for (const byte of [1, 2]) socket.send(frame(6, 0, 0, Buffer.alloc(8, byte)))
  t.same(
    socket.frames().map(({ payload }) => payload),
    [Buffer.alloc(8, 1), Buffer.alloc(8, 2)]
  )
})
