import dns from 'node:dns'
import { copyFileSync, writeFileSync } from 'node:fs'
import { connect as connectHttp2 } from 'node:http2'
import { join } from 'node:path'
import { connect as connectTls, type TLSSocket } from 'node:tls'
import t, { type Test } from 'tap'
import { issueCertificate } from '../../../plugins/tls/certificates/make-certificates.js'
import { tlsHealth, tlsMetrics } from '../../../plugins/tls/expiry.js'
import { portConfigs, TlsPorts } from '../../../plugins/tls/tls-ports.js'
import { createSettings } from '../../../src/kernel/config/index.js'
import { silentLogger, systemClock } from '../../../src/kernel/index.js'
import { TestAuthority } from '../../support/certificates.js'
import { eventually, frame, recorder, request, serve } from '../grpc/fixture.js'
import { listener } from '../rest/fixtures.js'

const ssl = 'axoniq.axonserver.ssl'
const directory = t.testdir()
const authority = new TestAuthority(directory)
const first = authority.issue({ name: 'first' })

/** Resets the files, and serves them on a gRPC port. */
async function served(t: Test, properties: Readonly<Record<string, string>> = {}) {
  writeFileSync(join(directory, 'node.pem'), first.certificate)
  writeFileSync(join(directory, 'node.key'), first.key)
  copyFileSync(authority.file, join(directory, 'clients.pem'))
  const logLines: string[] = []
  const note = (...args: unknown[]) => void logLines.push(args.map(arg => JSON.stringify(arg)).join(' '))
  const ports = new TlsPorts({
    clock: systemClock,
    log: { ...silentLogger, warn: note, info: note },
    checkIntervalMs: 20
  })
  const settings = createSettings(
    {
      'axoniq.axonserver.hostname': 'localhost',
      [`${ssl}.enabled`]: true,
      [`${ssl}.cert-chain-file`]: 'node.pem',
      [`${ssl}.private-key-file`]: 'node.key',
      ...properties
    },
    directory
  )
  await ports.start(portConfigs(settings))
  t.teardown(() => ports.stop())
  const echo = recorder('/test.Service/Echo', 'bidiStream', ({ call }) => ({
    onMessage: message => void call.write(message)
  }))
  const server = await serve(t, [echo.method], { tls: ports.port('grpc') })
  const options = {
    host: '127.0.0.1',
    port: server.port,
    ca: authority.issued.certificate,
    ALPNProtocols: ['h2']
  }
  /** Returns the common name that the server currently presents, or the reason that the connection failed. */
  const shown = (changes: object = {}) =>
    new Promise<string>(resolve => {
      const socket: TLSSocket = connectTls({ ...options, ...changes })
      socket.once('data', () => {
        resolve(String(socket.getPeerCertificate().subject.CN))
        socket.destroy()
      })
      socket.once('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message))
      socket.once('close', () => resolve('closed'))
    })
  return { ports, logLines, server, options, shown }
}

t.test('serves renewed certificates without a restart, and open streams continue', async t => {
  const { ports, logLines, server, options, shown } = await served(t)
  const session = connectHttp2(`https://127.0.0.1:${server.port}`, { ca: options.ca })
  t.teardown(() => session.destroy())
  const stream = request(session, '/test.Service/Echo')
  let receivedBytes = 0
  stream.on('data', (bytes: Buffer) => {
    receivedBytes += bytes.length
  })
  const exchangeOne = async () => {
    const before = receivedBytes
    stream.write(frame(Buffer.from('hello')))
    await eventually(() => receivedBytes >= before + 10, 'the stream responds')
  }
  await exchangeOne()
  t.equal(await shown(), 'first')

  const renewed = authority.issue({ name: 'second' })
  writeFileSync(join(directory, 'node.pem'), renewed.certificate)
  const isRefused = (line: string) => /does not match the certificate/.test(line) && /"grpc"/.test(line)
  await eventually(() => logLines.some(isRefused), 'the incomplete renewal is reported')
  t.equal(await shown(), 'first', 'the old certificate and key stay in use')
  const health = tlsHealth(ports, systemClock)
  t.match(await health.check(), {
    status: 'WARN',
    details: { grpc: { refused: /does not match the certificate/, daysLeft: 99 } }
  })

  writeFileSync(join(directory, 'node.key'), renewed.key)
  await eventually(
    () => logLines.filter(line => /reloaded certificates/.test(line)).length === 2,
    'the renewal is complete on both ports'
  )
  t.equal(await shown(), 'second')
  await exchangeOne()
  t.match(await health.check(), { status: 'UP' })
  t.equal(logLines.filter(isRefused).length, 1, 'it is logged once')
  const measurements = [...tlsMetrics(ports, systemClock).measurements()]
  const days = measurements.find(({ name }) => name === 'myelin.tls.certificate.days')
  t.equal(Math.round(days!.value), 100)
})

t.test('renewed certificates are served on every address of localhost', async t => {
  const { lookup } = dns
  const both = [{ address: '127.0.0.1' }, { address: '::1' }]
  const isForAll = (options: unknown) => (options as dns.LookupAllOptions).all === true
  dns.lookup = ((host: string, options: object, done: (error: null, found: object[]) => void) =>
    isForAll(options) ? done(null, both) : lookup(host, options, done as never)) as never
  t.teardown(() => {
    dns.lookup = lookup
  })
  const { ports, logLines, options } = await served(t, {
    'server.ssl.certificate': 'node.pem',
    'server.ssl.certificate-private-key': 'node.key'
  })
  const httpPort = listener(t, { hosts: ['localhost'], tls: ports.port('http') })
  await httpPort.listen([])
  const shownAt = (host: string) =>
    new Promise<string>(resolve => {
      const socket = connectTls({ host, port: httpPort.port, ca: options.ca, servername: 'localhost' })
      socket.once('error', () => resolve('nobody'))
      socket.once('secureConnect', () => {
        resolve(String(socket.getPeerCertificate().subject.CN))
        socket.destroy()
      })
    })
  t.equal(await shownAt('127.0.0.1'), 'first')
  authority.write('node', { name: 'second' })
  const isRenewed = (line: string) => /reloaded certificates/.test(line) && /"http"/.test(line)
  await eventually(() => logLines.some(isRenewed), 'the renewal is complete')
  t.equal(await shownAt('127.0.0.1'), 'second')
  t.match(await shownAt('::1'), /^(second|nobody)$/)
})

t.test('also reports a CA that expires soon', async t => {
  const day = 24 * 60 * 60_000
  const { ports, logLines } = await served(t, { [`${ssl}.trust-manager-file`]: 'clients.pem' })
  const health = tlsHealth(ports, systemClock)
  t.match(await health.check(), { status: 'UP' })
  const old = issueCertificate({
    name: 'Old',
    hosts: [],
    use: 'authority',
    days: 365,
    nowMs: Date.now() - 340 * day
  })
  writeFileSync(join(directory, 'clients.pem'), old.certificate)
  await eventually(() => logLines.some(line => /"Old","days":24,.*expires soon/.test(line)), 'the log warns')
  t.match(await health.check(), {
    status: 'WARN',
    problems: [{ kind: 'credentialExpiring', severity: 'degraded', title: /Old/, remedy: /clients\.pem/ }]
  })
})

t.test(
  'an expired CA in the chain is critical, although the certificate and another CA are valid',
  async t => {
    const day = 24 * 60 * 60_000
    const { ports } = await served(t, { [`${ssl}.trust-manager-file`]: 'clients.pem' })
    const other = issueCertificate({
      name: 'Other',
      hosts: [],
      use: 'authority',
      days: 365,
      nowMs: Date.now()
    })
    writeFileSync(join(directory, 'clients.pem'), authority.issued.certificate + other.certificate)
    await eventually(
      () => ports.ports[0]!.material.authority!.subject.includes('Other'),
      'the file is reloaded'
    )
    const later = { ...systemClock, now: () => Date.now() + 11 * day }
    t.match(await tlsHealth(ports, later).check(), {
      status: 'WARN',
      problems: [{ kind: 'credentialExpiring', severity: 'broken', title: /Authority ca/ }]
    })
  }
)

t.test('reports an intermediate certificate that expires before the certificate and its root', async t => {
  const day = 24 * 60 * 60_000
  const { ports } = await served(t)
  const intermediate = authority.issue({
    name: 'Intermediate',
    use: 'authority',
    hosts: [],
    days: 30,
    nowMs: Date.now() - 25 * day
  })
  const leaf = issueCertificate(
    { name: 'leaf', hosts: ['localhost'], use: 'node', days: 100, nowMs: Date.now() },
    intermediate
  )
  writeFileSync(join(directory, 'node.pem'), leaf.certificate + intermediate.certificate)
  writeFileSync(join(directory, 'node.key'), leaf.key)
  await eventually(
    () => ports.ports.every(({ material }) => material.intermediates.length === 1),
    'the chain is reloaded'
  )
  const problemsAfter = async (days: number) =>
    (await tlsHealth(ports, { ...systemClock, now: () => Date.now() + days * day }).check()).problems ?? []
  const expected = { title: /Intermediate for the grpc and internal ports/, remedy: /node\.pem/ }
  t.match(await problemsAfter(0), [{ ...expected, kind: 'credentialExpiring', severity: 'degraded' }])
  t.match(await problemsAfter(6), [{ ...expected, kind: 'credentialExpiring', severity: 'broken' }])
  t.same(await problemsAfter(-10), [])
})

t.test('the CA for client certificates can be replaced without a restart', async t => {
  const { ports, logLines, shown } = await served(t, {
    [`${ssl}.client-auth`]: 'require',
    [`${ssl}.trust-manager-file`]: 'clients.pem'
  })
  const { certificate: cert, key } = authority.issue({ name: 'app', use: 'client' })
  t.equal(await shown({ cert, key }), 'first')
  t.equal(await shown(), 'ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED')
  const other = new TestAuthority(directory, 'other')
  const foreign = other.issue({ name: 'app', use: 'client' })
  const disconnected = /^(closed|ECONNRESET|EPIPE)$/
  t.match(
    await shown({ cert: foreign.certificate, key: foreign.key }),
    disconnected,
    'a certificate from another CA is rejected'
  )
  t.match(logLines.join('\n'), /client's certificate was rejected/)
  t.ok(ports.ports[0]!.handshakes.failures >= 2)

  copyFileSync(other.file, join(directory, 'clients.pem'))
  await eventually(() => logLines.some(line => /reloaded certificates/.test(line)), 'the CA is replaced')
  t.equal(await shown({ cert: foreign.certificate, key: foreign.key }), 'first')
  t.match(await shown({ cert, key }), disconnected, 'a certificate from the old CA is rejected')
})
