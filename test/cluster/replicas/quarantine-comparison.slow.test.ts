import t, { type Test } from 'tap'
import { aggregateFeature } from '../../../src/eventstore/index.js'
import { sleep } from '../../../src/kernel/index.js'
import { RECORD_HEADER_BYTES } from '../../../src/storage/index.js'
import { event } from '../../eventstore/store-fixture.js'
import { checkpointed, until } from '../memory/memory-nodes.js'
import { virtualTime } from '../memory/virtual-time.js'
import { AT_ONCE, CONTEXT, eventually, range, TieredNodes } from '../retention/tiered-nodes.js'

const NONE = { events: 0, tokens: [] }
const tokens = (first: number, last: number) => ({ events: last - first + 1, tokens: [{ first, last }] })
const quarantineOf = (tiered: TieredNodes, name: string) => tiered.nodes.node(name).cluster.quarantine

t.test('the events that a recovery has abandoned are unique, although others have their tokens', async t => {
  const tiered = await superseded(t)
  await tiered.fill(28)
  const { id, comparison } = await compared(tiered, 'b')
  t.hasStrict(comparison, { unique: tokens(25, 32), unknown: NONE, isCorrupt: false, isNeeded: false })
  t.strictSame(await exported(tiered, 'b', id), range(25, 33))

  const quarantine = quarantineOf(tiered, 'b')
  for (const lossMax of ['nothing', 7] as const)
    await t.rejects(quarantine.purge(id, lossMax), {
      code: 'AXONIQ-2311',
      message: /destroy 8 events that no member has.*Nothing was changed.*tokens 25 to 32/
    })
  t.match(await quarantine.purge(id, 8), { comparison: { unique: { events: 8 } } })
  t.match(tiered.logged('quarantine entry purged'), [{ id, uniqueEvents: 8, unknownEvents: 0 }])
  t.strictSame(await quarantine.list(), [])
})

t.test('appends that are only in the log of an entry are counted and exported', async t => {
  const tiered = await superseded(t, { isCheckpointed: false })
  const { id, directory } = await compared(tiered, 'b')
  // A replica writes its log to its files before it is quarantined, but not if it is corrupt.
  tiered.nodes.node('b').disk.fs.put(`${directory}/00000000000000000030.events`, undefined)
  const { lastToken, comparison } = await compared(tiered, 'b')
  t.equal(lastToken, 29)
  t.hasStrict(comparison, { unique: tokens(25, 29), unknown: tokens(30, 32) })
  t.match(comparison!.notes, [/only in the entry's log/])
  t.strictSame(await exported(tiered, 'b', id), range(25, 33))
})

t.test('an unreachable member leaves in doubt only what the others lack', async t => {
  const tiered = await filled(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP', c: 'PASSIVE_BACKUP' })
  const disk = tiered.nodes.crash('c')
  await tiered.admin.removeMember(CONTEXT, 'b')
  const { id, comparison } = await compared(tiered, 'b')
  t.hasStrict(comparison, { unique: NONE, unknown: NONE })
  t.strictSame(await exported(tiered, 'b', id), [])

  quarantineOf(tiered, 'b').stop()
  tiered.nodes.crash('a')
  const [doubtful] = await quarantineOf(tiered, 'b').listCompared()
  t.hasStrict(doubtful!.comparison, { unique: NONE, unknown: tokens(0, 24) })
  t.match(doubtful!.comparison!.notes, [/^a cannot compare/, /^c cannot compare/])
  await t.rejects(quarantineOf(tiered, 'b').purge(id, 0), { message: /25 events that the members may lack/ })

  await tiered.nodes.start('c', disk)
  await eventually(() => quarantineOf(tiered, 'b').purge(id, 'nothing'))
})

t.test('a comparison during which a member was lost is not reused once it is back', async t => {
  const tiered = await superseded(t)
  const { nodes } = tiered
  await compared(tiered, 'b')
  quarantineOf(tiered, 'b').stop()
  const { detachedReader } = nodes.node('b').eventStore
  const salvage = detachedReader.salvage.bind(detachedReader)
  detachedReader.salvage = async function* (...args) {
    detachedReader.salvage = salvage
    nodes.crash('a')
    await sleep(virtualTime, 4000)
    yield* salvage(...args)
  }
  t.hasStrict((await quarantineOf(tiered, 'b').listCompared())[0]!.comparison, { unique: NONE })
  await nodes.start('a', nodes.node('a').disk)
  await nodes.settled()
  t.hasStrict((await compared(tiered, 'b')).comparison, { unique: tokens(25, 32), unknown: NONE })
})

t.test('an unregistered node compares its entry with its former cluster', async t => {
  const tiered = await filled(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP', c: 'PASSIVE_BACKUP' })
  tiered.nodes.crash('c')
  await tiered.admin.removeNode('b')
  await until('b has left', () => !tiered.nodes.node('b').administration.isInitialised)
  t.hasStrict((await compared(tiered, 'b')).comparison, { unique: NONE, unknown: NONE })
})

t.test('a member does not have an event that is corrupt on its disk', async t => {
  const tiered = await filled(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP' })
  const { fs } = tiered.nodes.node('a').disk
  quarantineOf(tiered, 'b').stop()
  // Keeps a from repairing the file.
  fs.injectFault(operation => (operation === 'rename' ? new Error('not now') : undefined))
  fs.flipBit(`/events/${CONTEXT}/00000000000000000000.events`, 3000, 0)
  await tiered.admin.removeMember(CONTEXT, 'b')
  t.hasStrict((await compared(tiered, 'b')).comparison, { unique: tokens(0, 0), isNeeded: true })
  fs.injectFault(undefined)
  await until('a has repaired the event from the entry', async () => {
    const { comparison } = await compared(tiered, 'b')
    return comparison!.unique.events === 0
  })
})

t.test('offloaded events count only on the member that has their files', async t => {
  const tiered = await filled(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP', c: 'SECONDARY' })
  await tiered.admin.updateContext(CONTEXT, AT_ONCE)
  await tiered.untilFiles({ a: '--E' })
  quarantineOf(tiered, 'b').stop()
  await tiered.admin.removeMember(CONTEXT, 'b')
  const { id, comparison } = await compared(tiered, 'b')
  t.hasStrict(comparison, { unique: NONE, unknown: NONE })
  tiered.nodes.crash('c')
  const [entry] = await quarantineOf(tiered, 'b').listCompared(id)
  t.hasStrict(entry!.comparison, { unique: NONE, unknown: tokens(0, 19) })
})

t.test('a corrupt entry says so, and exports all events that are still intact', async t => {
  const tiered = await superseded(t)
  const { id, directory } = await compared(tiered, 'b')
  const { fs } = tiered.nodes.node('b').disk
  const newest = fs.paths
    .filter(path => path.startsWith(directory) && path.endsWith('.events'))
    .sort()
    .at(-1)!
  // The header of the transaction with token 30, and the payload of event 32.
  fs.flipBit(newest, RECORD_HEADER_BYTES / 2, 0)
  fs.flipBit(newest, fs.contentOf(newest).length - 100, 0)
  const [entry] = await quarantineOf(tiered, 'b').listCompared(id)
  t.match(entry!.comparison, { unique: { events: 6 }, unknown: tokens(30, 30), isCorrupt: true })
  t.strictSame(await exported(tiered, 'b', id), range(25, 32))
})

t.test('a comparison that takes long continues in the background, and is not repeated', async t => {
  const tiered = await superseded(t)
  const { id } = await compared(tiered, 'b')
  const { detachedReader } = tiered.nodes.node('b').eventStore
  const salvage = detachedReader.salvage.bind(detachedReader)
  let [passes, isHeld] = [0, true]
  detachedReader.salvage = async function* (...args) {
    passes++
    await until('the disk responds', () => !isHeld)
    yield* salvage(...args)
  }
  const quarantine = quarantineOf(tiered, 'b')
  t.equal((await quarantine.listCompared(id))[0]!.comparison, undefined)
  await t.rejects(quarantine.export(id), { code: 'AXONIQ-1900' })
  await t.rejects(quarantine.purge(id, 1000), { message: /an unknown number of events/ })
  isHeld = false
  t.hasStrict((await compared(tiered, 'b')).comparison, { unique: tokens(25, 32) })
  await quarantine.purge(id, 8)
  t.equal(passes, 1)
})

async function filled(t: Test, roles: Record<string, string>): Promise<TieredNodes> {
  const tiered = await TieredNodes.form(t, roles)
  await tiered.fill(25)
  await tiered.untilEvent(24, ...Object.keys(roles))
  for (const name of Object.keys(roles)) await checkpointed(tiered.nodes.node(name), tiered.group)
  return tiered
}

/** The context continues on `a` with 25 events, and `b` quarantines a replica that has more. */
async function superseded(t: Test, { isCheckpointed = true } = {}): Promise<TieredNodes> {
  const tiered = await filled(t, { a: 'PASSIVE_BACKUP', b: 'PRIMARY' })
  const { nodes, group } = tiered
  const behind = nodes.crash('a')
  for (const n of range(25, 33))
    await tiered
      .store('b')
      .feature(aggregateFeature)
      .append([event('long', n, 1000 + n, 'y'.repeat(6000))])
  if (isCheckpointed) await checkpointed(nodes.node('b'), group)
  const ahead = nodes.crash('b')
  const { quorumRecovery } = (await nodes.start('a', behind)).cluster
  const scope = { context: CONTEXT }
  await quorumRecovery.recover({
    ...(await eventually(() => quorumRecovery.preview(scope))),
    ...scope,
    by: 'me'
  })
  await nodes.start('b', ahead)
  return tiered
}

/** Waits until the node has one complete entry, and has compared it. */
async function compared(tiered: TieredNodes, name: string) {
  const quarantine = quarantineOf(tiered, name)
  await until(`${name} has an entry`, async () =>
    (await quarantine.list()).some(({ keptBecause }) => !keptBecause.includes('still being moved'))
  )
  return (await quarantine.listCompared())[0]!
}

async function exported(tiered: TieredNodes, name: string, id: string): Promise<number[]> {
  const found: number[] = []
  for await (const events of (await quarantineOf(tiered, name).export(id)).batches)
    found.push(...events.map(({ token }) => token))
  return found
}
