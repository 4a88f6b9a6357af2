import { gzipSync } from 'node:zlib'
import t from 'tap'
import { encodeLiteralFields } from '../../../../src/wire/http2/hpack/encoder-table.js'
import { type GrpcCall, GrpcConnection } from '../../../../src/wire/http2/index.js'
import { PREFACE, Setting } from '../../../../src/wire/http2/protocol.js'
import { manualScheduler, unhurriedScheduler } from '../../../support/scheduler.js'
import { connectionOptions } from '../support/body-server.js'
import { frame, setting, uint32 } from '../support/fake-socket.js'

const request = Buffer.concat([
  Buffer.of(0x83, 0x86),
  encodeLiteralFields([
    [':path', '/test/Call'],
    ['content-type', 'application/grpc']
  ])
])
const message = Buffer.of(0, 0, 0, 0, 1, 7)

t.test('a half-close commits at once if the client has promised to cancel only by a reset', async t => {
  for (const value of [0, 1]) {
    let ends = 0
    const listener = {
      onMessage() {},
      onEnd: () => void ends++,
      onError() {},
      onAbort: () => false,
      onDrain() {}
    }
    const options = {
      ...connectionOptions(),
      scheduler: unhurriedScheduler(),
      messageBytesMax: 100,
      onCall: (call: GrpcCall) => call.start(listener, 'clientStream')
    }
    const { http2 } = new GrpcConnection({ schedule() {}, write() {}, end() {} }, 'test', options)
    const settings = frame(4, 0, 0, setting(Setting.CANCELS_BY_RESET, value))
    http2.receive(Buffer.concat([PREFACE, settings, frame(1, 4, 1, request), frame(0, 1, 1, message)]))
    t.equal(ends, value)
  }
})

t.test(
  'a half-close does not commit if the client cancels in the same write as its PING acknowledgment',
  async t => {
    for (const [isCancelled, isInterrupted] of [
      [false, false],
      [true, false],
      [false, true],
      [true, true]
    ]) {
      const events: string[] = []
      const listener = {
        onMessage: () => void events.push('message'),
        onEnd: () => void events.push('end'),
        onError() {},
        onAbort: () => {
          events.push('gone')
          return false
        },
        onDrain() {}
      }
      const options = {
        ...connectionOptions(),
        scheduler: unhurriedScheduler(),
        messageBytesMax: 100,
        onCall: (call: GrpcCall) => call.start(listener, 'clientStream')
      }
      const { http2 } = new GrpcConnection({ schedule() {}, write() {}, end() {} }, 'test', options)
      http2.receive(
        Buffer.concat([PREFACE, frame(4, 0, 0), frame(1, 4, 1, request), frame(0, 1, 1, message)])
      )
      const pong = frame(6, 1, 0, Buffer.alloc(8))
      const write = isCancelled ? Buffer.concat([pong, frame(3, 0, 1, Buffer.from([0, 0, 0, 8]))]) : pong
      let isDone = http2.receive(write, isInterrupted ? -1 : undefined)
      t.equal(isDone, !isInterrupted)
      await new Promise(resolve => setImmediate(resolve))
      while (!isDone) isDone = http2.proceed(-1)
      t.same(events, ['message', isCancelled ? 'gone' : 'end'])
    }
  }
)

t.test('compressed messages that wait for their turn hold back the window', async t => {
  const { scheduler, clock, iterate } = manualScheduler()
  scheduler.run('other', () => clock.advance(10))
  let messages = 0
  const listener = {
    onMessage: () => void messages++,
    onEnd() {},
    onError() {},
    onAbort: () => false,
    onDrain() {}
  }
  const options = {
    ...connectionOptions(),
    scheduler,
    messageBytesMax: 20_000,
    onCall: (call: GrpcCall) => call.start(listener, 'clientStream')
  }
  const written: Buffer[] = []
  const sink = { schedule() {}, write: (bytes: Buffer) => void written.push(Buffer.from(bytes)), end() {} }
  const { http2 } = new GrpcConnection(sink, 'test', options)
  const hasSentWindowUpdate = () => {
    http2.flush()
    return Buffer.concat(written.splice(0)).includes(frame(8, 0, 1, Buffer.alloc(4)).subarray(0, 9))
  }
  const body = gzipSync(Buffer.alloc(16_000), { level: 0 })
  const data = frame(0, 0, 1, Buffer.concat([Buffer.of(1), uint32(body.length), body]))
  const headers = Buffer.concat([request, encodeLiteralFields([['grpc-encoding', 'gzip']])])
  http2.receive(Buffer.concat([PREFACE, frame(4, 0, 0), frame(1, 4, 1, headers), ...Array(32).fill(data)]))
  t.same([messages, hasSentWindowUpdate()], [0, false])
  await iterate()
  t.same([messages, hasSentWindowUpdate()], [32, true])
})
