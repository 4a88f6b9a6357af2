import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import forge from 'node-forge'
import t, { type Test } from 'tap'
import {
  type CertificateRequest,
  type IssuedCertificate,
  issueCertificate,
  makeCertificates
} from '../../../plugins/tls/certificates/make-certificates.js'
import { checkTlsFiles } from '../../../plugins/tls/index.js'
import { portConfigs, TlsPorts } from '../../../plugins/tls/tls-ports.js'
import { createSettings } from '../../../src/kernel/config/index.js'
import { silentLogger, systemClock } from '../../../src/kernel/index.js'
import { future, past, TestAuthority } from '../../support/certificates.js'
import { missingProgram } from '../../support/client-checks.js'
import { unprivileged, unprivilegedDirectory } from '../../support/unprivileged.js'

const ssl = 'axoniq.axonserver.ssl'
const authority = new TestAuthority(t.testdir())
const node = authority.issue()

/** Creates a directory with `ca.pem`, `node.pem` and `node.key`, and returns a function that starts TLS there. */
function readerIn(t: Test, directory = t.testdir()) {
  const write = (name: string, { certificate, key }: IssuedCertificate) => {
    writeFileSync(join(directory, `${name}.pem`), certificate)
    writeFileSync(join(directory, `${name}.key`), key)
  }
  const issue = (name: string, changes?: Partial<CertificateRequest>) =>
    write(name, authority.issue({ name, ...changes }))
  write('ca', authority.issued)
  write('node', node)
  const warnings: string[] = []
  const log = { ...silentLogger, warn: (...args: unknown[]) => void warnings.push(String(args.at(-1))) }
  const start = async (properties: Readonly<Record<string, string | boolean>>) => {
    const ports = new TlsPorts({ clock: systemClock, log, checkIntervalMs: 0 })
    const settings = createSettings({ 'axoniq.axonserver.hostname': 'localhost', ...properties }, directory)
    await ports.start(portConfigs(settings))
    return ports
  }
  return { directory, warnings, start, issue }
}

/** Returns the properties that enable TLS for clients and nodes with these two files. */
const grpc = (chain: string, key: string) => ({
  [`${ssl}.enabled`]: true,
  [`${ssl}.cert-chain-file`]: chain,
  [`${ssl}.private-key-file`]: key
})

t.test(
  'refuses to start with an unusable file, and reports the file, property, reason and remedy',
  async t => {
    const { directory, issue, start } = readerIn(t)
    issue('other')
    issue('old', past)
    issue('young', future)
    issue('client', { use: 'client' })
    const file = (name: string, content: string) => writeFileSync(join(directory, name), content)
    file('empty.pem', '')
    file('text.pem', 'hello')
    file('corrupt.pem', authority.issued.certificate.replace(/\n[^-]{10}/, '\nAAAAAAAAAA'))
    file('corrupt.key', '-----BEGIN PRIVATE KEY-----\nMIIE\n-----END PRIVATE KEY-----\n')
    file('reversed.pem', authority.issued.certificate + node.certificate)
    file('reversed.key', node.key)
    const rsa = forge.pki.privateKeyFromPem(node.key)
    file('encrypted.key', forge.pki.encryptRsaPrivateKey(rsa, 'secret', { algorithm: 'aes256' }))

    const cases: readonly [what: string, chain: string, key: string, message: RegExp][] = [
      [
        'the key of another certificate',
        'node.pem',
        'other.key',
        /other\.key \(.*private-key-file\) does not match the certificate in .*node\.pem .* Specify the key/
      ],
      [
        'an expired certificate',
        'old.pem',
        'old.key',
        /old\.pem \(.*cert-chain-file\) .*expired on \d{4}-\d\d-\d\d\. Renew it/
      ],
      [
        'a certificate that is not valid yet',
        'young.pem',
        'young.key',
        /young\.pem .*not valid before .*clock/
      ],
      [
        'a certificate for clients only',
        'client.pem',
        'client.key',
        /client\.pem .*does not allow server authentication.*serverAuth/
      ],
      ['a missing file', 'none.pem', 'node.key', /none\.pem .*does not exist\. Check .*cert-chain-file/],
      ['a directory', '.', 'node.key', /is a directory/],
      ['an empty file', 'empty.pem', 'node.key', /empty\.pem .*is empty/],
      ['a file that is not PEM', 'text.pem', 'node.key', /text\.pem .*no PEM certificate/],
      ['a corrupt certificate', 'corrupt.pem', 'node.key', /corrupt\.pem .*cannot be parsed/],
      [
        'a certificate instead of the key',
        'node.pem',
        'node.pem',
        /node\.pem \(.*private-key-file\) contains no PEM private key/
      ],
      ['a corrupt key', 'node.pem', 'corrupt.key', /corrupt\.key .*cannot be parsed/],
      ['an encrypted key', 'node.pem', 'encrypted.key', /encrypted\.key .*is encrypted.*openssl pkey/],
      [
        'a chain in the wrong order',
        'reversed.pem',
        'reversed.key',
        /reversed\.pem .*starts with .*number 2\. Put the server/
      ]
    ]
    for (const [what, chain, key, message] of cases)
      await t.rejects(start(grpc(chain, key)), { message }, what)

    await start(grpc('node.pem', 'node.key'))
  }
)

t.test('names an unreadable file in the error', async t => {
  const { directory, start } = readerIn(t, unprivilegedDirectory(t))
  writeFileSync(join(directory, 'secret.key'), 'x', { mode: 0o000 })
  await t.rejects(
    unprivileged(directory, () => start(grpc('node.pem', 'secret.key'))),
    {
      message: /secret\.key .*is not readable by this user/
    }
  )
})

t.test('rejects incomplete settings and names the missing property', async t => {
  const { issue, start } = readerIn(t)
  const pair = grpc('node.pem', 'node.key')
  await t.rejects(start({ [`${ssl}.enabled`]: true }), { message: /ssl\.enabled requires .*cert-chain-file/ })
  await t.rejects(start({ ...pair, [`${ssl}.client-auth`]: 'require' }), {
    message: /ssl\.client-auth enables client certificates, but .*ssl\.trust-manager-file is not set/
  })
  await t.rejects(start({ ...pair, [`${ssl}.internal-client-auth`]: 'require' }), {
    message: /internal-client-auth enables .*internal-trust-manager-file is not set/
  })
  await t.rejects(start({ 'security.require-ssl': true }), { message: /security\.require-ssl/ })
  await t.rejects(start({ 'security.require-ssl': true, 'server.ssl.enabled': false }), {
    message: /Remove one of the two settings/
  })
  await t.rejects(start({ 'server.ssl.key-store': 'a.jks', 'server.ssl.key-store-type': 'JKS' }), {
    message: /only PKCS12 .*keytool/
  })
  issue('internal')
  await t.rejects(start({ ...pair, [`${ssl}.internal-cert-chain-file`]: 'internal.pem' }), {
    message: /node\.key .*does not match the certificate in .*internal\.pem .*internal-private-key-file/
  })
  const ports = await start({
    ...pair,
    [`${ssl}.internal-cert-chain-file`]: 'internal.pem',
    [`${ssl}.internal-private-key-file`]: 'internal.key'
  })
  t.same(
    ports.ports.map(({ config, options }) => [config.port, options.minVersion]),
    [
      ['grpc', 'TLSv1.2'],
      ['internal', 'TLSv1.3']
    ]
  )
})

t.test('rejects a server-only certificate, as issued by public CAs, for mTLS between nodes', async t => {
  const { issue, start } = readerIn(t)
  issue('public', { use: 'server' })
  const pair = grpc('public.pem', 'public.key')
  await start(pair)
  const mutual = {
    [`${ssl}.internal-client-auth`]: 'require',
    [`${ssl}.internal-trust-manager-file`]: 'ca.pem'
  }
  await t.rejects(start({ ...pair, ...mutual }), {
    message: /does not allow client authentication\. .*myelin certs/
  })
})

t.test("warns if the certificate does not include the node's host name, and gives both names", async t => {
  const { issue, warnings, start } = readerIn(t)
  issue('node', { hosts: ['node.example.com'] })
  await start(grpc('node.pem', 'node.key'))
  t.match(warnings[0], /for node\.example\.com, but this node advertises localhost/)
})

t.test('HTTP accepts PKCS#12 files with old and new ciphers, and finds the key by its alias', async t => {
  const { directory, start } = readerIn(t)
  const { certificate, key } = node
  const { pki, pkcs12, asn1 } = forge
  const chain = [certificate, authority.issued.certificate].map(pem => pki.certificateFromPem(pem))
  for (const algorithm of ['3des', 'aes256'] as const) {
    const options = { algorithm, friendlyName: 'axonserver' }
    const store = pkcs12.toPkcs12Asn1(pki.privateKeyFromPem(key), chain, 'axonserver', options)
    writeFileSync(join(directory, `${algorithm}.p12`), asn1.toDer(store).getBytes(), 'binary')
    const properties = {
      'server.ssl.key-store': `${algorithm}.p12`,
      'server.ssl.key-store-password': 'axonserver',
      'server.ssl.key-alias': 'AxonServer'
    }
    const [http] = (await start(properties)).ports
    t.equal(http!.config.port, 'http')
    t.equal(http!.material.context.cert, certificate + authority.issued.certificate, 'the chain is complete')
    await t.rejects(start({ ...properties, 'server.ssl.key-store-password': 'wrong' }), {
      message: /cannot be opened with the configured password\. Check server\.ssl\.key-store-password/
    })
    await t.rejects(start({ ...properties, 'server.ssl.key-alias': 'tomcat' }), {
      message: /no private key named tomcat\..* available aliases: axonserver/
    })
  }
  await t.rejects(start({ 'server.ssl.key-store': 'ca.pem' }), {
    message: /ca\.pem .*not a valid PKCS#12 file/
  })
})

t.test(
  'loads a PKCS#12 file that openssl created with an EC key and current ciphers',
  { skip: missingProgram('openssl') ?? false },
  async t => {
    const { directory, start } = readerIn(t)
    const openssl = (line: string) =>
      execFileSync('openssl', line.split(' '), { cwd: directory, stdio: 'pipe' })
    openssl('ecparam -name prime256v1 -genkey -noout -out ec.key')
    openssl('req -x509 -new -key ec.key -days 10 -subj /CN=localhost -out ec.crt')
    openssl('pkcs12 -export -inkey ec.key -in ec.crt -name axonserver -passout pass:axonserver -out ec.p12')
    const properties = { 'server.ssl.key-store': 'ec.p12', 'server.ssl.key-store-password': 'axonserver' }
    t.equal((await start(properties)).ports.length, 1)
    t.equal((await start(grpc('ec.crt', 'ec.key'))).ports.length, 2)
  }
)

t.test('config check reports certificate expiry dates and problems', async t => {
  const { directory, issue } = readerIn(t)
  issue('brief', { days: 10, nowMs: Date.now() - 9 * 24 * 60 * 60_000 })
  const check = (name: string) =>
    checkTlsFiles(
      createSettings(
        { 'axoniq.axonserver.hostname': 'localhost', ...grpc(`${name}.pem`, `${name}.key`) },
        directory
      )
    )
  const valid = await check('node')
  t.match(valid.notes, [/port grpc: node, valid until .* \(99 days\)/, /internal/])
  t.strictSame([valid.problems, valid.warnings], [[], []])
  const expiring = await check('brief')
  t.match(expiring.warnings, [/\(0 days\)/, /internal/])
  t.strictSame([expiring.problems, expiring.notes], [[], []])
  t.match(await check('none'), { problems: [/none\.pem .*does not exist/] })
})

t.test(
  'reports expired CAs, a chain that is out of order, and keys that are weak or do not match',
  async t => {
    const { directory, warnings, start } = readerIn(t)
    const file = (name: string, content: string) => writeFileSync(join(directory, name), content, 'binary')
    const expired = issueCertificate({ name: 'Old CA', hosts: [], use: 'authority', ...past })
    file('node.pem', node.certificate + expired.certificate)
    file('expired.pem', expired.certificate)
    await start(grpc('node.pem', 'node.key'))
    t.match(warnings, [/for Old CA that expired on/, /issued by Authority ca, but the next .* is for Old CA/])
    await t.rejects(
      start({ ...grpc('node.pem', 'node.key'), [`${ssl}.trust-manager-file`]: 'expired.pem' }),
      {
        message: /expired\.pem .*contains only expired certificates/
      }
    )

    const { pki, pkcs12, asn1, md } = forge
    const certificate = pki.certificateFromPem(node.certificate)
    const store = pkcs12.toPkcs12Asn1(pki.privateKeyFromPem(expired.key), certificate, 'secret')
    file('mixed.p12', asn1.toDer(store).getBytes())
    await t.rejects(
      start({ 'server.ssl.key-store': 'mixed.p12', 'server.ssl.key-store-password': 'secret' }),
      {
        message: /mixed\.p12 .*contains no certificate that matches its key/
      }
    )

    const weak = pki.rsa.generateKeyPair(512)
    certificate.publicKey = weak.publicKey
    certificate.sign(pki.privateKeyFromPem(authority.issued.key), md.sha256.create())
    file('weak.pem', pki.certificateToPem(certificate))
    file('weak.key', pki.privateKeyToPem(weak.privateKey))
    await t.rejects(start(grpc('weak.pem', 'weak.key')), { message: /weak\.pem .*cannot be used.*2048 bits/ })

    const make = () => makeCertificates({ directory, nodes: [], clients: [], days: 1 })
    file('ca.key', expired.key)
    t.throws(make, /as a CA: the key does not match/, 'an unusable development CA is never replaced')
    file('ca.pem', expired.certificate)
    t.throws(make, /as a CA: the certificate expired/)
  }
)
