import { connect } from 'node:net'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { peersHealth } from '../../../plugins/peers/health.js'
import { PeerNetwork, type PeerNetworkOptions } from '../../../plugins/peers/peer-network.js'
import { ManualClock, silentLogger, systemClock } from '../../../src/kernel/index.js'
import { callNode, type PeerHandshake, type PeerInfo, type PeerTarget } from '../../../src/peers/index.js'
import { unaryMethod } from '../../../src/wire/grpc/index.js'
import { CallRecorder, ServiceRecorder } from '../../peers/call-recorder.js'
import { TcpProxy } from './tcp-proxy.js'
import { until } from './transports.js'

const host = '127.0.0.1'
const path = '/test.Service/Echo'
const stream = '/test.Service/Stream'
let incarnations = 0

/** Starts a node that learns its peers' addresses from `setMembers` and from handshakes. */
async function start(t: Test, node: string, options: Partial<PeerNetworkOptions> = {}) {
  const warnings: unknown[] = []
  const log = { ...silentLogger, warn: (...said: unknown[]) => void warnings.push(said) }
  const network = new PeerNetwork({
    node,
    incarnation: ++incarnations,
    advertisedHost: host,
    host,
    port: 0,
    clock: systemClock,
    log,
    ...options
  })
  const service = new ServiceRecorder()
  const handshakes: PeerHandshake[] = []
  const connections: PeerInfo[] = []
  const echo = unaryMethod(path, request => request, { anyContext: true })
  network.methods.serveNodes(() => [echo, service.method(stream)])
  network.onHandshake(handshake => handshakes.push(handshake))
  network.onConnection(peer => connections.push(peer))
  await network.listen()
  t.teardown(() => network.close())
  const address = { host, port: network.port }
  const call = (target: PeerTarget, text = 'hello') =>
    callNode(network.calls, target, { path }, Buffer.from(text), { timeoutMs: 5000 }).then(String)
  return { node, network, service, handshakes, connections, warnings, address, call }
}

function know(
  network: PeerNetwork,
  ...others: { node: string; address: { host: string; port: number } }[]
): void {
  network.setMembers(new Map(others.map(({ node, address }) => [node, address])))
}

t.test('members connect before the first call and can call each other by name', async t => {
  const a = await start(t, 'a')
  const b = await start(t, 'b')
  know(a.network, b)
  know(b.network, a)
  await until(
    'both nodes are notified of the connection',
    () => a.connections.length + b.connections.length === 2
  )
  t.strictSame(a.network.peers(), [{ node: 'b', isConnected: true }])
  t.equal(await a.call('b'), 'hello')
  t.equal(await b.call('a'), 'hello')
  t.match(a.network.calls.stats.get('b'), { calls: 1, openCalls: 0 })
  t.equal(a.network.lanes.callStats.calls, 1)
  know(a.network)
  await until('a is notified of the disconnect', () => a.connections.length === 2)
  t.strictSame(a.network.peers(), [])
})

t.test('a new node calls an address, and the callee can call it back by name', async t => {
  const first = await start(t, 'first')
  const newcomer = await start(t, 'newcomer')
  t.equal(await newcomer.call(first.address), 'hello')
  t.strictSame(first.handshakes, [
    { node: 'newcomer', address: newcomer.address, cluster: undefined, target: '' }
  ])
  t.equal(await first.call('newcomer'), 'hello')
  await t.rejects(first.call('nobody'), {
    code: 'AXONIQ-1500',
    isUnprocessed: true,
    message: /no known address/
  })
  await t.rejects(first.call('first'), { code: 'AXONIQ-1500', isUnprocessed: true })
  await t.rejects(first.call(first.address), { isUnprocessed: true, message: /connected to itself/ })
})

t.test('a node that is called at two of its addresses serves both calls', async t => {
  const a = await start(t, 'a')
  const b = await start(t, 'b')
  const { port } = await TcpProxy.start(t, b.address.port)
  const received: CallRecorder[] = []
  for (const address of [b.address, { host, port }]) {
    const recorder = new CallRecorder()
    received.push(recorder)
    a.network.calls.open(address, { path: stream }, recorder)
    await until('the call arrives', () => b.service.calls.length === received.length)
  }
  for (const { call } of b.service.calls) call.end()
  await until('both calls have ended', () => received.every(({ isOver }) => isOver))
  t.match(received, [{ failure: undefined }, { failure: undefined }])
})

t.test('a node outside the cluster is forgotten some time after it has disconnected', async t => {
  const clock = new ManualClock()
  const a = await start(t, 'a', { clock })
  const b = await start(t, 'b')
  t.equal(await b.call(a.address), 'hello')
  t.equal(await a.call('b'), 'hello')
  clock.advance(60_000)
  clock.advance(60_000)
  t.strictSame(a.network.peers(), [{ node: 'b', isConnected: true }])
  await b.network.close()
  await until('the disconnect is detected', () => a.network.peers()[0]?.isConnected === false)
  clock.advance(60_000)
  t.equal(a.network.peers().length, 1)
  clock.advance(60_000)
  t.strictSame(a.network.peers(), [])
})

t.test('nodes of different clusters reject each other, and both sides get the reason', async t => {
  const a = await start(t, 'a')
  const b = await start(t, 'b')
  a.network.setCluster('one')
  b.network.setCluster('two')
  const pattern = /Node a belongs to cluster one, but node b belongs to cluster two/
  await t.rejects(a.call(b.address), { code: 'AXONIQ-1500', isUnprocessed: true, message: pattern })
  t.match(JSON.stringify(b.warnings), pattern)
  t.match(b.handshakes, [{ node: 'a', cluster: 'one' }], 'the handshake is still reported')
  for (let i = 0; i < 5; i++) await t.rejects(a.call(b.address))
  t.equal(b.warnings.length, 1, 'the rejection is logged once')
  b.network.setCluster(undefined)
  t.equal(await a.call(b.address), 'hello', 'a node without a cluster is accepted')
  const received = new CallRecorder()
  a.network.calls.open(b.address, { path: stream }, received)
  await until('the call arrives', () => b.service.calls.length === 1)
  b.network.setCluster('two')
  await until('the connection closes once the clusters differ', () => received.isOver)
  t.match(received.failure, { error: { message: pattern }, isUnprocessed: false })
})

t.test('two nodes with the same name reject each other', async t => {
  const a = await start(t, 'a')
  const other = await start(t, 'a')
  await t.rejects(other.call(a.address), { isUnprocessed: true, message: /Two nodes are named a/ })
})

t.test('calls in flight to a stopping node are not served and are reported as unprocessed', async t => {
  const a = await start(t, 'a')
  const b = await start(t, 'b')
  know(a.network, b)
  await a.call('b')
  const calls: CallRecorder[] = []
  for (let tick = 0; tick < 30; tick++) {
    if (tick === 5) void b.network.close()
    const received = new CallRecorder()
    calls.push(received)
    a.network.calls.open('b', { path: stream }, received)
    await nextTurn()
  }
  await until('all calls have ended', () => calls.every(({ isOver }) => isOver))
  t.equal(calls.filter(({ failure }) => !failure?.isUnprocessed).length, b.service.calls.length)
})

t.test('calls fail when their node exits, and succeed again after it restarts', async t => {
  const a = await start(t, 'a')
  const b = await start(t, 'b')
  know(a.network, b)
  const received = new CallRecorder()
  a.network.calls.open('b', { path: stream }, received)
  await until('the call arrives', () => b.service.calls.length === 1)
  await b.network.close()
  await until('failed', () => received.isOver)
  t.match(received.failure, { error: { code: 'AXONIQ-1500' }, isUnprocessed: false })
  await until('the disconnect is detected', () => a.network.peers()[0]?.isConnected === false)
  await t.rejects(a.call('b'), { code: 'AXONIQ-1500', isUnprocessed: true })
  const back = await start(t, 'b', { port: b.address.port })
  know(back.network, a)
  await until('connected again', () => a.network.peers()[0]?.isConnected === true)
  t.equal(await a.call('b'), 'hello')
})

t.test('delivers a response that was sent just before the node stopped', async t => {
  const a = await start(t, 'a')
  const b = await start(t, 'b')
  const received = new CallRecorder()
  a.network.calls.open(b.address, { path: stream }, received)
  await until('the call arrives', () => b.service.calls.length === 1)
  b.service.calls[0]!.call.write(Buffer.from('stored'))
  b.service.calls[0]!.call.end()
  await b.network.close()
  await until('the call has ended', () => received.isOver)
  t.match(received, { messages: [Buffer.from('stored')], failure: undefined })
})

t.test('a silent node is disconnected on both sides after the configured time', async t => {
  const options = { silentMsMax: 300 }
  const a = await start(t, 'a', options)
  const b = await start(t, 'b', options)
  const proxy = await TcpProxy.start(t, b.address.port)
  know(a.network, { node: 'b', address: { host, port: proxy.port } })
  const received = new CallRecorder()
  a.network.calls.open('b', { path: stream }, received)
  await until('the call arrives', () => b.service.calls.length === 1)
  await sleep(700)
  t.equal(received.isOver, false, 'an idle call stays open as long as its node is alive')
  const startMs = Date.now()
  proxy.swallows = true
  await until('failed', () => received.isOver)
  const elapsedMs = Date.now() - startMs
  t.ok(elapsedMs < 1500, `${elapsedMs} ms`)
  t.match(received.failure, { error: { code: 'AXONIQ-1500' }, isUnprocessed: false })
  await until('the service receives the cancel', () => b.service.calls[0]!.cancelled)
})

t.test(
  'calls to a node that has gone silent fail at once, while the next attempt is still pending',
  async t => {
    const clock = new ManualClock()
    const a = await start(t, 'a', { clock })
    const b = await start(t, 'b')
    const proxy = await TcpProxy.start(t, b.address.port)
    know(a.network, { node: 'b', address: { host, port: proxy.port } })
    t.equal(await a.call('b'), 'hello')
    proxy.swallows = true
    await until('the silence is noticed', () => {
      if (!a.network.calls.isConnected('b')) return true
      clock.advance(100)
      return false
    })
    // This starts the next attempt, which cannot time out while the clock stands still.
    clock.advance(1)
    await t.rejects(a.call('b'), { isUnprocessed: true, message: /not connected.*silent/ })
  }
)

t.test('rejects node methods as unprocessed until their plugins have started', async t => {
  const a = await start(t, 'a')
  const b = await start(t, 'b')
  let isReady = false
  const echo = unaryMethod(path, request => request, { anyContext: true })
  b.network.methods.serveNodes(() => (isReady ? [echo] : undefined))
  await t.rejects(a.call(b.address), {
    code: 'AXONIQ-1500',
    isUnprocessed: true,
    message: /is not serving calls/
  })
  isReady = true
  t.equal(await a.call(b.address), 'hello')
})

t.test('a flood of unauthenticated connections does not lock out peers, and is logged once', async t => {
  const a = await start(t, 'a')
  const b = await start(t, 'b')
  const sockets = Array.from({ length: 500 }, (_, i) => {
    const socket = connect(b.address.port, host)
    socket.on('error', () => {}).resume()
    if (i % 2 === 0) socket.write('GET / HTTP/1.1\r\n\r\n')
    return socket
  })
  t.teardown(() => {
    for (const socket of sockets) socket.destroy()
  })
  know(a.network, b)
  t.equal(await a.call('b'), 'hello')
  await until('most connections are closed', () => b.network.listener.openConnections < 100)
  t.ok(b.network.listener.stats.refused >= 400, `${b.network.listener.stats.refused} rejected`)
  t.equal(b.warnings.length, 1)
  t.equal(await a.call('b'), 'hello')
  t.equal(a.network.transport.peers[0]!.losses, 0)
})

t.test('limits the number of nodes that are called by address, and reports their calls', async t => {
  const a = await start(t, 'a')
  const b = await start(t, 'b')
  await a.call(b.address)
  await a.call({ ...b.address, inAnyCluster: true })
  t.same([...a.network.calls.stats.keys()], [`${host}:${b.address.port}`])
  for (let i = 2; i < 64; i++)
    a.network.calls.open({ host: `127.0.0.${i}`, port: b.address.port }, { path }, new CallRecorder())
  await t.rejects(a.call({ host: '127.0.0.64', port: b.address.port }), { code: 'AXONIQ-1900' })
  t.equal(await a.call(b.address), 'hello', 'an address that is already in use can still be called')
})

t.test('a caller that cancels a rejected call is not notified', async t => {
  const { network } = await start(t, 'a')
  const [cancelled, waiting] = [new CallRecorder(), new CallRecorder()]
  network.calls.open('a', { path }, cancelled).cancel()
  network.calls.open('a', { path }, waiting)
  await until('the other call fails', () => waiting.isOver)
  t.match(waiting.failure?.error.message, /cannot call itself/)
  t.equal(cancelled.isOver, false)
})

t.test('calls continue after they have filled the socket in both directions', async t => {
  const a = await start(t, 'a')
  const b = await start(t, 'b')
  const message = Buffer.alloc(512 * 1024, 'x')
  let requests = 0
  const respond = async () => {
    requests++
    await responding
    return message
  }
  b.network.methods.serveNodes(() => [unaryMethod(path, respond, { anyContext: true })])
  const calls = Array.from({ length: 32 }, () =>
    callNode(a.network.calls, b.address, { path }, message, { timeoutMs: 10_000 })
  )
  // Respond to all calls at once, so that the responses exceed the socket buffers too.
  const responding: Promise<void> = until('all requests arrive', () => requests === calls.length)
  t.ok((await Promise.all(calls)).every(response => response.equals(message)))
})

t.test('an unreachable node is a health problem only while it is a member', async t => {
  const [a, b] = [await start(t, 'a'), await start(t, 'b')]
  know(a.network, b)
  await b.network.close()
  t.match(await peersHealth(a.network).check(), { status: 'WARN' })
  know(a.network)
  await t.rejects(a.call('b'))
  t.match(a.network.peers(), [{ node: 'b', isConnected: false }], 'a late call keeps the node in the list')
  t.match(await peersHealth(a.network).check(), { status: 'UP' })
})
