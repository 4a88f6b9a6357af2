import dns from 'node:dns'
import { syncBuiltinESMExports } from 'node:module'
import { connect, createServer, isIP, type Socket } from 'node:net'
import { networkInterfaces } from 'node:os'
import t, { type Test } from 'tap'
import { peersHealth } from '../../../plugins/peers/health.js'
import { PeerNetwork, type PeerNetworkOptions } from '../../../plugins/peers/peer-network.js'
import { portConfigs, TlsPorts } from '../../../plugins/tls/tls-ports.js'
import { createSettings } from '../../../src/kernel/config/index.js'
import { silentLogger, systemClock } from '../../../src/kernel/index.js'
import { callNode } from '../../../src/peers/index.js'
import { unaryMethod } from '../../../src/wire/grpc/index.js'
import { TestAuthority } from '../../support/certificates.js'
import { TcpProxy } from './tcp-proxy.js'
import { append, Recorder, until, vote } from './transports.js'

// Node b runs at `HERE`, from where it also calls, while its name resolves to `OLD`.
const [HERE, OLD] = ['127.0.0.1', '127.0.0.2']
const path = '/test.Service/Echo'
const hasIpv6 = Object.values(networkInterfaces()).some(all => all?.some(({ address }) => address === '::1'))
/** No test lasts as long as these, so none can pass by waiting for a timeout. */
const PATIENT = { connectTimeoutMs: 600_000, silentMsMax: 600_000, keepAliveMs: 0 }
const authority = new TestAuthority(t.testdir())
let incarnations = 0

/** What the name `b.test` resolves to. With `hangs`, the resolver never responds. */
let record: string | 'unknown' | 'hangs' = OLD
const { lookup } = dns
dns.lookup = ((host: string, options: dns.LookupOptions, done: (...result: unknown[]) => void) => {
  if (isIP(host) !== 0) lookup(host, options, done)
  else if (record === 'unknown') setImmediate(done, Object.assign(new Error(host), { code: 'ENOTFOUND' }))
  else if (record !== 'hangs') lookup(record, options, done)
}) as typeof lookup
syncBuiltinESMExports()
t.beforeEach(() => {
  record = OLD
})

async function start(t: Test, node: string, options: Partial<PeerNetworkOptions> = {}) {
  const warnings: string[] = []
  const network = new PeerNetwork({
    node,
    incarnation: ++incarnations,
    advertisedHost: `${node}.test`,
    host: HERE,
    port: 0,
    clock: systemClock,
    log: { ...silentLogger, warn: (...said: unknown[]) => void warnings.push(JSON.stringify(said)) },
    tokens: ['secret'],
    ...PATIENT,
    ...options
  })
  const recorder = new Recorder()
  network.transport.receive(recorder)
  network.methods.serveNodes(() => [unaryMethod(path, () => Buffer.from(node), { anyContext: true })])
  await network.listen()
  t.equal(network.problem, undefined)
  t.teardown(() => network.close())
  const dial = (other: string, host: string, port: number) =>
    network.setMembers(new Map([[other, { host, port }]]))
  return { network, recorder, warnings, port: network.port, dial }
}

type Node = Awaited<ReturnType<typeof start>>

async function tlsFor(name: string): Promise<Partial<PeerNetworkOptions>> {
  const { certificate, key } = authority.write(name, { hosts: [name, HERE] })
  const settings = createSettings({
    'axoniq.axonserver.hostname': name,
    'axoniq.axonserver.ssl.enabled': true,
    'axoniq.axonserver.ssl.cert-chain-file': certificate,
    'axoniq.axonserver.ssl.private-key-file': key,
    'axoniq.axonserver.ssl.internal-trust-manager-file': authority.file,
    'axoniq.axonserver.ssl.internal-client-auth': 'none'
  })
  const tls = new TlsPorts({ clock: systemClock, log: silentLogger, checkIntervalMs: 0 })
  await tls.start(portConfigs(settings))
  return { tls: tls.port('internal'), openSocket: address => tls.connect(address) }
}

/** Listens for connections, and passes each to `serve`. Returns them. */
async function listen(t: Test, host: string, port: number, serve = (_: Socket) => {}): Promise<Socket[]> {
  const sockets: Socket[] = []
  const server = createServer(socket => {
    sockets.push(socket.on('error', () => {}))
    serve(socket)
  })
  await new Promise<void>(resolve => server.listen(port, host, resolve))
  t.teardown(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return sockets
}

/** Waits until b has received something from a on each kind of connection. */
async function assertReaches(t: Test, a: Node, b: Node): Promise<void> {
  await until('Raft messages of both lanes arrive', () => {
    a.network.transport.send('b', [vote(1, 1), append(1, 1)])
    return new Set(b.recorder.messages.map(({ message }) => message.type)).size === 2
  })
  await until('the calls are connected', () => a.network.peers()[0]!.isConnected)
  for (const lane of ['messages', 'data'] as const) {
    const call = () => callNode(a.network.calls, 'b', { path, lane }, Buffer.alloc(0), { timeoutMs: 5000 })
    let response = ''
    const ask = () => void call().then(bytes => (response = String(bytes)), askAgain)
    const askAgain = () => void setTimeout(ask, 10).unref()
    ask()
    await until(`a call on the lane ${lane} succeeds`, () => response === 'b')
  }
  await t.resolves(a.network.transport.openStream('b', Buffer.from('state')).write(Buffer.from('chunk')))
}

/** Waits until a has dialled b this many more times in vain. */
async function untilFailed(a: Node, count: number): Promise<void> {
  const { dropped } = a.network.transport.peers[0]!
  await until(`${count} attempts have failed`, () => {
    const peer = a.network.transport.peers[0]!
    // A vote waits for the next attempt, and is dropped if that fails.
    if (peer.queuedBytes === 0) a.network.transport.send('b', [vote(1, 1)])
    return peer.dropped >= dropped + count
  })
}

const OLD_ADDRESSES: Record<string, (t: Test, port: number) => unknown> = {
  'refuses connections': () => {},
  'is not resolved': () => (record = 'unknown'),
  'is never resolved': () => (record = 'hangs'),
  'accepts connections and says nothing': (t, port) => listen(t, OLD, port),
  'belongs to another program': (t, port) =>
    listen(t, OLD, port, socket => socket.end('HTTP/1.1 400\r\n\r\n')),
  'belongs to another node': (t, port) => start(t, 'c', { host: OLD, port }),
  'belongs to a namesake in another cluster': async (t, port) =>
    (await start(t, 'b', { host: OLD, port })).network.setCluster('other')
}

for (const [what, prepare] of Object.entries(OLD_ADDRESSES))
  t.test(`a member is reached where it calls from if its old address ${what}`, async t => {
    const [a, b] = [await start(t, 'a'), await start(t, 'b')]
    await prepare(t, b.port)
    a.network.setCluster('ours')
    a.dial('b', 'b.test', b.port)
    b.dial('a', HERE, a.port)
    await assertReaches(t, a, b)
    t.match(
      a.warnings.filter(line => line.includes('calls from')),
      { length: 1, 0: `"address":"${HERE}:${b.port}","reason":"b.test:${b.port} (` }
    )
  })

t.test('a member that called before this node knew its members is reached too', async t => {
  const [a, b] = [await start(t, 'a'), await start(t, 'b')]
  record = 'hangs'
  b.dial('a', HERE, a.port)
  await until('b is connected', () => b.network.peers()[0]!.isConnected)
  a.dial('b', 'b.test', b.port)
  await assertReaches(t, a, b)
})

t.test('open connections to a process that has vanished are replaced when its successor calls', async t => {
  const [a, b, old] = [await start(t, 'a'), await start(t, 'b'), await start(t, 'b')]
  const proxy = await TcpProxy.start(t, old.port)
  await listen(t, OLD, b.port, socket => {
    const upstream = connect(proxy.port, HERE).on('error', () => {})
    socket.pipe(upstream).pipe(socket)
  })
  a.dial('b', 'b.test', b.port)
  await assertReaches(t, a, old)
  const transfer = a.network.transport.openStream('b', Buffer.from('state'))
  await transfer.write(Buffer.from('chunk'))
  proxy.swallows = true
  b.dial('a', HERE, a.port)
  await assertReaches(t, a, b)
  await t.rejects(transfer[Symbol.asyncIterator]().next(), /was lost/)
})

t.test('a second process with the name of a member does not displace the one that responds', async t => {
  const [a, twin] = [await start(t, 'a'), await start(t, 'b')]
  const b = await start(t, 'b', { host: OLD, port: twin.port })
  a.dial('b', 'b.test', b.port)
  await assertReaches(t, a, b)
  twin.dial('a', HERE, a.port)
  await until('the twin is connected', () => twin.network.peers()[0]!.isConnected)
  // Nothing happens when the connections have passed their check, so there is no condition to wait for.
  await new Promise(resolve => setTimeout(resolve, 1000))
  t.match(a.network.transport.peers, [{ connected: true, losses: 0 }])
  t.equal(twin.network.listener.openConnections, 0)
})

for (const [what, host, from] of [
  ['an IPv6 address', '::1', '::1'],
  ['an IPv4 address, on a port that serves both families', '::', HERE]
] as const)
  t.test(`a member is reached at ${what}`, { skip: !hasIpv6 && 'IPv6 is not available' }, async t => {
    const [a, b] = [await start(t, 'a', { host }), await start(t, 'b', { host })]
    record = 'unknown'
    a.dial('b', 'b.test', b.port)
    b.dial('a', from, a.port)
    await assertReaches(t, a, b)
  })

t.test('with TLS, the certificate at that address must be valid for the host name', async t => {
  for (const name of ['b.test', 'other.test']) {
    const [a, b] = [await start(t, 'a', await tlsFor('a.test')), await start(t, 'b', await tlsFor(name))]
    a.dial('b', 'b.test', b.port)
    b.dial('a', HERE, a.port)
    if (name === 'b.test') await assertReaches(t, a, b)
    else {
      const isTried = () => a.network.whyUnreachable('b')?.includes(`and ${HERE}:${b.port} closed`) === true
      await until('the address has been tried', isTried)
      t.equal(b.network.lanes.callStats.calls + b.recorder.messages.length, 0)
      t.notOk(a.network.peers()[0]!.isConnected)
    }
  }
})

t.test('nothing is sent to an address that is not known to be the member', async t => {
  const assertNotDialled = async (t: Test, a: Node, b: Node, ip: string, hasCalled?: () => boolean) => {
    const strangers = await listen(t, ip, b.port)
    record = 'unknown'
    a.dial('b', 'b.test', b.port)
    await until('b has called', hasCalled ?? (() => b.network.peers()[0]!.isConnected))
    await untilFailed(a, 4)
    t.equal(strangers.length, 0)
  }
  await t.test('a proxy or a NAT gateway', async t => {
    const [a, b] = [await start(t, 'a', { host: '127.0.0.4' }), await start(t, 'b')]
    await listen(t, HERE, a.port, socket => {
      const upstream = connect({ host: '127.0.0.4', port: a.port, localAddress: '127.0.0.3' })
      socket.pipe(upstream.on('error', () => {})).pipe(socket)
    })
    b.dial('a', HERE, a.port)
    await assertNotDialled(t, a, b, '127.0.0.3')
  })
  await t.test('an address from which the member calls, but at which it does not listen', async t => {
    const [a, b] = [await start(t, 'a'), await start(t, 'b', { host: '127.0.0.3' })]
    b.dial('a', HERE, a.port)
    await assertNotDialled(t, a, b, HERE)
  })
  await t.test('an address that the member has left', async t => {
    const [a, b] = [await start(t, 'a'), await start(t, 'b')]
    a.dial('b', 'b.test', b.port)
    b.dial('a', HERE, a.port)
    await assertReaches(t, a, b)
    await b.network.close()
    await until('a has noticed', () => a.network.listener.openConnections === 0)
    await untilFailed(a, 1)
    await assertNotDialled(t, a, b, HERE, () => true)
  })
  for (const [what, options] of [
    ['a caller without the internal token', { tokens: ['guess'] }],
    ['a caller that advertises another host name', { advertisedHost: 'moved.test' }]
  ] as const)
    await t.test(what, async t => {
      const [a, b] = [await start(t, 'a'), await start(t, 'b', options)]
      a.dial('b', 'b.test', b.port)
      b.dial('a', HERE, a.port)
      await until('b has called', () => b.network.peers()[0]!.isConnected || b.warnings.length > 0)
      await untilFailed(a, 4)
      t.equal(a.network.whyUnreachable('b'), `b.test:${b.port} (${OLD}) refused the connection`)
    })
})

t.test('the log and the health check name the address that was dialled', async t => {
  const [a, b] = [await start(t, 'a'), await start(t, 'b')]
  const untilReported = (text: string) =>
    until(text, () => JSON.stringify(peersHealth(a.network).check()).includes(`b.test:${b.port} ${text}`))
  a.dial('b', 'b.test', b.port)
  await untilReported(`(${OLD}) refused the connection`)
  await until('it is logged', () => a.warnings.some(line => line.includes(`b.test:${b.port} (${OLD})`)))
  await start(t, 'c', { host: OLD, port: b.port })
  await untilReported(`(${OLD}) belongs to another node`)
  record = 'unknown'
  await untilReported('(name not resolved) could not be reached')
  record = HERE
  await assertReaches(t, a, b)
  t.equal(a.network.whyUnreachable('b'), undefined)
})
