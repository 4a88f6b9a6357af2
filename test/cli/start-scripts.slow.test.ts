import { networkInterfaces } from 'node:os'
import t from 'tap'
import { call } from '../plugins/rest/http-client.js'
import { TestAuthority } from '../support/certificates.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { runMyelin } from '../support/command-line.js'
import { testDirectory } from '../support/test-directory.js'

const PREFIX = 'axoniq.axonserver'
const hasIpv6 = Object.values(networkInterfaces()).some(found =>
  found?.some(({ address }) => address === '::1')
)

t.test('a node logs that it is not applying its template, and a script can initialize it', async t => {
  const directory = testDirectory(t, { 'cluster-template.yml': 'axoniq: {}' })
  const nodes = new ClusterProcesses()
  t.teardown(() => nodes.remove())
  const server = await nodes.start('a', { directory })
  const health = async () => (await call(`${server.url}/actuator/health`)).text
  const initialise = (query: string) => call(`${server.url}/v2/cluster/init${query}`, 'POST')
  t.match(server.output, /WARN.*cluster-template\.yml was not applied/)
  t.match(await initialise('?dcb=perhaps'), { status: 400, text: /'dcb' must be true or false/ })
  t.match(await health(), /"notJoined":"The cluster template/)
  for (const query of ['', '?dcb=false'])
    t.match(await initialise(query), { status: 202, text: /Accepted init cluster request/ })
  await server.waitFor(/default: context default created, my role PRIMARY/, 10_000)
  t.notMatch(await health(), /notJoined/)

  await t.test('its metrics are listed', async t => {
    const lines = (await nodes.run('a', 'metrics')).output.trimEnd().split('\n')
    t.same(lines, [...lines].sort())
    t.same(
      lines.filter(line => line.length < 61 || !/^axon\S+ +-?\d+$/.test(line)),
      []
    )
    const { output } = await nodes.run('a', 'metrics', '--all', '-o', 'json')
    t.ok(JSON.parse(output)['myelin.http.connections'] >= 1)
  })
})

t.test('a script can name the first context', async t => {
  const nodes = new ClusterProcesses()
  t.teardown(() => nodes.remove())
  const { url } = await nodes.start('a', { directory: testDirectory(t) })
  t.equal((await call(`${url}/v2/cluster/init?initialContext=orders`, 'POST')).status, 202)
  const { text } = await call(`${url}/v1/public/context`)
  t.match(text, /"context":"orders"/)
  t.notMatch(text, /"context":"default"/)
})

for (const { hostname, written, skip } of [
  { hostname: 'localhost', written: 'LocalHost.', skip: false },
  { hostname: '[0:0::1]', written: '[::1]', skip: !hasIpv6 && 'this machine has no IPv6' }
]) {
  t.test(`nodes at ${hostname} form a cluster with TLS through ${written}`, { skip }, async t => {
    const authority = new TestAuthority(testDirectory(t))
    const { certificate, key } = authority.write('node', { hosts: ['localhost', '::1'] })
    const nodes = new ClusterProcesses({
      [`${PREFIX}.hostname`]: hostname,
      [`${PREFIX}.ssl.enabled`]: 'true',
      [`${PREFIX}.ssl.cert-chain-file`]: certificate,
      [`${PREFIX}.ssl.private-key-file`]: key,
      [`${PREFIX}.ssl.internal-trust-manager-file`]: authority.file,
      [`${PREFIX}.ssl.internal-client-auth`]: 'require'
    })
    t.teardown(() => nodes.remove())
    const { internal } = await nodes.ports('a')
    const properties = { [`${PREFIX}.autocluster.first`]: `${written}:${internal}` }
    const [, b] = await Promise.all([nodes.start('a', { properties }), nodes.start('b')])
    await nodes.settled('a')
    const register = (...args: string[]) =>
      runMyelin(['register-node', '-S', `HTTP://${written}:${b.httpPort}`, ...args], b.directory)
    t.match(await register('-h', `${written}:1`, '-p', '2'), {
      exitCode: 1,
      errors: /use only one of them/
    })
    t.same(await register('-h', written, '-p', `${internal}`), { exitCode: 0, output: '', errors: '' })
    await nodes.settled('b')
  })
}
