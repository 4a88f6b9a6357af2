import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import t from 'tap'
import { FrameSocket } from '../../../plugins/peers/sockets/frame-socket.js'
import { encodePing, encodeStreamEnd, lengthPrefix } from '../../../src/peers/index.js'
import { until } from './transports.js'

const KiB = 1024

/** A connection whose writes complete only when the test allows it. */
function slowConnection(onFrame: (frames: FrameSocket) => void = () => {}) {
  const leaving: (() => void)[] = []
  const socket = new Duplex({ read() {}, write: (_bytes, _encoding, done) => void leaving.push(done) })
  const received = { frames: 0, drains: 0, isOver: false }
  const frames = new FrameSocket(socket as unknown as Socket, {
    onFrame: () => {
      received.frames++
      onFrame(frames)
    },
    onDrain: () => void received.drains++,
    onMalformed: () => {},
    onEnd: () => {
      received.isOver = true
    }
  })
  t.teardown(() => frames.destroy())
  const receive = (...received: readonly Buffer[]) =>
    socket.push(Buffer.concat(received.flatMap(frame => [lengthPrefix(frame), frame])))
  return { frames, received, leaving, receive }
}

t.test(
  'a backpressured writer receives a drain event, regardless of what it wrote in the meantime',
  async t => {
    const { frames, received, leaving } = slowConnection()
    t.equal(frames.writeAll([Buffer.alloc(600 * KiB)]), true)
    t.equal(frames.writeAll([Buffer.alloc(600 * KiB)]), false)
    leaving.shift()!()
    frames.write(encodePing())
    while (leaving.length > 0) leaving.shift()!()
    await until('all bytes are written', () => frames.unsentBytes === 0)
    t.equal(received.drains, 1)
  }
)

t.test('pings from a peer that does not read cannot exhaust memory', async t => {
  const { frames, received, leaving, receive } = slowConnection()
  receive(...Array<Buffer>(10_000).fill(encodePing()), encodeStreamEnd())
  await until('all pings are read', () => received.frames === 1)
  t.ok(frames.unsentBytes < KiB, `${frames.unsentBytes} bytes are unsent`)
  leaving.shift()!()
  receive(encodePing())
  await until('the next ping gets a pong', () => leaving.length === 1)
})

t.test('a paused connection keeps sending pongs', async t => {
  const { frames, leaving } = slowConnection()
  frames.pause()
  t.equal(leaving.length, 1)
  for (const sign of ['second', 'third']) {
    leaving.shift()!()
    await until(`the ${sign} pong is sent`, () => leaving.length === 1)
  }
})

t.test('ignores frames after the one that closed the connection', async t => {
  const { received, receive } = slowConnection(frames => frames.destroy())
  receive(encodeStreamEnd(), encodeStreamEnd())
  await until('the connection has closed', () => received.isOver)
  t.equal(received.frames, 1)
})
