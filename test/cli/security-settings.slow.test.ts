import { once } from 'node:events'
import { connect } from 'node:net'
import t from 'tap'
import { TestAuthority } from '../support/certificates.js'
import { runMyelin } from '../support/command-line.js'
import { freePorts } from '../support/free-ports.js'
import { ServerProcess } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'

const PREFIX = 'axoniq.axonserver'

async function isReachable(host: string, port: number): Promise<boolean> {
  const socket = connect({ host, port })
  return once(socket, 'connect')
    .then(
      () => true,
      () => false
    )
    .finally(() => socket.destroy())
}

t.test('requiring client certificates without TLS prevents startup', async t => {
  const server = ServerProcess.launch({ properties: { [`${PREFIX}.ssl.client-auth`]: 'require' } })
  t.teardown(() => server.remove())
  t.not(await server.exited, 0)
  t.match(server.output, /requires client certificates, but TLS is disabled/)
})

t.test(
  'mutual TLS with unprotected HTTP and internal ports is reported in the log, the status and health',
  async t => {
    const authority = new TestAuthority(testDirectory(t))
    const { certificate, key } = authority.write('node')
    const server = await ServerProcess.start({
      properties: {
        [`${PREFIX}.ssl.enabled`]: 'true',
        [`${PREFIX}.ssl.cert-chain-file`]: certificate,
        [`${PREFIX}.ssl.private-key-file`]: key,
        [`${PREFIX}.ssl.trust-manager-file`]: authority.file,
        [`${PREFIX}.ssl.client-auth`]: 'require'
      }
    })
    t.teardown(() => server.remove())
    const url = `http://localhost:${server.httpPort}`
    t.match(server.output, /WARN.*The HTTP port accepts clients without a certificate/)
    t.match(server.output, /WARN.*The internal port accepts peers without a certificate/)
    const status = await runMyelin(['status', '-S', url], server.directory)
    t.match(status, {
      exitCode: 1,
      output:
        /^WARNING - The HTTP port accepts clients without a certificate.*Set security\.require-ssl=true/s
    })
    t.match(
      status.output,
      /The internal port accepts peers without a certificate.*internal-client-auth=require/s
    )
    t.match(status.output, `:${server.httpPort}\n`, 'the remedy has the bound port')
    const health = await fetch(`${url}/actuator/health`)
    t.equal(health.status, 200, 'probes still pass')
    t.match(await health.json(), {
      components: { cluster: { status: 'WARN', details: { findings: [{ kind: 'insecureConfiguration' }] } } }
    })
  }
)

t.test('config check rejects a protection whose plugin is not loaded', async t => {
  const directory = testDirectory(t)
  for (const [plugin, property, problem] of [
    ['tls', `${PREFIX}.ssl.enabled`, /ssl\.enabled requires TLS, but no plugin provides it/],
    ['tls', 'security.require-ssl', /require-ssl requires TLS, but no plugin provides it/],
    ['access-control', `${PREFIX}.accesscontrol.enabled`, /no plugin provides access control/]
  ] as const) {
    const check = (isOn: boolean) =>
      runMyelin(['config', 'check', `--myelin.plugins=-${plugin}`, `--${property}=${isOn}`], directory)
    const refused = await check(true)
    t.match(refused, { exitCode: 1, output: problem })
    t.match(refused.output, /^1 error, 0 warnings/m)
    t.equal((await check(false)).exitCode, 0)
  }
})

t.test(
  'bind addresses and HTTP security flags take effect',
  { skip: process.platform !== 'linux' && 'needs 127.0.0.2' },
  async t => {
    const [internal, actuator] = (await freePorts(2)) as [number, number]
    const token = 'a-token-of-the-administrator'
    const server = await ServerProcess.start({
      properties: {
        [`${PREFIX}.internal-port`]: String(internal),
        [`${PREFIX}.accesscontrol.enabled`]: 'true',
        [`${PREFIX}.accesscontrol.admin-token`]: token,
        'myelin.grpc.bind-address': '127.0.0.1',
        'myelin.cluster.bind-address': '127.0.0.1',
        'management.server.port': String(actuator),
        'management.server.address': '127.0.0.1',
        'management.endpoints.web.discovery.enabled': 'false',
        'springdoc.api-docs.enabled': 'false',
        'server.servlet.session.cookie.secure': 'true'
      }
    })
    t.teardown(() => server.remove())
    const ports = [server.grpcPort, internal, actuator, server.httpPort]
    const reachable = (host: string) => Promise.all(ports.map(port => isReachable(host, port)))
    t.strictSame(await reachable('127.0.0.1'), [true, true, true, true])
    t.strictSame(await reachable('127.0.0.2'), [false, false, false, true])

    const url = `http://127.0.0.1:${server.httpPort}`
    const statusOf = async (url: string) =>
      (await fetch(url, { headers: { 'AxonIQ-Access-Token': token } })).status
    t.equal(await statusOf(`${url}/v3/api-docs`), 404)
    t.equal(await statusOf(`${url}/swagger-ui/index.html`), 404)
    t.equal(await statusOf(`http://127.0.0.1:${actuator}/actuator`), 404)
    t.equal(await statusOf(`http://127.0.0.1:${actuator}/actuator/info`), 200)

    const password = 'a-long-password'
    await runMyelin(
      ['register-user', '-S', url, '-t', token, '-u', 'ann', '-p', password, '-r', 'ADMIN'],
      server.directory
    )
    const body = new URLSearchParams({ username: 'ann', password })
    const login = await fetch(`${url}/login`, { method: 'POST', body, redirect: 'manual' })
    t.match(login.headers.get('set-cookie'), /^JSESSIONID=.+; Secure(;|$)/)
  }
)
