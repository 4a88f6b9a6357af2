import t from 'tap'
import { ClusterProcesses, until } from '../../support/cluster-processes.js'
import { RoamingClient } from './roaming-client.js'

const names = ['node-1', 'node-2', 'node-3'] as const
const contexts = ['default', 'orders', 'stock', 'bills', 'mail'] as const
const clientsPerContext = 10
/** Errors that appends may get if busy nodes are slow to elect the next leader. */
const mayHappen = /^append: .*AXONIQ-(2100|10003|2000)/

t.test('50 clients in 5 contexts keep working during a rolling restart', { timeout: 300_000 }, async t => {
  const nodes = new ClusterProcesses()
  t.teardown(() => nodes.remove())
  const { internal } = await nodes.ports(names[0])
  const properties = {
    'axoniq.axonserver.autocluster.first': `localhost:${internal}`,
    'axoniq.axonserver.autocluster.contexts': `_admin,${contexts}`,
    'axoniq.axonserver.cluster.rebalance-delay': '1',
    'axoniq.axonserver.cluster.rebalance-interval': '1',
    'axoniq.axonserver.cluster.balancing-rate': '1000'
  }
  await Promise.all(names.map(name => nodes.start(name, { properties })))
  for (const name of names) await nodes.settled(name)
  const servers = names.map(name => nodes.server(name).address)
  const clients = contexts.flatMap(context =>
    Array.from(
      { length: clientsPerContext },
      (_, n) => new RoamingClient(`${context}-${n}`, context, servers)
    )
  )
  t.teardown(() => Promise.all(clients.map(client => client.stop())))
  await Promise.all(clients.map(client => client.connect()))
  for (const client of clients) client.start()

  const allWork = () => {
    const before = clients.map(({ done }) => done)
    return until('all clients make progress', () =>
      clients.every(({ done }, index) => done >= before[index]! + 6)
    )
  }
  await allWork()
  for (const name of names) {
    t.equal(await nodes.server(name).stop(), 0)
    await nodes.start(name, { properties })
    await nodes.settled(name)
  }
  await allWork()
  const isSpread = () =>
    contexts.every((_, index) => {
      const own = clients.slice(index * clientsPerContext, (index + 1) * clientsPerContext)
      const counts = names.map(name => own.filter(({ nodes }) => nodes.at(-1) === name).length)
      return Math.max(...counts) - Math.min(...counts) <= 2
    })
  await until('the clients of every context are spread over the nodes', isSpread)
  const connections = clients.map(({ nodes }) => nodes.length)
  t.comment(`connections ${connections}; ${clients.reduce((sum, { done }) => sum + done, 0)} calls completed`)
  const errors = clients.flatMap(({ errors }) => errors)
  t.same(
    errors.filter(error => !mayHappen.test(error)),
    [],
    'no command or query has failed'
  )
  t.comment(`errors ${errors}`)
  // One initial connection, one for each node that stopped, and at most two for rebalancing.
  t.ok(Math.max(...connections) <= 1 + names.length + 2, 'no client is moved back and forth')
})
