import t from 'tap'
import { encodeLiteralFields } from '../../../src/wire/http2/hpack/encoder-table.js'
import type {
  ConnectionCloseReason,
  ConnectionOptions,
  Http2Stream,
  RefusalReason
} from '../../../src/wire/http2/index.js'
import { smallAdmission, testOwner } from '../../support/admission.js'
import { bodyHandler, connectionOptions } from './support/body-server.js'
import { FakeSocket, frame, postRequest, setting, uint32 } from './support/fake-socket.js'

/** The clock does not advance, so the rate limits never recover. */
const options = (): ConnectionOptions => ({ ...connectionOptions(), nowMs: () => 0 })

const many = (count: number, make: (index: number) => Buffer): Buffer =>
  Buffer.concat(Array.from({ length: count }, (_, index) => make(index)))
const streamId = (index: number): number => index * 2 + 1
/** Invalid trailers, because they are sent without END_STREAM. */
const trailers = encodeLiteralFields([['a', 'b']])
const open = (index: number): Buffer => frame(1, 4, streamId(index), postRequest)

interface Attack {
  readonly bytes: () => Buffer
  readonly ends: ConnectionCloseReason
  /** If true, the attacker does not read what the server sends. */
  readonly stopsReading?: boolean
}

/** Attacks that get their connection closed, named by kind and best-known CVE. */
const attacks: Readonly<Record<string, Attack>> = {
  'rapid resets (CVE-2023-44487)': {
    bytes: () => many(20_001, index => Buffer.concat([open(index), frame(3, 0, streamId(index), uint32(8))])),
    ends: 'resets'
  },
  'requests that force the server to reset them (CVE-2025-8671)': {
    bytes: () => many(20_001, index => Buffer.concat([open(index), frame(1, 4, streamId(index), trailers)])),
    ends: 'resets'
  },
  'endless headers (CVE-2024-27983)': {
    bytes: () =>
      Buffer.concat([frame(1, 0, 1, postRequest), many(5, () => frame(9, 0, 1, Buffer.alloc(4000)))]),
    ends: 'headers'
  },
  'endless headers in empty frames (CVE-2019-9518)': {
    bytes: () => Buffer.concat([frame(1, 0, 1, postRequest), many(33, () => frame(9, 0, 1))]),
    ends: 'headers'
  },
  'endless empty data frames (CVE-2019-9518)': {
    bytes: () => Buffer.concat([open(0), many(100_001, () => frame(0, 0, 1))]),
    ends: 'idleFrames'
  },
  'pings (CVE-2019-9512)': {
    bytes: () => many(100_001, () => frame(6, 0, 0, Buffer.alloc(8))),
    ends: 'idleFrames'
  },
  'priorities (CVE-2019-9513)': {
    bytes: () => many(100_001, () => frame(2, 0, 1, Buffer.alloc(5))),
    ends: 'idleFrames'
  },
  'settings (CVE-2019-9515)': { bytes: () => many(201, () => frame(4, 0, 0)), ends: 'settings' },
  'unread PING acknowledgments (CVE-2019-9512)': {
    bytes: () => many(12_000, () => frame(6, 0, 0, Buffer.alloc(8))),
    ends: 'unread',
    stopsReading: true
  },
  'window updates of one byte (CVE-2019-9511)': {
    bytes: () =>
      Buffer.concat([
        frame(4, 0, 0, setting(4, 0)),
        many(1001, index => {
          const id = streamId(index)
          return Buffer.concat([frame(1, 5, id, postRequest), many(20, () => frame(8, 0, id, uint32(1)))])
        })
      ]),
    ends: 'crumbs'
  },
  'window updates above the maximum (CVE-2026-21714)': {
    bytes: () => many(2, () => frame(8, 0, 0, uint32(2 ** 31 - 1))),
    ends: 'protocol'
  },
  'oversized header tables (CVE-2016-6581)': {
    bytes: () => frame(1, 4, 1, Buffer.concat([Buffer.from('3fe1ff03', 'hex'), postRequest])),
    ends: 'protocol'
  }
}

for (const [name, { bytes, ends, stopsReading }] of Object.entries(attacks)) {
  t.test(`${name} close only the attacker's connection`, t => {
    const shared = options()
    const attacker = new FakeSocket(bodyHandler, shared).sendPreface()
    const other = new FakeSocket(bodyHandler, shared).sendPreface()
    attacker.completesWrites = stopsReading !== true
    attacker.send(bytes())
    t.ok(attacker.isEnded)
    t.strictSame(
      Object.entries(shared.counters.ended).filter(([, count]) => count > 0),
      [[ends, 1]]
    )
    other.frames()
    other.send(frame(1, 5, 1, postRequest))
    t.strictSame(
      other.frames().map(({ type }) => type),
      [1, 0, 0],
      'the other connection is served'
    )
    t.end()
  })
}

t.test('the limits on control frames are rates, so a client can send many over a long period', t => {
  let nowMs = 0
  const socket = new FakeSocket(bodyHandler, { ...options(), nowMs: () => nowMs }).sendPreface()
  for (let second = 0; second < 30; second++) {
    socket.send(many(20, () => frame(4, 0, 0)))
    nowMs += 1000
  }
  t.notOk(socket.isEnded)
  t.end()
})

t.test('a client can send a small window update for each response, as the gRPC C core does', t => {
  const socket = new FakeSocket(bodyHandler, options()).sendPreface()
  socket.send(frame(8, 0, 0, uint32(10_000_000)))
  socket.send(
    many(20_001, index => {
      const id = streamId(index)
      return Buffer.concat([open(index), frame(8, 0, id, uint32(5)), frame(0, 1, id)])
    })
  )
  t.notOk(socket.isEnded)
  t.equal(socket.frames().filter(({ type }) => type === 1).length, 20_001, 'all requests get a response')
  t.end()
})

t.test('rejects HPACK bombs (CVE-2016-6581)', t => {
  const shared = options()
  const socket = new FakeSocket(bodyHandler, shared).sendPreface()
  const remembered = Buffer.concat([Buffer.of(0x40, 1, 97, 0x7f, 0x81, 0x0f), Buffer.alloc(2048, 98)])
  socket.send(frame(1, 5, 1, Buffer.concat([postRequest, remembered])))
  socket.frames()
  socket.send(frame(1, 5, 3, Buffer.concat([postRequest, Buffer.alloc(8, 0xbe)])))
  socket.send(frame(1, 5, 5, Buffer.concat([postRequest, Buffer.alloc(200, 0x90)])))
  t.equal(shared.counters.refused.headers, 2, 'one for its size, and one for its number of fields')
  t.ok(
    socket.frames().every(({ type, payload }) => type === 1 && payload.toString('latin1') === '\x08\x03431'),
    'with status 431'
  )
  socket.send(frame(1, 5, 7, Buffer.concat([postRequest, Buffer.of(0xbe)])))
  t.equal(socket.frames().length, 3, 'the connection stays open')
  t.end()
})

t.test(
  'a connection whose open requests use too much memory is closed, and others are not (CVE-2026-49975)',
  async t => {
    const { memory } = smallAdmission()
    const shared = { ...options(), memory }
    const headers = Buffer.concat([postRequest, encodeLiteralFields([['a', 'b'.repeat(8000)]])])
    const other = new FakeSocket(
      { onRequest: () => {} },
      { ...shared, owner: testOwner('other') }
    ).sendPreface()
    other.send(open(0), open(1))
    const hoarder = new FakeSocket({ onRequest: () => {} }, shared).sendPreface()
    for (let index = 0; index < 200; index++) hoarder.send(frame(1, 4, streamId(index), headers))
    await Promise.resolve()
    t.same([hoarder.connection.isClosed, shared.counters.ended.memory], [true, 1])
    t.equal(other.connection.openStreams, 2)
    other.connection.onSocketClosed()
    t.equal(memory.used, 0, 'all memory is released')
  }
)

t.test('unread responses apply backpressure once the client is at its memory limit (CVE-2019-9517)', t => {
  const shared = { ...options(), memory: smallAdmission().memory }
  const responses: boolean[] = []
  const handler = {
    onRequest(stream: Http2Stream) {
      stream.respond(Buffer.of(0x88))
      responses.push(stream.write(Buffer.alloc(0), Buffer.alloc(100_000)))
    }
  }
  const hoarder = new FakeSocket(handler, shared).sendPreface()
  for (let index = 0; index < 6; index++) hoarder.send(open(index))
  t.strictSame(responses, [true, true, true, true, false, false])
  const other = new FakeSocket(bodyHandler, { ...shared, owner: testOwner('other') }).sendPreface()
  other.frames()
  other.send(frame(1, 5, 1, postRequest))
  t.equal(other.frames().length, 3, 'another connection is served')
  hoarder.send(frame(8, 0, 0, uint32(10_000_000)), frame(4, 0, 0, setting(4, 200_000)))
  hoarder.send(open(6))
  t.equal(responses.at(-1), true, 'a client that resumes reading is served again')
  t.end()
})

t.test('a message is charged in full until the client has read its last byte', t => {
  const shared = { ...options(), memory: smallAdmission().memory }
  const handler = {
    onRequest(stream: Http2Stream) {
      stream.respond(Buffer.of(0x88))
      stream.write(Buffer.alloc(0), Buffer.alloc(60_000))
    }
  }
  const client = new FakeSocket(handler, shared).sendPreface()
  client.send(frame(4, 0, 0, setting(4, 0)), open(0))
  const unreadBytes = shared.memory.used
  client.send(frame(8, 0, 1, uint32(59_999)))
  t.equal(shared.memory.used, unreadBytes)
  client.send(frame(8, 0, 1, uint32(1)))
  t.equal(shared.memory.used, unreadBytes - 60_000)
  t.end()
})

t.test('work that continues after a reset counts as an open request', t => {
  const streams: Http2Stream[] = []
  const handler = {
    onRequest(stream: Http2Stream) {
      streams.push(stream)
      stream.listener = { onData() {}, onEnd() {}, onAbort: () => true, onDrain() {} }
    }
  }
  const shared = { ...connectionOptions({ streamsMax: 10 }), nowMs: () => 0 }
  const socket = new FakeSocket(handler, shared).sendPreface()
  for (let index = 0; index < 15; index++) socket.send(open(index), frame(3, 0, streamId(index), uint32(8)))
  t.equal(streams.length, 10)
  const refused: Record<RefusalReason, number> = shared.counters.refused
  t.equal(refused.tooMany, 5)
  streams[0]?.release()
  socket.send(open(20))
  t.equal(streams.length, 11, 'the next request is accepted once the work has finished')
  t.end()
})
