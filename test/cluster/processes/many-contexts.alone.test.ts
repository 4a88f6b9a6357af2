import t from 'tap'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { ContextHistories } from './context-histories.js'
import { ManyContexts, NEWCOMER, NODES } from './many-contexts.js'

const IS_FULL = process.env.CI_FULL === '1'
const CONTEXTS = IS_FULL ? 1000 : 30
const [KILLED, RESTARTED] = IS_FULL ? [NODES, NODES] : [[NODES[0]], [NODES[1]]]

t.test(
  `${CONTEXTS} contexts lose nothing across kills, restarts and the addition of a fourth node`,
  async t => {
    const cluster = new ManyContexts(CONTEXTS)
    const { nodes } = cluster
    const clients = new ContextHistories(cluster)
    t.teardown(async () => {
      await clients.close()
      await nodes.remove()
    })
    await cluster.form()
    t.pass('the cluster is formed')
    clients.start()

    for (const node of KILLED) {
      await nodes.kill(node)
      await cluster.ledWithout(node)
      await clients.appendToAll(NODES.find(other => other !== node)!)
      await nodes.start(node, { startDeadlineMs: cluster.deadlineMs })
      await clients.readAll(node)
      t.pass(`all contexts accept appends while ${node} is down, and it catches up afterwards`)
    }

    for (const node of RESTARTED) {
      await nodes.server(node).stop('SIGTERM', cluster.deadlineMs)
      await nodes.start(node, { startDeadlineMs: cluster.deadlineMs })
      await cluster.ready(node)
      t.pass(`${node} is restarted`)
    }

    await cluster.grow()
    await clients.stop()
    const events = await clients.check([...NODES, NEWCOMER])
    t.ok(
      events >= 2 * KILLED.length * CONTEXTS,
      `four nodes have the same ${events} events, consistent with all responses`
    )
  }
)

t.test('a node warns if its open file limit is low for its number of contexts', async t => {
  const nodes = new ClusterProcesses()
  t.teardown(() => nodes.remove())
  const server = await nodes.start('node-1', {
    prefix: ['sh', '-c', 'ulimit -n 256 && exec "$@"', 'sh'],
    properties: await nodes.autocluster(
      'node-1',
      Array.from({ length: 65 }, (_, i) => `tenant-${i}`)
    )
  })
  await t.resolves(server.waitFor(/may run out of open files.*contexts=65 openFilesMax=256/, 60_000))
})
