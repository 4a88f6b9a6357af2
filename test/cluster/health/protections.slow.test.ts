import t from 'tap'
import { rightsOfRoles } from '../../../src/access/index.js'
import { findDependenciesOn } from '../../../src/cluster/health/node-check.js'
import { findLapses } from '../../../src/cluster/health/protections.js'
import { FAILURE_TOLERANCE_PROPERTY, type Finding, readTemplate } from '../../../src/cluster/index.js'
import { deletionFeature } from '../../../src/eventstore/index.js'
import { SegmentRetention } from '../../../src/storage/segments/lifecycle/segment-retention.js'
import { createNodes, join, type MemoryNodes, rolesOf, until } from '../memory/memory-nodes.js'
import { virtualTime } from '../memory/virtual-time.js'
import { AT_ONCE, CONTEXT, DELETING, eventually, HOUR_MS, TieredNodes } from '../retention/tiered-nodes.js'
import { observe } from './situations.js'

const tolerate = (failures: number | string) => ({ [FAILURE_TOLERANCE_PROPERTY]: String(failures) })
const addressOf = (name: string) => ({
  hostName: name,
  internalHostName: name,
  grpcInternalPort: 2,
  httpPort: 1
})
const primaries = (...names: string[]) => names.map(node => ({ node, role: 'PRIMARY' }))

/** Waits until a node reports exactly these findings, each written as `kind contexts`, and returns them. */
async function untilFindings(nodes: MemoryNodes, by: string, ...expected: string[]) {
  let findings: readonly Finding[] = []
  const now = () => findings.map(({ kind, contexts }) => `${kind} ${contexts}`).join(' and ')
  await until(`${by} reports ${expected.join(' and ') || 'nothing'}`, () => {
    findings = nodes.node(by).administration.health().findings
    return now() === expected.join(' and ')
  }).catch((error: Error) => {
    throw new Error(`${error.message}; it reports ${now() || 'nothing'}`)
  })
  return findings
}

/** Forms a cluster of the primary `a` and these active backups. */
async function withBackups(nodes: MemoryNodes, ...names: string[]) {
  const [a] = await nodes.form('a')
  for (const node of names) {
    await join(await nodes.start(node), a!, [])
    await a!.administration.setMember('default', { node, role: 'ACTIVE_BACKUP' })
  }
  await nodes.settled()
  return a!.administration
}

t.test(
  'contexts that a growing cluster leaves behind are reported until they grow or are accepted',
  async t => {
    const nodes = createNodes(t)
    const [a] = await nodes.form('a')
    const admin = a!.administration
    for (const context of ['orders', 'scratch']) await admin.createContext({ context })
    await untilFindings(nodes, 'a')
    await join(await nodes.start('b'), a!, ['_admin', 'default'])
    t.match(await untilFindings(nodes, 'b', 'redundancyLow orders,scratch'), [
      { remedy: /-n b -r PASSIVE_BACKUP/ }
    ])
    await join(await nodes.start('c'), a!, ['default'])
    await until('c counts', async () =>
      (await admin.checkNode('a')).every(text => !text.startsWith('default'))
    )
    t.match(await untilFindings(nodes, 'c', 'redundancyLow _admin', 'redundancyLow orders,scratch'), [
      { meaning: /a and b, a context survives no node failure/ },
      { meaning: /only replica is on a/, remedy: /add b and c as PRIMARY.*-c orders -n b -r PRIMARY/ }
    ])
    t.match(admin.health(rightsOfRoles('tenant', ['MONITOR@scratch'])).findings, {
      length: 1,
      0: { remedy: /-c scratch/ }
    })
    t.match(await admin.checkNode('a'), [/_admin has no quorum/, /orders has its only replica/, /scratch/])

    await t.rejects(admin.updateContext('scratch', tolerate('none')), { code: 'AXONIQ-2311' })
    await t.rejects(admin.updateContext('_admin', { ...tolerate(0), ...DELETING }), { code: 'AXONIQ-2304' })
    for (const context of ['_admin', 'scratch'])
      await eventually(() => admin.updateContext(context, tolerate(0)))
    nodes.network.streamFilter = () => false
    for (const member of primaries('b', 'c')) await admin.setMember('orders', member)
    await untilFindings(nodes, 'a', 'copyIncomplete orders', 'copyIncomplete orders')
    t.match(
      (await admin.checkNode('a'))[1],
      /orders has no quorum without a/,
      'desired members are no copies'
    )
    nodes.network.streamFilter = () => true
    await nodes.restart('c')
    for (const node of ['a', 'b', 'c']) await untilFindings(nodes, node)
    await nodes.settled()
    t.same(await admin.checkNode('c'), [])
    await t.rejects(admin.checkNode('z'), { code: 'AXONIQ-1301' })

    await admin.updateContext('orders', tolerate(2))
    t.match(await untilFindings(nodes, 'a', 'redundancyLow orders'), [{ meaning: /calls for 5 primaries/ }])
    nodes.crash('b')
    await untilFindings(nodes, 'a', 'noMajority _admin', 'redundancyLow orders')
  }
)

t.test(
  'a template sets the tolerance, and its nodes are missed until they join or are unregistered',
  async t => {
    const nodes = createNodes(t)
    const a = await nodes.start('a')
    const accepted = `metaData: { ${FAILURE_TOLERANCE_PROPERTY}: 0 }`
    const text = `axoniq.axonserver.cluster-template:
    first: a
    replicationGroups:
      - { name: _admin, roles: [{ node: a, role: PRIMARY }], contexts: [{ name: _admin, ${accepted} }] }
      - name: shop
        roles: [{ node: a, role: PRIMARY }, { node: b, role: PRIMARY }, { node: c, role: PRIMARY }, { node: d, role: ACTIVE_BACKUP }]
        contexts: [{ name: orders }]
      - { name: other, roles: [{ node: a, role: PRIMARY }], contexts: [{ name: scratch, ${accepted} }] }`
    await a.administration.applyTemplate((await readTemplate('template', text, a.describe()))!.template)
    for (const name of ['b', 'c']) await join(await nodes.start(name), a, [])
    t.match(await untilFindings(nodes, 'b', 'nodeSilent orders'), [{ remedy: /unregister-node -n d/ }])
    await a.administration.removeNode('d')
    await untilFindings(nodes, 'b')
  }
)

t.test('a program is not told to add primaries while some of them are down', async t => {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a')
  for (const name of ['b', 'c']) await join(await nodes.start(name), a!, [])
  nodes.crash('b')
  const [finding] = (
    await untilFindings(nodes, 'a', 'nodeSilent ', 'redundancyLow _admin', 'redundancyLow default')
  ).slice(-1)
  t.match(finding, { remedy: /start b, and then add c and b as PRIMARY/, actions: [{ onlyIf: 'chosen' }] })
})

t.test('a large cluster calls for no more than five primaries, unless an operator does', async t => {
  const names = [...'abcdefghi']
  const lapses = (count: number, properties = {}) => {
    const members = primaries(...names.slice(0, count)).map(one => ({ ...one, state: 'healthy' as const }))
    const facts = observe({ context: { members, properties } }, addressOf)
    const nodes = names.map(name => ({ ...facts.nodes[0]!, name }))
    return findLapses({ ...facts, nodes }).map(({ meaning }) => meaning)
  }
  t.match(lapses(3), [/enough nodes for 5 replicas/])
  t.same(lapses(5), [])
  t.match(lapses(5, tolerate(3)), [/calls for 7 primaries/])
})

t.test('a node that was renamed to a name in the template is not to be unregistered', async t => {
  const nodes = createNodes(t)
  const a = await nodes.start('a')
  const text = `axoniq.axonserver.cluster-template:
    first: a
    replicationGroups: [{ name: _admin, roles: [{ node: a, role: PRIMARY }, { node: b, role: PRIMARY }] }]`
  await a.administration.applyTemplate((await readTemplate('template', text, a.describe()))!.template)
  await join(await nodes.start('typo'), a, [])
  await untilFindings(nodes, 'a', 'nodeSilent _admin')
  const { member, internalHost, internalPort } = a.cluster.admin.metadata.nodes[1]!
  nodes.crash('typo')
  await a.cluster.changes.send({ kind: 'moveNode', member, name: 'b', internalHost, internalPort })
  t.notMatch(JSON.stringify(a.administration.health()), /never joined/)
})

t.test('a context that no backup schedule covers is reported', async t => {
  const nodes = createNodes(t)
  nodes.scheduled.add('a')
  const [a] = await nodes.form('a', 'b', 'c')
  const admin = a!.administration
  await admin.createContext({ context: 'orders', roles: primaries('b'), metaData: tolerate(0) })
  t.match(await untilFindings(nodes, 'c', 'backupLacksContext orders'), [
    { remedy: /-c orders -n a -r PASSIVE_BACKUP/ }
  ])
  nodes.scheduled.add('b')
  await nodes.restart('b')
  await untilFindings(nodes, 'c')
  nodes.crash('b')
  await untilFindings(nodes, 'c', 'noMajority orders')
})

t.test('appends that do not wait for a replaced active backup are reported', async t => {
  const nodes = createNodes(t)
  await withBackups(nodes, 'b')
  await untilFindings(nodes, 'a')
  nodes.crash('b')
  nodes.network.streamFilter = () => false
  await join(await nodes.start('b'), nodes.node('a'), [])
  await nodes.append()
  const [, lapse] = await untilFindings(nodes, 'a', 'copyIncomplete default', 'backupNotEnforced default')
  t.match(lapse, { meaning: /waits for 0 instead of 1/, remedy: /Keep b running/ })
  nodes.network.streamFilter = () => true
  await untilFindings(nodes, 'a')
})

for (const [name, minimums, backups, remedy] of [
  ['exceeds the active backups', { a: 2 }, ['b'], /Make 2 nodes/],
  ['is raised without any active backup', { a: 2 }, [], /Make 2 nodes/],
  ['is 0', { a: 0, b: 0 }, ['b'], /min-active-backups=1 on all/],
  ['is lower on the leader', { b: 2 }, ['b', 'c'], /min-active-backups=2 on all/]
] as const)
  t.test(`min-active-backups is reported if it ${name}`, async t => {
    const nodes = createNodes(t)
    for (const [node, minimum] of Object.entries(minimums)) nodes.minActiveBackups.set(node, minimum)
    await withBackups(nodes, ...backups)
    t.match(await untilFindings(nodes, 'a', 'backupNotEnforced default'), [{ remedy }])
  })

t.test('an active backup that blocks appends is reported until it has really left', async t => {
  const nodes = createNodes(t)
  const admin = await withBackups(nodes, 'b')
  const { consensus } = nodes.node('a')
  const propose = consensus.proposeMembership
  consensus.proposeMembership = () => Promise.reject(new Error('held up'))
  await admin.removeNode('b')
  await virtualTime.sleep(1000)
  t.equal(admin.health().severity, 'works', 'it still acknowledges appends')
  nodes.crash('b')
  await until('appends are reported as blocked', () => admin.health().severity === 'broken')
  t.match(admin.health().findings[0], { kind: 'backupMissing', nodes: ['b'], remedy: /pending membership/ })
  consensus.proposeMembership = propose
  await untilFindings(nodes, 'a')
})

for (const release of ['removed', 'demoted'])
  t.test(`a dead active backup is ${release} before the changes that it blocks`, async t => {
    const nodes = createNodes(t)
    const admin = await withBackups(nodes, 'p', 'b')
    await admin.setMember('default', { node: 'p', role: 'PASSIVE_BACKUP' })
    await join(await nodes.start('n'), nodes.node('a'), [])
    await nodes.settled()
    for (const node of ['p', 'b']) nodes.crash(node)
    await admin.removeMember('default', 'p')
    await admin.setMember('default', { node: 'n', role: 'PASSIVE_BACKUP' })
    await (release === 'removed'
      ? admin.removeMember('default', 'b')
      : admin.setMember('default', { node: 'b', role: 'PASSIVE_BACKUP' }))
    await nodes.settled()
    t.equal(await nodes.append(), 0)
    t.equal(rolesOf(admin, 'default').n, 'PASSIVE_BACKUP')
  })

t.test('retention properties without effect are reported', async t => {
  const { nodes, admin } = await TieredNodes.form(t, { a: 'PRIMARY', s: '' })
  const reason = async () => (await untilFindings(nodes, 'a', `propertyIneffective ${CONTEXT}`))[0]!.meaning
  await admin.updateContext(CONTEXT, { 'event.retention-time': '30d' })
  t.match(await reason(), /neither offloaded nor deleted/)
  await admin.updateContext(CONTEXT, { ...DELETING, 'event.retention-time': '' })
  t.match(await reason(), /none expires/)
  await admin.updateContext(CONTEXT, DELETING)
  await untilFindings(nodes, 'a')
  await admin.setMember(CONTEXT, { node: 's', role: 'SECONDARY' })
  t.match(await reason(), /has a SECONDARY/)
  const unchecked = { 'event.retention-deletes-last-copy': '', 'storage.quota': 'plenty' }
  await nodes.node('a').cluster.changes.send({ kind: 'updateContext', name: CONTEXT, metaData: unchecked })
  t.match(await reason(), /invalid/)
})

t.test('offloaded events need enough replicas of their own', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: 'PRIMARY', c: 'PRIMARY', s: 'SECONDARY' })
  const { nodes, admin } = tiered
  await admin.updateContext(CONTEXT, tolerate(''))
  await tiered.fill(15)
  await untilFindings(nodes, 'a')
  t.same(await admin.checkNode('s'), [])
  await admin.updateContext(CONTEXT, AT_ONCE)
  await tiered.untilFiles({ a: '-E', b: '-E', c: '-E' })
  t.match(await untilFindings(nodes, 'a', `redundancyLow ${CONTEXT}`), [{ meaning: /only on s/ }])
  await until('the check fails', async () => /events 0-9 of orders/.test(`${await admin.checkNode('s')}`))
  t.same(await admin.checkNode('b'), [])
  await tiered.joinEmpty('p')
  const fetch = SegmentRetention.prototype.fetch
  SegmentRetention.prototype.fetch = () => virtualTime.sleep(1000)
  await admin.setMember(CONTEXT, { node: 'p', role: 'PASSIVE_BACKUP' })
  await nodes.settled()
  await tiered.untilFiles({ p: '-E' })
  await virtualTime.sleep(2000)
  SegmentRetention.prototype.fetch = fetch
  t.match(admin.health().findings, [{ meaning: /only on s,/ }], 'a backup counts once it has fetched them')
  await until('p has all events', async () => (await admin.checkNode('s')).length === 0)
  await untilFindings(nodes, 'a')
})

t.test('a primary that only the leader can reach is not a copy of offloaded events', async t => {
  const facts = observe(
    {
      context: { primaries: 2 },
      members: { a: { offloadedBefore: 10 }, c: { role: 'SECONDARY' } },
      nodes: { b: { connected: false } }
    },
    addressOf
  )
  t.match(findDependenciesOn('c', facts), [/events 0-9 of x/])
})

t.test('offloading is not overdue while a new SECONDARY is receiving the events', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', s: '' })
  const { nodes, admin } = tiered
  await tiered.fill(15)
  nodes.network.streamFilter = () => false
  await admin.setMember(CONTEXT, { node: 's', role: 'SECONDARY' })
  await admin.updateContext(CONTEXT, AT_ONCE)
  await tiered.untilRounds(3)
  nodes.clocks.pass(3 * 60_000)
  t.same(nodes.node('a').cluster.retention.failures, [])
})

type Obstruction = (tiered: TieredNodes) => () => void
const replaceDelete =
  (result: Promise<boolean>): Obstruction =>
  tiered => {
    const deletion = tiered.store('a').feature(deletionFeature)
    deletion.delete = () => result
    return () => Reflect.deleteProperty(deletion, 'delete')
  }
const OBSTRUCTIONS: Record<string, Obstruction> = {
  'files stay held': tiered => tiered.store('a').state.segments.retention.hold(),
  'every deletion is void': replaceDelete(Promise.resolve(false)),
  'a round hangs': replaceDelete(new Promise(() => {}))
}
for (const [name, obstruct] of Object.entries(OBSTRUCTIONS))
  t.test(`expired events that remain are reported if ${name}`, async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
    await tiered.fill(15)
    await tiered.ageFullSegments()
    const release = obstruct(tiered)
    await tiered.admin.updateContext(CONTEXT, DELETING)
    const findings = () => tiered.admin.health().findings
    await tiered.untilRounds(2)
    tiered.nodes.clocks.pass(1.1 * HOUR_MS)
    await virtualTime.sleep(3000)
    t.same(findings(), [], 'the hold period is not a problem')
    await tiered.passHoursUntil('it is reported', () => findings().length > 0)
    t.match(findings(), [
      { kind: 'changeFailing', meaning: /not been deleted or offloaded for over 120 min/ }
    ])
    if (name === 'a round hangs') return
    release()
    await untilFindings(tiered.nodes, 'a')
  })

t.test('a scrub that hangs becomes overdue', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  await tiered.fill(1)
  let resume = () => {}
  const hanging = new Promise<void>(resolve => {
    resume = resolve
  })
  tiered.store('a').state.verifyFiles = () => hanging
  tiered.nodes.node('a').cluster.repair.scrub()
  await virtualTime.sleep(1000)
  tiered.nodes.clocks.pass(100 * 24 * HOUR_MS)
  await untilFindings(tiered.nodes, 'a', 'scrubFailing ')
  resume()
  await untilFindings(tiered.nodes, 'a')
})

t.test('a running node is not unregistered while it has the only copy of a preserved store', async t => {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a', 'b', 'c')
  const admin = a!.administration
  await admin.createContext({ context: 'alone', roles: primaries('c') })
  await admin.createContext({ context: 'shared' })
  await nodes.settled()
  for (const context of ['alone', 'shared']) {
    await nodes.append(context)
    await eventually(() => admin.deleteContext(context, { preserveEventStore: true }))
  }
  await until('the stores are preserved', async () => (await admin.checkNode('b')).length === 0)
  await t.rejects(admin.removeNode('c'), { code: 'AXONIQ-2107', message: /store of alone may be only on c/ })
  nodes.crash('c')
  t.match(await admin.checkNode('c'), { length: 1, 0: /store of alone may be only on c/ })
  await t.resolves(eventually(() => admin.removeNode('c')))
})

t.test('a departing member with the last copy of old events stays although it misses queries', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: 'ACTIVE_BACKUP', s: 'SECONDARY' })
  const { nodes, admin } = tiered
  await tiered.fill(15)
  await admin.updateContext(CONTEXT, AT_ONCE)
  await tiered.untilFiles({ a: '-E', b: 'EE' })
  const disk = nodes.crash('s')
  nodes.node('b').eventStore.durableRange = () => {
    throw new Error('busy')
  }
  await admin.removeMember(CONTEXT, 'b')
  await virtualTime.sleep(5000)
  t.match(tiered.waitsFor, /fetch the old events of b/)
  t.match(await admin.checkNode('b'), [/events 0-9 of orders/])
  await nodes.start('s', disk)
  await nodes.settled()
})
