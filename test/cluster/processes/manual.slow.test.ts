import t from 'tap'
import { ClusterProcesses, until } from '../../support/cluster-processes.js'
import { EventClient } from '../../support/event-client.js'
import { appendOnce, becomes } from '../../support/retry.js'

/** Follows the Axon Server manual sentence by sentence. The assertion messages quote it. */
t.test(
  'forming a cluster, listing it and losing nodes work as the Axon Server manual describes',
  { timeout: 300_000 },
  async t => {
    const nodes = new ClusterProcesses()
    t.teardown(() => nodes.remove())
    const names = ['node-1', 'node-2', 'node-3', 'node-4']
    await Promise.all(names.map(name => nodes.start(name)))
    const [first, ...others] = names as [string, ...string[]]

    t.same(await nodes.contexts(first), [], 'a new instance "does not have any contexts defined"')
    const fresh = new EventClient(nodes.server(first).address)
    await t.rejects(
      fresh.append('a', 0, 1),
      /AXONIQ-1302/,
      'a new instance "is not capable of handling any commands from clients"'
    )

    const init = await nodes.run(first, 'init-cluster')
    t.same([init.exitCode, init.errors], [0, ''])
    t.same(
      (await nodes.contexts(first)).map(({ context, leader }) => [context, leader]),
      [
        ['_admin', first],
        ['default', first]
      ],
      '"creates 2 contexts"; "as this node is the only node in the cluster at this point it will be leader in both"'
    )
    await fresh.append('a', 0, 3)

    const port = String((await nodes.ports(first)).internal)
    for (const name of others) {
      const register = await nodes.run(name, 'register-node', '-h', 'localhost', '-p', port)
      t.same([register.exitCode, register.errors], [0, ''], `${name} is added`)
    }
    await nodes.settled(first)
    const members = names.map(node => ({ node, role: 'PRIMARY' }))
    for (const name of names) {
      await becomes(
        '"when you register a node in the cluster it will be added to all contexts by default"',
        async () => (await nodes.contexts(name)).map(({ context, roles }) => [context, roles]),
        [
          ['_admin', members],
          ['default', members]
        ]
      )
    }
    await becomes(
      'the list shows four nodes, all connected',
      async () => (await nodes.run('node-3', 'cluster')).output.match(/^node-\d .*\*$/gm)?.length,
      4
    )

    await nodes.run(first, 'register-context', '-c', 'orders', '-n', 'node-1,node-2,node-3')
    await nodes.settled(first)
    await until('node-4 lists the context', async () => (await nodes.contexts('node-4')).length === 3)
    t.equal((await nodes.run('node-2', 'delete-context', '-c', 'orders')).exitCode, 0)
    await until('the context is deleted', async () => (await nodes.contexts(first)).length === 2)

    await Promise.all([nodes.kill('node-3'), nodes.kill('node-4')])
    const survivor = new EventClient(nodes.server('node-2').address)
    await until('there is no leader', async () =>
      (await nodes.contexts('node-2')).every(({ leader }) => leader === null)
    )
    await t.rejects(
      survivor.append('a', 3, 1),
      /AXONIQ-2100/,
      '"for a cluster of 4 nodes you would need 3 active nodes"'
    )
    await nodes.start('node-4')
    await nodes.settled('node-2')
    await appendOnce(survivor, 'a', 3, 1)
    const events = await new EventClient(nodes.server('node-4').address).read(4)
    t.same(
      events.map(({ sequence }) => sequence),
      [0, 1, 2, 3],
      'all acknowledged events are present'
    )
  }
)
