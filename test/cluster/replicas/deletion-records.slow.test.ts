import t, { type Test } from 'tap'
import type { AccessChange } from '../../../src/access/index.js'
import { ADMIN_GROUP } from '../../../src/cluster/metadata/names.js'
import { CHANGE_SCHEMA, fieldsNewerThan } from '../../../src/cluster/metadata/schema.js'
import { ClusterRpc } from '../../../src/cluster/rpc/protocol.js'
import { scheduleFeature } from '../../../src/eventstore/index.js'
import { rpcHandler } from '../../../src/peers/index.js'
import { SchedulerMode } from '../../../src/wire/generated/schedules.js'
import { event } from '../../eventstore/store-fixture.js'
import { faultsIn } from '../../support/findings.js'
import { coldCopy, copyDisk } from '../memory/cold-copy.js'
import type { MemoryDisk, MemoryNode } from '../memory/memory-node.js'
import { checkpointed, createNodes, join, type MemoryNodes, until } from '../memory/memory-nodes.js'
import { virtualTime } from '../memory/virtual-time.js'
import { CONTEXT, eventually, TieredNodes } from '../retention/tiered-nodes.js'

/** Long enough for the quarantine to attempt several purges. */
const PURGES_MS = 10_000
const ROLES = [
  { node: 'a', role: 'PRIMARY' },
  { node: 'b', role: 'PASSIVE_BACKUP' }
]

const eventFiles = ({ fs }: MemoryDisk) => fs.paths.filter(path => path.endsWith('.events'))
const findingsOf = (nodes: MemoryNodes) => faultsIn(nodes.node('a').administration.health())
const untilHealthy = (nodes: MemoryNodes) => until('all is well', () => findingsOf(nodes).length === 0)

/**
 * Forms a cluster in which `a` is the only member of `_admin`. With `isUpgrading`, `a` proposes the entries of feature version 3 until it is
 * restarted. They have no uids, and do not record deletions.
 */
async function form(t: Test, { isUpgrading = false } = {}): Promise<MemoryNodes> {
  const nodes = createNodes(t)
  const a = await nodes.start('a')
  await a.administration.initialise([])
  await join(await nodes.start('b'), a, [])
  await nodes.settled()
  const { admin } = a.cluster
  await until('the feature version is agreed', () => admin.featureVersion === admin.featureVersionMax)
  await nodes.restart('a')
  await nodes.settled()
  if (isUpgrading)
    nodes.node('a').cluster.admin.unsupportedFieldsIn = change => fieldsNewerThan(3, change, CHANGE_SCHEMA)
  return nodes
}

/** Creates the context on both nodes, with one event. */
async function createOrders(nodes: MemoryNodes): Promise<void> {
  await nodes.node('a').administration.createContext({ context: CONTEXT, roles: ROLES })
  await nodes.append(CONTEXT)
  await until('b has the event', () => nodes.node('b').eventStore.knownHead(CONTEXT) === 1)
  for (const name of ['a', 'b']) await checkpointed(nodes.node(name), ...nodes.node(name).consensus.groups())
}

/** Leaves `a` with nothing but a checkpoint of `_admin`, so that a returning node needs a state transfer. */
async function compactAdminLog(nodes: MemoryNodes): Promise<void> {
  const a = nodes.node('a')
  await checkpointed(a, ADMIN_GROUP)
  await a.eventStore.checkpointer.releaseLog()
  await nodes.restart('a')
}

/** Waits until the status on `a` asks for a decision about an entry on `node`, checks that the entry stays, and returns it. */
async function reportedEntry(t: Test, nodes: MemoryNodes, node: MemoryNode) {
  await until('the status reports the entry', () => findingsOf(nodes).some(f => f.kind === 'dataQuarantined'))
  await virtualTime.sleep(PURGES_MS)
  const [entry] = await node.cluster.quarantine.list()
  t.match(
    findingsOf(nodes).filter(({ kind }) => kind === 'dataQuarantined'),
    [{ nodes: [node.name], contexts: [CONTEXT], meaning: `entry ${entry?.id} may still hold` }]
  )
  return entry!
}

for (const command of ['deleteContext', 'purgeContext', 'deleteGroup'] as const)
  t.test(`a node that has missed ${command} erases the context after a state transfer`, async t => {
    const nodes = await form(t)
    await createOrders(nodes)
    const disk = nodes.crash('b')
    await nodes.node('a').administration[command](CONTEXT)
    await compactAdminLog(nodes)
    const b = await nodes.start('b', disk)
    await until('b has erased the event', () => !eventFiles(disk).some(path => !path.includes('orders.2')))
    await untilHealthy(nodes)
    t.ok(b.consensus.metrics.snapshotsReceived > 0)
    t.strictSame(await b.cluster.quarantine.list(), [])
  })

t.test('a node erases a context whose unrecorded deletion it applies', async t => {
  const nodes = await form(t, { isUpgrading: true })
  await createOrders(nodes)
  const [a, b] = [nodes.node('a'), nodes.node('b')]
  t.equal(a.cluster.admin.metadata.find(CONTEXT)!.uid, undefined)
  await a.administration.deleteContext(CONTEXT)
  await until('the events are erased', () => [a, b].every(({ disk }) => eventFiles(disk).length === 0))
  t.equal(a.cluster.admin.metadata.snapshot().deletions, undefined)
})

t.test('a node that has missed an unrecorded deletion quarantines the context with its state', async t => {
  const nodes = await form(t, { isUpgrading: true })
  await createOrders(nodes)
  const schedules = (name: string, context: string) =>
    nodes.node(name).eventStore.get(context).feature(scheduleFeature)
  await schedules('a', CONTEXT).schedule(virtualTime.now() + 60_000, event('', 0))
  await virtualTime.sleep(1000)
  const disk = nodes.crash('b')
  await nodes.node('a').administration.deleteContext(CONTEXT)
  await compactAdminLog(nodes)
  const b = await nodes.start('b', disk)
  const entry = await reportedEntry(t, nodes, b)
  t.match(entry, { reason: 'absent', lastToken: 0, keptBecause: /no deletion of it is recorded/ })

  const { administration } = nodes.node('a')
  await administration.createContext({ context: CONTEXT, roles: ROLES })
  await reportedEntry(t, nodes, b)
  await administration.deleteContext(CONTEXT)
  t.match(await reportedEntry(t, nodes, b), { lastToken: 0 }, 'a namesake neither hides nor erases it')

  await b.cluster.quarantine.restore(entry.id, 'rescued')
  await administration.createContext({ context: 'rescued', roles: [{ node: 'b', role: 'PRIMARY' }] })
  await eventually(async () => schedules('b', 'rescued').setMode(SchedulerMode.ARMED, true))
  await until('the schedule has survived too', () => b.eventStore.knownHead('rescued') === 2)
  await untilHealthy(nodes)
})

for (const isMountedFirst of [false, true])
  t.test(
    `a deletion spares a context with the same id and name from before a rollback, mounted ${isMountedFirst ? 'before' : 'after'} it`,
    async t => {
      const nodes = await form(t)
      const copies = { a: await coldCopy(nodes, 'a'), b: await coldCopy(nodes, 'b') }
      await createOrders(nodes)
      const { contextId } = nodes.node('a').cluster.admin.metadata.find(CONTEXT)!
      nodes.crash('a')
      const newer = nodes.crash('b').fs
      const startB = (isMounted: boolean) => {
        for (const path of newer.paths.filter(path => isMounted && path.startsWith('/events/')))
          copies.b.fs.put(path, newer.contentOf(path))
        return nodes.start('b', copies.b)
      }
      const a = await nodes.start('a', copies.a)
      await startB(isMountedFirst)
      await nodes.settled()
      await a.administration.createContext({ context: CONTEXT, roles: [ROLES[0]!] })
      t.equal(a.cluster.admin.metadata.find(CONTEXT)!.contextId, contextId)
      await a.administration.deleteContext(CONTEXT)
      await virtualTime.sleep(PURGES_MS)
      nodes.crash('b')
      const b = await startB(!isMountedFirst)
      const entry = await reportedEntry(t, nodes, b)
      t.equal(entry.lastToken, 0)
      await b.cluster.quarantine.purge(entry.id)
      await untilHealthy(nodes)
      t.strictSame(eventFiles(copies.b), [])
    }
  )

t.test(
  'metadata that reissues the id of a local context is a fork, even if the logs do not show it',
  async t => {
    const nodes = await form(t)
    const copy = await copyDisk(nodes.crash('a'))
    const change = async (count: number) => {
      const { administration } = nodes.node('a')
      for (let i = 0; i < count; i++) await administration.updateContext('common', { note: String(i) })
    }
    // Both histories start the same term with the same entries.
    const resume = async () => {
      const a = await nodes.start('a', await copyDisk(copy))
      const common = {
        kind: 'createContext',
        name: 'common',
        replicationGroup: 'common',
        metaData: {}
      } as const
      await eventually(() => a.cluster.admin.propose(common))
      await change(5)
      return a
    }
    await resume()
    await createOrders(nodes)
    nodes.crash('a')
    const disk = nodes.crash('b')
    const a = await resume()
    await a.administration.createContext({ context: CONTEXT, roles: ROLES })
    await a.administration.deleteContext(CONTEXT)
    await change(300)
    await compactAdminLog(nodes)
    const b = await nodes.start('b', disk)
    await until('the fork is reported', () => findingsOf(nodes).some(({ kind }) => kind === 'historyForked'))
    t.equal(b.consensus.status(ADMIN_GROUP)?.fork?.kind, 'diverged')
    t.equal(b.eventStore.knownHead(CONTEXT), 1)
  }
)

t.test(
  'a directory that rolled-back metadata does not know is reported while no replica uses it',
  async t => {
    const nodes = await form(t)
    const copies = { a: await coldCopy(nodes, 'a'), b: await coldCopy(nodes, 'b') }
    await createOrders(nodes)
    nodes.crash('a')
    const newer = nodes.crash('b').fs
    for (const path of newer.paths.filter(path => path.startsWith('/events/')))
      copies.b.fs.put(path, newer.contentOf(path))
    const { administration } = await nodes.start('a', copies.a)
    const b = await nodes.start('b', copies.b)
    await nodes.settled()
    const expectReport = async () => {
      await virtualTime.sleep(PURGES_MS)
      t.match(findingsOf(nodes), [{ kind: 'dataUnclaimed', nodes: ['b'], contexts: [CONTEXT] }])
    }
    await expectReport()
    for (const context of ['scratch', CONTEXT])
      await administration.createContext({ context, roles: [ROLES[0]!] })
    await expectReport()

    await administration.setMember(CONTEXT, ROLES[1]!)
    t.equal((await reportedEntry(t, nodes, b)).lastToken, 0)
    t.equal(findingsOf(nodes).length, 1)
  }
)

for (const isUserLost of [false, true])
  t.test(
    `metadata that cannot be compared is ${isUserLost ? 'refused if it lacks a' : 'accepted if it has every'} user`,
    async t => {
      const nodes = await form(t)
      const change = (change: AccessChange) =>
        eventually(() => nodes.node('a').cluster.changes.send({ kind: 'access', change }))
      await change({ kind: 'saveUser', user: { name: 'ada', password: 'hash', grants: [] } })
      await virtualTime.sleep(1000)
      const disk = nodes.crash('b')
      for (const name of ['bob', 'eve']) {
        await nodes.restart('a')
        await change({ kind: 'saveUser', user: { name, password: 'hash', grants: [] } })
      }
      if (isUserLost) await change({ kind: 'deleteUser', name: 'ada' })
      // An old checkpoint has only the last few terms.
      const { eventStore } = nodes.node('a')
      await checkpointed(nodes.node('a'), ADMIN_GROUP)
      const { position, payload } = eventStore.checkpointer.newest(ADMIN_GROUP)!
      const shortened = { ...position, terms: position.terms!.slice(-1), recentDigests: [] }
      await eventStore.checkpointer.replace(ADMIN_GROUP, { position: shortened, payload })
      await compactAdminLog(nodes)

      const b = await nodes.start('b', disk)
      const users = () => b.cluster.admin.metadata.access.users.map(({ name }) => name)
      const fork = () => findingsOf(nodes).find(({ kind }) => kind === 'historyForked')
      await until('b has decided', () => fork() !== undefined || users().includes('eve'))
      t.strictSame(users(), isUserLost ? ['ada'] : ['ada', 'bob', 'eve'])
      t.equal(/may have forked/.test(fork()?.title ?? ''), isUserLost)
    }
  )

t.test('a deletion quarantines and reports the event files that it cannot identify', async t => {
  const nodes = await form(t)
  await createOrders(nodes)
  const disk = nodes.crash('b')
  disk.fs.put(`/events/${CONTEXT}/replica.json`, undefined)
  disk.fs.put(eventFiles(disk)[0]!, Buffer.alloc(100, 'corrupt'))
  const b = await nodes.start('b', disk)
  await nodes.node('a').administration.purgeContext(CONTEXT)
  t.match(await reportedEntry(t, nodes, b), { reason: 'unclaimed' })
})

t.test('an unregistered node erases its copy on a recorded deletion, but not on an inferred one', async t => {
  const nodes = await form(t)
  await createOrders(nodes)
  const a = nodes.node('a')
  const others = a.cluster.service.methods.filter(({ path }) => path !== ClusterRpc.attest.path)
  nodes.links.serve('a', [...others, rpcHandler(ClusterRpc.attest, () => ({ order: 'erase' as const }))])
  await a.administration.removeNode('b')
  const b = nodes.node('b')
  await until('b has asked', async () =>
    (await b.cluster.quarantine.list()).some(({ keptBecause }) => /earlier release/.test(keptBecause))
  )
  t.equal(eventFiles(b.disk).length, 1)
  await a.administration.deleteContext(CONTEXT)
  nodes.links.serve('a', a.cluster.service.methods)
  await until('b has erased its copy', () => eventFiles(b.disk).length === 0)
})

t.test("a node without its journal keeps events that it cannot compare with the leader's", async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP', c: 'PASSIVE_BACKUP' })
  const { nodes } = tiered
  const old = nodes.node('b')
  await tiered.fill(2)
  await tiered.untilEvent(1, 'b')
  await checkpointed(old, ADMIN_GROUP, tiered.group)
  await old.eventStore.checkpointer.stop()
  await tiered.fill(4)
  await tiered.untilEvent(3, 'b')
  await tiered.store('b').state.syncEvents()
  const disk = nodes.crash('b')
  for (const path of disk.fs.paths.filter(path => path.startsWith('/log/'))) await disk.fs.remove(path)
  await tiered.fill(25)
  await tiered.deleteFullSegments()
  const b = await nodes.start('b', disk)
  t.match(await reportedEntry(t, nodes, b), { reason: 'unverified', lastToken: 3 })
  await tiered.untilEvent(24, 'b')
})
