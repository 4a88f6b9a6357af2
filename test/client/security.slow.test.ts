import dns from 'node:dns'
import { readFileSync } from 'node:fs'
import t, { type Test } from 'tap'
import { ConnectionError, type ConnectOptions, connect } from '../../src/client/entry.js'
import { TestAuthority } from '../support/certificates.js'
import { runMyelin } from '../support/command-line.js'
import { ServerProcess } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'
import { until } from '../support/until.js'
import { collect, failure } from './support/helpers.js'

const PREFIX = 'axoniq.axonserver'
const TOKEN = 'the-token-of-the-shop'

for (const transport of ['own', 'grpc-js'] as const)
  t.test(`a secured node, with the transport ${transport}`, t => testSecuredNode(t, transport))

async function testSecuredNode(t: Test, transport: ConnectOptions['transport']): Promise<void> {
  const directory = testDirectory(t)
  const authority = new TestAuthority(directory)
  const untrusted = new TestAuthority(directory, 'other')
  const { certificate, key } = authority.write('node', { hosts: ['localhost', 'node.example', '127.0.0.1'] })
  const server = await ServerProcess.start({
    directory,
    properties: {
      [`${PREFIX}.ssl.enabled`]: 'true',
      [`${PREFIX}.ssl.cert-chain-file`]: certificate,
      [`${PREFIX}.ssl.private-key-file`]: key,
      [`${PREFIX}.ssl.trust-manager-file`]: authority.file,
      [`${PREFIX}.ssl.client-auth`]: 'optional',
      [`${PREFIX}.ssl.client-cert-principal`]: 'cn',
      [`${PREFIX}.accesscontrol.enabled`]: 'true'
    }
  })
  t.teardown(() => server.stop())
  const admin = async (...args: string[]) =>
    t.has(await runMyelin([...args, '-S', server.url], directory), { exitCode: 0 })
  const register = (name: string, token: string) =>
    admin('register-application', '-a', name, '-r', 'USE_CONTEXT@default', '-T', token)
  await register('shop', TOKEN)
  const ca = readFileSync(authority.file)
  const defaults = { servers: [server.address], tls: { ca }, token: TOKEN, connectTimeoutMs: 0, transport }
  const append = async (options: ConnectOptions) => {
    const client = await connect({ ...defaults, ...options })
    await client.events.append([{ type: 'Noted' }]).finally(() => client.close())
  }

  await t.test("the node's certificate must be trusted, and must have the node's name", async t => {
    await t.resolves(append({}))
    for (const tls of [
      false,
      true,
      { ca: readFileSync(untrusted.file) },
      { ca, servername: 'wrong.example' }
    ])
      t.ok((await failure(append({ tls }))) instanceof ConnectionError)
    t.match(await failure(append({ tls: true })), { message: /certificate/ })
    const servers = [`127.0.0.1:${server.grpcPort}`]
    await t.resolves(append({ servers, tls: { ca, servername: 'node.example' } }))
  })

  await t.test('a node that is reached by its IP address needs a certificate for that address', async t => {
    const at = (host: string) => ({ servers: [`${host}:${server.grpcPort}`], direct: true })
    await t.resolves(append(at('127.0.0.1')))
    t.match(await failure(append(at('127.0.0.2'))), { message: /127\.0\.0\.2 is not in the cert/ })
    await t.resolves(append({ ...at('127.0.0.2'), tls: { ca, servername: '127.0.0.1' } }))
  })

  await t.test('each address of a DNS name must have a certificate for that name', async t => {
    const addresses = ['127.0.0.1', '127.0.0.2'].map(address => ({ address, family: 4 }))
    t.capture(dns.promises, 'lookup', (async () => addresses) as never)
    const named = (host: string) => ({ servers: [`${host}:${server.grpcPort}`], direct: true })
    await t.resolves(append(named('node.example')))
    t.match(await failure(append(named('wrong.example'))), { message: /\(127\.0\.0\.1\) failed: .*altnames/ })
  })

  await t.test('a client certificate identifies the application', async t => {
    const identity = (issuer: TestAuthority) => {
      const { certificate: cert, key } = issuer.issue({ name: 'shop', use: 'client' })
      return { token: undefined, tls: { ca, cert, key } }
    }
    await t.resolves(append(identity(authority)))
    t.match(await failure(append(identity(untrusted))), { code: /AXONIQ-(1000|3001)/ })
  })

  await t.test('a missing or wrong token fails at once', async t => {
    const connectTimeoutMs = 600_000
    t.match(await failure(append({ token: undefined, connectTimeoutMs })), { code: 'AXONIQ-1000' })
    t.match(await failure(append({ token: 'wrong', connectTimeoutMs })), { code: 'AXONIQ-1001' })
  })

  await t.test('a token function that fails is retried', async t => {
    let calls = 0
    const token = async () => (++calls % 3 === 1 ? Promise.reject(new Error('the provider is down')) : TOKEN)
    t.match(await failure(append({ token })), { message: /token function failed: the provider is down/ })
    await t.resolves(append({ token, connectTimeoutMs: 10_000 }))
  })

  await t.test('streams and handlers outlive their token if the function has a new one', async t => {
    let token = 'the-token-that-expires'
    await register('expiring', token)
    const client = await connect({ ...defaults, token: () => token, onError() {} })
    const fixed = await connect({ ...defaults, token, onError() {} })
    t.teardown(() => Promise.all([client.close(), fixed.close()]))
    await client.commands.handle('Ping', () => 'pong')
    const from = await client.events.head()
    const ended = failure(collect(fixed.events.stream({ from })))
    await client.events.append([{ type: 'Before' }])
    const types: string[] = []
    for await (const { type } of client.events.stream({ from })) {
      if (types.push(type) === 2) break
      token = TOKEN
      await admin('delete-application', '-a', 'expiring')
      await client.events.append([{ type: 'After' }])
    }
    t.strictSame(types, ['Before', 'After'])
    await until('the handler is back', () =>
      client.commands.dispatch({ type: 'Ping' }).then(Boolean, () => false)
    )
    t.match(await ended, { code: 'AXONIQ-1001' })
  })
}
