import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import forge from 'node-forge'
import t, { type Test } from 'tap'
import { issueCertificate, makeCertificates } from '../../../plugins/tls/certificates/make-certificates.js'
import { checkTlsFiles } from '../../../plugins/tls/index.js'
import { portConfigs, TlsPorts } from '../../../plugins/tls/tls-ports.js'
import { createSettings } from '../../../src/kernel/config/index.js'
import { silentLogger, systemClock } from '../../../src/kernel/index.js'
import { future, past, TestAuthority } from '../../support/certificates.js'
import { missingProgram } from '../../support/client-checks.js'
import { unprivileged, unprivilegedDirectory } from '../../support/unprivileged.js'

const ssl = 'axoniq.axonserver.ssl'

function readerIn(t: Test, directory = t.testdir()) {
  const warnings: string[] = []
  const log = { ...silentLogger, warn: (...args: unknown[]) => void warnings.push(String(args.at(-1))) }
  const start = async (properties: Readonly<Record<string, string | boolean>>) => {
    const ports = new TlsPorts({ clock: systemClock, log, checkIntervalMs: 0 })
    const settings = createSettings({ 'axoniq.axonserver.hostname': 'localhost', ...properties }, directory)
    await ports.start(portConfigs(settings))
    return ports
  }
  return { directory, warnings, start, authority: new TestAuthority(directory) }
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
    const { directory, authority, start } = readerIn(t)
    authority.write('good')
    authority.write('other')
    authority.write('old', past)
    authority.write('young', future)
    authority.write('client', { use: 'client' })
    const file = (name: string, content: string) => writeFileSync(join(directory, name), content)
    file('empty.pem', '')
    file('text.pem', 'hello')
    file('corrupt.pem', authority.issued.certificate.replace(/\n[^-]{10}/, '\nAAAAAAAAAA'))
    file('corrupt.key', '-----BEGIN PRIVATE KEY-----\nMIIE\n-----END PRIVATE KEY-----\n')
    const good = authority.issue()
    file('reversed.pem', authority.issued.certificate + good.certificate)
    file('reversed.key', good.key)
    const rsa = forge.pki.privateKeyFromPem(good.key)
    file('encrypted.key', forge.pki.encryptRsaPrivateKey(rsa, 'secret', { algorithm: 'aes256' }))

    const cases: readonly [what: string, chain: string, key: string, message: RegExp][] = [
      [
        'the key of another certificate',
        'good.pem',
        'other.key',
        /other\.key \(.*private-key-file\) does not match the certificate in .*good\.pem .* Specify the key/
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
      ['a missing file', 'none.pem', 'good.key', /none\.pem .*does not exist\. Check .*cert-chain-file/],
      ['a directory', '.', 'good.key', /is a directory/],
      ['an empty file', 'empty.pem', 'good.key', /empty\.pem .*is empty/],
      ['a file that is not PEM', 'text.pem', 'good.key', /text\.pem .*no PEM certificate/],
      ['a corrupt certificate', 'corrupt.pem', 'good.key', /corrupt\.pem .*cannot be parsed/],
      [
        'a certificate instead of the key',
        'good.pem',
        'good.pem',
        /good\.pem \(.*private-key-file\) contains no PEM private key/
      ],
      ['a corrupt key', 'good.pem', 'corrupt.key', /corrupt\.key .*cannot be parsed/],
      ['an encrypted key', 'good.pem', 'encrypted.key', /encrypted\.key .*is encrypted.*openssl pkey/],
      [
        'a chain in the wrong order',
        'reversed.pem',
        'reversed.key',
        /reversed\.pem .*starts with .*number 2\. Put the server/
      ]
    ]
    for (const [what, chain, key, message] of cases)
      await t.rejects(start(grpc(chain, key)), { message }, what)

    await start(grpc('good.pem', 'good.key'))
  }
)

t.test('names an unreadable file in the error', async t => {
  const { directory, authority, start } = readerIn(t, unprivilegedDirectory(t))
  authority.write('good')
  writeFileSync(join(directory, 'secret.key'), 'x', { mode: 0o000 })
  await t.rejects(
    unprivileged(directory, () => start(grpc('good.pem', 'secret.key'))),
    {
      message: /secret\.key .*is not readable by this user/
    }
  )
})

t.test('rejects incomplete settings and names the missing property', async t => {
  const { authority, start } = readerIn(t)
  authority.write('node')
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
  authority.write('internal')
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
  const { directory, authority, start } = readerIn(t)
  const { certificate, key } = authority.issue({ use: 'server' })
  writeFileSync(join(directory, 'public.pem'), certificate)
  writeFileSync(join(directory, 'public.key'), key)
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
  const { authority, warnings, start } = readerIn(t)
  authority.write('node', { hosts: ['node.example.com'] })
  await start(grpc('node.pem', 'node.key'))
  t.match(warnings[0], /for node\.example\.com, but this node advertises localhost/)
})

t.test('HTTP accepts PKCS#12 files with old and new ciphers, and finds the key by its alias', async t => {
  const { directory, authority, start } = readerIn(t)
  const { certificate, key } = authority.issue({ name: 'http' })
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
  const { directory, authority } = readerIn(t)
  authority.write('node')
  authority.write('brief', { days: 10, nowMs: Date.now() - 9 * 24 * 60 * 60_000 })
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
    const { directory, authority, warnings, start } = readerIn(t)
    const file = (name: string, content: string) => writeFileSync(join(directory, name), content, 'binary')
    const node = authority.issue()
    const expired = issueCertificate({ name: 'Old CA', hosts: [], use: 'authority', ...past })
    file('node.pem', node.certificate + expired.certificate)
    file('node.key', node.key)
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
