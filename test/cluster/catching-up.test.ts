import t from 'tap'
import { readinessHealth } from '../../plugins/rest/readiness.js'
import { checkpointed, createNodes, until } from './memory/memory-nodes.js'
import { virtualTime } from './memory/virtual-time.js'

t.test('a replica that is catching up', async t => {
  const nodes = createNodes(t)
  nodes.balancesLeaders = false
  const [a] = await nodes.form('a', 'b', 'c')
  const m = await nodes.start('m')
  await m.administration.join({ first: { host: 'a', port: 8224 }, contexts: 'all', role: 'MESSAGING_ONLY' })
  await nodes.settled()
  const { group } = a!.cluster.admin.metadata.find('default')!
  const lead = (node: string) => a!.administration.transferLeadership('default', node)
  const readersOf = (name: string) =>
    [...new Set([1, 2, 3].map(() => nodes.node(name).router.nodeFor('default', 'store')))].sort().join()
  const isBack = () => until('c serves reads', () => readersOf('c') === 'c' && readersOf('m') === 'a,b,c')

  await t.test('is not ready and gets no reads while it waits for a state transfer', async t => {
    await lead('a')
    await checkpointed(nodes.node('c'), ...nodes.node('c').consensus.groups())
    const disk = nodes.crash('c')
    for (let i = 0; i < 5; i++) await nodes.append()
    for (const name of ['a', 'b']) await checkpointed(nodes.node(name), group)
    nodes.network.streamFilter = () => false
    const c = await nodes.start('c', disk)
    const { check } = readinessHealth({ phase: 'ready' }, c.administration, virtualTime, {
      timeoutMs: Number.POSITIVE_INFINITY,
      requiresCluster: false,
      isIsolated: () => false
    })
    // Readiness is permanent, so one wrong answer at any time is enough.
    const probe = virtualTime.every(10, check)
    t.teardown(() => probe.cancel())
    await until('c has a leader', () => c.consensus.isInContact(group))
    await virtualTime.sleep(50)
    t.equal(readersOf('c'), 'a,b')
    await t.rejects(c.consensus.readBarrier(group), /behind on applying entries/)
    t.equal(readersOf('m'), 'a,b')
    await lead('b')
    await virtualTime.sleep(1500)
    t.equal(readersOf('c'), 'a,b', 'also under the next leader')

    t.match(await check(), { details: { reason: /default has not caught up/ } })

    nodes.network.streamFilter = () => true
    await isBack()
    await until('c is ready', async () => (await check()).status === 'UP')
    await t.resolves(c.consensus.readBarrier(group))
  })

  await t.test('is not confused with one whose position a new leader has yet to learn', async t => {
    nodes.network.cut('c', 'a')
    await lead('a')
    await until('a has reported', () => m.cluster.reports.claimsToLead('a', group))
    t.equal(readersOf('m'), 'a,b,c')
    await until('c has lagged for too long', () => readersOf('m') === 'a,b')
    nodes.network.heal()
    await isBack()
  })
})
