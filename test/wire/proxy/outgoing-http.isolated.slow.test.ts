import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import type { RequestListener } from 'node:http'
import { createServer, get } from 'node:https'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { promisify } from 'node:util'
import t, { type Test } from 'tap'
import { connect } from '../../../src/client/entry.js'
import { createHttpAgent } from '../../../src/wire/index.js'
import { proxyGlobalFetch } from '../../../src/wire/proxy/global-fetch.js'
import { KEY, TestReceiver } from '../../plugins/add-ons/webhook/receiver-fixture.js'
import { TestAuthority } from '../../support/certificates.js'
import { runInProcess } from '../../support/command-line.js'
import { inheritedEnvironment, ServerProcess } from '../../support/server-process.js'
import { shippedServer } from '../../support/shipped-server.js'
import { until } from '../../support/until.js'
import { ForwardProxy } from './forward-proxy.js'

const authority = new TestAuthority(t.testdir())
const ca = authority.issued.certificate
const files = authority.write('outside', { hosts: ['outside.test', 'localhost', '192.0.2.1', '127.0.0.1'] })
const tls = { cert: readFileSync(files.certificate), key: readFileSync(files.key) }
const SECRETS = /hunter2|YW5uOmh1bnRlcj/

for (const name of Object.keys(process.env).filter(name => /_proxy$/i.test(name))) {
  delete process.env[name]
  delete inheritedEnvironment[name]
}
t.afterEach(() => {
  delete process.env.HTTP_PROXY
  delete process.env.HTTPS_PROXY
})

async function listenSecurely(t: Test, listener: RequestListener): Promise<number> {
  const server = createServer(tls, listener).listen(0, '127.0.0.1')
  t.teardown(() => server.close().closeAllConnections())
  await once(server, 'listening')
  return (server.address() as AddressInfo).port
}

/** Resolves with the body of a response through the agent, or with the code or the message of the error. */
function getThrough(proxy: string, url: string, options: object = { ca }): Promise<string> {
  const agent = createHttpAgent('https:')
  return withProxy(
    proxy,
    () =>
      new Promise(resolve =>
        get(url, { agent, ...options }, response => resolve(text(response))).on('error', error =>
          resolve(reasonOf(error))
        )
      )
  )
}

/** Like `getThrough`, with `fetch`. */
function fetchThrough(proxy: string, url: string): Promise<string> {
  return withProxy(proxy, () => fetch(url)).then(
    response => response.text(),
    ({ cause }) => reasonOf(cause)
  )
}

/** Both clients read the variable before they return. */
function withProxy<T>(proxy: string, send: () => T): T {
  process.env.HTTPS_PROXY = proxy
  const result = send()
  delete process.env.HTTPS_PROXY
  return result
}

const reasonOf = ({ code, message }: NodeJS.ErrnoException) => code ?? message
const failed = ({ origin }: ForwardProxy, reason: string) => `the proxy ${origin} failed: ${reason}`

proxyGlobalFetch()

// These requests wait for their timeout while the other tests run.
const silent = await ForwardProxy.start(t)
silent.fault = () => {}
const unanswered = [getThrough, fetchThrough].map(send => send(silent.url(), 'https://outside.test'))

t.test("the agent verifies the target's certificate", async t => {
  const proxy = await ForwardProxy.start(t)
  const port = await listenSecurely(t, ({ headers }, response) => response.end(Object.keys(headers).join()))
  const getFrom = (host: string, options?: object) =>
    getThrough(proxy.url(), `https://${host}:${port}`, options)
  t.equal(await getFrom('outside.test'), 'host,connection', 'the target gets no credentials')
  t.equal(await getFrom('192.0.2.1'), 'host,connection')
  for (const host of ['other.test', '192.0.2.2']) t.equal(await getFrom(host), 'ERR_TLS_CERT_ALTNAME_INVALID')
  t.match(await getFrom('outside.test', {}), /^UNABLE_TO/)
})

t.test("a proxy's failure is not taken for a response, and that proxy never gets the request", async t => {
  for (const send of [getThrough, fetchThrough]) {
    const proxy = await ForwardProxy.start(t)
    const url = 'https://outside.test'
    for (const status of [204, 403]) {
      const received = new Promise(resolve => {
        proxy.fault = socket => {
          socket.write(`HTTP/1.1 ${status} No\r\nContent-Length: 0\r\n\r\n`)
          resolve(text(socket))
        }
      })
      t.match(await send(proxy.url(), url), new RegExp(`^${failed(proxy, `.*${status}`)}`))
      t.equal(await received, '')
    }
    proxy.fault = socket => socket.destroy()
    t.match(await send(proxy.url(), url), failed(proxy, ''))
    const refused = await send(proxy.url('hunter2-wrong'), url)
    t.match(refused, new RegExp(`^${failed(proxy, '.*407')}`))
    t.notMatch(refused, SECRETS)
  }
})

t.test('the agent reads what the target sends before the request has taken the socket', async t => {
  const proxy = await ForwardProxy.start(t)
  const agent = createHttpAgent('https:')
  const createConnection = agent.createConnection.bind(agent)
  let answer = () => {}
  proxy.fault = socket => {
    answer = () => socket.write('not a handshake')
    socket.write('HTTP/1.1 200 OK\r\n\r\n')
  }
  agent.createConnection = (target, done) =>
    createConnection(target, (error, socket) => {
      answer()
      done!(error, socket)
    })
  const request = withProxy(proxy.url(), () => get('https://outside.test', { agent }))
  t.match((await once(request, 'error'))[0].message, /wrong version number/)
})

t.test('the client names a proxy that refuses a tunnel, but not its credentials', async t => {
  const proxy = await ForwardProxy.start(t)
  await t.rejects(connect({ servers: ['outside.test'], proxy: proxy.url('hunter2'), retryTimeoutMs: 1 }), {
    message: `outside.test:8124 failed: the proxy ${proxy.origin} did not open a tunnel`
  })
})

t.test(
  'a node reaches its provider and receivers through the proxies, and reveals no credentials',
  async t => {
    const [plain, secure] = [
      await ForwardProxy.start(t),
      await ForwardProxy.start(t, createServer(tls), 'https')
    ]
    const paths: string[] = []
    const port = await listenSecurely(t, ({ url }, response) => {
      paths.push(url!)
      response.end(JSON.stringify({ issuer: outside, jwks_uri: `${outside}/keys`, keys: [] }))
    })
    const outside = `https://outside.test:${port}`
    const receiver = await TestReceiver.start(t)
    const directory = t.testdir()
    mkdirSync(join(directory, 'secrets'))
    writeFileSync(join(directory, 'secrets/key'), KEY, { mode: 0o600 })
    const env = { HTTP_PROXY: plain.url(), https_proxy: secure.url(), NODE_USE_ENV_PROXY: '1' }
    const server = await ServerProcess.start({
      directory,
      env: { ...env, NODE_EXTRA_CA_CERTS: authority.file },
      properties: {
        'myelin.plugins': '+oidc,+webhook',
        'myelin.oidc.issuer': outside,
        'myelin.oidc.audience': 'events',
        'myelin.oidc.roles.a': 'ADMIN',
        'axoniq.axonserver.ssl.enabled': 'true',
        'axoniq.axonserver.ssl.cert-chain-file': files.certificate,
        'axoniq.axonserver.ssl.private-key-file': files.key,
        'axoniq.axonserver.accesscontrol.enabled': 'true'
      }
    })
    t.teardown(() => server.stop())
    await until('the keys are fetched', () => paths.includes('/keys'))

    const token = readFileSync(join(directory, 'security/.token'), 'utf8').trim()
    const run = async (command: string, url = server.url) => {
      const { output, errors } = await runInProcess([
        ...command.split(' '),
        '-S',
        url,
        '-t',
        token,
        '--cacert',
        authority.file
      ])
      return (output + errors).replace(/\s+/g, ' ')
    }
    async function sendTo(url: string) {
      await run(`configure-plugin -p webhook -c default -prop url=${url} signing-key=secret:key`)
      await run('activate-plugin -p webhook -c default')
      await run('append Noted {}')
    }
    const reports = (finding: string) => until(finding, async () => (await run('status')).includes(finding))

    await sendTo(receiver.url)
    await receiver.hasAccepted(0)
    t.same(plain.requests, [], 'loopback traffic is direct')
    const remote = receiver.url.replace('127.0.0.1', 'outside.test')
    await sendTo(`${remote}/hook?a=b`)
    await until('the request is forwarded', () => receiver.accepted.some(({ path }) => path === '/hook?a=b'))
    t.equal(plain.requests[0], `POST ${remote}/hook?a=b`)
    await sendTo(`${outside}/hook`)
    await until('the request is tunnelled', () => paths.includes('/hook'))

    receiver.respond = response => response.writeHead(307, { Location: `${outside}/redirected` }).end()
    await sendTo(remote)
    await reports(`status 307 through the proxy ${plain.origin}`)
    t.notOk(paths.includes('/redirected'))
    secure.fault = socket => socket.end('HTTP/1.1 400 Bad Request\r\n\r\n')
    await sendTo('https://other.test')
    await reports(`cannot be reached (${failed(secure, 'status 400')}`)

    await t.test('the command line uses them for a remote server, over HTTP and gRPC', async t => {
      process.env.HTTP_PROXY = plain.url()
      plain.requests.length = 0
      await run('append Local {}')
      t.same(plain.requests, [])
      const url = `http://outside.test:${server.httpPort}`
      t.match(await run('append Remote {}', url), /Appended/)
      t.ok(plain.requests.includes(`GET ${url}/v1/public/me`))
      t.ok(plain.requests.includes(`CONNECT outside.test:${server.grpcPort}`))
      process.env.HTTPS_PROXY = plain.url()
      const source = `--from-token ${token} --from-cacert ${authority.file}`
      t.match(await run(`export -c default --from outside.test:${server.grpcPort} ${source}`), /"Remote"/)
      process.env.HTTP_PROXY = plain.url('hunter2-wrong')
      const refused = await run('contexts', url)
      t.match(refused, new RegExp(`407.*through the proxy ${plain.origin}`))
      t.notMatch(refused, SECRETS)
    })

    await t.test('DEBUG does not make a library print credentials', async t => {
      const args = [shippedServer(), 'contexts', '-S', `http://outside.test:${server.httpPort}`, '-t', token]
      const options = { env: { ...inheritedEnvironment, ...env, DEBUG: '*' } }
      const { stderr } = await promisify(execFile)(process.execPath, args, options)
      t.notMatch(stderr, SECRETS)
      t.notOk(stderr.includes(token))
    })

    await t.test('the system token never goes to a proxy, and diagnose has no credentials', async t => {
      const url = `http://127.0.0.2:${server.httpPort}`
      const options = { cwd: directory, env: { ...inheritedEnvironment, ...env, NO_PROXY: 'localhost' } }
      plain.requests.length = 0
      await once(
        execFile(process.execPath, [shippedServer(), 'diagnose', 'report.json', '-S', url], options),
        'close'
      )
      const report = readFileSync(join(directory, 'report.json'), 'utf8')
      t.ok(JSON.parse(report).configuration)
      t.same(plain.requests, [])
      t.notMatch(report + server.output + (await run('status')), SECRETS)
    })
  }
)

t.test('a proxy that does not respond is given up', async t => {
  for (const reason of await Promise.all(unanswered))
    t.equal(reason, failed(silent, 'no response within 10000 ms'))
})
