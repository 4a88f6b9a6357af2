import { type AddressInfo, connect, createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { PeerConnection } from '../../../plugins/peers/sockets/peer-connection.js'
import { ReconnectingConnection } from '../../../plugins/peers/sockets/reconnecting-connection.js'
import { ManualClock } from '../../../src/kernel/index.js'
import { encodePing, encodeWelcome, Lane, lengthPrefix } from '../../../src/peers/index.js'
import { TcpProxy } from './tcp-proxy.js'
import { type Addresses, append, heartbeat, startNode, until, vote } from './transports.js'

type Node = Awaited<ReturnType<typeof startNode>>

async function connectThroughProxy(t: Test, a: Node, b: Node, addresses: Addresses): Promise<TcpProxy> {
  const proxy = await TcpProxy.start(t, b.network.port)
  addresses.set('b', { host: '127.0.0.1', port: proxy.port })
  a.transport.send('b', [vote(1, 1)])
  await until('connected', () => a.transport.peers[0]?.connected === true)
  return proxy
}

t.test('reports a process exit once, and delivers messages after the restart', async t => {
  const addresses: Addresses = new Map()
  const a = await startNode(t, 'a', addresses)
  const first = await startNode(t, 'b', addresses)
  const { port } = first.network
  a.transport.send('b', [append(1, 1), vote(1, 1)])
  await until('connected', () => first.recorder.messages.length === 2)
  await first.network.close()
  await until('the exit is reported', () => a.recorder.ends.length > 0)
  t.strictSame(a.recorder.unreachables, [['b', undefined]])
  for (let index = 2; index < 50; index++) {
    a.transport.send('b', [append(1, index)])
    await sleep(5)
  }
  t.strictSame(a.recorder.ends, ['b'])
  t.strictSame(
    a.recorder.unreachables,
    [
      ['b', undefined],
      ['b', 1]
    ],
    'each group is reported once'
  )
  const second = await startNode(t, 'b', addresses, { port })
  a.transport.send('b', [vote(1, 2)])
  await until('the node is reachable again', () => second.recorder.messages.length > 0)
  await until('connected', () => a.transport.peers[0]!.connected)
  a.transport.send('b', [append(1, 50)])
  await until('appends arrive', () =>
    second.recorder.messages.some(({ message }) => message.entries[0]?.index === 50)
  )
  t.strictSame(a.recorder.ends, ['b'])
  await second.network.close()
  await until('a second exit is also reported', () => a.recorder.ends.length === 2)
})

t.test('repeats the report of an exit after the last message from that process', async t => {
  const addresses: Addresses = new Map()
  const a = await startNode(t, 'a', addresses)
  const b = await startNode(t, 'b', addresses)
  const proxy = await connectThroughProxy(t, a, b, addresses)
  proxy.stopListening()
  proxy.breakAll()
  await until('the exit is reported', () => a.recorder.ends.length === 1)
  // Connecting in the other direction stands in for messages that were still in transit.
  b.transport.send('a', [heartbeat(1, 1)])
  await until('the message arrives', () => a.recorder.messages.length === 1)
  t.equal(a.recorder.ends.length, 1)
  await b.network.close()
  await until('the report is repeated', () => a.recorder.ends.length > 1)
})

t.test(
  'reports no exit while the control connection is open, even if new connections are refused',
  async t => {
    const addresses: Addresses = new Map()
    const a = await startNode(t, 'a', addresses)
    const b = await startNode(t, 'b', addresses, { messageBytesMax: 2 * 1024 * 1024 })
    const proxy = await connectThroughProxy(t, a, b, addresses)
    proxy.stopListening()
    let attempts = 0
    const resolve = addresses.get.bind(addresses)
    addresses.get = node => {
      attempts++
      return resolve(node)
    }
    // A message that is too large closes only the connection for appends.
    a.transport.send('b', [append(1, 1, Buffer.alloc(3 * 1024 * 1024))])
    await until('two attempts have been refused', () => attempts > 2)
    t.strictSame(a.recorder.ends, [])
  }
)

t.test('reports an exit for a node that restarted between two connection attempts', async t => {
  const addresses: Addresses = new Map()
  const a = await startNode(t, 'a', addresses)
  const first = await startNode(t, 'b', addresses)
  const second = await startNode(t, 'b', addresses)
  const proxy = await connectThroughProxy(t, a, first, addresses)
  proxy.target = second.network.port
  proxy.breakAll()
  await until('connected to the restarted node', () => a.transport.peers[0]!.connects === 4)
  await until('events', () => a.recorder.ends.length > 0)
  t.strictSame(a.recorder.ends, ['b'])
})

t.test('reconnects immediately after a connection reset, without reporting an exit', async t => {
  const addresses: Addresses = new Map()
  const a = await startNode(t, 'a', addresses)
  const b = await startNode(t, 'b', addresses)
  const proxy = await connectThroughProxy(t, a, b, addresses)
  const start = Date.now()
  proxy.breakAll()
  await until(
    'connected again',
    () => a.transport.peers[0]!.connects === 4 && a.transport.peers[0]!.connected
  )
  t.ok(Date.now() - start < 500, `${Date.now() - start} ms`)
  a.transport.send('b', [append(1, 1)])
  await until('appends arrive', () => b.recorder.messages.length === 2)
  t.strictSame(a.recorder.ends, [])
  t.strictSame(a.recorder.unreachables, [['b', undefined]])
})

t.test('detects a black-holed connection and replaces it once the network recovers', async t => {
  const addresses: Addresses = new Map()
  const times = { keepAliveMs: 50, keepAliveTimeoutMs: 150, connectTimeoutMs: 200, retryMsMax: 100 }
  const a = await startNode(t, 'a', addresses, times)
  const b = await startNode(t, 'b', addresses)
  const proxy = await connectThroughProxy(t, a, b, addresses)
  await sleep(400)
  t.equal(a.transport.peers[0]!.losses, 0, 'a responsive connection is left alone')
  const start = Date.now()
  proxy.swallows = true
  a.transport.send('b', [append(1, 1), heartbeat(1, 1)])
  await until('noticed', () => a.recorder.unreachables.length > 0)
  t.ok(Date.now() - start < 1500, `${Date.now() - start} ms`)
  t.strictSame(a.recorder.ends, [], 'no exit is reported for a silent node')
  await sleep(300)
  t.equal(a.transport.peers[0]!.connected, false, 'the network is still partitioned')
  proxy.swallows = false
  proxy.breakAll()
  await until('connected again', () => a.transport.peers[0]!.connected)
  a.transport.send('b', [append(1, 2)])
  await until('appends arrive', () =>
    b.recorder.messages.some(({ message }) => message.entries[0]?.index === 2)
  )
})

t.test('keeps sending pings while a pong is outstanding', async t => {
  let pings = 0
  const ping = Buffer.concat([lengthPrefix(encodePing()), encodePing()])
  const server = createServer(socket => socket.on('data', bytes => (pings += bytes.length / ping.length)))
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  const clock = new ManualClock()
  const connection = new PeerConnection(
    { host: '127.0.0.1', port: (server.address() as AddressInfo).port },
    { clock, connectTimeoutMs: 1000, keepAliveMs: 100, keepAliveTimeoutMs: 1000 },
    { onFrame: () => {}, onDrain: () => {}, onLost: () => {} }
  )
  t.teardown(() => {
    connection.frames.destroy()
    server.close()
  })
  connection.frames.write(encodePing())
  await until('connected', () => pings === 1)
  clock.advance(300)
  await until('three more pings have arrived', () => pings >= 4)
  t.equal(pings, 4)
})

t.test('backs off from a node that closes every connection immediately', async t => {
  const welcome = encodeWelcome({ node: 'b', incarnation: 1 })
  const server = createServer(socket => {
    socket.on('error', () => {})
    socket.once('data', () => socket.end(Buffer.concat([lengthPrefix(welcome), welcome])))
  })
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
  const clock = new ManualClock()
  const connection = new ReconnectingConnection(
    {
      clock,
      connectTimeoutMs: 60_000,
      keepAliveMs: 0,
      keepAliveTimeoutMs: 0,
      retryMsMax: 1000,
      identity: { node: 'a', incarnation: 1, tokens: [], address, cluster: undefined },
      lane: Lane.control,
      target: 'b',
      address: () => address
    },
    { onOpen: () => {}, onFrame: () => {}, onDrain: () => {}, onLost: () => {} }
  )
  t.teardown(() => {
    connection.close()
    server.close()
  })
  connection.connect()
  for (const [index, pauseMs] of [0, 20, 40, 80, 160, 320, 640, 1000, 1000].entries()) {
    await until('lost', () => connection.stats.losses === index + 1)
    connection.wake()
    if (pauseMs > 0) clock.advance(pauseMs - 1)
    if (pauseMs > 0) t.equal(connection.state, 'waiting', `${pauseMs} ms`)
    clock.advance(1)
    t.equal(connection.state, 'connecting')
  }
})

t.test('reconnects immediately to a restarted node that connects first', async t => {
  const addresses: Addresses = new Map()
  const a = await startNode(t, 'a', addresses, { retryMsMax: 60_000 })
  const b = await startNode(t, 'b', addresses, { port: 0 })
  const { port } = b.network
  await b.network.close()
  a.transport.send('b', [vote(1, 1)])
  await until('events', () => a.recorder.ends.length > 0)
  await sleep(700) // Let the backoff grow.
  const back = await startNode(t, 'b', addresses, { port })
  const start = Date.now()
  back.transport.send('a', [vote(1, 1)])
  a.transport.send('b', [vote(1, 2)])
  await until(
    'both reach each other',
    () => a.recorder.messages.length > 0 && back.recorder.messages.length > 0
  )
  t.ok(Date.now() - start < 300, `${Date.now() - start} ms`)
})

t.test('a closed transport releases its port and its connections', async t => {
  const addresses: Addresses = new Map()
  const a = await startNode(t, 'a', addresses)
  const b = await startNode(t, 'b', addresses)
  a.transport.send('b', [vote(1, 1)])
  b.transport.send('a', [vote(1, 1)])
  await until('connected', () => a.recorder.messages.length + b.recorder.messages.length === 2)
  const { port } = a.network
  const start = Date.now()
  await a.network.close()
  await a.network.close()
  t.ok(Date.now() - start < 1500, `${Date.now() - start} ms`)
  const again = createServer()
  await new Promise<void>(resolve => again.listen(port, '127.0.0.1', resolve))
  again.close()
  a.transport.send('b', [vote(1, 2)])
  await until('the peer is notified', () => b.recorder.ends.length > 0 || b.recorder.unreachables.length > 0)
})

t.test('garbage from an unauthenticated client closes only its own connection', async t => {
  const addresses: Addresses = new Map()
  const a = await startNode(t, 'a', addresses)
  const b = await startNode(t, 'b', addresses)
  a.transport.send('b', [vote(1, 1)])
  await until('connected', () => b.recorder.messages.length === 1)
  const texts = [
    'GET / HTTP/1.1\r\n\r\n',
    '\0\0\0\0',
    'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\nnonsense that is no frame at all'
  ]
  for (const bytes of [...texts.map(text => Buffer.from(text)), Buffer.alloc(100_000, 0xff)]) {
    const socket = connect(b.network.port, '127.0.0.1')
    socket.on('error', () => {})
    socket.resume()
    socket.write(bytes)
    await new Promise(resolve => socket.once('close', resolve).setTimeout(300, () => socket.destroy()))
  }
  a.transport.send('b', [append(1, 1)])
  await until('other nodes are served', () => b.recorder.messages.length === 2)
  t.equal(a.transport.peers[0]!.losses, 0)
})
