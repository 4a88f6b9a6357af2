import dns from 'node:dns'
import { once } from 'node:events'
import { type AddressInfo, connect as connectSocket, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import t, { type Test } from 'tap'
import { type ConnectOptions, connect } from '../../src/client/entry.js'
import { allSettled, ClusterProcesses } from '../support/cluster-processes.js'
import { becomes } from '../support/retry.js'
import { until } from '../support/until.js'
import { collect, failure } from './support/helpers.js'

const [ADMIN_TOKEN, TOKEN] = ['token-of-the-administrator', 'token-of-the-application']

/** Starts a load balancer that sends each connection to the next of `ports`, and stays with the last. Returns its port. */
async function balance(t: Test, ports: number[], host = '127.0.0.1', port = 0): Promise<number> {
  const balancer = createServer(socket => {
    const node = connectSocket(ports.length > 1 ? ports.shift()! : ports[0]!, '127.0.0.1')
    pipeline(socket, node, socket, () => {})
  })
  await once(balancer.listen(port, host), 'listening')
  t.teardown(() => void balancer.close())
  return (balancer.address() as AddressInfo).port
}

t.test('a node that cannot serve does not answer for the cluster', async t => {
  const cluster = new ClusterProcesses({
    'axoniq.axonserver.accesscontrol.enabled': 'true',
    'axoniq.axonserver.accesscontrol.admin-token': ADMIN_TOKEN,
    'axoniq.axonserver.accesscontrol.internal-token': 'token-of-the-nodes'
  })
  t.teardown(() => cluster.remove())
  const [good, other] = await Promise.all([cluster.start('good'), cluster.start('other')])
  const run = (node: string, command: string) =>
    cluster.succeed(node, ...command.split(' '), '-t', ADMIN_TOKEN)
  const settled = () => allSettled(good.url, ADMIN_TOKEN)
  const join = async () =>
    run('other', `register-node -h localhost -p ${(await cluster.ports('good')).internal} --no-contexts`)
  const addAs = (role: string) =>
    run('good', `add-node-to-replication-group -g default -n other -r ${role}`).then(settled)
  await run('good', 'init-cluster').then(settled)
  await run('good', `register-application -a shop -r USE_CONTEXT@default -T ${TOKEN}`)

  async function open(t: Test, servers: string[], options: ConnectOptions = {}) {
    const client = await connect({ servers, token: TOKEN, random: () => 0.5, onError() {}, ...options })
    t.teardown(() => client.close())
    return client
  }

  /** Names the nodes in every way, always with `other` first. */
  async function checkIsPassedOver(t: Test) {
    const port = await balance(t, [other.grpcPort], '127.0.0.2')
    await balance(t, [good.grpcPort], '127.0.0.3', port)
    t.capture(dns.promises, 'lookup', (async (host: string) =>
      (host === 'nodes.test' ? [2, 3] : [1]).map(last => ({
        address: `127.0.0.${last}`,
        family: 4
      }))) as never)
    for (const direct of [false, true]) {
      const ways = {
        'a list': [other.address, good.address],
        'a DNS name': [`nodes.test:${port}`],
        'a load balancer': [`127.0.0.1:${await balance(t, [other.grpcPort, other.grpcPort, good.grpcPort])}`]
      }
      for (const [way, servers] of Object.entries(ways)) {
        const appended = open(t, servers, { direct, proxy: false }).then(client =>
          client.events.append([{ type: 'Noted' }]).finally(client.close)
        )
        await t.resolves(appended, `${way}, direct: ${direct}`)
      }
    }
  }

  await t.test('before it is initialised', async t => {
    await checkIsPassedOver(t)
    for (const token of [TOKEN, ADMIN_TOKEN])
      t.match(await failure(open(t, [other.address], { token, connectTimeoutMs: 0 })), {
        name: 'ConnectionError',
        message: /belongs to no cluster/
      })
    const servers = [other.address, good.address]
    t.match(await failure(open(t, servers, { token: 'wrong' })), { code: 'AXONIQ-1001' })
    t.match(await failure(open(t, servers, { token: ADMIN_TOKEN, context: 'missing' })), {
      code: 'AXONIQ-1302'
    })
  })

  await t.test('without the context', async t => {
    await join().then(settled)
    await checkIsPassedOver(t)
    t.match(await failure(open(t, [other.address], { token: 'wrong' })), { code: 'AXONIQ-1001' })
  })

  await t.test('as a backup', async t => {
    await addAs('PASSIVE_BACKUP')
    await checkIsPassedOver(t)
    await run('good', 'delete-node-from-replication-group -g default -n other').then(settled)
  })

  await t.test('while it is cut off', async t => {
    await addAs('MESSAGING_ONLY')
    process.kill(good.pid, 'SIGSTOP')
    try {
      const refusal = () => failure(open(t, [other.address], { token: 'a-newer-token', connectTimeoutMs: 0 }))
      await becomes(
        'it doubts its own tokens',
        async () => String(await refusal()),
        /^ConnectionError.*leader of _admin/
      )
      await until(
        'a client that it has refused tries a load balancer ten times before it settles',
        async () => {
          const ports = Array<number>(11).fill(other.grpcPort)
          await (await open(t, [`127.0.0.1:${await balance(t, ports)}`], { direct: true })).close()
          return ports.length === 1
        }
      )
    } finally {
      process.kill(good.pid, 'SIGCONT')
    }
  })

  await t.test('while and after it is removed', async t => {
    await settled()
    const port = await balance(t, [other.grpcPort, other.grpcPort, good.grpcPort])
    const { events } = await open(t, [`127.0.0.1:${port}`], { direct: true })
    const streamed = collect(events.stream({ from: await events.head() }), 1)
    await run('good', 'unregister-node -n other')
    await other.waitFor(/was removed from its cluster/, 60_000)
    const { ids } = await events.append([{ type: 'Noted' }])
    t.match(await streamed, [{ id: ids[0] }])
    await checkIsPassedOver(t)
  })
})
