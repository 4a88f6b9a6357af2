import t, { type Test } from 'tap'
import { clientRoutes } from '../../../plugins/messaging/routes/client-routes.js'
import { handlerRoutes } from '../../../plugins/messaging/routes/handler-routes.js'
import { yieldToEventLoop } from '../../../src/kernel/index.js'
import { handler } from '../../messaging/command-fixtures.js'
import { command, commandResponse } from '../../messaging/fixtures.js'
import { TestCluster } from '../../messaging/peers/cluster.js'
import { inject, serve } from './fixtures.js'

function threeNodes(t: Test) {
  const cluster = new TestCluster(['a', 'b', 'c'])
  const get = async (node: string, url: string) => {
    const app = await serve(
      t,
      [clientRoutes, handlerRoutes].map(routes => routes(cluster.get(node)))
    )
    return cluster.finish(inject(app, url))
  }
  const connect = (node: string, clientId: string) =>
    cluster
      .get(node)
      .clients.connect('default', { clientId, componentName: 'shop', tags: new Map(), version: '' })
  return { cluster, get, connect }
}

t.test('every node lists the same clients, and counts each command once', async t => {
  const { cluster, get, connect } = threeNodes(t)
  connect('b', 'on b')
  connect('a', 'on a')
  const { stream } = handler(cluster.get('a').commands, { clientId: 'on a' })
  cluster.network.settle()
  for (const node of ['a', 'b', 'c'])
    cluster
      .get(node)
      .commands.context('default')
      .dispatch(command({ id: node }), () => {})
  cluster.network.settle()
  for (const id of ['a', 'b']) stream.respond(commandResponse(id))
  cluster.network.settle()
  for (const node of ['a', 'b', 'c']) {
    const { body, headers } = await get(node, '/v1/components/clients')
    t.match(body, [
      { name: 'on a', axonServerNode: 'a' },
      { name: 'on b', axonServerNode: 'b' }
    ])
    t.notOk(headers['myelin-silent-nodes'])
    t.equal((await get(node, '/v1/commands/count')).body, 1)
    t.match((await get(node, '/v1/public/command-metrics')).body, { length: 1, 0: { count: 2 } })
    t.match((await get(node, '/v1/commands')).body, [{ proxy: node === 'a' ? null : 'a' }])
  }
})

t.test('a list does not wait for hung nodes, and names them as missing', async t => {
  const { cluster, connect } = threeNodes(t)
  connect('a', 'on a')
  const listing = cluster.get('a').activity.list('clients')
  await yieldToEventLoop(cluster.clock)
  cluster.clock.advance(1500)
  t.match(await listing, { rows: [{ clientId: 'on a' }], silent: ['b', 'c'] })
})
