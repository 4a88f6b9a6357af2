import t, { type Test } from 'tap'
import { PeerNetwork } from '../../../plugins/peers/peer-network.js'
import { portConfigs, TlsPorts } from '../../../plugins/tls/tls-ports.js'
import { createSettings } from '../../../src/kernel/config/index.js'
import { silentLogger, systemClock } from '../../../src/kernel/index.js'
import { callNode } from '../../../src/peers/index.js'
import { unaryMethod } from '../../../src/wire/grpc/index.js'
import { TestAuthority } from '../../support/certificates.js'
import { until } from '../peers/transports.js'

const ssl = 'axoniq.axonserver.ssl'
const host = '127.0.0.1'
const path = '/test.Service/Echo'
let incarnations = 0
const directory = t.testdir()
const authority = new TestAuthority(directory)
const valid = authority.write('valid', { hosts: [host] })

interface Changes {
  readonly files?: typeof valid
  readonly trusts?: TestAuthority
  readonly clientAuth?: 'none' | 'require'
  readonly isPlain?: boolean
}

/** Starts a node that listens on an address that its certificate is expected to include. */
async function start(t: Test, changes: Changes = {}) {
  const { files = valid, trusts = authority, clientAuth = 'require', isPlain = false } = changes
  const name = `node-${++incarnations}`
  const warnings: string[] = []
  const warn = (...args: unknown[]) => void warnings.push(JSON.stringify(args))
  const log = { ...silentLogger, warn }
  const settings = createSettings({
    'axoniq.axonserver.hostname': 'localhost',
    [`${ssl}.enabled`]: !isPlain,
    [`${ssl}.cert-chain-file`]: files.certificate,
    [`${ssl}.private-key-file`]: files.key,
    [`${ssl}.internal-trust-manager-file`]: trusts.file,
    [`${ssl}.internal-client-auth`]: clientAuth
  })
  const tls = new TlsPorts({ clock: systemClock, log, checkIntervalMs: 0 })
  await tls.start(portConfigs(settings))
  const network = new PeerNetwork({
    node: name,
    incarnation: ++incarnations,
    advertisedHost: host,
    host,
    port: 0,
    clock: systemClock,
    log,
    ...(!isPlain && { tls: tls.port('internal'), openSocket: address => tls.connect(address) })
  })
  network.methods.serveNodes(() => [unaryMethod(path, request => request, { anyContext: true })])
  await network.listen()
  t.teardown(() => network.close())
  const address = { host, port: network.port }
  const call = (other: { readonly address: typeof address }) =>
    callNode(network.calls, other.address, { path }, Buffer.from('hello'), { timeoutMs: 5000 }).then(
      String,
      (error: Error) => error.message
    )
  return { name, network, address, warnings, call }
}

t.test('nodes with certificates from the same CA can communicate', async t => {
  for (const clientAuth of ['none', 'require'] as const) {
    const [a, b] = await Promise.all([start(t, { clientAuth }), start(t, { clientAuth })])
    t.equal(await a.call(b), 'hello')
    t.equal(await b.call(a), 'hello')
  }
})

t.test('a rejected node is told why, and its peer logs the reason', async t => {
  const foreign = new TestAuthority(directory, 'foreign')
  const node = await start(t)

  const misnamed = await start(t, { files: authority.write('misnamed', { hosts: ['other.example.com'] }) })
  t.match(
    await node.call(misnamed),
    /127\.0\.0\.1 presented a certificate for other\.example\.com.*internal-hostname/
  )
  t.match(await misnamed.call(node), /is not valid for 127\.0\.0\.1, the internal address/)
  await until('the rejection is logged', () =>
    node.warnings.some(line => /is not valid for 127\.0\.0\.1/.test(line))
  )

  const untrusted = await start(t, { files: foreign.write('untrusted', { hosts: [host] }) })
  t.match(await node.call(untrusted), /CA is not in .*ca\.pem/)
  t.match(await untrusted.call(node), /was rejected .*its CA is not in .*ca\.pem/)

  const easy = await start(t, { clientAuth: 'none' })
  t.equal(await easy.call(node), 'hello', 'nodes present their certificate even if they do not require one')

  const distrustful = await start(t, { trusts: foreign })
  t.match(await distrustful.call(node), /CA is not in .*foreign\.pem/)
  await until('the node logs a warning', () =>
    node.warnings.some(line => /possibly because it rejected this server's certificate/.test(line))
  )
})

t.test('a connection with TLS on only one side fails with an explanation', async t => {
  const [node, plain] = await Promise.all([start(t), start(t, { isPlain: true })])
  t.match(await node.call(plain), /does not use TLS.* on all nodes/)
  t.match(await plain.call(node), /If the peer uses TLS, set .*ssl\.enabled on this node too/)
  await until('the node with TLS logs the failure', () =>
    node.warnings.some(line => /does not use TLS/.test(line))
  )
  await until('the node without TLS logs the failure', () =>
    plain.warnings.some(line => /the peer uses TLS/.test(line))
  )
})
