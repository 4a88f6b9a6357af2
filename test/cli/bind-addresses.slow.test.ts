import { connect } from 'node:net'
import { networkInterfaces } from 'node:os'
import t from 'tap'
import { connect as connectClient, rpcs } from '../../src/client/entry.js'
import { createSettings, loadConfiguration } from '../../src/kernel/config/configuration.js'
import { findUnauthenticatedPorts, formatAddress, nodeIdentity } from '../../src/kernel/index.js'
import { runMyelin } from '../support/command-line.js'
import { freePorts } from '../support/free-ports.js'
import { ServerProcess } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'

const PREFIX = 'axoniq.axonserver'
const WARNING = /reachable from the network without access control/
const addresses = Object.values(networkInterfaces()).flatMap(found => found ?? [])
const hasIpv6 = addresses.some(({ address }) => address === '::1')
const ownAddresses = addresses.filter(({ scopeid }) => !scopeid).map(({ address }) => address)

function accepts(host: string, port: number): Promise<boolean> {
  return new Promise(resolve => {
    const socket = connect({ host, port }, () => resolve(!!socket.destroy()))
    socket.once('error', () => resolve(false))
  })
}

for (const { argument, address, advertised, transport, skip } of [
  {
    argument: '--loopback',
    address: '127.0.0.1',
    advertised: 'localhost',
    transport: 'own',
    skip: false
  },
  {
    argument: '--myelin.bind-address=[::1]',
    address: '::1',
    advertised: '::1',
    transport: 'grpc-js',
    skip: !hasIpv6 && 'this machine has no IPv6'
  }
]) {
  t.test(
    `with ${argument} and the transport ${transport}, all four ports listen only on ${address}`,
    { skip },
    async t => {
      const ports = await freePorts(4)
      const [grpc, internal, http, management] = ports
      const directory = testDirectory(t, {
        'axonserver.properties': Object.entries({
          [`${PREFIX}.standalone`]: true,
          [`${PREFIX}.port`]: grpc,
          [`${PREFIX}.internal-port`]: internal,
          'server.port': http,
          'management.server.port': management,
          'myelin.grpc.transport': transport
        })
          .map(entry => entry.join('='))
          .join('\n')
      })
      const server = await ServerProcess.start({ directory, withoutArguments: true, options: [argument] })
      t.teardown(() => server.stop())
      for (const port of ports) {
        const accepted = await Promise.all(ownAddresses.map(host => accepts(host, port)))
        t.same(
          ownAddresses.filter((_, i) => accepted[i]),
          [address]
        )
      }
      const client = await connectClient({ servers: [formatAddress(address, grpc!)] })
      t.teardown(() => client.close())
      for await (const { primary } of client.call(rpcs.PlatformService.GetPlatformServer, [
        { clientId: 'a' }
      ]))
        t.equal(primary?.hostName, advertised)
      t.match(await runMyelin(['contexts'], directory), { exitCode: 0, output: /default/ })
      t.notMatch(server.output, /WARN.*(network|directs)/)
    }
  )
}

t.test('by default, a node starts even in strict mode, and warns about its open ports', async t => {
  const server = await ServerProcess.start({
    properties: {
      'myelin.config.strict': 'true',
      'myelin.cluster.bind-address': '127.0.0.1',
      [`${PREFIX}.internal-hostname`]: '203.0.113.1'
    }
  })
  t.teardown(() => server.remove())
  t.match(server.output, WARNING)
  t.match(server.output, 'its gRPC and HTTP ports')
  await server.waitFor(/directs other nodes to 203\.0\.113\.1.*listens only on 127\.0\.0\.1/, 10_000)
})

t.test('every source overrides the loopback default', async t => {
  const defaults = [{ key: 'myelin.bind-address', value: '127.0.0.1', where: '--loopback' }]
  const read = (file: string, env = {}) => {
    const cwd = testDirectory(t, { 'axonserver.properties': file })
    return findUnauthenticatedPorts(loadConfiguration({ argv: [], env, cwd, defaults }).settings)
  }
  t.same(read(''), [])
  t.same(read('server.address=0.0.0.0'), ['HTTP'])
  t.same(read('myelin.bind-address=*'), ['gRPC', 'HTTP', 'internal'])
  t.same(read('', { MYELIN_BIND_ADDRESS: '::' }), ['gRPC', 'HTTP', 'internal'])
})

t.test('a port counts as protected with access control or with required certificates', async t => {
  const open = (values: Record<string, string | number | boolean>) =>
    findUnauthenticatedPorts(createSettings(values))
  const tls = { [`${PREFIX}.ssl.enabled`]: true }
  t.same(open({ [`${PREFIX}.accesscontrol.enabled`]: true }), [])
  t.same(open(tls), ['gRPC', 'HTTP', 'internal'])
  t.same(open({ ...tls, [`${PREFIX}.ssl.client-auth`]: 'require' }), ['HTTP', 'internal'])
  t.same(
    open({
      'myelin.bind-address': 'localhost',
      'management.server.port': 9000,
      'management.server.address': '::'
    }),
    ['management']
  )
})

t.test('a node advertises localhost only if nothing else can reach it and no host is configured', async t => {
  const hosts = (values: Record<string, string>) => {
    const { name, advertisedHost, internalAdvertisedHost } = nodeIdentity(
      createSettings(values),
      'n1.example'
    )
    return [name, advertisedHost, internalAdvertisedHost].join(' ')
  }
  const loopback = { 'myelin.bind-address': '127.0.0.1' }
  t.equal(hosts(loopback), 'n1 localhost localhost')
  t.equal(hosts({ 'myelin.grpc.bind-address': '127.0.0.1' }), 'n1 n1.example n1.example')
  t.equal(hosts({ ...loopback, [`${PREFIX}.hostname`]: 'proxy' }), 'n1 proxy proxy')
  t.equal(hosts({ ...loopback, [`${PREFIX}.domain`]: 'mesh' }), 'n1 n1.mesh n1.mesh')
})
