import t from 'tap'
import { checkpointed, createNodes, until } from './memory/memory-nodes.js'

t.test('a leader that cannot leave its group yet accepts appends until it has left', async t => {
  const nodes = createNodes(t)
  const [a, , c] = await nodes.form('a', 'b', 'c')
  await a!.administration.transferLeadership('default', 'c')
  const disk = nodes.crash('b')
  await a!.administration.removeNode('c')
  await until('c knows that it is being removed', () => c!.cluster.record?.leaving !== undefined)
  const refused = () => c!.router.refusal('default', 'events')
  t.equal(c!.cluster.reports.leaderOf(c!.cluster.admin.metadata.find('default')!.group), 'c')
  t.equal(refused(), undefined)
  t.match(
    c!.router.refusal('default', 'messages'),
    { code: 'AXONIQ-1400', message: /it is not a member\. Connect to a/ },
    'messaging clients are directed to another node'
  )
  const token = await nodes.append()

  await nodes.start('b', disk)
  await nodes.settled()
  await until('c has left', () => c!.cluster.admin.membershipState?.kind === 'left')
  t.equal(await nodes.append(), token + 1)
  t.same(nodes.fatals, [])
})

for (const scope of ['group', 'cluster']) {
  t.test(
    `a node that was being removed from its ${scope} keeps its events in quorum-loss recovery`,
    async t => {
      const nodes = createNodes(t)
      const [a, , c] = await nodes.form('a', 'b', 'c')
      await a!.administration.transferLeadership('default', 'c')
      nodes.crash('b')
      await (scope === 'group'
        ? a!.administration.removeMember('default', 'c')
        : a!.administration.removeNode('c'))
      await until(
        'c knows that it is being removed',
        () => c!.router.refusal('default', 'messages') !== undefined
      )
      const token = await nodes.append()
      await checkpointed(c!, ...c!.consensus.groups())
      const lost = a!.administration.cluster
      nodes.crash('a')
      const alone = await nodes.start('c', nodes.crash('c'), lost)
      if (!t.ok(alone.eventStore.has('default'), 'the context still exists')) return
      t.equal(await nodes.append(), token + 1)
      await nodes.settled()
      const again = await nodes.restart('c')
      t.equal(await nodes.append(), token + 2)
      t.same(
        again.administration.nodes().map(({ name }) => name),
        ['c']
      )
      t.same(nodes.fatals, [])
    }
  )
}
