import t from 'tap'
import { ContextRouter } from '../../src/cluster/index.js'
import { aggregateFeature } from '../../src/eventstore/index.js'
import { event } from '../eventstore/store-fixture.js'
import { createNodes, until } from './memory/memory-nodes.js'
import { virtualTime } from './memory/virtual-time.js'

t.test('each node knows whether it reaches the leader', async t => {
  const nodes = createNodes(t)
  nodes.balancesLeaders = false
  const [a, b] = await nodes.form('a', 'b', 'c')
  const m = await nodes.start('m')
  await m.administration.join({ first: { host: 'a', port: 8224 }, contexts: 'all', role: 'MESSAGING_ONLY' })
  await nodes.settled()
  await a!.administration.transferLeadership('default', 'a')
  const leaderless = (...expected: string[]) =>
    until(`only [${expected}] lack a leader`, () => {
      const found = ['a', 'b', 'c', 'm'].filter(
        name => nodes.node(name).router.leaderlessContexts().length > 0
      )
      return String(found) === String(expected)
    })
  for (const context of ['x', 'y', 'z']) await a!.administration.createContext({ context })
  await nodes.settled()
  await leaderless()
  const seen = new Set<string>()
  for (let i = 0; i < 100; i++) {
    await virtualTime.sleep(50)
    for (const name of ['a', 'b', 'c', 'm'])
      for (const context of nodes.node(name).router.leaderlessContexts()) seen.add(context)
  }
  t.same([...seen], [], 'quiescent groups count as having a leader')
  for (const context of ['x', 'y', 'z'])
    await a!.administration.deleteContext(context, { preserveEventStore: false })
  await leaderless()

  const lacksLeader = (...unheard: string[]) => m.router.leaderlessContexts(unheard).includes('default')
  t.notOk(lacksLeader('b', 'c'))
  t.ok(lacksLeader('a'), 'the report of a leader that cannot send a new one is no proof')

  nodes.network.cut('a', 'c')
  await leaderless('c')
  const cutOff = (node: string) => (node === 'c' ? { isCertain: true, clients: 0 } : undefined)
  for (const name of ['c', 'm']) {
    const router = new ContextRouter({
      ...nodes.node(name).cluster.view,
      backupsServeMessages: false,
      cutOff
    })
    const readers = new Set([1, 2, 3].map(() => router.nodeFor('default', 'store')))
    t.same([...readers].sort(), ['a', 'b'], `${name} reads from the replicas that follow the leader`)
  }
  nodes.network.heal()
  await leaderless()

  for (const name of ['b', 'c']) nodes.crash(name)
  const startedMs = virtualTime.monotonicMs()
  const append = a!.eventStore
    .get('default')
    .feature(aggregateFeature)
    .append([event('x', 0)])
  await t.rejects(append, { code: 'AXONIQ-10003' })
  t.ok(virtualTime.monotonicMs() - startedMs < 5000, 'a former leader does not keep an append waiting')
  t.same(
    [a, m].map(node => node!.router.leaderlessContexts()),
    [['default'], ['default']]
  )
  t.match(
    m.administration.health().findings[0],
    { kind: 'noMajority' },
    'a messaging-only node sees the outage'
  )
  await nodes.start('b', b!.disk)
  await until('m has a leader again', () => m.router.leaderlessContexts().length === 0)
})
