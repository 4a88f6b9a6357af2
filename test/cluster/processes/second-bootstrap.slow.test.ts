import { rmSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { ClusterProcesses, runMyelin, until } from '../../support/cluster-processes.js'
import { EventClient } from '../../support/event-client.js'

const [FIRST, SECOND, THIRD] = ['node-1', 'node-2', 'node-3'] as const
const OTHERS = [SECOND, THIRD]

t.test(
  'an empty first node abandons a provisional bootstrap that has stored nothing, even after a restart',
  async t => {
    const cluster = await afterOutage(t, ['data'])
    await cluster.start(FIRST)
    await cluster.nodes.settled(FIRST)
    await cluster.nodes.kill(FIRST)
    await cluster.start(FIRST)
    await Promise.all(OTHERS.map(name => cluster.start(name)))
    await cluster.untilRejoined()
  }
)

t.test('with a list of peers, an empty first node does not bootstrap while they are down', async t => {
  const cluster = await afterOutage(t, ['data'])
  const ports = await Promise.all([FIRST, ...OTHERS].map(name => cluster.nodes.ports(name)))
  await cluster.start(FIRST, {
    'myelin.autocluster.peers': ports.map(({ internal }) => `localhost:${internal}`).join()
  })
  await cluster.untilStatus(
    FIRST,
    /will not bootstrap a cluster until .* peers localhost:\d+, localhost:\d+ \(/
  )
  await Promise.all(OTHERS.map(name => cluster.start(name)))
  await cluster.untilRejoined()
})

t.test('an empty node joins through one of its peers while the first node is down', async t => {
  const cluster = await afterOutage(t, [])
  const ports = await Promise.all(OTHERS.map(name => cluster.nodes.ports(name)))
  await Promise.all(OTHERS.map(name => cluster.start(name)))
  await cluster.start('node-4', {
    'myelin.autocluster.peers': ports.map(({ internal }) => `localhost:${internal}`).join()
  })
  await t.resolves(
    until('it is a member', async () => /node-4/.test((await cluster.nodes.run(SECOND, 'cluster')).output))
  )
})

t.test('a first node that still has event files does not bootstrap', async t => {
  const cluster = await afterOutage(t, ['data/state', 'data/_journal'])
  await cluster.start(FIRST)
  await cluster.untilStatus(FIRST, /has event files of context default/)
  await Promise.all(OTHERS.map(name => cluster.start(name)))
  await cluster.untilRejoined()
  await until('the old files are purged', async () =>
    /is empty/.test((await cluster.nodes.run(FIRST, 'quarantine', 'list')).output)
  )
})

t.test(
  'after a split brain, both clusters report it, and the new one rejects appends until an operator confirms it',
  async t => {
    const cluster = await afterOutage(t, ['data'])
    const { nodes } = cluster
    await cluster.start(FIRST)
    await nodes.settled(FIRST)
    await cluster.append(FIRST, 'second', 1)
    await Promise.all(OTHERS.map(name => cluster.start(name)))
    for (const name of [FIRST, SECOND]) await cluster.untilStatus(name, /Split brain/)
    t.equal((await nodes.run(SECOND, 'status')).exitCode, 2)
    await t.rejects(cluster.append(FIRST, 'refused', 1), /bootstrapped a second cluster/)
    await nodes.settled(SECOND)
    await cluster.append(SECOND, 'later', 1)

    const { errors } = await nodes.run(THIRD, 'cluster')
    const printed = /^Split brain.*: myelin (unregister-node .*)$/m.exec(errors)![1]!
    await nodes.kill(FIRST)
    t.equal((await runMyelin(printed.split(' '))).exitCode, 0)
    await until(
      'the original cluster has removed the node',
      async () => (await nodes.run(SECOND, 'cluster')).errors === ''
    )
    await cluster.start(FIRST)
    await t.rejects(
      cluster.append(FIRST, 'refused', 1),
      /bootstrapped a second cluster/,
      'appends are still rejected after a restart'
    )
    const id = /continue-alone=([\w-]+)/.exec((await nodes.run(FIRST, 'cluster')).errors)![1]!
    await nodes.kill(FIRST)
    await cluster.start(FIRST, { 'myelin.cluster.continue-alone': id })
    await nodes.settled(FIRST)
    await cluster.append(FIRST, 'accepted', 1)
    t.strictSame([await cluster.lastToken(FIRST), await cluster.lastToken(SECOND)], [1, 3])
  }
)

/** Forms a three-node cluster with three events, kills all nodes, and deletes these directories on the first node. */
async function afterOutage(test: Test, lost: readonly string[]) {
  const nodes = new ClusterProcesses()
  test.teardown(() => nodes.remove())
  const autocluster = {
    'axoniq.axonserver.autocluster.first': `localhost:${(await nodes.ports(FIRST)).internal}`,
    'axoniq.axonserver.autocluster.contexts': '_admin,default'
  }
  const withClient = async <T>(name: string, use: (client: EventClient) => Promise<T>) => {
    const client = new EventClient(nodes.server(name).address)
    return use(client).finally(() => client.close())
  }
  const isComplete = async (name: string) => {
    const contexts = await nodes.contexts(name)
    return (
      contexts.length === 2 &&
      contexts.every(
        ({ roles, changePending, leader }) => roles.length === 3 && !changePending && leader !== null
      )
    )
  }
  const cluster = {
    nodes,
    start: (name: string, properties = {}) =>
      nodes.start(name, { properties: { ...autocluster, ...properties } }),
    append: (name: string, aggregate: string, count: number) =>
      withClient(name, client => client.append(aggregate, 0, count)),
    lastToken: (name: string) => withClient(name, client => client.lastToken()),
    untilStatus: (name: string, text: RegExp) =>
      until(`${name} reports ${text}`, async () => text.test((await nodes.run(name, 'cluster')).errors)),
    untilRejoined: async () => {
      await until('the first node is a member again', () => isComplete(FIRST))
      test.equal(await cluster.lastToken(FIRST), 2)
      await until('the cluster is healthy', async () => (await nodes.run(FIRST, 'status')).exitCode === 0)
    }
  }
  await Promise.all([FIRST, ...OTHERS].map(name => cluster.start(name)))
  for (const name of [FIRST, ...OTHERS]) await until(`${name} sees the whole cluster`, () => isComplete(name))
  await cluster.append(FIRST, 'first', 3)
  await Promise.all([FIRST, ...OTHERS].map(name => nodes.kill(name)))
  for (const directory of lost) rmSync(join(nodes.server(FIRST).directory, directory), { recursive: true })
  return cluster
}
