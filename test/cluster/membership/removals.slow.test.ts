import t from 'tap'
import type { MemoryNode } from '../memory/memory-node.js'
import { checkpointed, createNodes, join, until } from '../memory/memory-nodes.js'

for (const restarts of [false, true])
  t.test(
    `a node that is removed before it has received the configuration can ${restarts ? 'restart and ' : ''}rejoin`,
    async t => {
      const nodes = createNodes(t)
      const [a] = await nodes.form('a')
      const { filter } = nodes.network
      nodes.network.filter = (from, to, message) => filter(from, to, message) && to !== 'b'
      let b = await nodes.start('b')
      await join(b, a!)
      const first = b.cluster.admin.ownId
      if (restarts) nodes.crash('b')
      await a!.administration.removeNode('b')
      await until('a has forgotten b', () => a!.cluster.admin.metadata.nodes.length === 1)
      if (restarts) b = await nodes.start('b', b.disk)
      t.equal(b.cluster.admin.membershipState?.kind, 'joining', 'b has not learned of its removal')

      await join(b, a!)
      nodes.network.filter = filter
      await nodes.settled()
      await until('b has its context', () => b.eventStore.has('default'))
      t.not(b.cluster.admin.ownId, first)
      t.same(nodes.fatals, [])
    }
  )

for (const reason of ['lost its disk', 'was removed'])
  t.test(`a node that ${reason} gets a new id even if it joins through a lagging member`, async t => {
    const nodes = createNodes(t)
    const [a, old] = await nodes.form('a', 'c', 'd')
    const b = await nodes.start('b')
    await join(b, a!, [])
    await nodes.settled()
    await a!.administration.transferLeadership('_admin', 'a')
    const memberOf = () => a!.cluster.admin.metadata.nodes.find(({ name }) => name === 'c')?.member
    const before = memberOf()
    const { filter } = nodes.network
    nodes.network.filter = (from, to, message) =>
      filter(from, to, message) && !(to === 'b' && message.group === 0)
    if (reason === 'was removed') {
      await a!.administration.removeNode('c')
      await until('c has left', () => old!.cluster.admin.membershipState?.kind === 'left')
    } else {
      nodes.crash('c')
      await nodes.start('c')
    }
    const c = nodes.node('c')
    const { changes } = b.cluster
    const sendUntilApplied = changes.sendUntilApplied.bind(changes)
    let accepted = 0
    changes.sendUntilApplied = async change => {
      const isKnown = await sendUntilApplied(change)
      accepted++
      return isKnown
    }
    const joining = join(c, b)
    await until('b knows that the change was accepted', () => accepted > 0)
    nodes.network.filter = filter
    await joining
    t.not(memberOf(), before)
    t.equal(c.cluster.admin.ownId, memberOf())
    await nodes.settled()
  })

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

t.test('a node cannot be unregistered while a context that it is leaving still needs its vote', async t => {
  const nodes = createNodes(t)
  const [{ administration, cluster }] = (await nodes.form('a', 'b', 'c')) as [MemoryNode]
  for (const context of ['_admin', 'default']) await administration.transferLeadership(context, 'a')
  const disk = nodes.crash('c')
  await administration.removeMember('default', 'b')
  await t.rejects(administration.removeNode('b'), {
    code: 'AXONIQ-2107',
    message: /b may still be a voter in default/
  })

  await nodes.start('c', disk)
  await nodes.settled()
  await administration.removeNode('b')
  await until('b has left', () => cluster.admin.metadata.nodes.length === 2)
})

t.test(
  'a needed voter cannot be unregistered even if it is down and the leader of _admin has no replica',
  async t => {
    const nodes = createNodes(t)
    const [{ administration }] = (await nodes.form('a', 'b', 'c')) as [MemoryNode]
    await administration.transferLeadership('_admin', 'a')
    const roles = ['b', 'c'].map(node => ({ node, role: 'PRIMARY' }))
    await administration.createContext({ context: 'orders', roles })
    await nodes.append('orders')
    await nodes.settled()
    const disk = nodes.crash('c')
    await administration.removeMember('orders', 'c')
    await t.rejects(administration.removeNode('c'), { message: /c may still be a voter in orders/ })

    await nodes.start('c', disk)
    await nodes.settled()
    await administration.removeNode('c')
    t.equal(await nodes.append('orders'), 1)
  }
)
