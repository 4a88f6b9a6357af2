import t from 'tap'
import { ClusterMetadata } from '../../src/cluster/metadata/cluster-metadata.js'
import { InitialStoreSelector } from '../../src/cluster/replicas/preserved/initial-store-selector.js'
import {
  PreservedStoreHandler,
  type PreservedStoreHandlerOptions
} from '../../src/cluster/replicas/preserved/store-handler.js'
import { aggregateFeature, snapshotFeature } from '../../src/eventstore/index.js'
import { StorageFullError } from '../../src/storage/index.js'
import { ServerError } from '../../src/wire/index.js'
import { event } from '../eventstore/store-fixture.js'
import { beginApplying, isFinished } from '../eventstore/transformations/transformation-fixture.js'
import { Gate } from './memory/gate.js'
import type { MemoryNode } from './memory/memory-node.js'
import { checkpointed, createNodes, type MemoryNodes, until } from './memory/memory-nodes.js'
import { virtualTime } from './memory/virtual-time.js'
import { fileOf, flip, scrub, untilFinding, untilHealed } from './repair/corruption.js'
import { AT_ONCE, CONTEXT, eventually, range, TieredNodes } from './retention/tiered-nodes.js'

const KEEP = { preserveEventStore: true }
const FIRST = '00000000000000000000.events'

t.test(
  'a returning node quarantines its store, even a corrupt one, until it has the events again',
  async t => {
    const nodes = createNodes(t)
    const [a, b] = await withBackup(nodes)
    await fill(a, 20)
    await leave(a, b)
    await fill(a, 1)
    await addBackup(a)
    await until('b has the same files, and no others', () => filesOf(b) === filesOf(a))

    await leave(a, b)
    b.disk.fs.flipBit(`/events/default/${FIRST}`, 5000, 1)
    await addBackup(a)
    await until('b has the same files, and no others', () => filesOf(b) === filesOf(a))
  }
)

t.test('a context is not preserved while a node that is leaving the cluster has its only copy', async t => {
  const nodes = createNodes(t)
  const [a, b] = await nodes.form('a', 'b')
  const { administration } = a!
  await administration.createContext({ context: 'orders', roles: [{ node: 'b', role: 'PRIMARY' }] })
  await nodes.settled()
  nodes.network.streamFilter = () => false
  await administration.setMember('orders', { node: 'a', role: 'PRIMARY' })
  await administration.removeNode(b!.name)
  const refusal = { code: 'AXONIQ-2107', message: /^b is being unregistered, .* of orders/ }
  await t.rejects(administration.deleteContext('orders', KEEP), refusal)
  await t.rejects(administration.deleteGroup('orders', KEEP), refusal)

  await until('b no longer votes in _admin', () => a!.consensus.membershipOf(0)!.conf.voters.length === 1)
  const disk = nodes.crash('b')
  await t.rejects(administration.deleteContext('orders', KEEP), refusal, 'nor while it is briefly away')
  await nodes.start('b', disk)

  nodes.network.streamFilter = () => true
  await until('b has left', () => a!.cluster.admin.metadata.nodes.length === 1)
  await t.resolves(eventually(() => administration.deleteContext('orders', KEEP)))
})

t.test('the store of a returning node is kept while no member has an intact copy of its events', async t => {
  const [a, b] = await withBackup(createNodes(t))
  await fill(a, 20)
  await leave(a, b)
  for (const { disk } of [a, b]) disk.fs.flipBit(`/events/default/${FIRST}`, 5000, 1)
  const original = b.disk.fs.contentOf(`/events/default/${FIRST}`)
  await addBackup(a)
  const { integrity } = a.eventStore.get('default').state.segments
  await until('the transfer has found the corruption', () => integrity.isCorrupt(0))
  await virtualTime.sleep(5000)
  t.ok(
    b.disk.fs.contentOf(`/events/default.before.rejoin/${FIRST}`).equals(original),
    'the file is unchanged'
  )
  a.disk.fs.flipBit(`/events/default/${FIRST}`, 5000, 1)
  await until('b has the same files', () => filesOf(b) === filesOf(a))
})

t.test('a store whose last transaction is unreadable does not become part of the context', async t => {
  const [a, b] = await withBackup(createNodes(t))
  await fill(a, 2)
  await leave(a, b)
  b.disk.fs.flipBit(`/events/default/${FIRST}`, 25_000, 1)
  await addBackup(a)
  const { directory } = await untilKept(b, /its history cannot be identified/)
  await until('b has all events', () => lastToken(b) === 1)
  await a.administration.deleteContext('default')
  await until('the status names the entry', () =>
    a.administration
      .health()
      .findings.some(({ meaning }) => meaning.includes('may still hold events whose history'))
  )
  t.ok(await b.disk.fs.exists(`${directory}/${FIRST}`))
})

t.test('a store is not quarantined together with files that are not part of it', async t => {
  const [a, b] = await withBackup(createNodes(t))
  await fill(a, 2)
  await leave(a, b)
  b.disk.fs.put('/events/default/minutes.txt', Buffer.from('not ours'))
  await addBackup(a)
  await until('the status names the file', () =>
    a.administration.health().findings.some(({ meaning }) => meaning.includes('also holds minutes.txt'))
  )
  t.ok(await b.disk.fs.exists('/events/default/preserved/manifest'))
  await b.disk.fs.remove('/events/default/minutes.txt')
  await until('b has the same files', () => filesOf(b) === filesOf(a))
})

t.test('a power loss at any step of returning leaves the store whole', async t => {
  for (let step = 1, isCut = true; isCut; step++) {
    const nodes = createNodes(t)
    const [a, b] = await withBackup(nodes)
    await fill(a, 4)
    await leave(a, b)
    await until('b has removed its replica', () => b.eventStore.erasure.pendingCount === 0)
    const { fs } = b.disk
    // Lose the power only once the store is about to change.
    let cutAt = Infinity
    const { files } = b.eventStore
    const setStoreAside = files.setStoreAside.bind(files)
    let isDone = false
    files.setStoreAside = async (...details) => {
      cutAt = fs.operations + step
      fs.crashAfter(step)
      await setStoreAside(...details)
      isDone = fs.operations < cutAt
    }
    await addBackup(a)
    await until('the power is cut or the store is set aside', () => isDone || fs.operations >= cutAt)
    isCut = !isDone
    const disk = nodes.crash('b')
    const manifests = fs.paths.filter(path => path.endsWith('/preserved/manifest'))
    t.equal(manifests.length, 1, `step ${step}`)
    t.ok(fs.paths.includes(manifests[0]!.replace('preserved/manifest', FIRST)))
    const restarted = await nodes.start('b', disk)
    await until('b has the same files', () => filesOf(restarted) === filesOf(a))
    await nodes.remove()
  }
})

t.test(
  'a node returns even if the leader has a corrupt event in the segment where the store ends',
  async t => {
    const [a, b] = await withBackup(createNodes(t))
    await fill(a, 1)
    await leave(a, b)
    await fill(a, 1)
    await checkpointed(a, 1)
    a.disk.fs.flipBit(`/events/default/${FIRST}`, 25_000, 1)
    await addBackup(a)
    await until('b has a replica, which is required before a loss can be accepted', () =>
      b.eventStore.has('default')
    )
  }
)

t.test('a history lookup gives a proper response if its segment is removed during the scan', async t => {
  const [a] = await createNodes(t).form('a')
  const { eventStore, administration } = a!
  await fill(a!, 7)
  await checkpointed(a!, 1)
  const { segments } = eventStore.get('default').state
  const handler = new PreservedStoreHandler({ eventStore, sequencer: {} } as PreservedStoreHandlerOptions)
  const scan = segments.scan.bind(segments)
  const lookUpDuring = (token: number, remove: () => Promise<void>) => {
    segments.scan = (...details) => remove().then(() => scan(...details))
    return handler.history({ name: 'default', group: 1, token })
  }
  const expire = () => {
    segments.retention.deleteBefore(3)
    return segments.retention.removeBefore(3)
  }
  t.strictSame(await lookUpDuring(0, expire), { nextToken: 7, stamp: undefined })
  const deleteContext = async () => {
    await administration.deleteContext('default')
    await until('the replica is closed', () => !eventStore.has('default'))
  }
  await t.rejects(lookUpDuring(3, deleteContext), { code: 'AXONIQ-6000' })
})

for (const when of ['before', 'after'])
  t.test(`stores that are all corrupted ${when} the deletion repair each other`, async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: 'PRIMARY', c: 'PRIMARY' })
    const names = ['a', 'b', 'c']
    await tiered.fill(35)
    await tiered.untilEvent(34, ...names)
    const nodes = names.map(name => tiered.nodes.node(name))
    for (const node of nodes) await checkpointed(node, tiered.group)
    const corrupt = async () => {
      for (const [
        i,
        {
          disk: { fs }
        }
      ] of nodes.entries()) {
        flip(fs, i, 31 + i)
        const path = fileOf(i === 1 ? 20 : 10)
        if (i === 2) await fs.remove(path)
        else fs.flipBit(path, fs.contentOf(path).length - 10, 0)
      }
    }
    if (when === 'before') await corrupt()
    await tiered.admin.deleteContext(CONTEXT, KEEP)
    for (const { name, disk } of nodes)
      await until(`${name} has preserved its store`, () =>
        disk.fs.exists(`/events/${CONTEXT}/preserved/manifest`)
      )
    if (when === 'after') await corrupt()
    await eventually(() =>
      tiered.admin.createContext({ context: CONTEXT, roles: names.map(node => ({ node, role: 'PRIMARY' })) })
    )
    await tiered.untilEvent(34, ...names)
    await untilHealed(tiered, ...names)
    for (const name of names) {
      t.same(await scrub(tiered, name), [])
      t.same(await eventually(() => tiered.read(name)), range(0, 35))
    }
  })

t.test(
  'the only store is restored even if it is corrupt, and the status names the corrupt event',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
    await tiered.fill(35)
    await tiered.admin.deleteContext(CONTEXT, KEEP)
    flip(tiered.nodes.node('a').disk.fs, 12)
    await tiered.admin.createContext({ context: CONTEXT })
    t.match(await untilFinding(tiered, /^Event 12 of orders: no replica is intact/), {
      remedy: /--accept-loss/
    })
    t.same(await eventually(() => tiered.read('a', 13)), range(13, 35))
  }
)

t.test('the node whose store seeds a context cannot be removed before it has opened that store', async t => {
  const tiered = await TieredNodes.form(t, { a: '', b: 'PRIMARY' })
  await tiered.fill(5)
  await tiered.admin.deleteContext(CONTEXT, KEEP)
  const gate = new Gate()
  const { detachedReader } = tiered.nodes.node('b').eventStore
  detachedReader.verifyState = () => gate.opened
  await eventually(() =>
    tiered.admin.createContext({
      context: CONTEXT,
      roles: ['a', 'b'].map(node => ({ node, role: 'PRIMARY' }))
    })
  )
  await t.rejects(tiered.admin.removeMember(CONTEXT, 'b'), /orders needs b to elect its first leader/)
  gate.open()
  await eventually(() => tiered.admin.removeMember(CONTEXT, 'b'))
  await tiered.untilEvent(4, 'a')
})

t.test(
  'a store with transformed events is restored, and receives the transformation that it missed',
  async t => {
    const [a, b] = await withBackup(createNodes(t))
    const store = a.eventStore.get('default')
    await fill(a, 20)
    await until('both nodes support transformations', () => store.state.featureVersion >= 3)
    await beginApplying(store, new Map([0, 19].map(token => [token, undefined])))
    await until('both nodes have the new files', () => isFinished(store) && filesOf(b) === filesOf(a))
    await leave(a, b)
    await beginApplying(store, new Map([[1, undefined]]))
    await until('the transformation is applied', () => isFinished(store))
    await addBackup(a)
    await until('b has the same files', () => filesOf(b) === filesOf(a))
  }
)

t.test(
  "a store that is ahead of or differs from the leader's is rejected and left intact until it is moved away",
  async t => {
    const nodes = createNodes(t)
    const [a, b] = await withBackup(nodes)
    await fill(a, 5)
    await leave(a, b)
    const originalFiles = filesOf(b)
    await a.administration.purgeContext('default')
    await fill(a, 2)
    await addBackup(a)
    t.match(await refusal(a), {
      title: 'b has rejected its preserved event store of default',
      meaning: /is ahead of .* has 5 events, but the leader has 2/,
      remedy: /Move \/events\/default out/
    })
    await fill(a, 5)
    const restarted = await nodes.restart('b')
    t.match(await refusal(restarted), { meaning: /differs from the leader's store/ })
    t.ok(filesOf(b) === originalFiles, 'the files are unchanged')
    await b.disk.fs.rename('/events/default', '/elsewhere')
    await until('b has the events of the leader', () => lastToken(restarted) === 6)
  }
)

t.test('a context is restored with all acknowledged events, even without its former leader', async t => {
  const nodes = createNodes(t)
  const a = await nodes.start('a')
  await a.administration.initialise([])
  const names = ['b', 'c', 'd']
  for (const name of names)
    await (await nodes.start(name)).administration.join({ first: { host: 'a', port: 8224 }, contexts: [] })
  await nodes.settled()
  const create = (members: string[], dcbContext = false) =>
    a.administration.createContext({
      context: 'default',
      roles: members.map(node => ({ node, role: 'PRIMARY' })),
      dcbContext
    })
  await create(names)
  await until('all nodes support preserved stores', () => a.cluster.admin.featureVersion > 1)
  await nodes.append()
  await until('all nodes have the first event', () => names.every(name => lastToken(nodes.node(name)) >= 0))
  nodes.crash('d')
  const last = await nodes.append()
  const [leader, follower] =
    lastToken(nodes.node('b')) === last ? (['b', 'c'] as const) : (['c', 'b'] as const)
  for (const name of [leader, follower]) nodes.crash(name)
  await a.administration.deleteGroup('default', KEEP)

  await restartAndPreserve(nodes, 'd')
  await t.rejects(create(names), /newest events .* may be on b \(not connected\), c/)
  await restartAndPreserve(nodes, follower)
  await t.rejects(create(['d']), new RegExp(`newest event store of default is on ${follower}`))
  await t.rejects(create(names, true), /belongs to a classic context/)
  await create(names)
  await nodes.start(leader, nodes.node(leader).disk)
  await until('the new context has all members', () => nodes.isSettled)
  const next = await nodes.append()
  t.ok(next > last)
  await until('all nodes have all events', () => names.every(name => lastToken(nodes.node(name)) >= next))
})

t.test('a power loss at any step of deleting or restoring a context loses nothing', async t => {
  const stride = process.env.CI_FULL === '1' ? 1 : 3
  for (let step = 1, isCut = true; isCut; step += stride) {
    const nodes = createNodes(t)
    let [a] = (await nodes.form('a')) as [MemoryNode]
    await until('the node supports preserved stores', () => a.cluster.admin.featureVersion > 1)
    await fill(a, 4)
    const snapshots = a.eventStore.get('default').feature(snapshotFeature)
    await snapshots.append(event('order-0', 0))
    await checkpointed(a, 1)
    await a.eventStore.checkpointer.stop()
    await fill(a, 4)
    await snapshots.append(event('order-7', 0))

    const { fs } = a.disk
    const cutAt = fs.operations + step
    fs.crashAfter(step)
    void deleteAndCreate(a).catch(() => {})
    await until('the power is cut or the context is restored', () => fs.operations >= cutAt || isBack(a))
    isCut = fs.operations >= cutAt
    a = await nodes.restart('a')
    await deleteAndCreate(a)
    await until(`the context is restored after a power loss at step ${step}`, () => isBack(a))
    const store = a.eventStore.get('default')
    const found = await Promise.all(
      ['order-0', 'order-7'].map(id => store.feature(snapshotFeature).list(id, 0, 9, 0))
    )
    t.same([store.lastToken(), found.flat().length], [7, 2], `step ${step}`)
    await nodes.remove()
  }
})

t.test('a store that cannot be preserved yet keeps its data, and is preserved later', async t => {
  const nodes = createNodes(t)
  let [a] = (await nodes.form('a')) as [MemoryNode]
  await a.eventStore.checkpointer.stop()
  await fill(a, 2)
  await a.eventStore.get('default').feature(snapshotFeature).append(event('order-0', 0))
  const { disk } = a
  const fillDisk = () =>
    disk.fs.injectFault((_, path) => (path.includes('/preserved/') ? new Error('ENOSPC') : undefined))
  fillDisk()
  await t.rejects(a.administration.deleteContext('default', KEEP), /ENOSPC/)
  await a.eventStore.checkpointer.run()
  nodes.crash('a')
  fillDisk()
  a = await nodes.start('a', disk)
  disk.fs.injectFault(undefined)
  await preserved(a)
  await deleteAndCreate(a)
  await until('the events are restored', () => lastToken(a) === 1)
  const snapshots = await a.eventStore.get('default').feature(snapshotFeature).list('order-0', 0, 9, 0)
  t.equal(snapshots.length, 1, 'the snapshot that was only in the log is restored too')
})

t.test('the state is removed only after an fsync of the manifest written by an earlier attempt', async t => {
  const nodes = createNodes(t)
  const [a] = (await nodes.form('a')) as [MemoryNode]
  await fill(a, 2)
  const { fs } = a.disk
  let syncs = 0
  fs.injectFault((operation, path) => {
    const isManifestSync =
      operation === 'syncDirectory' && path.endsWith('/preserved') && fs.files.has(`${path}/manifest`)
    return isManifestSync && ++syncs === 1 ? new Error('EIO') : undefined
  })
  await t.rejects(a.administration.deleteContext('default', KEEP), /EIO/)
  await until('the state is removed', () => a.eventStore.checkpointer.newest(1) === undefined)
  t.equal(syncs, 2)
})

t.test('a store is adopted only once its label is written, so that a later deletion can find it', async t => {
  const nodes = createNodes(t)
  let [a] = (await nodes.form('a')) as [MemoryNode]
  await fill(a, 2)
  await a.administration.deleteContext('default', KEEP)
  const { disk } = a
  let refused = 0
  disk.fs.injectFault((operation, path) => {
    if (operation !== 'write' || !/^\/events\/.*\/(replica\.json|preserved\/)/.test(path)) return undefined
    refused++
    return new StorageFullError('ENOSPC')
  })
  await a.administration.createContext({ context: 'default' }).catch(() => {})
  await until('writing the label has failed', () => refused > 0)
  await a.administration.deleteContext('default', KEEP).catch(() => {})
  await a.eventStore.checkpointer.run()
  nodes.crash('a')
  disk.fs.injectFault(undefined)
  a = await nodes.start('a', disk)
  await a.administration.createContext({ context: 'default' })
  await until('the events are restored', () => lastToken(a) === 1)
})

t.test('a SECONDARY restores the only copy of old events, even after interruptions', async t => {
  const roles = { a: 'PRIMARY', b: 'PRIMARY', s: 'SECONDARY' }
  const tiered = await TieredNodes.form(t, roles)
  const { admin, nodes } = tiered
  const files = { a: '---E', b: '---E', s: 'EEEE' }
  await tiered.fill(35)
  await admin.updateContext(CONTEXT, AT_ONCE)
  await tiered.untilFiles(files)
  await admin.deleteContext(CONTEXT, KEEP)
  const { fs } = nodes.node('s').disk
  let isInterrupted = false
  fs.injectFault((_, path) => {
    if (!path.includes('orders.2/incoming-1/')) return undefined
    isInterrupted = true
    return new Error('EIO')
  })
  const create = () =>
    eventually(() =>
      admin.createContext({
        context: CONTEXT,
        roles: Object.entries(roles).map(([node, role]) => ({ node, role }))
      })
    )
  await create()
  await until('the transfer to s has failed', () => isInterrupted)
  const disk = nodes.crash('s')
  await admin.deleteContext(CONTEXT, KEEP)
  await nodes.start('s', disk)
  await create()
  await until(
    'all members are back',
    () =>
      nodes.isSettled &&
      Object.keys(roles).every(name => nodes.node(name).eventStore.knownHead(CONTEXT) === 35)
  )
  await tiered.untilFiles(files)
  t.same(await eventually(() => tiered.read('b')), range(0, 35))
})

t.test('a longer log on a node that was no longer a primary is not used to seed the context', async t => {
  const lengths: Record<string, number> = { primary: 5, backup: 5, superseded: 9 }
  const names = Object.keys(lengths)
  const preserved = [{ name: 'orders', contextId: 1, dcb: false, primaries: ['primary'] }]
  const metadata = new ClusterMetadata({ nodes: names.map(name => ({ name })), preserved })
  const storeSelector = new InitialStoreSelector({
    node: 'primary',
    metadata: () => metadata,
    connected: () => names.slice(1),
    clock: virtualTime,
    query: async (node, { contextId }) =>
      contextId === 1 ? { store: { contextId, dcb: false, logEnd: { term: 1, index: lengths[node]! } } } : {}
  })
  t.same((await storeSelector.fieldsFor('orders', false)).firstStore?.nodes, ['backup', 'primary'])
})

t.test(
  'a DCB context that was deleted before it adopted its store must be recreated as a DCB context',
  async t => {
    const preserved = [{ name: 'seats', contextId: 2, dcb: true, primaries: ['a'] }]
    const metadata = new ClusterMetadata({ nodes: [{ name: 'a' }], preserved })
    const store = { contextId: 1, dcb: false, logEnd: { term: 1, index: 5 } }
    const storeSelector = new InitialStoreSelector({
      node: 'a',
      metadata: () => metadata,
      connected: () => [],
      clock: virtualTime,
      query: async (_, { contextId }) => (contextId === 2 ? { store } : {})
    })
    await t.rejects(storeSelector.fieldsFor('seats', false), /belongs to a DCB context/)
    t.equal((await storeSelector.fieldsFor('seats', true)).firstStore?.contextId, 1)
  }
)

t.test(
  "a peer's corrupt store blocks the creation of a context, but an unreachable peer does not",
  async t => {
    const select = (code: 'AXONIQ-1500' | 'AXONIQ-9000') =>
      new InitialStoreSelector({
        node: 'a',
        metadata: () => new ClusterMetadata(),
        connected: () => ['b'],
        clock: virtualTime,
        query: async node => (node === 'a' ? {} : Promise.reject(new ServerError(code, 'failed')))
      }).fieldsFor('orders', false)
    t.strictSame(await select('AXONIQ-1500'), {})
    await t.rejects(select('AXONIQ-9000'), { code: 'AXONIQ-9000', message: 'b: failed' })
  }
)

/** Forms a cluster with b as a backup. Node a is the only voter, so that no call is interrupted by an election. */
async function withBackup(nodes: MemoryNodes): Promise<[MemoryNode, MemoryNode]> {
  const [a] = await nodes.form('a')
  const b = await nodes.start('b')
  await b.administration.join({ first: { host: 'a', port: 8224 }, contexts: [] })
  await addBackup(a!)
  return [a!, b]
}

function addBackup(a: MemoryNode): Promise<void> {
  return a.administration.setMember('default', { node: 'b', role: 'PASSIVE_BACKUP' })
}

async function leave(a: MemoryNode, b: MemoryNode): Promise<void> {
  await until('b has all events', () => lastToken(b) === lastToken(a))
  await a.administration.removeMember('default', 'b', KEEP)
  await preserved(b)
}

async function restartAndPreserve(nodes: MemoryNodes, name: string): Promise<void> {
  await preserved(await nodes.start(name, nodes.node(name).disk))
}

function preserved({ name, disk }: MemoryNode): Promise<void> {
  return until(`${name} has preserved its store`, () => disk.fs.exists('/events/default/preserved/manifest'))
}

/** Deletes and recreates `default`, skipping any step that has already happened. */
async function deleteAndCreate({ administration, cluster }: MemoryNode): Promise<void> {
  const id = () => cluster.admin.metadata.find('default')?.contextId
  if (id() === 1) await administration.deleteContext('default', KEEP)
  if (id() === undefined) await administration.createContext({ context: 'default' })
}

function isBack({ eventStore }: MemoryNode): boolean {
  return eventStore.has('default') && eventStore.get('default').options.contextId === 2
}

/** Appends `count` large events, three of which fill a segment. */
async function fill(node: MemoryNode, count: number): Promise<void> {
  const store = node.eventStore.get('default')
  for (let i = 0; i < count; i++)
    await store
      .feature(aggregateFeature)
      .append([event(`order-${store.lastToken() + 1}`, 0, 1000, 'x'.repeat(20_000))])
}

function lastToken({ eventStore }: MemoryNode): number {
  return eventStore.knownHead('default') - 1
}

function filesOf({ disk: { fs } }: MemoryNode): string {
  const paths = fs.paths.filter(path => path.startsWith('/events/') && !path.endsWith('/replica.json'))
  return paths.map(path => path + fs.contentOf(path).toString('latin1')).join()
}

async function untilKept({ cluster }: MemoryNode, reason: RegExp) {
  const find = async () =>
    (await cluster.quarantine.list()).find(({ keptBecause }) => reason.test(keptBecause))
  await until(`an entry is kept because of ${reason}`, async () => (await find()) !== undefined)
  return (await find())!
}

async function refusal({ administration }: MemoryNode) {
  const find = () => administration.health().findings.find(({ title }) => title.includes('has rejected'))
  await until('the health report shows the rejection', () => find() !== undefined)
  return find()
}
