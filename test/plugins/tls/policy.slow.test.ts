import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { connect, createServer } from 'node:tls'
import t from 'tap'
import { portConfigs, TlsPorts } from '../../../plugins/tls/tls-ports.js'
import { createSettings } from '../../../src/kernel/config/index.js'
import { silentLogger, systemClock } from '../../../src/kernel/index.js'
import type { TlsPort } from '../../../src/wire/index.js'
import { TestAuthority } from '../../support/certificates.js'

const ssl = 'axoniq.axonserver.ssl'
const authority = new TestAuthority(t.testdir())
const { certificate, key } = authority.write('node')

async function start(changes: Record<string, string>): Promise<TlsPorts> {
  const settings = createSettings({
    [`${ssl}.enabled`]: true,
    [`${ssl}.cert-chain-file`]: certificate,
    [`${ssl}.private-key-file`]: key,
    'server.ssl.certificate': certificate,
    'server.ssl.certificate-private-key': key,
    ...changes
  })
  const ports = new TlsPorts({ clock: systemClock, log: silentLogger, checkIntervalMs: 0 })
  await ports.start(portConfigs(settings))
  return ports
}

t.test('a port accepts only the listed versions and cipher suites', async t => {
  const AES256 = 'TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384'
  const OFFERS = {
    '1.2 AES128': { maxVersion: 'TLSv1.2', ciphers: 'ECDHE+AES128' },
    '1.2 AES256': { maxVersion: 'TLSv1.2', ciphers: 'ECDHE+AES256' },
    '1.3 AES128': { minVersion: 'TLSv1.3', ciphers: 'TLS_AES_128_GCM_SHA256' },
    '1.3 AES256': { minVersion: 'TLSv1.3', ciphers: 'TLS_AES_256_GCM_SHA384' }
  } as const
  const all = Object.keys(OFFERS)
  const rows: readonly [TlsPort, Record<string, string>, string[]][] = [
    ['http', {}, all],
    ['http', { 'server.ssl.protocol': 'TLSv1.2' }, all],
    ['http', { 'server.ssl.protocol': 'TLSv1.3' }, all.slice(2)],
    ['http', { 'server.ssl.enabled-protocols': 'TLSv1.3' }, all.slice(2)],
    ['http', { 'server.ssl.enabled-protocols': 'TLSv1.1,TLSv1.2' }, all.slice(0, 2)],
    ['http', { 'server.ssl.ciphers': AES256 }, ['1.2 AES256']],
    ['http', { 'server.ssl.ciphers': 'TLS_AES_256_GCM_SHA384,TLS_RSA_WITH_NULL_SHA' }, ['1.3 AES256']],
    ['actuator', { 'server.ssl.enabled-protocols': 'TLSv1.3', 'management.server.port': '9' }, all.slice(2)],
    ['grpc', { [`${ssl}.enabled-protocols`]: 'TLSv1.3' }, all.slice(2)],
    ['grpc', { [`${ssl}.ciphers`]: `TLS_AES_128_GCM_SHA256,${AES256}` }, ['1.2 AES256', '1.3 AES128']],
    ['internal', {}, all.slice(2)],
    ['internal', { [`${ssl}.ciphers`]: AES256 }, ['1.2 AES256']]
  ]
  for (const [name, properties, expected] of rows) {
    await t.test(`${name} ${JSON.stringify(properties)}`, async t => {
      const ports = await start(properties)
      const server = createServer(ports.port(name)!.options, socket => socket.on('error', () => {}).end())
      t.teardown(() => void server.close())
      await once(server.listen(0, '127.0.0.1'), 'listening')
      const { port } = server.address() as AddressInfo
      const accepted: string[] = []
      for (const [offer, options] of Object.entries(OFFERS)) {
        const socket = connect({
          host: '127.0.0.1',
          servername: 'localhost',
          port,
          ca: authority.issued.certificate,
          ...options
        })
        await once(socket, 'secureConnect').then(
          () => accepted.push(offer),
          () => {}
        )
        socket.destroy()
      }
      t.strictSame(accepted, expected)
    })
  }
})

t.test('refuses to start with versions or cipher suites that it cannot enforce', async t => {
  await t.rejects(
    start({ 'server.ssl.enabled-protocols': 'TLS1.3' }),
    /"TLS1\.3", which is not a TLS version/
  )
  await t.rejects(start({ 'server.ssl.ciphers': 'HIGH:!SHA1' }), /OpenSSL expressions are not supported/)
  await t.rejects(start({ 'server.ssl.ciphers': 'TLS_RSA_WITH_RC4_128_SHA' }), /contains no cipher suite/)
  const disjoint = { [`${ssl}.enabled-protocols`]: 'TLSv1.2', [`${ssl}.ciphers`]: 'TLS_AES_256_GCM_SHA384' }
  await t.rejects(start(disjoint), /contains no cipher suite that this server supports for TLSv1\.2/)
})

t.test('HTTPS and gRPC can trust different CAs', async t => {
  const [grpc, , http] = portConfigs(
    createSettings({
      [`${ssl}.enabled`]: true,
      [`${ssl}.cert-chain-file`]: 'node.pem',
      [`${ssl}.private-key-file`]: 'node.key',
      [`${ssl}.trust-manager-file`]: '/applications.pem',
      'server.ssl.key-store': 'node.p12',
      'server.ssl.trust-certificate': '/operators.pem'
    })
  )
  t.strictSame([grpc?.trust?.path, http?.trust?.path], ['/applications.pem', '/operators.pem'])
})
