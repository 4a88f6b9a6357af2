import t, { type Test } from 'tap'
import { upgradeHealth } from '../../../plugins/cluster/health.js'
import { rightsOfRoles } from '../../../src/access/index.js'
import { sleep } from '../../../src/kernel/index.js'
import type { CallRights } from '../../../src/wire/index.js'
import { createNodes, join, type MemoryNodes, until, withoutJournal } from '../memory/memory-nodes.js'
import { virtualTime } from '../memory/virtual-time.js'

/** Waits until a node reports exactly these findings, each written as `kind nodes contexts`. */
async function untilFindings(nodes: MemoryNodes, by: string, ...expected: string[]): Promise<void> {
  const { administration } = nodes.node(by)
  let now = ''
  await until(`${by} reports ${expected.join(' and ') || 'nothing'}`, () => {
    const { findings } = administration.health()
    now = findings.map(({ kind, nodes, contexts }) => `${kind} ${nodes} ${contexts}`).join(' and ')
    return now === expected.join(' and ')
  }).catch((error: Error) => {
    throw new Error(`${error.message}; it reports ${now || 'nothing'}`)
  })
}

t.test('every node reports a node that has lost its disk as missing until it rejoins', async t => {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a', 'b', 'c')
  for (const node of ['a', 'b', 'c']) await untilFindings(nodes, node)
  nodes.crash('c')
  for (const node of ['a', 'b']) await untilFindings(nodes, node, 'nodeSilent c _admin,default')
  const c = await nodes.start('c')
  for (const node of ['a', 'b']) await untilFindings(nodes, node, 'nodeEmpty c _admin,default')
  t.match(
    a!.administration.nodes().map(({ connected }) => connected),
    [true, true, false]
  )
  await join(c, a!)
  for (const node of ['a', 'b', 'c']) await untilFindings(nodes, node)
})

t.test('the other nodes show why a member cannot rejoin, but only to those who see _admin', async t => {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a', 'b', 'c')
  nodes.crash('b')
  await nodes.start('c', await withoutJournal(nodes, 'c'))
  const notJoined = (rights?: CallRights) =>
    a!.administration.health(rights).findings.find(({ kind }) => kind === 'notJoined')
  await until('a knows the reason', () => notJoined() !== undefined)
  t.match(notJoined(), { nodes: ['c'], meaning: /its journal was lost.*"myelin continue-alone -S http:/ })
  t.equal(notJoined(rightsOfRoles('tenant', ['MONITOR@default'])), undefined)
})

t.test('a split brain that only one node has detected is reported by the others too', async t => {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a', 'b')
  let split: object | undefined = { otherClusterNodes: ['z'], disputedNodes: ['a'] }
  Object.defineProperty(a!.cluster.bootstrapGuard, 'splitBrain', { get: () => split })
  await untilFindings(nodes, 'b', 'splitCluster a ')
  t.match(nodes.node('b').administration.health().findings, [{ title: /^Split brain: a and z / }])
  split = undefined
  await untilFindings(nodes, 'b')
})

t.test('every node reports a rolling upgrade until the last node runs the new release', async t => {
  const nodes = createNodes(t)
  nodes.versions.set('b', '1.0.0')
  await nodes.form('a', 'b', 'c')
  const upgrade = async (name: string, expected: string | undefined) => {
    nodes.versions.set(name, '1.1.0')
    await nodes.restart(name)
    for (const node of ['a', 'b', 'c'])
      await until(`${node} reports: ${expected}`, async () => {
        const { cluster } = nodes.node(node)
        const { problems } = await upgradeHealth(cluster).check()
        return cluster.reports.versions().length === 3 && problems?.[0]?.meaning.split('. ')[0] === expected
      })
  }
  await upgrade('a', 'a runs 1.1.0; b runs 1.0.0; c runs an earlier release')
  await upgrade('b', 'a and b run 1.1.0; c runs an earlier release')
  t.match(await upgradeHealth(nodes.node('c').cluster).check(), {
    status: 'WARN',
    problems: [{ kind: 'upgradeUnfinished', isClusterWide: true }]
  })
  await upgrade('c', undefined)
})

t.test('after a quorum loss, the survivor names the nodes to start', async t => {
  const nodes = createNodes(t)
  await nodes.form('a', 'b', 'c')
  nodes.crash('b')
  const disk = nodes.crash('c')
  await untilFindings(nodes, 'a', 'noMajority b,c _admin,default')
  await nodes.start('c', disk)
  await untilFindings(nodes, 'a', 'nodeSilent b _admin,default')
})

/** Forms a cluster of a and c, and adds b as a primary of `default`. The change stays pending, because b cannot receive the state. */
async function withPendingPrimary(t: Test) {
  const nodes = createNodes(t)
  const [a, c] = await nodes.form('a', 'c')
  const b = await nodes.start('b')
  await join(b, a!, ['_admin'])
  await nodes.append()
  await nodes.settled()
  b.disk.fs.injectFault((_, path) => (path.includes('/default/incoming-') ? new Error('EIO') : undefined))
  await a!.administration.setMember('default', { node: 'b', role: 'PRIMARY' })
  return { nodes, a: a!, b, c: c! }
}

t.test('a new member does not advise recovery because it cannot see a departing primary', async t => {
  const { nodes, a, b, c } = await withPendingPrimary(t)
  await a.administration.removeMember('default', 'a')
  await until('b has started its empty replica', () => b.eventStore.has('default'))
  nodes.crash('a')
  const outageOn = ({ administration }: typeof b) =>
    administration
      .health()
      .findings.find(({ severity, contexts }) => severity === 'broken' && contexts.includes('default'))
  await sleep(virtualTime, 10_000)
  t.same([outageOn(c)?.kind, outageOn(b)?.kind], ['noMajority', 'noLeader'])
})

t.test('a primary that has yet to learn of its promotion does not count as lost', async t => {
  const { a, b } = await withPendingPrimary(t)
  await until('b has started its empty replica', () => b.eventStore.has('default'))
  // This is what node a sees between a restart of c and the next election, if c had not stored that its promotion is committed.
  const { reports, admin } = a.cluster
  const { group } = admin.metadata.find('default')!
  const reportOf = reports.reportOf.bind(reports)
  const ofC = new Map(reportOf('c')).set(group, { ...reportOf('c')!.get(group)!, role: 'PASSIVE_BACKUP' })
  reports.reportOf = node => (node === 'c' ? ofC : reportOf(node))
  reports.leaderOf = () => undefined
  const kinds = () => a.administration.health().findings.map(({ kind }) => kind)
  await until('the status reports an outage', () => kinds().includes('noLeader'))
  t.notOk(kinds().includes('copiesLost'))
})

t.test('a surviving backup node outside _admin proposes recovery of the whole cluster', async t => {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a')
  const b = await nodes.start('b')
  await join(b, a!, [])
  await a!.administration.setMember('default', { node: 'b', role: 'PASSIVE_BACKUP' })
  await nodes.settled()
  nodes.crash('a')
  await untilFindings(nodes, 'b', 'noMajority a _admin,default')
  await until('the remedy names no context', () =>
    /continue-alone -S/.test(b.administration.health().findings[0]!.remedy)
  )
  await t.resolves(b.cluster.quorumRecovery.preview({}))
})

t.test('every node reports that a missing active backup blocks appends', async t => {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a', 'b')
  await join(await nodes.start('c'), a!, [])
  await a!.administration.setMember('default', { node: 'c', role: 'ACTIVE_BACKUP' })
  await nodes.settled()
  for (const node of ['a', 'b', 'c']) await untilFindings(nodes, node)
  nodes.crash('c')
  for (const node of ['a', 'b']) await untilFindings(nodes, node, 'backupMissing c default')
  await a!.administration.setMember('default', { node: 'c', role: 'PASSIVE_BACKUP' })
  for (const node of ['a', 'b']) await untilFindings(nodes, node, 'nodeSilent c default')
})
