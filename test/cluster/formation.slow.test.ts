import t from 'tap'
import { ADMIN_GROUP } from '../../src/cluster/metadata/names.js'
import { aggregateFeature } from '../../src/eventstore/index.js'
import { event } from '../eventstore/store-fixture.js'
import type { MemoryNode } from './memory/memory-node.js'
import { createNodes, join, rolesOf, until } from './memory/memory-nodes.js'

async function leaderOf(nodes: readonly MemoryNode[], context = 'default'): Promise<MemoryNode> {
  let found: MemoryNode | undefined
  await until(`${context} has a leader`, () => {
    const name = nodes[0]!.administration.contexts().find(other => other.context === context)?.leader
    found = nodes.find(node => node.name === name)
    return found !== undefined
  })
  return found!
}

t.test('three nodes join one at a time, and each gets all contexts and events', async t => {
  const nodes = createNodes(t)
  const all = await nodes.form('a', 'b', 'c')
  for (const { administration } of all) {
    t.same(rolesOf(administration, 'default'), { a: 'PRIMARY', b: 'PRIMARY', c: 'PRIMARY' })
    t.same(rolesOf(administration, '_admin'), { a: 'PRIMARY', b: 'PRIMARY', c: 'PRIMARY' })
    t.same(
      administration.nodes().map(({ name, connected }) => [name, connected]),
      [
        ['a', true],
        ['b', true],
        ['c', true]
      ]
    )
  }
  const leader = await leaderOf(all)
  await leader.eventStore
    .get('default')
    .feature(aggregateFeature)
    .append([event('x', 0)])
  for (const node of all) {
    await until(`${node.name} has the event`, () => node.eventStore.get('default').lastToken() === 0)
  }
  t.same(nodes.fatals, [])
})

t.test('nodes that register concurrently all join', async t => {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a')
  const others = await Promise.all(['b', 'c', 'd'].map(name => nodes.start(name)))
  await Promise.all(others.map(node => join(node, a!)))
  await nodes.settled()
  t.same(Object.keys(rolesOf(a!.administration, 'default')), ['a', 'b', 'c', 'd'])
})

t.test(
  'a node joins only the contexts that it requests, if any, and can be added to others later',
  async t => {
    const nodes = createNodes(t)
    const [a] = await nodes.form('a')
    await a!.administration.createContext({ context: 'orders' })
    const b = await nodes.start('b')
    const c = await nodes.start('c')
    await join(b, a!, ['orders'])
    await join(c, a!, [])
    await nodes.settled()
    t.same(rolesOf(a!.administration, 'orders'), { a: 'PRIMARY', b: 'PRIMARY' })
    t.equal(b.administration.isAdminNode, false)
    await until('b has orders and nothing else', () => b.eventStore.has('orders'))
    t.same([b.eventStore.has('default'), c.eventStore.has('orders')], [false, false])
    t.same(
      b.administration.contexts().map(({ context }) => context),
      ['orders'],
      'a node outside _admin lists only its own contexts'
    )
    await t.rejects(b.administration.createContext({ context: 'x' }), {
      code: 'AXONIQ-1100',
      message: /Send the request to a/
    })
    await a!.administration.setMember('default', { node: 'c', role: 'PRIMARY' })
    await nodes.settled()
    await until('c has default', () => c.eventStore.has('default'))
  }
)

t.test('an invalid join is rejected before anything changes', async t => {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a')
  const before = a!.cluster.admin.metadata.snapshot()
  const alone = await nodes.start('alone')
  await alone.administration.initialise(['default'])
  const fresh = await nodes.start('fresh')
  await nodes.start('other')
  await t.rejects(join(alone, a!), { code: 'AXONIQ-2306' })
  await t.rejects(join(fresh, fresh), { code: 'AXONIQ-2502', message: /this node's own address/ })
  await t.rejects(join(fresh, nodes.node('other')), {
    code: 'AXONIQ-2502',
    message: /target node is not in a cluster/
  })
  await t.rejects(join(fresh, a!, ['nowhere']), { code: 'AXONIQ-1302' })
  const host = 'no-such-host'
  const request = { first: { host, port: 8224 }, contexts: 'all' } as const
  await t.rejects(fresh.administration.join(request), { code: 'AXONIQ-2501', message: /no-such-host/ })
  await t.rejects(
    fresh.administration.join(request, AbortSignal.abort()),
    { name: 'AbortError' },
    'an abandoned join does not start'
  )
  const burst = Array.from({ length: 17 }, () => fresh.administration.join(request).catch(({ code }) => code))
  t.same(await Promise.all(burst), [...Array(16).fill('AXONIQ-2501'), 'AXONIQ-1900'], 'the queue is bounded')
  await t.rejects(fresh.administration.join(request), { code: 'AXONIQ-2501' })
  t.equal(a!.cluster.admin.metadata.snapshot(), before)
  t.equal(fresh.administration.isInitialised, false)
})

t.test('the number of pending membership changes is bounded', async t => {
  const [a] = await createNodes(t).form('a')
  const setMember = (group: string) =>
    a!.administration.setMember(group, { node: 'a', role: 'PRIMARY' }).catch(({ code }) => code)
  const outcomes = await Promise.all(Array.from({ length: 101 }, () => setMember('_admin')))
  t.same(outcomes, [...Array(100).fill(undefined), 'AXONIQ-1900'])
  t.equal(await setMember('nowhere'), 'AXONIQ-2108')
  t.equal(await setMember('_admin'), undefined)
})

t.test('a node can join right after the leader of _admin has crashed', async t => {
  const nodes = createNodes(t)
  const all = await nodes.form('a', 'b', 'c')
  const leader = await leaderOf(all, '_admin')
  const [other] = all.filter(node => node !== leader)
  const d = await nodes.start('d')
  nodes.crash(leader.name)
  await join(d, other!)
  t.ok(other!.administration.nodes().some(({ name }) => name === 'd'))
})

t.test('init and join are idempotent', async t => {
  const nodes = createNodes(t)
  const [a, b] = await nodes.form('a', 'b')
  await a!.administration.initialise(['default'])
  await join(b!, a!)
  t.same(rolesOf(a!.administration, 'default'), { a: 'PRIMARY', b: 'PRIMARY' })
  await t.rejects(b!.administration.initialise(['default']), { code: 'AXONIQ-2306' })
})

t.test('a cluster recovers after all nodes were killed, regardless of the start order', async t => {
  const nodes = createNodes(t)
  const all = await nodes.form('a', 'b', 'c')
  const leader = await leaderOf(all)
  for (let i = 0; i < 20; i++)
    await leader.eventStore
      .get('default')
      .feature(aggregateFeature)
      .append([event('x', i)])
  const disks = ['a', 'b', 'c'].map(name => [name, nodes.crash(name)] as const)
  for (const [name, disk] of disks.reverse()) await nodes.start(name, disk)
  await nodes.settled()
  for (const name of ['a', 'b', 'c']) {
    const { eventStore } = nodes.node(name)
    await until(`${name} has all events`, () => eventStore.get('default').lastToken() === 19)
  }
})

t.test('a node without peers keeps its events when it restarts under a new name', async t => {
  const nodes = createNodes(t)
  let node = await nodes.start('a')
  await node.administration.initialise(['default'])
  for (const [i, name] of ['b', 'c', 'd'].entries()) {
    await node.eventStore
      .get('default')
      .feature(aggregateFeature)
      .append([event('x', i)])
    node = await nodes.start(name, nodes.crash(node.name))
    t.equal(node.eventStore.get('default').lastToken(), i, `killed, then restarted as ${name}`)
  }
  await nodes.settled()
  t.same(rolesOf(node.administration, 'default'), { d: 'PRIMARY' })
})

t.test('a node that loses its role disconnects the remaining clients after a handover', async t => {
  const nodes = createNodes(t)
  const [a, , c] = await nodes.form('a', 'b', 'c')
  await a!.administration.setMember('default', { node: 'c', role: 'PASSIVE_BACKUP' })
  await until('c refuses messages', () => c!.router.refusal('default', 'messages') !== undefined)
  t.same(c!.closedContexts, [])
  await until('the handover is over', () => c!.closedContexts.length > 0)
  t.same(c!.closedContexts, [['default', true]])
})

t.test('a removed node leaves all contexts at once, and can rejoin as a new member', async t => {
  const nodes = createNodes(t)
  const [a, , c] = await nodes.form('a', 'b', 'c')
  await a!.administration.removeNode('c')
  await until('c has left', () => !c!.administration.isInitialised)
  await nodes.settled()
  t.same(rolesOf(a!.administration, 'default'), { a: 'PRIMARY', b: 'PRIMARY' })
  t.same([c!.eventStore.has('default'), c!.administration.contexts()], [false, []])
  t.same(c!.closedContexts, [['default', true]], 'its clients are directed to another node')
  await join(c!, a!)
  await nodes.settled()
  await until('c has default', () => c!.eventStore.has('default'))
  t.same(Object.keys(rolesOf(a!.administration, '_admin')), ['a', 'b', 'c'])
})

t.test(
  'a node that rejoins while it is leaving finishes leaving first, and then becomes a member',
  async t => {
    const nodes = createNodes(t)
    const [a, , c] = await nodes.form('a', 'b', 'c')
    await a!.administration.removeNode('c')
    await join(c!, a!)
    await nodes.settled()
    t.same(rolesOf(a!.administration, 'default'), { a: 'PRIMARY', b: 'PRIMARY', c: 'PRIMARY' })
  }
)

t.test(
  'a node that left one cluster and bootstrapped another stays in the new one after a crash',
  async t => {
    const nodes = createNodes(t)
    const [a, b] = await nodes.form('a', 'b')
    await a!.administration.removeNode('b')
    await until('b has left', () => b!.cluster.admin.membershipState?.kind === 'left')
    // Crash before the next checkpoint, which would be seconds away on a real node.
    await b!.eventStore.checkpointer.stop()
    await b!.administration.initialise(['default'])
    await b!.eventStore
      .get('default')
      .feature(aggregateFeature)
      .append([event('x', 0)])
    const again = await nodes.restart('b')
    t.same(rolesOf(again.administration, 'default'), { b: 'PRIMARY' })
    t.equal(again.eventStore.get('default').lastToken(), 0)
  }
)

t.test('a node that was removed while down learns of it on its return, and brings back nothing', async t => {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a', 'b', 'c')
  const disk = nodes.crash('c')
  await a!.administration.removeNode('c')
  await a!.administration.deleteContext('default')
  await a!.administration.createContext({ context: 'default' })
  await nodes.settled()
  const c = await nodes.start('c', disk)
  await until('c knows that it was removed', () => !c.administration.isInitialised)
  t.same(Object.keys(rolesOf(a!.administration, 'default')), ['a', 'b'])
  const again = await nodes.restart('c')
  t.equal(again.administration.isInitialised, false, 'it stays removed after a restart')
  t.same([a!.administration.isUnregistered, again.administration.isUnregistered], [false, true])
  t.equal(again.eventStore.has('default'), false)
})

t.test('a node that lost its disk rejoins in its old roles, with new ids', async t => {
  const nodes = createNodes(t)
  const all = await nodes.form('a', 'b', 'c')
  const leader = await leaderOf(all)
  await leader.eventStore
    .get('default')
    .feature(aggregateFeature)
    .append([event('x', 0)])
  const lost = all.find(node => node !== leader)!
  const before = leader.cluster.admin.metadata.nodes.find(({ name }) => name === lost.name)!.member
  nodes.crash(lost.name)
  const fresh = await nodes.start(lost.name)
  await join(fresh, leader, [])
  await nodes.settled()
  await until(
    'the new node has the event',
    () => fresh.eventStore.has('default') && fresh.eventStore.get('default').lastToken() === 0
  )
  t.equal(rolesOf(leader.administration, 'default')[lost.name], 'PRIMARY')
  t.not(leader.cluster.admin.metadata.nodes.find(({ name }) => name === lost.name)!.member, before)
  const { membership } = leader.consensus.status(ADMIN_GROUP)!
  t.ok(membership.removed?.includes(before!), 'votes under the old id no longer count')
})

t.test('after each role change, a member has the events only if its role stores them', async t => {
  const nodes = createNodes(t)
  const all = await nodes.form('a', 'b', 'c')
  await (await leaderOf(all)).eventStore
    .get('default')
    .feature(aggregateFeature)
    .append([event('x', 0)])
  const { administration } = all[0]!
  for (const role of ['PASSIVE_BACKUP', 'ACTIVE_BACKUP', 'MESSAGING_ONLY', 'PRIMARY']) {
    for (const node of ['c', 'a']) {
      await administration.setMember('default', { node, role })
      await nodes.settled()
      t.equal(rolesOf(administration, 'default')[node], role)
      const { eventStore } = nodes.node(node)
      const stores = role !== 'MESSAGING_ONLY'
      await until(`${node} ${stores ? 'has' : 'has no'} events`, () => eventStore.has('default') === stores)
      if (stores) await until(`${node} has all events`, () => eventStore.get('default').lastToken() === 0)
    }
  }
  t.same(nodes.fatals, [])
})

t.test('a messaging-only node forgets the leader of a deleted context', async t => {
  const nodes = createNodes(t)
  const [a, b] = await nodes.form('a', 'b')
  const roles = [
    { node: 'a', role: 'PRIMARY' },
    { node: 'b', role: 'MESSAGING_ONLY' }
  ]
  await a!.administration.createContext({ context: 'orders', roles })
  const { group } = a!.cluster.admin.metadata.find('orders')!
  await until('b knows the leader', () => b!.consensus.leaderOf(group) === 'a')
  await a!.administration.deleteContext('orders')
  await until('b knows of the deletion', () => b!.cluster.admin.metadata.find('orders') === undefined)
  await b!.cluster.admin.reconciled()
  t.equal(
    b!.consensus.leaderOf(group),
    undefined,
    'in another cluster, the same group id would refer to a different context'
  )
})

t.test('without a quorum in _admin, changes are rejected with the names of the missing nodes', async t => {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a', 'b', 'c')
  nodes.crash('b')
  nodes.crash('c')
  await until('there is no leader', () => a!.consensus.status(0)!.leader === undefined)
  await t.rejects(a!.administration.createContext({ context: 'x' }), {
    code: 'AXONIQ-2100',
    message: /2 of its 3 nodes.*b, c are not connected/
  })
  t.equal(a!.administration.contexts().length, 2, 'contexts can still be listed')
})

t.test('a node outside _admin restarts and serves clients while every admin node is down', async t => {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a')
  const others = await Promise.all(['b', 'c', 'd'].map(name => nodes.start(name)))
  for (const node of others) await join(node, a!, [])
  const roles = others.map(({ name }) => ({ node: name, role: 'PRIMARY' }))
  await a!.administration.createContext({ context: 'orders', roles })
  await nodes.settled()
  nodes.crash('a')
  for (const name of ['b', 'c', 'd']) await nodes.restart(name)
  await nodes.append('orders')
})

t.test('the last node can recover from a permanent quorum loss', async t => {
  const nodes = createNodes(t)
  const all = await nodes.form('a', 'b', 'c')
  const leader = await leaderOf(all)
  for (let i = 0; i < 10; i++)
    await leader.eventStore
      .get('default')
      .feature(aggregateFeature)
      .append([event('x', i)])
  for (const node of all) await node.eventStore.checkpointer.run()
  const { cluster } = all[0]!.cluster.admin.metadata
  const disks = new Map(['a', 'b', 'c'].map(name => [name, nodes.crash(name)]))
  const survivor = await nodes.start('c', disks.get('c'), cluster)
  const store = () => survivor.eventStore.get('default')
  t.equal(store().lastToken(), 9)
  await store()
    .feature(aggregateFeature)
    .append([event('x', 10)])
  t.same(rolesOf(survivor.administration, 'default'), { c: 'PRIMARY' })
  await nodes.settled()
  nodes.crash('c')
  const again = await nodes.start('c', disks.get('c'), cluster)
  t.equal(again.eventStore.get('default').lastToken(), 10, 'the setting has no effect on the second start')
  const fresh = await nodes.start('d')
  await join(fresh, again)
  await nodes.settled()
  t.same(rolesOf(again.administration, 'default'), { c: 'PRIMARY', d: 'PRIMARY' })
})
