import t, { type Test } from 'tap'
import { transformationFeature } from '../../../src/eventstore/index.js'
import { event } from '../../eventstore/store-fixture.js'
import { beginApplying, isFinished } from '../../eventstore/transformations/transformation-fixture.js'
import { Gate } from '../memory/gate.js'
import type { MemoryNode } from '../memory/memory-node.js'
import { until } from '../memory/memory-nodes.js'
import { virtualTime } from '../memory/virtual-time.js'
import { write } from '../repair/corruption.js'
import { AT_ONCE, CONTEXT, eventually, range, TieredNodes } from '../retention/tiered-nodes.js'

const KEEP = { preserveEventStore: true }
const BACKUP = { node: 'b', role: 'PASSIVE_BACKUP' }

/** Forms a cluster in which the context has been deleted, and both nodes preserve their stores. */
async function withPreservedStore(t: Test) {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: BACKUP.role })
  const b = tiered.nodes.node('b')
  await tiered.fill(25)
  await tiered.untilEvent(24, 'b')
  await tiered.admin.deleteContext(CONTEXT, KEEP)
  await until('b has preserved its store', () => b.disk.fs.exists(`/events/${CONTEXT}/preserved/manifest`))
  return { tiered, b }
}

function create({ admin }: TieredNodes, node: string) {
  return eventually(() => admin.createContext({ context: CONTEXT, roles: [{ node, role: 'PRIMARY' }] }))
}

function untilFound({ admin }: TieredNodes, text: string): Promise<void> {
  return until(`the status says "${text}"`, () =>
    admin.health().findings.some(({ meaning }) => meaning.includes(text))
  )
}

/** Recreates the context on `a`, adds `b`, and makes every transfer to `b` fail. */
async function interruptTransfer(tiered: TieredNodes, b: MemoryNode): Promise<void> {
  await create(tiered, 'a')
  let isInterrupted = false
  b.disk.fs.injectFault((_, path) => {
    if (!path.includes('/incoming-1/')) return undefined
    isInterrupted = true
    return new Error('EIO')
  })
  await eventually(() => tiered.admin.setMember(CONTEXT, BACKUP))
  await until('the transfer to b has failed', () => isInterrupted)
}

/** Takes away the store of `a`, and checks that the context can be recreated from that of `b`. */
async function recreateFromB(t: Test, tiered: TieredNodes): Promise<void> {
  const { fs } = tiered.nodes.node('a').disk
  await until('a has preserved its store', () => fs.exists(`/events/${CONTEXT}.2/preserved/manifest`))
  await fs.rename(`/events/${CONTEXT}.2`, '/lost')
  await create(tiered, 'b')
  await until('the context is open', () => tiered.has('b'))
  t.same(await eventually(() => tiered.read('b')), range(0, 25))
  t.same(await tiered.nodes.node('b').cluster.quarantine.list(), [])
}

/** Lets `b` rejoin, and keeps it from purging the store with which it rejoined by itself, until `allowPurge` is called. */
async function withRejoinedMember(t: Test) {
  const { tiered, b } = await withPreservedStore(t)
  const { detached } = b.eventStore
  const purge = detached.purge.bind(detached)
  detached.purge = (entry, evidence) =>
    evidence.kind === 'attested' ? Promise.reject(new Error('not yet')) : purge(entry, evidence)
  const allowPurge = () => {
    detached.purge = purge
  }
  await create(tiered, 'a')
  await eventually(() => tiered.admin.setMember(CONTEXT, BACKUP))
  await tiered.untilEvent(24, 'b')
  await until('the members have settled', () => tiered.nodes.isSettled)
  return { tiered, b, allowPurge }
}

/** Lets `b` rejoin, and recreates the context on `b` before the store with which it rejoined is purged. */
async function withLeftoverEntry(t: Test) {
  const { tiered, b, allowPurge } = await withRejoinedMember(t)
  await tiered.admin.deleteContext(CONTEXT, KEEP)
  await create(tiered, 'b')
  await until('the context is open', () => tiered.has('b'))
  return { tiered, b, allowPurge }
}

t.test('a store stays preserved if its context is preserved before the member has rejoined', async t => {
  const { tiered, b } = await withPreservedStore(t)
  await interruptTransfer(tiered, b)
  await tiered.admin.deleteContext(CONTEXT, KEEP)
  b.disk.fs.injectFault(undefined)
  await recreateFromB(t, tiered)
})

t.test('a store stays preserved if its node is killed while it removes the empty replica', async t => {
  const { tiered, b } = await withPreservedStore(t)
  const { fs } = b.disk
  await interruptTransfer(tiered, b)
  const rename = fs.rename.bind(fs)
  fs.rename = (from, to) => (from.startsWith('/events/') ? new Gate().opened : rename(from, to))
  await tiered.admin.deleteContext(CONTEXT, KEEP)
  fs.injectFault(undefined)
  await until('b has removed its label', async () => !(await fs.exists(`/events/${CONTEXT}.2/replica.json`)))
  await fs.syncDirectory('/events')
  const disk = tiered.nodes.crash('b')
  fs.rename = rename
  await tiered.nodes.start('b', disk)
  await until('b is connected', () => tiered.nodes.isSettled)
  await recreateFromB(t, tiered)
})

t.test('deleting a context leaves the store of a member that has received nothing', async t => {
  const { tiered, b } = await withPreservedStore(t)
  await interruptTransfer(tiered, b)
  await tiered.admin.deleteContext(CONTEXT)
  b.disk.fs.injectFault(undefined)
  await until('b has removed its replica', async () => !(await b.disk.fs.exists(`/events/${CONTEXT}.2`)))
  t.ok(await b.eventStore.detached.find(CONTEXT, 'preserved'))
  t.same(await b.cluster.quarantine.list(), [])
})

t.test('deleting a context erases the store of a member that has only just rejoined', async t => {
  const { tiered, b } = await withPreservedStore(t)
  b.cluster.quarantine.stop()
  await create(tiered, 'a')
  await eventually(() => tiered.admin.setMember(CONTEXT, BACKUP))
  await tiered.untilEvent(24, 'b')
  await tiered.admin.deleteContext(CONTEXT)
  await until('b has removed its replica', async () => !(await b.disk.fs.exists(`/events/${CONTEXT}.2`)))
  const { disk } = await tiered.nodes.restart('b')
  await until('b has no files left', () => !disk.fs.paths.some(path => path.includes(CONTEXT)))
  t.pass()
})

t.test('the files that an operator has restored stay with a rejoining member', async t => {
  const { tiered, b } = await withPreservedStore(t)
  await write(b.disk.fs, `/events/${CONTEXT}/restored/copy`, Buffer.from('events'))
  await create(tiered, 'a')
  await eventually(() => tiered.admin.setMember(CONTEXT, BACKUP))
  await tiered.untilEvent(24, 'b')
  t.ok(await b.disk.fs.exists(`/events/${CONTEXT}.2/restored/copy`))
})

t.test('the check of a store does not keep saying that a recreated context has no leader', async t => {
  const { tiered, b } = await withPreservedStore(t)
  const roles = [{ node: 'a', role: 'PRIMARY' }, BACKUP]
  // Delays the first election, so that b is ready to check its store before there is a leader.
  const { detachedReader } = tiered.nodes.node('a').eventStore
  const verifyState = detachedReader.verifyState.bind(detachedReader)
  detachedReader.verifyState = store => virtualTime.sleep(1500).then(() => verifyState(store))
  await eventually(() => tiered.admin.createContext({ context: CONTEXT, roles }))
  const reasons = new Set<string | undefined>()
  await until('b has joined', () => {
    reasons.add(b.cluster.reports.pendingStore('b', tiered.group)?.reason)
    return tiered.has('b')
  })
  t.match([...reasons].join(), /is being verified/)
  t.notMatch([...reasons].join(), /no leader/)
})

t.test('a store behind a symbolic link is not moved, and the status says what to do', async t => {
  const { tiered, b } = await withPreservedStore(t)
  const link = `/events/${CONTEXT}`
  const { fs } = b.disk
  const attach = fs.attach.bind(fs)
  fs.attach = () => ({ ...attach(), realPath: async path => (path === link ? '/volume' : path) })
  await tiered.nodes.restart('b')
  await create(tiered, 'a')
  await eventually(() => tiered.admin.setMember(CONTEXT, BACKUP))
  await until('the status names the link instead of a verification', () =>
    tiered.admin
      .health()
      .findings.some(({ kind, meaning }) => kind === 'storeHeld' && meaning.includes('is a symbolic link'))
  )
  t.ok(await b.disk.fs.exists(`${link}/preserved/manifest`))
  await b.disk.fs.rename(link, '/elsewhere')
  await tiered.untilEvent(24, 'b')
})

t.test('a store does not describe segments that a different transformation has rewritten', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: BACKUP.role })
  const { admin } = tiered
  const { disk, eventStore } = tiered.nodes.node('a')
  const transform = async (node: string, text: string) => {
    const store = tiered.store(node)
    await eventually(() => beginApplying(store, new Map([[3, event('long', 3, 1003, text)]])))
    await until('the transformation is applied', () => isFinished(store))
  }
  await tiered.fill(25)
  await tiered.untilEvent(24, 'b')
  // The store of `b` serves as a backup from before the first transformation.
  await admin.removeMember(CONTEXT, 'b', KEEP)
  await until('b has left', () => tiered.nodes.isSettled && !tiered.has('b'))
  await transform('a', 'abandoned')
  await admin.deleteContext(CONTEXT, KEEP)
  await until('a has preserved its store', () => disk.fs.exists(`/events/${CONTEXT}/note.json`))
  await disk.fs.rename(`/events/${CONTEXT}`, '/elsewhere')
  await create(tiered, 'b')
  await disk.fs.rename('/elsewhere', `/events/${CONTEXT}`)
  eventStore.detached.purge = () => Promise.reject(new Error('not yet'))
  await eventually(() => admin.setMember(CONTEXT, { ...BACKUP, node: 'a' }))
  await tiered.untilEvent(24, 'a')
  await transform('b', 'current')
  await until('a has finished too', () => isFinished(tiered.store('a')))

  const { summaries } = await eventStore.integrity.repairSources(tiered.store('a').options)
  const found = new Set(
    (await summaries(0, 10, { versionMin: 1, lastChanged: 3 })).map(({ recordsCrc }) => recordsCrc)
  )
  t.same([...found], [tiered.store('b').state.segments.summaries()[0]!.recordsCrc])
})

t.test('the status names an entry from before a recreation once the context is deleted', async t => {
  const { tiered } = await withLeftoverEntry(t)
  await eventually(() => tiered.admin.deleteContext(CONTEXT))
  await untilFound(tiered, 'may still hold the events of a deleted context')
  t.pass()
})

t.test('a compaction waits for the store with which a member rejoined before a recreation', async t => {
  const { tiered, b, allowPurge } = await withLeftoverEntry(t)
  const store = tiered.store('b')
  await eventually(() => beginApplying(store, new Map([[3, event('long', 3, 1003, 'erased')]])))
  await until('the transformation is applied', () => isFinished(store))
  await store.feature(transformationFeature).compact()
  const state = store.state.stateOf(transformationFeature)
  const isWaiting = () => state.obstacle?.includes('quarantine') === true
  await until('the compaction has ended or is waiting', () => isFinished(store) || isWaiting())
  const [entry] = await b.cluster.quarantine.list()
  t.notOk(isFinished(store), `${entry!.id} still holds the original event`)
  allowPurge()
  await until('the compaction has ended', () => isFinished(store))
  t.same(await b.cluster.quarantine.list(), [], 'the recreated context has attested the entry')
})

t.test('a store with a file beyond its manifest is purged once its member has rejoined', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: BACKUP.role })
  const [a, b] = [tiered.nodes.node('a'), tiered.nodes.node('b')]
  const { detached } = b.eventStore
  await tiered.fill(5)
  await tiered.untilEvent(4, 'b')
  await eventually(() => tiered.admin.removeMember(CONTEXT, 'b', KEEP))
  await until('b has preserved its store', () => b.disk.fs.exists(`/events/${CONTEXT}/note.json`))
  await tiered.fill(25)
  await until('the members have settled', () => tiered.nodes.isSettled)
  // A crash can lose the end of one file, but keep the next one.
  const later = (await a.eventStore.detached.eventFiles(`/events/${CONTEXT}`))[1]!
  await tiered.store('a').state.segments.flush()
  await write(b.disk.fs, later, a.disk.fs.contentOf(later))

  await eventually(() => tiered.admin.setMember(CONTEXT, BACKUP))
  await tiered.untilEvent(24, 'b')
  await until('b has purged its store', async () => (await detached.list(CONTEXT)).length === 0)
  t.pass()
})

t.test('the store with which a member rejoined is retained until that member is added again', async t => {
  const { tiered, b, allowPurge } = await withRejoinedMember(t)
  const { quarantine } = b.cluster
  await eventually(() => tiered.admin.removeMember(CONTEXT, 'b', KEEP))
  allowPurge()
  await until('b retains the entry', async () =>
    (await quarantine.list()).some(({ keptBecause }) => keptBecause.includes('be preserved'))
  )
  await eventually(() => tiered.admin.setMember(CONTEXT, BACKUP))
  await tiered.untilEvent(24, 'b')
  await until('b has purged the entry', async () => (await quarantine.list()).length === 0)
  t.pass()
})

t.test('a compaction that waits for the quarantine does not hold up later transformations', async t => {
  const { tiered, b } = await withLeftoverEntry(t)
  const { admin } = tiered
  const progressOf = (node: string) => tiered.store(node).feature(transformationFeature).progress
  const transform = async (text: string) => {
    await eventually(() => beginApplying(tiered.store('a'), new Map([[3, event('long', 3, 1003, text)]])))
    await until('the transformation is applied', () => isFinished(tiered.store('a')))
  }
  const untilWaiting = () =>
    until('b waits for its quarantine', () => progressOf('b').obstacle?.includes('quarantine') === true)
  await eventually(() => admin.setMember(CONTEXT, { node: 'a', role: 'PRIMARY' }))
  await eventually(() => admin.setMember(CONTEXT, { node: 'b', role: 'SECONDARY' }))
  await tiered.untilEvent(24, 'a')
  await transform('first')
  await tiered.store('a').feature(transformationFeature).compact()
  await untilWaiting()

  await transform('second')
  // Offloading requires the SECONDARY to have the same version of the segment.
  await admin.updateContext(CONTEXT, AT_ONCE)
  await until('a has offloaded the segment', () => tiered.files('a').startsWith('-'))

  await untilWaiting()
  const [entry] = await b.cluster.quarantine.list()
  await b.cluster.quarantine.purge(entry!.id)
  await until('the compaction has ended', () => isFinished(tiered.store('b')))
  t.pass()
})
