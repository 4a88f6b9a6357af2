import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect, type TLSSocket } from 'node:tls'
import forge from 'node-forge'
import t, { type Test } from 'tap'
import { portConfigs, TlsPorts } from '../../../plugins/tls/tls-ports.js'
import { createSettings } from '../../../src/kernel/config/index.js'
import { silentLogger, systemClock } from '../../../src/kernel/index.js'
import { TcpListener, type TlsPort } from '../../../src/wire/index.js'
import { missingProgram } from '../../support/client-checks.js'
import { eventually } from '../grpc/fixture.js'

const ssl = 'axoniq.axonserver.ssl'
const DAY_MS = 86_400_000

t.test(
  'accepts certificates created with common openssl commands',
  { skip: missingProgram('openssl') ?? false },
  async t => {
    // Without this extension, current OpenSSL releases create a version 3 root that is not allowed to sign certificates.
    const directory = t.testdir({ 'rootCA.ext': 'basicConstraints=critical,CA:TRUE\n' })
    const openssl = (line: string) =>
      execFileSync('openssl', line.split(' '), { cwd: directory, stdio: 'pipe' })
    const subject = '/C=NL/ST=Utrecht/L=Utrecht/O=Example'
    openssl('genrsa -out rootCA.key 2048')
    openssl(`req -new -key rootCA.key -out rootCA.csr -subj ${subject}/CN=example.com`)
    openssl('x509 -req -days 365 -in rootCA.csr -signkey rootCA.key -extfile rootCA.ext -out rootCA.crt')
    openssl('genrsa -out node.key 2048')
    openssl(`req -new -key node.key -out node.csr -subj ${subject}/CN=localhost`)
    openssl('x509 -req -days 365 -in node.csr -CA rootCA.crt -CAkey rootCA.key -CAcreateserial -out node.crt')
    openssl(
      'pkcs12 -export -inkey node.key -in node.crt -name axonserver -passout pass:axonserver -out node.p12'
    )
    await checkAllPorts(t, directory)
  }
)

// The commands above create version 1 certificates with OpenSSL 3.0, and version 3 with current releases.
t.test('accepts version 1 certificates that have only a common name', async t => {
  const authority = version1Certificate('example.com')
  const { certificate, key } = version1Certificate('localhost', authority)
  const keyStore = forge.pkcs12.toPkcs12Asn1(key, certificate, 'axonserver', { friendlyName: 'axonserver' })
  const directory = t.testdir({
    'rootCA.crt': forge.pki.certificateToPem(authority.certificate),
    'node.crt': forge.pki.certificateToPem(certificate),
    'node.key': forge.pki.privateKeyToPem(key),
    'node.p12': Buffer.from(forge.asn1.toDer(keyStore).getBytes(), 'binary')
  })
  t.equal(
    forge.pki.certificateFromPem(readFileSync(join(directory, 'node.crt'), 'utf8')).version,
    0,
    'version 1'
  )
  await checkAllPorts(t, directory)
})

interface KeyedCertificate {
  readonly certificate: forge.pki.Certificate
  readonly key: forge.pki.rsa.PrivateKey
}

/** Self-signed unless an issuer is given. */
function version1Certificate(commonName: string, issuer?: KeyedCertificate): KeyedCertificate {
  const { publicKey, privateKey: key } = forge.pki.rsa.generateKeyPair(2048)
  const certificate = forge.pki.createCertificate()
  certificate.serialNumber = issuer ? '02' : '01'
  certificate.publicKey = publicKey
  certificate.validity.notBefore = new Date(Date.now() - DAY_MS)
  certificate.validity.notAfter = new Date(Date.now() + 365 * DAY_MS)
  certificate.setSubject([{ name: 'commonName', value: commonName }])
  certificate.setIssuer((issuer?.certificate ?? certificate).subject.attributes)
  const signer = issuer?.key ?? key
  certificate.sign(signer, forge.md.sha256.create())
  // Version 1 omits the version field (RFC 5280 §4.1.2.1), which node-forge always writes, so remove it and sign the rest again.
  const signed = certificate.tbsCertificate
  signed.value = signed.value.slice(1)
  certificate.signature = signer.sign(forge.md.sha256.create().update(forge.asn1.toDer(signed).getBytes()))
  return { certificate, key }
}

/** Connects to each port of a node that requires client certificates, using `rootCA.crt` and `node.*` from the directory. */
async function checkAllPorts(t: Test, directory: string): Promise<void> {
  const tls = new TlsPorts({ clock: systemClock, log: silentLogger, checkIntervalMs: 0 })
  const settings = {
    'axoniq.axonserver.hostname': 'localhost',
    [`${ssl}.enabled`]: true,
    [`${ssl}.cert-chain-file`]: 'node.crt',
    [`${ssl}.private-key-file`]: 'node.key',
    [`${ssl}.internal-trust-manager-file`]: 'rootCA.crt',
    [`${ssl}.internal-client-auth`]: 'require',
    [`${ssl}.client-auth`]: 'require',
    [`${ssl}.trust-manager-file`]: 'rootCA.crt',
    'security.require-ssl': true,
    'server.ssl.key-store-type': 'PKCS12',
    'server.ssl.key-store': 'node.p12',
    'server.ssl.key-store-password': 'axonserver',
    'server.ssl.key-alias': 'axonserver'
  }
  await tls.start(portConfigs(createSettings(settings, directory)))

  const listen = async (port: TlsPort) => {
    const accepted: TLSSocket[] = []
    const connections = new TcpListener({
      port: 0,
      host: 'localhost',
      purpose: 'this test',
      property: 'none',
      connectionsMax: 10,
      tls: tls.port(port),
      onConnection: socket => void accepted.push(socket as TLSSocket)
    })
    await connections.listen()
    t.teardown(() => connections.destroy())
    t.teardown(() => connections.stopAccepting())
    return { accepted, port: connections.port }
  }

  const internal = await listen('internal')
  const toNode = tls.connect({ host: 'localhost', port: internal.port })
  await once(toNode, 'secureConnect')
  await eventually(() => internal.accepted.length === 1, 'the connection is accepted')
  t.equal(tls.port('internal')!.refusalOf(internal.accepted[0]!, 'localhost'), undefined)
  await once(toNode.end(), 'close')

  const [ca, cert, key] = ['rootCA.crt', 'node.crt', 'node.key'].map(name =>
    readFileSync(join(directory, name))
  )
  for (const name of ['grpc', 'http'] as const) {
    const { accepted, port } = await listen(name)
    const socket = connect({ host: 'localhost', port, ca, cert, key, servername: 'localhost' })
    await once(socket, 'secureConnect')
    await once(socket.end(), 'close')
    t.ok(accepted[0]!.authorized, name)
  }
}
