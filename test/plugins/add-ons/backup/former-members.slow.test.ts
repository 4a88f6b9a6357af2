import t, { type Test } from 'tap'
import type { Administration } from '../../../../src/cluster/index.js'
import { createNodes, join, type MemoryNodes, rolesOf, until } from '../../../cluster/memory/memory-nodes.js'
import { BackupVolume } from './memory-backups.js'

const PRIMARIES = { a: 'PRIMARY', b: 'PRIMARY', c: 'PRIMARY' }
const FORMER = {
  _admin: PRIMARIES,
  default: { ...PRIMARIES, vault: 'PASSIVE_BACKUP', gateway: 'MESSAGING_ONLY' },
  orders: { b: 'PRIMARY', c: 'SECONDARY', a: 'ACTIVE_BACKUP', vault: 'PASSIVE_BACKUP' }
}
const OWN_ROLES = {
  a: 'PRIMARY',
  b: 'PRIMARY',
  c: 'PRIMARY',
  gateway: 'MESSAGING_ONLY',
  vault: 'PASSIVE_BACKUP'
}

const layoutOf = (admin: Administration) =>
  Object.fromEntries(admin.contexts().map(({ context }) => [context, rolesOf(admin, context)]))
const ownRolesOf = (admin: Administration) =>
  Object.fromEntries(admin.nodes().map(({ name, role = 'PRIMARY' }) => [name, role]))
const titlesOf = (admin: Administration) => admin.health().findings.map(({ title }) => title)

const volume = new BackupVolume()

async function restore(t: Test, name: string, backup = 'first', names?: Record<string, string>) {
  const nodes = createNodes(t)
  const restored = await nodes.start(name, await volume.restore(backup, name, undefined, names))
  await nodes.settled()
  const add = async (contexts: 'all' | string[], ...newcomers: string[]) => {
    for (const newcomer of newcomers) await join(await nodes.start(newcomer), restored, contexts)
    await nodes.settled()
  }
  return { nodes, add, admin: restored.administration }
}

function hasEvent(nodes: MemoryNodes, node: string, context: string) {
  const { eventStore } = nodes.node(node)
  return until(
    `${node} has ${context}`,
    () => eventStore.has(context) && eventStore.get(context).lastToken() === 0
  )
}

await t.test('a cluster with all kinds of role is backed up', async t => {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a', 'b', 'c')
  const admin = a!.administration
  for (const name of ['vault', 'gateway'] as const)
    await (await nodes.start(name)).administration.join({
      first: { host: 'a', port: 8224 },
      contexts: [],
      role: OWN_ROLES[name]
    })
  await admin.createContext({
    context: 'orders',
    roles: Object.entries(FORMER.orders).map(([node, role]) => ({ node, role }))
  })
  await nodes.settled()
  await admin.removeMember('orders', 'gateway')
  await nodes.settled()
  for (const context of ['default', 'orders']) {
    await nodes.append(context)
    await hasEvent(nodes, 'vault', context)
  }
  t.same(layoutOf(admin), FORMER)
  await volume.create(nodes.node('vault'), 'first')
})

for (const [name, contexts] of [
  ['a', 'all'],
  ['b', ['_admin', 'default']],
  ['vault', 'all'],
  ['gateway', []]
] as const)
  await t.test(`restored on ${name}, all roles return to nodes that ask for [${contexts}]`, async t => {
    const { nodes, add } = await restore(t, name)
    const others = Object.keys(OWN_ROLES).filter(other => other !== name)
    await add(contexts === 'all' ? contexts : [...contexts], ...(name === 'a' ? others.reverse() : others))
    const admin = (await nodes.restart('c')).administration
    await nodes.settled()
    t.same(layoutOf(admin), FORMER)
    t.same(ownRolesOf(admin), OWN_ROLES)
    for (const node of Object.keys(FORMER.orders)) await hasEvent(nodes, node, 'orders')
    t.notMatch(titlesOf(admin).join(), /has not taken up/)
    t.same(nodes.fatals, [])
  })

await t.test('a node with a new name is a primary until all former ones are back', async t => {
  const { nodes, add, admin } = await restore(t, 'new')
  await add('all', 'a', 'c')
  t.same(rolesOf(admin, 'default'), { new: 'PRIMARY', a: 'PRIMARY', c: 'PRIMARY' })
  t.same(rolesOf(admin, 'orders'), { new: 'PRIMARY', a: 'ACTIVE_BACKUP', c: 'SECONDARY' })
  await add('all', 'b', 'vault', 'gateway')
  t.same(layoutOf(nodes.node('a').administration), FORMER)
  await hasEvent(nodes, 'b', 'orders')
})

await t.test('the restored node keeps the only copy if its successor fails as it joins', async t => {
  const { nodes, admin } = await restore(t, 'new')
  await join(await nodes.start('b'), nodes.node('new'))
  const disk = nodes.crash('b')
  t.same(rolesOf(admin, 'orders'), { b: 'PRIMARY' })
  t.equal(await nodes.append('orders'), 1)
  const { eventStore } = await nodes.start('b', disk)
  await nodes.settled()
  t.equal(eventStore.get('orders').lastToken(), 1)
})

await t.test('the restored node keeps the place of a primary that never returns', async t => {
  const { nodes, add, admin } = await restore(t, 'new')
  await until('b is missed', () => titlesOf(admin).some(title => /^b has not taken up its role/.test(title)))
  await add('all', 'a')
  for (const name of ['b', 'vault', 'gateway']) await admin.removeNode(name)
  await add('all', 'c')
  t.same(rolesOf(admin, '_admin'), { new: 'PRIMARY', a: 'PRIMARY', c: 'PRIMARY' })
  t.notMatch(titlesOf(admin).join(), /has not taken up/)
  await add(['default'], 'b')
  t.same([rolesOf(admin, 'default').b, rolesOf(admin, 'orders').b], ['PRIMARY', undefined], 'b is a stranger')
  t.same(nodes.fatals, [])
})

await t.test('a backup of a cluster that still waits for nodes keeps their roles', async t => {
  const first = await restore(t, 'vault')
  await first.add('all', 'a')
  await volume.create(first.nodes.node('vault'), 'second')
  await first.admin.confirmRestore()
  await volume.create(first.nodes.node('vault'), 'confirmed')
  await first.nodes.remove()
  for (const [name, backup] of [
    ['vault', 'second'],
    ['c', 'confirmed']
  ] as const) {
    const { nodes, add, admin } = await restore(t, name, backup)
    t.ok(admin.unconfirmedRestore, 'every restore needs its own confirmation')
    await add('all', ...Object.keys(OWN_ROLES).filter(other => other !== name))
    t.same(layoutOf(nodes.node('a').administration), FORMER)
    t.same(ownRolesOf(nodes.node('a').administration), OWN_ROLES)
    await nodes.remove()
  }
})

await t.test('a renamed context gets its members, and later contexts follow the request', async t => {
  const { add, admin } = await restore(t, 'b', 'first', { orders: 'copy' })
  await admin.createContext({ context: 'later' })
  await add(['_admin', 'default', 'later'], 'a', 'c', 'vault')
  t.same(layoutOf(admin), {
    _admin: PRIMARIES,
    copy: FORMER.orders,
    later: { ...PRIMARIES, vault: 'PASSIVE_BACKUP' }
  })
})

await t.test('an operator cannot register a former node with another role', async t => {
  const { nodes, admin } = await restore(t, 'a')
  const { administration } = await nodes.start('vault')
  const request = { first: { host: 'a', port: 8224 }, contexts: [], role: 'SECONDARY' }
  await t.rejects(administration.join(request), /with the role PASSIVE_BACKUP. Nothing was changed/)
  await administration.join({ ...request, isAutomatic: true })
  t.match(ownRolesOf(admin), { vault: 'PASSIVE_BACKUP' })
})

await t.test('a single node may be restored under any name', async t => {
  const old = createNodes(t)
  await volume.create((await old.form('old'))[0]!, 'single')
  await old.remove()
  const { add, admin } = await restore(t, 'new', 'single')
  await add('all', 'old')
  t.same(rolesOf(admin, 'default'), { new: 'PRIMARY', old: 'PRIMARY' })
})

await t.test('the roles of a template that were still pending survive a restore', async t => {
  const old = createNodes(t)
  const founder = await old.start('a')
  const roles = [
    { node: 'a', role: 'PASSIVE_BACKUP' },
    { node: 'b', role: 'PRIMARY' }
  ]
  await founder.administration.applyTemplate({
    groups: [{ name: 'shop', roles }],
    contexts: [{ name: 'shop', replicationGroup: 'shop', metaData: {} }],
    access: { applications: [], users: [] }
  })
  await old.settled()
  await volume.create(founder, 'template')
  await old.remove()
  const { add, admin } = await restore(t, 'a', 'template')
  await add([], 'b')
  t.same(rolesOf(admin, 'shop'), { a: 'PASSIVE_BACKUP', b: 'PRIMARY' })
})
