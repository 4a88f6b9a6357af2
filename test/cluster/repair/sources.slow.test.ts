import t from 'tap'
import { BackupVolume } from '../../plugins/add-ons/backup/memory-backups.js'
import { checkpointed, until } from '../memory/memory-nodes.js'
import { CONTEXT, eventually, range, TieredNodes } from '../retention/tiered-nodes.js'
import { fileOf, flip, scrub, untilHealed, write } from './corruption.js'

t.test('a recreated context can be repaired from its backup directory', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  await tiered.admin.deleteContext(CONTEXT)
  await tiered.admin.createContext({ context: CONTEXT })
  await until('the context is open', () => tiered.has('a'))
  await tiered.fill(15)
  const node = tiered.nodes.node('a')
  const volume = new BackupVolume()
  await volume.create(node, 'monday')
  for (const path of volume.fs.paths) await write(node.disk.fs, path, volume.fs.contentOf(path))
  node.disk.fs.flipBit(fileOf(0).replace(CONTEXT, `${CONTEXT}.2`), 1000, 0)
  t.same(await scrub(tiered, 'a'), ['0'])
  await t.resolves(node.cluster.repair.repair(CONTEXT, '/backups/monday'))
  t.equal(node.cluster.repair.status.corrupt.length, 0)
})

t.test('only a few repair commands may wait for the repair in progress', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  const { cluster, eventStore } = tiered.nodes.node('a')
  let finish = () => {}
  const running = new Promise<void>(resolve => {
    finish = resolve
  })
  void eventStore.integrity.repairer.runExclusive(() => running)
  const waiting = Array.from({ length: 16 }, () => cluster.repair.repair(CONTEXT))
  await t.rejects(cluster.repair.repair(CONTEXT), { code: 'AXONIQ-1900' })
  await t.rejects(cluster.repair.acceptLoss(CONTEXT), { code: 'AXONIQ-1900' })
  await t.rejects(cluster.repair.forgetDirectories(CONTEXT), { code: 'AXONIQ-1900' })
  finish()
  await Promise.all(waiting)
  await t.resolves(cluster.repair.repair(CONTEXT))
})

t.test('a repair reads the three newest detached replicas of another node', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', x: '' })
  const [a, x] = [tiered.nodes.node('a'), tiered.nodes.node('x')]
  await tiered.fill(25)
  await checkpointed(a, tiered.group)
  const detachedFile = (generation: number, segment: number) =>
    fileOf(segment).replace(CONTEXT, `${CONTEXT}.${generation}`)
  // Only the oldest of the four directories has the segment.
  for (const [generation, segment] of [
    [5, 0],
    [4, 0],
    [3, 0],
    [2, 10]
  ] as const)
    await write(x.disk.fs, detachedFile(generation, segment), a.disk.fs.contentOf(fileOf(segment)))
  flip(a.disk.fs, 12)
  await a.eventStore.integrity.check({ name: CONTEXT, group: tiered.group }, [[12, 13]])
  t.equal(a.eventStore.integrity.stats.checks, 1)
  t.same(await scrub(tiered, 'a'), ['12'])
  t.equal(x.eventStore.detachedReader.stats.bytes, 0)

  await x.disk.fs.remove(detachedFile(5, 0))
  await until('a has repaired its file', () => a.cluster.repair.status.filesRepaired === 1)
  t.same(await tiered.read('a'), range(0, 25))
  t.ok(x.eventStore.detachedReader.stats.bytes > 0)
})

t.test(
  'corruption found during an attestation is repaired from the quarantine of the requesting node',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY', x: 'PASSIVE_BACKUP' })
    const [a, x] = [tiered.nodes.node('a'), tiered.nodes.node('x')]
    await tiered.fill(25)
    await tiered.untilEvent(24, 'x')
    for (const node of [a, x]) await checkpointed(node, tiered.group)
    // Simulate a large store, where a scrub pass takes days.
    await a.eventStore.integrity.scrubber.stop()
    flip(a.disk.fs, 12)
    await tiered.admin.removeMember(CONTEXT, 'x')
    await until('a has repaired its file', () => a.cluster.repair.status.filesRepaired === 1)
    t.same(await tiered.read('a'), range(0, 25))
  }
)

t.test('a placeholder on the members does not justify purging the real event', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', x: 'PASSIVE_BACKUP' })
  const a = tiered.nodes.node('a')
  await tiered.fill(25)
  await tiered.untilEvent(24, 'x')
  for (const name of ['a', 'x']) await checkpointed(tiered.nodes.node(name), tiered.group)
  const away = tiered.nodes.crash('x')
  await tiered.admin.removeMember(CONTEXT, 'x')
  await until('x is no longer a member', () => a.consensus.membershipOf(tiered.group)!.members.length === 1)
  flip(a.disk.fs, 12)
  t.same(await scrub(tiered, 'a'), ['12'])
  t.same(await a.cluster.repair.acceptLoss(CONTEXT), [[12, 13]])
  const x = await tiered.nodes.start('x', away)
  await until('x keeps its files', async () =>
    (await x.cluster.quarantine.list()).some(({ keptBecause }) =>
      /only a placeholder for the event with token 12/.test(keptBecause)
    )
  )
})

t.test('a quarantine entry that has only the same placeholder is purged', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', x: 'PASSIVE_BACKUP' })
  const [a, x] = [tiered.nodes.node('a'), tiered.nodes.node('x')]
  await tiered.fill(25)
  await tiered.untilEvent(24, 'x')
  for (const node of [a, x]) {
    await checkpointed(node, tiered.group)
    flip(node.disk.fs, 12, 22)
  }
  for (const name of ['a', 'x']) await scrub(tiered, name)
  t.equal((await a.cluster.repair.acceptLoss(CONTEXT)).length, 2)
  await tiered.admin.removeMember(CONTEXT, 'x')
  await until('x has a quarantine entry', async () => (await x.cluster.quarantine.list()).length === 1)
  await until('x has purged the entry', async () => (await x.cluster.quarantine.list()).length === 0)
})

t.test(
  "a closed replica is repaired from a leaving member whose removal needs that replica's vote",
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: 'PRIMARY', other: '' })
    const { nodes, admin, group } = tiered
    await tiered.fill(5)
    await tiered.untilEvent(4, 'b')
    await checkpointed(nodes.node('b'), group)
    const disk = nodes.crash('b')
    flip(disk.fs, 2)
    const { fs } = nodes.node('a').disk
    const unreadable = new Error('the disk of a is busy')
    fs.injectFault((operation, path) =>
      operation === 'read' && path.endsWith('.events') ? unreadable : undefined
    )
    const { cluster, eventStore } = await nodes.start('b', disk)
    await admin.removeMember(CONTEXT, 'a')
    const { metadata } = cluster.admin
    await until('b knows of the removal', () => metadata.membersOf(metadata.find(CONTEXT)!).length === 1)
    t.ok(eventStore.corruptContexts.has(CONTEXT))
    fs.injectFault(undefined)
    await untilHealed(tiered, 'b')
    t.same(await eventually(() => tiered.read('b')), range(0, 5))
  }
)
