import { randomBytes } from 'node:crypto'
import { connect, type Socket } from 'node:net'
import t, { type Test } from 'tap'
import { PeerNetwork } from '../../../plugins/peers/peer-network.js'
import { CHANGE_SCHEMA, newestFeatureVersion } from '../../../src/cluster/metadata/schema.js'
import { CLUSTER_PROTOCOL_VERSION, ClusterRpc, type JoinRequest } from '../../../src/cluster/rpc/protocol.js'
import { silentLogger, systemClock } from '../../../src/kernel/index.js'
import { RpcClient } from '../../../src/peers/index.js'
import { call, json } from '../../plugins/rest/http-client.js'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { EventClient } from '../../support/event-client.js'
import { until } from '../../support/until.js'

t.setTimeout(300_000)
const nodes = new ClusterProcesses()
t.teardown(() => nodes.remove())

/** Returns the nodes, contexts and replication groups as listed by both members. */
async function everything(): Promise<unknown> {
  const urls = ['a', 'b'].flatMap(name =>
    ['/v1/public', '/v1/public/context', '/v1/public/replicationgroups'].map(
      path => `${nodes.server(name).url}${path}`
    )
  )
  return Promise.all(urls.map(async url => (await call(url)).body))
}

/** CLI exit codes by error code. Each is the HTTP status modulo 256, as a shell reports it. */
const EXIT_CODES: Readonly<Record<string, number>> = {
  'AXONIQ-1301': 148,
  'AXONIQ-1302': 148,
  'AXONIQ-2304': 147,
  'AXONIQ-2306': 150,
  'AXONIQ-2310': 150
}
const BAD_REQUEST = 144

type Refusal = readonly [command: string, code: string, expected: RegExp]

async function assertRejected(t: Test, node: string, [command, code, expected]: Refusal): Promise<void> {
  const before = await everything()
  const refused = await nodes.run(node, ...command.split(' '))
  t.match(refused, { exitCode: EXIT_CODES[code] ?? BAD_REQUEST, errors: code, output: '' }, command)
  t.match(refused.errors, expected, command)
  t.same(await everything(), before, `nothing has changed: ${command}`)
}

/**
 * Returns a function that sends a join request to node a. Its arguments override fields of the request, to imitate a faulty node or one of
 * another version.
 */
async function createJoiner(t: Test, name: string) {
  const network = new PeerNetwork({
    node: name,
    incarnation: 1,
    advertisedHost: 'localhost',
    port: 0,
    clock: systemClock,
    log: silentLogger
  })
  await network.listen()
  t.teardown(() => network.close())
  const { internal } = await nodes.ports('a')
  const node = {
    name,
    host: 'localhost',
    grpcPort: 1,
    httpPort: 1,
    internalHost: 'localhost',
    internalPort: network.port,
    tags: {},
    disk: 1
  }
  const call = {
    protocol: CLUSTER_PROTOCOL_VERSION,
    rulesMax: newestFeatureVersion(CHANGE_SCHEMA),
    contexts: [],
    cluster: undefined
  }
  return (changes: Partial<JoinRequest>, description: object = {}) =>
    new RpcClient(network.calls, systemClock).call({ host: 'localhost', port: internal }, ClusterRpc.join, {
      ...call,
      node: { ...node, ...description },
      ...changes
    })
}

t.before(async () => {
  await Promise.all([
    ...['a', 'b', 'fresh', 'other'].map(name => nodes.start(name)),
    // This node can start because it does not yet know that its name is taken.
    nodes.start('second-b', { properties: { 'axoniq.axonserver.name': 'b' } })
  ])
  await Promise.all(['a', 'other'].map(name => nodes.run(name, 'init-cluster')))
  await nodes.run('b', 'register-node', '-h', 'localhost', '-p', String((await nodes.ports('a')).internal))
  await nodes.settled('a')
  await nodes.settled('b')
})

t.test('a node that cannot join gets a clear error, and the cluster does not change', async t => {
  const a = await nodes.ports('a')
  const fresh = await nodes.ports('fresh')
  const join = (host: string, port: number) => `register-node -h ${host} -p ${port}`
  const refusals: [node: string, ...Refusal][] = [
    ['fresh', join('localhost', fresh.internal), 'AXONIQ-2502', /this node's own address/],
    ['fresh', join('no-such-host.invalid', 8224), 'AXONIQ-2501', /cannot be resolved/],
    ['fresh', join('localhost', a.grpc), 'AXONIQ-2502', /internal port/],
    ['fresh', join('localhost', a.http), 'AXONIQ-2502', /internal port/],
    ['fresh', join('localhost', 1), 'AXONIQ-2502', /internal port/],
    [
      'fresh',
      `${join('localhost', a.internal)} -c nothing`,
      'AXONIQ-1302',
      /context nothing, which does not exist/
    ],
    ['second-b', join('localhost', a.internal), 'AXONIQ-2500', /needs a unique name/],
    ['other', join('localhost', a.internal), 'AXONIQ-2306', /never merged/]
  ]
  for (const [node, ...refusal] of refusals) await assertRejected(t, node, refusal)
  const both = await nodes.run('fresh', ...`${join('localhost', a.internal)} -c x --no-contexts`.split(' '))
  t.match(both, { exitCode: 1, errors: /no-contexts/ })
  t.same(await nodes.contexts('fresh'), [], 'the node is in no cluster')
  for (const expected of [
    /needs a unique name/,
    /other belongs to cluster/,
    /context nothing, which does not exist/
  ])
    t.match(nodes.server('a').output, expected, 'node a logs the nodes that it has rejected')
})

t.test('a node of another version is rejected with the advice to install the same version', async t => {
  const join = await createJoiner(t, 'newer')
  const refusal = { code: 'AXONIQ-2502', message: /version 99.*Install the same version/ }
  await t.rejects(join({ protocol: 99 }), refusal)
})

t.test('a node with an invalid address is rejected, and the cluster does not change', async t => {
  const join = await createJoiner(t, 'odd')
  const before = await everything()
  for (const wrong of [{ internalPort: 70_000 }, { internalHost: 5 }])
    await t.rejects(
      join({}, wrong),
      { code: 'AXONIQ-2502', message: /not a valid node address/ },
      JSON.stringify(wrong)
    )
  t.same(await everything(), before)
})

t.test('an invalid change is rejected and changes nothing', async t => {
  const refusals: Refusal[] = [
    ['add-node-to-context -c default -n nobody', 'AXONIQ-1301', /nodes are a, b/],
    ['add-node-to-context -c default -n b -r KING', 'AXONIQ-2510', /PRIMARY/],
    ['update-context -c default -prop event.retention-time=soon', 'AXONIQ-2311', /such as 30d/],
    ['register-context -c x -p a', 'AXONIQ-2309', /PRIMARY/],
    ['register-context -c default', 'AXONIQ-1304', /exists/],
    ['register-context -c ../x', 'AXONIQ-2308', /letter/],
    ['delete-context -c _admin', 'AXONIQ-2304', /_admin/],
    ['unregister-node -n nobody', 'AXONIQ-1301', /nobody/]
  ]
  for (const refusal of refusals) await assertRejected(t, 'b', refusal)
  const roles = ['PRIMARY', 'PASSIVE_BACKUP'].map(role => ({ node: 'a', role }))
  const before = await everything()
  const twice = await call(`${nodes.server('b').url}/v1/context`, 'POST', json({ context: 'x', roles }))
  t.match(twice, { status: 400, text: /AXONIQ-2311.*listed twice/ })
  t.match(await nodes.run('b', ...'register-context -c x -n a -p a'.split(' ')), {
    exitCode: 1,
    errors: /twice/
  })
  t.same(await everything(), before)

  await nodes.run('a', 'register-context', '-c', 'single', '-n', 'a')
  await nodes.settled('a')
  await nodes.settled('b')
  const lastOnes = [
    'delete-node-from-context -c single -n a',
    'add-node-to-context -c single -n a -r PASSIVE_BACKUP',
    'unregister-node -n a'
  ]
  for (const command of lastOnes) await assertRejected(t, 'b', [command, 'AXONIQ-2310', /last PRIMARY/])
})

t.test('two concurrent init requests bootstrap a single cluster', async t => {
  const { url } = nodes.server('fresh')
  const responses = await Promise.all(
    ['one', 'two'].map(context => call(`${url}/v1/context/init?context=${context}`, 'POST', json({})))
  )
  for (const { status } of responses) t.equal(status, 202)
  await nodes.settled('fresh')
  const names = (await nodes.contexts('fresh')).map(({ context }) => context)
  t.match(names, ['_admin', /^(one|two)$/])
  t.equal(names.length, 2)
  const { internal } = await nodes.ports('other')
  const joined = await nodes.run('fresh', 'register-node', '-h', 'localhost', '-p', String(internal))
  t.match(joined, { exitCode: 150, errors: /AXONIQ-2306/ }, 'two existing clusters are never merged')
})

t.test('garbage, idle connections and floods on the internal port do not affect clients', async t => {
  const { internal } = await nodes.ports('a')
  const linesOf = () => nodes.server('a').output.split('\n').length
  const before = linesOf()
  const sockets = new Set<Socket>()
  let isOver = false
  const flood = async (bytes: () => Buffer) => {
    while (!isOver) {
      const socket = connect(internal, '127.0.0.1')
      sockets.add(socket.on('error', () => {}))
      const closed = new Promise(resolve => socket.once('close', resolve))
      socket.write(bytes())
      await Promise.race([closed, new Promise(resolve => setTimeout(resolve, 100))])
    }
  }
  const floods = [
    ...Array.from({ length: 10 }, () => flood(() => randomBytes(64 * 1024))),
    ...Array.from({ length: 10 }, () => flood(() => Buffer.from('GET / HTTP/1.1\r\nHost: a\r\n\r\n'))),
    ...Array.from({ length: 10 }, () => flood(() => Buffer.alloc(0)))
  ]
  const client = new EventClient(nodes.server('a').address)
  const endMs = performance.now() + 3000
  let appended = 0
  let longestMs = 0
  // Lasts longer than an election timeout.
  while (performance.now() < endMs || sockets.size <= 300 || appended <= 20) {
    const startedMs = performance.now()
    await client.append('under-fire', appended++, 1)
    longestMs = Math.max(longestMs, performance.now() - startedMs)
  }
  isOver = true
  await Promise.all(floods)
  for (const socket of sockets) socket.destroy()
  client.close()
  t.comment(`${sockets.size} connections, ${appended} appends, the longest took ${longestMs.toFixed()} ms`)
  t.ok(longestMs < 2500, 'no append has to wait for a new leader')
  t.ok(linesOf() - before < 20, `${linesOf() - before} log lines`)
  await until('both nodes are connected', async () => {
    const listed = (await call(`${nodes.server('b').url}/v1/public`)).body as { connected: boolean }[]
    return listed.every(({ connected }) => connected)
  })
})

t.test('a persistent problem does not flood the log', async t => {
  const before = new Map(['a', 'other', 'fresh'].map(name => [name, nodes.server(name).output.length]))
  await nodes.kill('b')
  await new Promise(resolve => setTimeout(resolve, 6000))
  for (const [name, length] of before) {
    const lines = nodes.server(name).output.slice(length).split('\n')
    t.ok(lines.length < 15, `${name} logs ${lines.length} lines:\n${lines.join('\n')}`)
  }
})
