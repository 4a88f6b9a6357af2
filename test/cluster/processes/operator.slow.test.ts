import { Client, credentials } from '@grpc/grpc-js'
import t from 'tap'
import { ContextUpdate, ContextUpdateType } from '../../../src/wire/generated/admin.js'
import { decodeMessage } from '../../../src/wire/index.js'
import { call, eventually } from '../../plugins/rest/http-client.js'
import { myelin } from '../../support/command-line.js'
import { freePorts } from '../../support/free-ports.js'
import { ServerProcess } from '../../support/server-process.js'

interface Listed {
  readonly context: string
  readonly leader: string | null
  readonly roles: readonly unknown[]
  readonly changePending: boolean
}

const bytes = (message: Buffer) => message

t.test('an operator can form a three-node cluster with the CLI and monitor its state', async t => {
  const ports = await freePorts(3)
  const nodes = await Promise.all(
    ports.map((port, i) => {
      const properties = {
        'axoniq.axonserver.name': `node-${i + 1}`,
        'axoniq.axonserver.internal-port': `${port}`
      }
      return ServerProcess.start({ standalone: false, properties })
    })
  )
  t.teardown(async () => {
    await Promise.all(nodes.filter(({ exitCode }) => exitCode === null).map(node => node.stop('SIGKILL')))
    for (const node of nodes) await node.remove()
  })
  const [first, second, third] = nodes as [ServerProcess, ServerProcess, ServerProcess]
  const run = async (node: ServerProcess, ...args: string[]) => {
    const { exitCode, stdout, stderr } = await myelin(node.directory, ...args, '-S', node.url)
    t.same([exitCode, stderr], [0, ''], args.join(' '))
    return stdout
  }
  const health = async (node: ServerProcess, component: string) =>
    (await call(`${node.url}/actuator/health/${component}`)).body as { status: string; details: object }

  const contexts = async (node: ServerProcess) =>
    (await call(`${node.url}/v1/public/context`)).body as Listed[]

  await run(first, 'init-cluster')
  const join = ['register-node', '-h', 'localhost', '-p', `${ports[0]}`]
  await Promise.all([run(second, ...join), run(third, ...join)])

  const updates: string[] = []
  const client = new Client(second.address, credentials.createInsecure())
  t.teardown(() => client.close())
  const path = '/io.axoniq.axonserver.grpc.admin.ContextAdminService/SubscribeContextUpdates'
  const subscription = client.makeServerStreamRequest(path, bytes, bytes, Buffer.alloc(0))
  subscription.on('error', () => {})
  subscription.on('data', (message: Buffer) => {
    const { context, type } = decodeMessage(ContextUpdate, message)
    updates.push(`${context} ${ContextUpdateType[type]}`)
  })
  await eventually('all nodes are members and no change is pending', async () => {
    const listed = await contexts(third)
    return (
      listed.length === 2 && listed.every(({ roles, changePending }) => roles.length === 3 && !changePending)
    )
  })
  await run(third, 'register-context', '-c', 'orders', '-n', 'node-1,node-2,node-3')
  await eventually('a client of another node is notified of the new context', async () =>
    updates.includes('orders CREATED')
  )

  await eventually('orders has a leader', async () =>
    (await contexts(second)).some(({ context, leader }) => context === 'orders' && leader !== null)
  )
  t.equal(await run(second, 'transfer-leadership', '-g', 'orders', '-n', 'node-3'), 'node-3 leads orders\n')
  await eventually('health on every node names the leader', async () => {
    const found = await Promise.all(nodes.map(node => health(node, 'raft')))
    return found.every(({ details }) => (details as Record<string, string>)['orders.leader'] === 'node-3')
  })
  await eventually(
    'the leader names its follower',
    async () => 'orders.follower.node-1.status' in (await health(third, 'raft')).details
  )
  await eventually(
    'node-1 is ready',
    async () => (await call(`${first.url}/actuator/health/readiness`)).status === 200
  )

  await third.stop('SIGKILL')
  await eventually('the other nodes report node-3 as disconnected', async () => {
    const { status, details } = await health(first, 'cluster')
    return status === 'WARN' && (details as Record<string, string>)['node-3.connection'] === 'not connected'
  })
  await eventually('the dashboard reports node-3 as unreachable', async () =>
    (await call(`${first.url}/internal/dashboard/state`)).text.includes('node-3 is unreachable')
  )
  await eventually('another node is leader', async () =>
    (await contexts(first)).every(({ leader }) => leader !== null && leader !== 'node-3')
  )
  await run(second, 'unregister-node', '-n', 'node-3')
  await eventually(
    'node-3 is no longer in any context',
    async () => !(await run(first, 'contexts')).includes('node-3')
  )
  await eventually(
    'the cluster is healthy again',
    async () => (await health(first, 'cluster')).status === 'UP'
  )
  await eventually('the cluster command no longer lists node-3', async () => {
    const { exitCode, stdout } = await myelin(first.directory, 'cluster', '-S', first.url)
    return exitCode === 0 && !stdout.includes('node-3')
  })
})
