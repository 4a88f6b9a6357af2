import t, { type Test } from 'tap'
import { createNodes, type MemoryNodes, rolesOf, until } from './memory/memory-nodes.js'
import { virtualTime } from './memory/virtual-time.js'

const PRIMARIES = { a: 'PRIMARY', b: 'PRIMARY' }

function joinAs(nodes: MemoryNodes, name: string, role?: string, isAutomatic = false): Promise<void> {
  return nodes
    .node(name)
    .administration.join({ first: { host: 'a', port: 8224 }, contexts: 'all', role, isAutomatic })
}

/** Forms a cluster of the primaries a and b, and of x, which has the given role. */
async function form(t: Test, role: string) {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a', 'b')
  await nodes.start('x')
  await joinAs(nodes, 'x', role)
  await nodes.settled()
  const admin = a!.administration
  return {
    nodes,
    admin,
    roleOfX: () => admin.nodes().find(({ name }) => name === 'x')?.role,
    lacking: () => admin.health().findings.filter(({ kind }) => kind === 'backupLacksContext'),
    replicated: (context: string, token: number) =>
      until(`x has event ${token} of ${context}`, () => {
        const { eventStore } = nodes.node('x')
        return eventStore.has(context) && eventStore.get(context).lastToken() >= token
      })
  }
}

for (const role of ['ACTIVE_BACKUP', 'PASSIVE_BACKUP', 'SECONDARY', 'MESSAGING_ONLY'])
  t.test(`a node with the role ${role} joins every present and future group, but not _admin`, async t => {
    const { nodes, admin, lacking } = await form(t, role)
    const onlyA = [{ node: 'a', role: 'PRIMARY' }]
    await admin.createContext({ context: 'implicit' })
    await admin.createContext({ context: 'named', roles: onlyA })
    await admin.createGroup('group', onlyA)
    await admin.createContext({ context: 'grouped', replicationGroup: 'group' })
    await admin.purgeContext('named')
    await admin.createContext({ context: 'explicit', roles: [...onlyA, { node: 'x', role: 'PRIMARY' }] })
    await nodes.settled()
    t.strictSame(
      Object.fromEntries(admin.contexts().map(({ context }) => [context, rolesOf(admin, context)])),
      {
        _admin: PRIMARIES,
        default: { ...PRIMARIES, x: role },
        explicit: { a: 'PRIMARY', x: 'PRIMARY' },
        grouped: { a: 'PRIMARY', x: role },
        implicit: { ...PRIMARIES, x: role },
        named: { a: 'PRIMARY', x: role }
      }
    )
    t.equal(await nodes.append('grouped'), 0)
    t.strictSame([lacking(), nodes.fatals], [[], []])
  })

t.test('a backup node receives a context that was created while it was down', async t => {
  const { nodes, admin, replicated } = await form(t, 'PASSIVE_BACKUP')
  const disk = nodes.crash('x')
  await admin.createContext({ context: 'later' })
  const token = await nodes.append('later')
  await nodes.start('x', disk)
  await t.resolves(replicated('later', token))
})

t.test('an active backup that is down blocks a new context too, until it is made passive', async t => {
  const { nodes, admin, replicated } = await form(t, 'ACTIVE_BACKUP')
  const disk = nodes.crash('x')
  await admin.createContext({ context: 'later' })
  const outage = () => admin.health().findings.find(({ kind }) => kind === 'backupMissing')
  await until('both contexts are blocked', () => outage()?.contexts.length === 2)
  t.match(outage()!.remedy, /myelin set-node-role -n x -r PASSIVE_BACKUP -S/)
  await admin.setNodeRole({ node: 'x', role: 'PASSIVE_BACKUP' })
  const demotedMs = virtualTime.monotonicMs()
  await nodes.settled()
  t.ok(virtualTime.monotonicMs() - demotedMs < 15_000, 'the change does not have to time out first')
  await nodes.append('default')
  const token = await nodes.append('later')
  await nodes.start('x', disk)
  await t.resolves(replicated('later', token))
})

t.test(
  'a removal from one group stands, and is reported until it is undone or the role is cleared',
  async t => {
    const { nodes, admin, lacking, roleOfX } = await form(t, 'PASSIVE_BACKUP')
    await admin.createContext({ context: 'other' })
    await admin.removeMember('default', 'x')
    await admin.createContext({ context: 'sibling', replicationGroup: 'default' })
    await nodes.settled()
    t.match(lacking(), [
      {
        severity: 'degraded',
        nodes: ['x'],
        remedy: /add-node-to-context -c default -n x -r PASSIVE_BACKUP -S \S+$/
      }
    ])
    t.strictSame(lacking()[0]!.contexts, ['default', 'sibling'])
    await admin.setMember('default', { node: 'x', role: 'ACTIVE_BACKUP' })
    t.strictSame(lacking(), [])
    await admin.setMember('default', { node: 'x', role: 'MESSAGING_ONLY' })
    t.equal(lacking().length, 1)

    await admin.setNodeRole({ node: 'x', role: 'PRIMARY' }, { futureOnly: true })
    await admin.createContext({ context: 'last' })
    t.strictSame(
      [roleOfX(), lacking(), rolesOf(admin, 'other').x, rolesOf(admin, 'last')],
      [undefined, [], 'PASSIVE_BACKUP', PRIMARIES]
    )
  }
)

t.test('a role changes in all groups at once, or not at all', async t => {
  const { nodes, admin, roleOfX } = await form(t, 'PASSIVE_BACKUP')
  const roles = () => [roleOfX(), rolesOf(admin, '_admin').x, rolesOf(admin, 'default').x]
  await admin.setNodeRole({ node: 'x', role: 'PRIMARY' })
  await admin.createContext({ context: 'solo', roles: [{ node: 'x', role: 'PRIMARY' }] })
  await nodes.settled()
  await t.rejects(admin.setNodeRole({ node: 'x', role: 'SECONDARY' }), { code: 'AXONIQ-2310' })
  await t.rejects(admin.setNodeRole({ node: 'x', role: 'BACKUP' }), { code: 'AXONIQ-2510' })
  await t.rejects(admin.setNodeRole({ node: 'y', role: 'SECONDARY' }), { code: 'AXONIQ-1301' })
  t.strictSame(roles(), [undefined, 'PRIMARY', 'PRIMARY'])
  await admin.deleteContext('solo')
  await admin.setNodeRole({ node: 'x', role: 'SECONDARY' })
  await nodes.settled()
  t.strictSame(roles(), ['SECONDARY', undefined, 'SECONDARY'])

  await admin.setMember('_admin', { node: 'x', role: 'PRIMARY' })
  await admin.createContext({ context: 'later' })
  t.equal(
    rolesOf(admin, 'later').x,
    'SECONDARY',
    'a vote in _admin does not make it a primary of new contexts'
  )
})

t.test('a node keeps its role when it loses its disk, and loses it when it is unregistered', async t => {
  const { nodes, admin, roleOfX, replicated } = await form(t, 'PASSIVE_BACKUP')
  const token = await nodes.append()
  await t.rejects(joinAs(nodes, 'x', 'ACTIVE_BACKUP'), { code: 'AXONIQ-2311', message: /set-node-role/ })
  for (const staleProperty of [undefined, 'ACTIVE_BACKUP']) {
    nodes.crash('x')
    await nodes.start('x')
    await joinAs(nodes, 'x', staleProperty, staleProperty !== undefined)
    await replicated('default', token)
    t.strictSame(
      [roleOfX(), rolesOf(admin, 'default').x, rolesOf(admin, '_admin')],
      ['PASSIVE_BACKUP', 'PASSIVE_BACKUP', PRIMARIES]
    )
  }
  await admin.removeNode('x')
  await admin.createContext({ context: 'later' })
  t.strictSame(rolesOf(admin, 'later'), PRIMARIES)
})
