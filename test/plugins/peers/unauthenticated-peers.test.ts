import { once } from 'node:events'
import { connect } from 'node:net'
import t from 'tap'
import { PeerConnection } from '../../../plugins/peers/sockets/peer-connection.js'
import { ManualClock, systemClock } from '../../../src/kernel/index.js'
import {
  encodeHello,
  encodePing,
  encodeStreamChunk,
  encodeWelcome,
  Lane,
  lengthPrefix
} from '../../../src/peers/index.js'
import { type Addresses, append, startNode, until, vote } from './transports.js'

const helloFrame = {
  lane: Lane.bulk,
  node: 'x',
  incarnation: 1,
  target: 'b',
  targetIncarnation: 0,
  header: Buffer.alloc(0),
  address: { host: '127.0.0.1', port: 1 }
}

/** Opens a connection on which the test can send arbitrary frames. */
function connectRaw(t: Parameters<typeof startNode>[0], port: number) {
  const options = { clock: systemClock, connectTimeoutMs: 1000, keepAliveMs: 0, keepAliveTimeoutMs: 1000 }
  const received: { kinds: number[]; reason: string | undefined; ended: boolean } = {
    kinds: [],
    reason: undefined,
    ended: false
  }
  const connection = new PeerConnection({ host: '127.0.0.1', port }, options, {
    onFrame: ({ kind }) => void received.kinds.push(kind),
    onDrain: () => {},
    onLost: (_, reason) => Object.assign(received, { reason, ended: true })
  })
  t.teardown(() => connection.frames.destroy())
  return { received, connection }
}

t.test('rejects a connection that does not start with a hello, and sends the reason', async t => {
  const b = await startNode(t, 'b', new Map())
  const cases: [Buffer, RegExp][] = [
    [Buffer.from('nonsense'), /malformed/],
    [Buffer.alloc(0), /unexpected end of frame/],
    [encodeWelcome({ node: 'x', incarnation: 1 }), /not a Hello frame/],
    [Buffer.alloc(1100 * 1024), /not a cluster node/]
  ]
  for (const [frame, pattern] of cases) {
    const { received, connection } = connectRaw(t, b.network.port)
    connection.frames.write(frame)
    await until(`the connection is rejected with ${pattern}`, () => received.ended)
    t.match(received.reason, pattern)
  }
  t.equal(b.network.listener.stats.refused, cases.length)
})

t.test('a malformed frame closes only its own connection', async t => {
  const addresses: Addresses = new Map()
  const a = await startNode(t, 'a', addresses)
  const b = await startNode(t, 'b', addresses)
  a.transport.send('b', [vote(1, 1)])
  await until('a is connected', () => b.recorder.messages.length === 1)
  const { received, connection } = connectRaw(t, b.network.port)
  connection.frames.write(encodeHello(helloFrame))
  connection.frames.write(Buffer.from([0x10, 4, 3, 0, 0, 0, 9, 9]))
  await until('refused', () => received.ended)
  t.match(received.reason, /malformed at byte/)
  a.transport.send('b', [append(1, 1)])
  await until('other nodes are served', () => b.recorder.messages.length === 2)
  t.equal(a.transport.peers[0]!.losses, 0)
})

t.test('ignores frames from a newer version', async t => {
  const b = await startNode(t, 'b', new Map())
  const { received, connection } = connectRaw(t, b.network.port)
  connection.frames.write(encodeHello(helloFrame))
  connection.frames.write(Buffer.from([0x1f, 99, 1, 2, 3]))
  connection.frames.write(encodeStreamChunk(Buffer.from('not for this lane')))
  await until('welcome', () => received.kinds.length === 1)
  t.equal(received.ended, false)
  t.equal(b.network.listener.stats.refused, 0)
})

t.test('a second connection from the same node on the same lane replaces the first', async t => {
  const b = await startNode(t, 'b', new Map())
  const first = connectRaw(t, b.network.port)
  first.connection.frames.write(encodeHello(helloFrame))
  await until('the first is accepted', () => first.received.kinds.length === 1)
  const second = connectRaw(t, b.network.port)
  second.connection.frames.write(encodeHello(helloFrame))
  await until('the first is closed', () => first.received.ended)
  t.equal(second.received.ended, false)
})

t.test('closes a connection that has not completed the handshake after five seconds', async t => {
  const clock = new ManualClock()
  const b = await startNode(t, 'b', new Map(), { clock })
  const { received } = connectRaw(t, b.network.port)
  const other = connectRaw(t, b.network.port)
  other.connection.frames.write(encodeHello(helloFrame))
  await until('the other is accepted', () => other.received.kinds.length === 1)
  clock.advance(5000)
  await until('ended', () => received.ended)
  t.match(received.reason, /handshake was not completed in time/)
  t.equal(other.received.ended, false)
})

t.test('a caller that reaches the wrong node is notified, and disconnected if it stays', async t => {
  const b = await startNode(t, 'b', new Map())
  const socket = connect({ port: b.network.port, host: '127.0.0.1', allowHalfOpen: true })
  t.teardown(() => socket.destroy())
  socket.on('error', () => {}).resume()
  const send = (frame: Buffer) => socket.write(Buffer.concat([lengthPrefix(frame), frame]))
  send(encodeHello({ ...helloFrame, target: 'c' }))
  await until('the caller is disconnected', () => {
    if (!socket.destroyed) send(encodePing())
    return socket.destroyed
  })
  t.equal(b.network.listener.stats.refused, 1)
})

t.test('idle connections from one address do not evict those from another', async t => {
  const b = await startNode(t, 'b', new Map(), { host: '0.0.0.0' })
  const dial = (localAddress: string) => {
    const socket = connect({ host: '127.0.0.1', port: b.network.port, localAddress })
    socket.on('error', () => {})
    t.teardown(() => socket.destroy())
    return socket
  }
  const node = dial('127.0.0.1')
  await until('the node is connected', () => b.network.listener.openConnections === 1)
  for (let i = 0; i < 100; i++) dial('127.0.0.2')
  await until('the excess connections are evicted', () => b.network.listener.stats.refused === 37)
  t.notOk(node.closed)
  node.write(Buffer.concat([lengthPrefix(encodeHello(helloFrame)), encodeHello(helloFrame)]))
  const [response] = await once(node, 'data')
  t.ok(response.length > 0, 'the node sends its hello and gets a response')
})
