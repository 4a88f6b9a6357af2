import t from 'tap'
import { ReplicaAttester } from '../../../src/cluster/replicas/quarantine/replica-attester.js'
import { snapshotFeature } from '../../../src/eventstore/index.js'
import { DetachedReader } from '../../../src/eventstore/replica/detached/detached-reader.js'
import {
  DetachedReplicas,
  type StorageLocation
} from '../../../src/eventstore/replica/detached/detached-replicas.js'
import { type FileSystem, findTransactionHeader, StorageFullError } from '../../../src/storage/index.js'
import { FaultyFileSystem } from '../../../src/storage/testing/faulty-file-system.js'
import { event } from '../../eventstore/store-fixture.js'
import { aggregateEvents } from '../../support/store-calls.js'
import type { MemoryDisk } from '../memory/memory-node.js'
import { checkpointed, until, withoutJournal } from '../memory/memory-nodes.js'
import { AT_ONCE, CONTEXT, eventually, range, TieredNodes } from '../retention/tiered-nodes.js'

const KEEP = { preserveEventStore: true }
const FIRST_FILE = `/events/${CONTEXT}/00000000000000000000.events`
const eventFiles = ({ fs }: MemoryDisk) => fs.paths.filter(path => path.endsWith('.events'))
const listOn = (tiered: TieredNodes, name: string) => tiered.nodes.node(name).cluster.quarantine.list()

t.test(
  'the files of a removed member are purged once the other members have verified the same events',
  async t => {
    const tiered = await filled(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP', c: 'PASSIVE_BACKUP' })
    const { disk } = tiered.nodes.node('c')
    tiered.nodes.crash('b')
    await tiered.admin.removeMember(CONTEXT, 'c')
    await untilRetained(tiered, 'c', /too few members.*b: /)
    t.match(await listOn(tiered, 'c'), [
      { context: CONTEXT, reason: 'removed', firstToken: 0, lastToken: 24 }
    ])
    await tiered.nodes.start('b', tiered.nodes.node('b').disk)
    await until('c has no files left', () => disk.fs.paths.every(path => !path.startsWith('/events/')))
  }
)

t.test('entries are listed by id, whichever came first', async t => {
  const roles = { a: 'PRIMARY', b: 'PASSIVE_BACKUP', c: 'PASSIVE_BACKUP' }
  const tiered = await filled(t, roles)
  const members = Object.entries(roles).map(([node, role]) => ({ node, role }))
  await tiered.admin.createContext({ context: 'billing', roles: members })
  await eventually(() => tiered.nodes.append('billing'))
  await until('c has the event', () => tiered.nodes.node('c').eventStore.knownHead('billing') === 1)
  tiered.nodes.crash('b')
  const contexts = async () => (await listOn(tiered, 'c')).map(({ context }) => context)
  for (const context of [CONTEXT, 'billing']) {
    await tiered.admin.removeMember(context, 'c')
    await until(`c has an entry of ${context}`, async () => (await contexts()).includes(context))
  }
  t.same(await contexts(), ['billing', CONTEXT])
})

t.test('a burst of commands shares the scans of the quarantine', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  const { cluster, eventStore } = tiered.nodes.node('a')
  const list = eventStore.detached.listQuarantined.bind(eventStore.detached)
  let scans = 0
  eventStore.detached.listQuarantined = () => {
    scans++
    return list()
  }
  const { quarantine } = cluster
  const commands = () => [quarantine.list(), quarantine.purge('none'), quarantine.restore('none', 'again')]
  await Promise.allSettled(Array.from({ length: 100 }, commands).flat())
  t.ok(scans <= 4, `${scans} scans`)
})

t.test('the last intact copy is kept, and can be restored with its snapshots', async t => {
  const tiered = await filled(t, { a: 'PASSIVE_BACKUP', b: 'PRIMARY' })
  const a = tiered.nodes.node('a')
  await tiered.store('b').feature(snapshotFeature).append(event('long', 20))
  await until(
    'a has the snapshot',
    () =>
      a.consensus.applied(tiered.group).index >= tiered.nodes.node('b').consensus.applied(tiered.group).index
  )
  corrupt(tiered.nodes.node('b').disk)
  await tiered.admin.removeMember(CONTEXT, 'a')
  const { id } = await untilRetained(tiered, 'a', /too few members have an intact copy of tokens 0 to \d+/)

  await t.rejects(a.cluster.quarantine.restore(id, CONTEXT), { code: 'AXONIQ-1304' })
  await t.rejects(a.cluster.quarantine.restore('../orders', 'again'), { code: 'AXONIQ-1302' })
  t.strictSame(await a.cluster.quarantine.restore(id, 'again'), {
    context: 'again',
    node: 'a',
    adminNode: undefined,
    events: 25,
    dcb: false,
    hasState: true
  })
  t.strictSame(await listOn(tiered, 'a'), [])
  await tiered.admin.createContext({ context: 'again' })
  await until('the events are restored', () => a.eventStore.knownHead('again') === 25)
  const request = { aggregateId: 'long', initialSequence: 0, maxSequence: 0, allowSnapshots: true }
  let count = 0
  for await (const events of aggregateEvents(a.eventStore.get('again'), request)) count += events.length
  t.equal(count, 5, 'the snapshot and the four events after it')
})

t.test('on a full disk, the event files are quarantined without their state and can be restored', async t => {
  const tiered = await filled(t, { a: 'PASSIVE_BACKUP', b: 'PRIMARY' })
  const a = tiered.nodes.node('a')
  a.disk.fs.injectFault((operation, path) =>
    operation === 'write' && path.includes('/preserved/') ? new StorageFullError('full') : undefined
  )
  corrupt(tiered.nodes.node('b').disk)
  await tiered.admin.removeMember(CONTEXT, 'a')
  const { id } = await untilRetained(tiered, 'a', /too few/)
  a.disk.fs.injectFault(undefined)
  t.match(await a.cluster.quarantine.restore(id, 'again'), { events: 25, hasState: false })
  await tiered.admin.createContext({ context: 'again' })
  await until('the events are restored', () => a.eventStore.knownHead('again') === 25)
  t.equal(await tiered.nodes.append('again'), 25)
})

t.test('deleting the context erases its quarantine entries, even on an unregistered node', async t => {
  const tiered = await filled(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP', c: 'PASSIVE_BACKUP' })
  corrupt(tiered.nodes.node('a').disk)
  await tiered.admin.removeMember(CONTEXT, 'b')
  await tiered.admin.removeNode('c')
  for (const name of ['b', 'c']) await untilRetained(tiered, name, /too few members/)
  await tiered.admin.deleteContext(CONTEXT)
  for (const name of ['a', 'b', 'c'])
    await until(`${name} has no events`, () => eventFiles(tiered.nodes.node(name).disk).length === 0)
})

t.test('an unregistered node says why it cannot start a cluster until its replicas are gone', async t => {
  const tiered = await filled(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP' })
  const { disk, administration } = tiered.nodes.node('b')
  let isFailing = true
  disk.fs.injectFault(operation => (isFailing && operation === 'rename' ? new Error('EACCES') : undefined))
  await tiered.admin.removeNode('b')
  await until('b knows that it is unregistered', () => administration.isUnregistered)
  await t.rejects(administration.initialise([]), { code: 'AXONIQ-1900', message: /still leaving/ })
  isFailing = false
  await eventually(() => administration.initialise([]))
  t.notOk(administration.isUnregistered)
})

t.test('deleting the context erases an entry that a failed removal left incomplete', async t => {
  const tiered = await filled(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP' })
  const { fs } = tiered.nodes.node('b').disk
  fs.injectFault((operation, path) =>
    operation === 'rename' && path.includes('/preserved/') ? new Error('EACCES') : undefined
  )
  await tiered.admin.removeMember(CONTEXT, 'b')
  await untilRetained(tiered, 'b', /still being moved/)
  await tiered.admin.deleteContext(CONTEXT)
  await until('b has no files left', () => fs.paths.every(path => !path.startsWith('/events/')))
})

t.test('an entry from before a quorum-loss recovery is attested under the new cluster id', async t => {
  const tiered = await filled(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP', c: 'PASSIVE_BACKUP' })
  const { nodes, admin, group } = tiered
  nodes.crash('c')
  await admin.removeMember(CONTEXT, 'b')
  await untilRetained(tiered, 'b', /too few members.*c: /)
  // Otherwise a and b could attest the entry before the recovery.
  nodes.node('b').cluster.quarantine.stop()
  await admin.setMember(CONTEXT, { node: 'b', role: 'PASSIVE_BACKUP' })
  await tiered.untilEvent(24, 'b')
  await checkpointed(nodes.node('b'), 0, group)
  t.equal((await listOn(tiered, 'b')).length, 1)
  const lostCluster = admin.cluster
  nodes.crash('a')
  await nodes.start('b', nodes.crash('b'), lostCluster)
  await until('the survivor has attested the entry', async () => (await listOn(tiered, 'b')).length === 0)
  t.strictSame(await eventually(() => tiered.read('b')), range(0, 25))
})

t.test('a corrupt entry cannot be restored, and stays in quarantine', async t => {
  const tiered = await filled(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP' })
  const { disk, cluster } = tiered.nodes.node('b')
  corrupt(tiered.nodes.node('a').disk)
  await tiered.admin.removeMember(CONTEXT, 'b')
  const { id } = await untilRetained(tiered, 'b', /too few members/)
  const files = eventFiles(disk)
  disk.fs.flipBit(files[0]!, 3000, 0)
  await t.rejects(cluster.quarantine.restore(id, 'again'), {
    code: 'AXONIQ-9000',
    message: /remains in quarantine/
  })
  t.strictSame(eventFiles(disk), files)
})

t.test('an entry that is too corrupt to be attested is reported until it is purged', async t => {
  const tiered = await filled(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP' })
  const { disk, cluster } = tiered.nodes.node('b')
  disk.fs.flipBit(eventFiles(disk).sort().at(-1)!, 3000, 0)
  await tiered.admin.removeMember(CONTEXT, 'b')
  const { id } = await untilRetained(tiered, 'b', /is corrupt/)
  t.match(cluster.quarantine.undecided, [{ context: CONTEXT, reason: /cannot be compared.*is corrupt/ }])
  await cluster.quarantine.purge(id)
  t.strictSame(cluster.quarantine.undecided, [])
})

t.test('a member does not attest events from a different history', async t => {
  const tiered = await filled(t, { a: 'PRIMARY' })
  const { options, admin } = tiered.nodes.node('a').cluster
  const attester = new ReplicaAttester({ ...options, metadata: () => admin.metadata } as never)
  const request = {
    cluster: tiered.admin.cluster!,
    contextId: tiered.group,
    name: CONTEXT,
    member: 99,
    from: 0,
    to: 20
  }
  const last = await findTransactionHeader(19, visit => tiered.store('a').state.segments.scan(10, visit))
  t.match(await attester.attest({ ...request, last }), { attestation: { node: 'a' } })
  t.strictSame(await attester.attest({ ...request, last: { ...last!, logTerm: 99 } }), {
    refusal: 'it has a different event at token 19'
  })
})

t.test('an operator can purge an entry that no member attests', async t => {
  const tiered = await filled(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP' })
  corrupt(tiered.nodes.node('a').disk)
  await tiered.admin.removeMember(CONTEXT, 'b')
  const { id } = await untilRetained(tiered, 'b', /too few members/)
  const { quarantine } = tiered.nodes.node('b').cluster
  const { fs } = tiered.nodes.node('b').disk
  const sizes = eventFiles(tiered.nodes.node('b').disk).map(path => fs.contentOf(path).length)
  t.same(quarantine.totals, { entries: 1, bytes: sizes.reduce((sum, bytes) => sum + bytes) })
  const outcomes = await Promise.allSettled([quarantine.purge(id), quarantine.restore(id, 'again')])
  t.match(outcomes, [{ status: 'fulfilled' }, { status: 'rejected' }], 'an entry takes one command at a time')
  t.strictSame(eventFiles(tiered.nodes.node('b').disk), [])
})

t.test("a request to preserve a member's store outlives the deletion of its context", async t => {
  const tiered = await filled(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP' })
  const disk = tiered.nodes.crash('b')
  await tiered.admin.removeMember(CONTEXT, 'b', KEEP)
  await tiered.admin.deleteContext(CONTEXT)
  await tiered.nodes.start('b', disk)
  await until('b has preserved its store', () => disk.fs.exists(`/events/${CONTEXT}/preserved/manifest`))
  const b = await tiered.nodes.restart('b')
  await b.cluster.admin.reconciled()
  t.equal(eventFiles(disk).length, 3)
})

t.test('a SECONDARY that has kept only its event files serves the old events again', async t => {
  const tiered = await filled(t, { a: 'PRIMARY', b: 'SECONDARY' })
  await tiered.admin.updateContext(CONTEXT, AT_ONCE)
  await tiered.untilFiles({ a: '--E' })
  const old = await withoutJournal(tiered.nodes, 'b')
  const disk = Object.assign(new (old.constructor as typeof MemoryDisk)(), { fs: old.fs })
  const b = await tiered.nodes.start('b', disk)
  await eventually(() => b.administration.join({ first: { host: 'a', port: 8224 }, contexts: [] }))
  await until('b is a member again', () => tiered.has('b') && tiered.store('b').lastToken() === 24)
  await tiered.untilFiles({ b: 'EEE' })
  t.strictSame(await tiered.read('a'), range(0, 25))
  await until(
    'the remaining quarantine entry is purged',
    async () => (await listOn(tiered, 'b')).length === 0
  )
})

t.test(
  'a replica whose volume is missing stays closed, and its files are erased once the volume returns',
  async t => {
    const tiered = await filled(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP' })
    await checkpointed(tiered.nodes.node('b'), tiered.group)
    const disk = tiered.nodes.crash('b')
    await disk.fs.rename(`/events/${CONTEXT}`, '/unmounted')
    await disk.fs.syncDirectory('/')
    const b = await tiered.nodes.start('b', disk)
    t.match(b.eventStore.corruptContexts.get(CONTEXT), /If its volume is not mounted/)
    await tiered.admin.deleteContext(CONTEXT)
    await until('b has removed the state', () => !b.eventStore.has(CONTEXT))
    await checkpointed(b, 0)
    tiered.nodes.crash('b')
    await disk.fs.rename('/unmounted', `/events/${CONTEXT}`)
    await tiered.nodes.start('b', disk)
    t.strictSame(eventFiles(disk), [])
  }
)

t.test('a power loss at any step of a removal loses no files', async t => {
  for (let operations = 1, isDone = false; !isDone; operations += 2) {
    const tiered = await filled(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP' })
    const { disk, eventStore } = tiered.nodes.node('b')
    corrupt(tiered.nodes.node('a').disk)
    const quarantine = eventStore.removal.quarantineContext.bind(eventStore.removal)
    const outcome = new Promise<boolean>(resolve => {
      eventStore.removal.quarantineContext = async (...args) => {
        disk.fs.crashAfter(operations)
        await quarantine(...args).then(
          () => resolve(true),
          () => resolve(false)
        )
        await new Promise(() => {})
      }
    })
    await tiered.admin.removeMember(CONTEXT, 'b')
    isDone = await outcome
    await tiered.nodes.restart('b')
    await until('the files are in quarantine', async () =>
      (await listOn(tiered, 'b')).some(({ firstToken, lastToken }) => firstToken === 0 && lastToken === 24)
    )
    t.equal(eventFiles(disk).length, 3, `power loss after ${operations} operations`)
    await tiered.nodes.remove()
  }
})

t.test('the quarantine can be listed while entries are being added and removed', async t => {
  const fs = new FaultyFileSystem({ seed: 1 })
  const entry = '/events/_quarantine/orders.member-4'
  const file = `${entry}/00000000000000000000.events`
  fs.put(file, Buffer.from('events'))
  const racing: FileSystem = {
    ...fs.attach(),
    open: (path, mode) => {
      if (path === file) fs.put(file, undefined)
      return fs.open(path, mode).finally(() => fs.put(path, Buffer.from('{}')))
    }
  }
  const storage = { fs: racing, directory: '/events', suffix: '.events' } as StorageLocation
  const detached = new DetachedReplicas(storage)
  const [listed] = await detached.listQuarantined()
  t.match(
    listed,
    { context: 'orders', isComplete: false },
    'a note that is written right after the attempt to open it is tolerated'
  )
  t.equal(
    await new DetachedReader({ ...storage, detached }).sizeInBytes(listed!),
    0,
    'a file that is purged right after being listed counts as empty'
  )
})

async function filled(
  test: Parameters<typeof TieredNodes.form>[0],
  roles: Record<string, string>
): Promise<TieredNodes> {
  const tiered = await TieredNodes.form(test, roles)
  await tiered.fill(25)
  await tiered.untilEvent(24, ...Object.keys(roles))
  for (const name of Object.keys(roles)) await checkpointed(tiered.nodes.node(name), tiered.group)
  return tiered
}

function corrupt({ fs }: MemoryDisk): void {
  fs.flipBit(FIRST_FILE, 3000, 0)
}

async function untilRetained(tiered: TieredNodes, name: string, reason: RegExp) {
  const find = async () => (await listOn(tiered, name)).find(({ keptBecause }) => reason.test(keptBecause))
  await until(`${name} keeps an entry because of ${reason}`, async () => (await find()) !== undefined)
  return (await find())!
}
