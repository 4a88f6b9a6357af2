import t from 'tap'
import { ContextHistories } from './context-histories.js'
import { ManyContexts, NEWCOMER, NODES } from './many-contexts.js'

const CONTEXTS = process.env.CI_FULL === '1' ? 1000 : 60

t.test(`${CONTEXTS} contexts lose nothing through kills, a rolling restart and a fourth node`, async t => {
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

  for (const node of NODES) {
    await nodes.kill(node)
    await cluster.ledWithout(node)
    await clients.appendToAll(NODES.find(other => other !== node)!)
    await nodes.start(node)
    await clients.readAll(node)
    t.pass(`all contexts store events while ${node} is killed, and it catches up`)
  }

  for (const node of NODES) {
    await nodes.server(node).stop('SIGTERM', cluster.deadlineMs)
    await nodes.start(node)
    await cluster.ready(node)
    t.pass(`${node} is restarted`)
  }

  await cluster.grow()
  await clients.stop()
  const events = await clients.judge([...NODES, NEWCOMER])
  t.ok(
    events >= 2 * NODES.length * CONTEXTS,
    `four nodes have the same ${events} events, which explain all answers`
  )
})
