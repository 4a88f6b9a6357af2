import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { get as getHttp } from 'node:http'
import { type Agent, get as getHttps, type RequestOptions } from 'node:https'
import { connect as connectTcp, type Socket } from 'node:net'
import { join } from 'node:path'
import { connect, type TLSSocket } from 'node:tls'
import t from 'tap'
import { issueCertificate } from '../../../plugins/tls/certificates/make-certificates.js'
import tls from '../../../plugins/tls/index.js'
import { portConfigs, TlsPorts } from '../../../plugins/tls/tls-ports.js'
import { createSettings } from '../../../src/kernel/config/index.js'
import { silentLogger, systemClock } from '../../../src/kernel/index.js'
import { TestKernel } from '../../../src/testing.js'
import { TcpListener, Tls, type TlsPort } from '../../../src/wire/index.js'
import { TestAuthority } from '../../support/certificates.js'
import { eventually } from '../grpc/fixture.js'
import { listener, textRoute } from '../rest/fixtures.js'

const ssl = 'axoniq.axonserver.ssl'
const authority = new TestAuthority(t.testdir())
const { certificate, key } = authority.write('node')
const application = authority.issue({ name: 'app', use: 'client' })

async function portsOf(changes: Readonly<Record<string, string | number | boolean>> = {}) {
  const properties = {
    'axoniq.axonserver.hostname': 'localhost',
    [`${ssl}.enabled`]: true,
    [`${ssl}.cert-chain-file`]: certificate,
    [`${ssl}.private-key-file`]: key,
    [`${ssl}.internal-trust-manager-file`]: authority.file,
    [`${ssl}.trust-manager-file`]: authority.file,
    'security.require-ssl': true,
    'server.ssl.certificate': certificate,
    'server.ssl.certificate-private-key': key,
    ...changes
  }
  const warnings: unknown[] = []
  const log = { ...silentLogger, warn: (fields: unknown) => void warnings.push(fields) }
  const ports = new TlsPorts({ clock: systemClock, log, checkIntervalMs: 0 })
  await ports.start(portConfigs(createSettings(properties)))
  return { ports, warnings }
}

function read(options: RequestOptions): Promise<string> {
  return new Promise(resolve => {
    getHttps({ host: 'localhost', agent: false as unknown as Agent, ...options }, response => {
      response.on('data', bytes => resolve(String(bytes)))
    }).on('error', (error: NodeJS.ErrnoException) => resolve(error.code!))
  })
}

t.test('HTTP requires a client certificate if configured, but the actuator port never does', async t => {
  const { ports } = await portsOf({
    'server.ssl.client-auth': 'need',
    'management.server.port': 9
  })
  const serve = async (port: TlsPort) => {
    const httpPort = listener(t, { tls: ports.port(port) })
    await httpPort.listen([textRoute('/', 'here')])
    return httpPort.port
  }
  const [http, actuator] = [await serve('http'), await serve('actuator')]
  const ca = authority.issued.certificate
  const { certificate: cert, key } = application
  t.equal(await read({ port: http, ca, cert, key }), 'here')
  t.equal(await read({ port: http, ca }), 'ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED')
  t.equal(await read({ port: actuator, ca }), 'here')
  const plain = getHttp({ host: '127.0.0.1', port: http })
  const [error] = (await once(plain, 'error')) as [NodeJS.ErrnoException]
  t.match(error.code, /ECONNRESET|HPE_/, 'a plaintext request gets no response')
})

t.test('logs the correct port when an HTTP/2-only client connects to the HTTP port', async t => {
  const { ports, warnings } = await portsOf()
  const http = listener(t, { tls: ports.port('http') })
  await http.listen([])
  await once(connect({ host: '127.0.0.1', port: http.port, ALPNProtocols: ['h2'] }), 'error')
  await eventually(() => JSON.stringify(warnings).includes('NO_APPLICATION_PROTOCOL'), 'the warning')
  t.match(warnings.at(-1), { reason: /does not offer HTTP\/1\.1.*axoniq\.axonserver\.port/ })
})

t.test('an optional client certificate must be valid if it is presented', async t => {
  const { ports } = await portsOf({ [`${ssl}.client-auth`]: 'optional' })
  const accepted: Socket[] = []
  const connections = new TcpListener({
    port: 0,
    host: '127.0.0.1',
    purpose: 'this test',
    property: 'none',
    connectionsMax: 10,
    tls: ports.port('grpc'),
    onConnection: socket => void accepted.push(socket.end('hello'))
  })
  await connections.listen()
  t.teardown(() => connections.stopAccepting())
  const { port } = connections
  const hello = async (options: object) => {
    const socket = connect({ host: 'localhost', port, ca: authority.issued.certificate, ...options })
    let text = ''
    socket.on('data', bytes => (text += bytes)).on('error', () => {})
    await once(socket, 'close')
    return text
  }
  const foreign = new TestAuthority(t.testdir(), 'foreign').issue({ use: 'client' })
  t.equal(await hello({}), 'hello')
  t.equal(await hello({ cert: application.certificate, key: application.key }), 'hello')
  t.equal(await hello({ cert: foreign.certificate, key: foreign.key }), '')
  t.equal(accepted.length, 2)
})

t.test('trusting only the issuing CA is sufficient, even after a renewal', async t => {
  const directory = t.testdir()
  const issuing = authority.issue({ name: 'Issuing', use: 'authority' })
  const write = (file: string, text: string) => {
    writeFileSync(join(directory, file), text)
    return join(directory, file)
  }
  const request = { name: 'node', hosts: ['localhost'], use: 'node', days: 9, nowMs: Date.now() } as const
  const own = issueCertificate(request, issuing)
  const chain = write('leaf.pem', own.certificate + issuing.certificate)
  const trust = write('ca.crt', issuing.certificate)
  const files = {
    [`${ssl}.cert-chain-file`]: chain,
    [`${ssl}.private-key-file`]: write('leaf.key', own.key),
    'server.ssl.certificate': chain,
    'server.ssl.certificate-private-key': join(directory, 'leaf.key'),
    [`${ssl}.internal-trust-manager-file`]: trust,
    [`${ssl}.trust-manager-file`]: trust,
    [`${ssl}.internal-client-auth`]: 'require',
    [`${ssl}.client-auth`]: 'require'
  }
  const { ports } = await portsOf(files)
  const client = issueCertificate({ ...request, name: 'app', hosts: [], use: 'client' }, issuing)
  const shown = { cert: client.certificate, key: client.key }
  const trusting = { ca: issuing.certificate, allowPartialTrustChain: true }
  const accepts = async (name: TlsPort, toNode = false) => {
    const accepted: boolean[] = []
    const connections = new TcpListener({
      port: 0,
      host: 'localhost',
      purpose: 'this test',
      property: 'none',
      connectionsMax: 10,
      tls: ports.port(name),
      onConnection: socket => {
        accepted.push((socket as TLSSocket).authorized)
        socket.end('hello')
      }
    })
    await connections.listen()
    const { port } = connections
    const follows = () => {
      const to = { host: 'localhost', port }
      const socket = toNode ? ports.connect(to) : connect({ ...to, ...shown, ...trusting })
      return once(socket.on('error', () => {}).resume(), 'close')
    }
    await follows()
    const served = ports.ports.find(({ config }) => config.port === name)!
    served.serve(served.material)
    await follows()
    connections.stopAccepting()
    return accepted
  }
  t.same(await accepts('grpc'), [true, true])
  t.same(await accepts('http'), [true, true])
  t.same(await accepts('internal', true), [true, true])
})

t.test('rejects a node without a certificate, even if it resumes a session', async t => {
  const { ports } = await portsOf({ [`${ssl}.internal-client-auth`]: 'require' })
  const refusals: (string | undefined)[] = []
  const connections = new TcpListener({
    port: 0,
    host: '127.0.0.1',
    purpose: 'this test',
    property: 'none',
    connectionsMax: 10,
    tls: ports.port('internal'),
    onConnection: socket => {
      refusals.push(ports.port('internal')!.refusalOf(socket as TLSSocket, '127.0.0.1'))
      socket.end('hello')
    }
  })
  await connections.listen()
  t.teardown(() => connections.stopAccepting())
  const reach = async (session?: Buffer) => {
    let ticket: Buffer | undefined
    const { port } = connections
    const socket = connect({
      host: 'localhost',
      port,
      ca: authority.issued.certificate,
      ...(session && { session })
    })
    socket.on('session', given => (ticket = given)).resume()
    await once(socket, 'close')
    return { ticket }
  }
  const { ticket } = await reach()
  await reach(ticket)
  t.equal(refusals.length, 2)
  for (const refusal of refusals) t.match(refusal, /presented no certificate\. Set .*internal-client-auth/)
})

t.test('closes connections that start no handshake, to free capacity for others', async t => {
  const { ports } = await portsOf()
  let accepted = 0
  const connections = new TcpListener({
    port: 0,
    host: '127.0.0.1',
    purpose: 'this test',
    property: 'none',
    connectionsMax: 5,
    handshakesMax: 3,
    tls: ports.port('internal'),
    onConnection: socket => {
      accepted++
      socket.end()
    }
  })
  await connections.listen()
  t.teardown(() => connections.stopAccepting())
  t.teardown(() => connections.destroy())
  const idleSockets = Array.from({ length: 10 }, () =>
    connectTcp(connections.port, '127.0.0.1').on('error', () => {})
  )
  await eventually(
    () => idleSockets.filter(({ closed }) => closed).length === 7,
    'all but the newest connections are closed'
  )
  const node = ports.connect({ host: '127.0.0.1', port: connections.port })
  await once(node, 'secureConnect')
  await eventually(() => accepted === 1, 'a node is accepted')
})

t.test('TLS is off by default, and a port that requires TLS refuses to start without it', async t => {
  const kernel = await TestKernel.start({ plugins: [tls] })
  t.teardown(() => kernel.stop())
  t.equal(kernel.resolve(Tls).port('grpc'), undefined)
  for (const plugin of ['grpc', 'peers']) {
    const start = TestKernel.start({ plugins: [plugin], properties: { [`${ssl}.enabled`]: true } })
    await t.rejects(start, {
      message: /ssl\.enabled requires TLS, but no plugin provides it.* Add tls to myelin\.plugins/
    })
  }
})
