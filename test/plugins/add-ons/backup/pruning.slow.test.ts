import t, { type Test } from 'tap'
import type { BackupRequest } from '../../../../plugins/add-ons/backup/backup-status.js'
import { writeFile } from '../../../../plugins/add-ons/backup/files.js'
import { aggregateFeature } from '../../../../src/eventstore/index.js'
import { readFile } from '../../../../src/storage/index.js'
import { coldCopy } from '../../../cluster/memory/cold-copy.js'
import { checkpointed, until } from '../../../cluster/memory/memory-nodes.js'
import { CONTEXT, eventually, TieredNodes } from '../../../cluster/retention/tiered-nodes.js'
import { event } from '../../../eventstore/store-fixture.js'
import { transform } from '../../../eventstore/transformations/transformation-fixture.js'
import { openDirectory } from './directory-backups.js'
import { BackupVolume } from './memory-backups.js'

const FIRST = 'orders/00000000000000000000.events'

/** Creates a cluster with 15 events, and the backups `1` and `2` of its last node. */
async function withBackups(t: Test, roles: Record<string, string> = { a: 'PRIMARY' }) {
  const tiered = await TieredNodes.form(t, roles)
  const volume = new BackupVolume()
  const node = () => tiered.nodes.node(Object.keys(roles).at(-1)!)
  const create = (folder: string, request: Partial<BackupRequest> = { keep: 1 }) =>
    volume.create(node(), folder, request)
  await tiered.fill(12)
  await create('1', {})
  await tiered.fill(15)
  await create('2', {})
  return { tiered, volume, node, create }
}

t.test('removes backups whose content is in later ones, even after a transformation', async t => {
  const { tiered, volume, create } = await withBackups(t)
  await tiered.fill(25)
  t.match(await create('3', { keep: 2 }), { removed: ['/backups/1'] })
  await transform(tiered.store('a'), new Map([0, 24].map(n => [n, event('long', n, 1000 + n, 'new')])))
  t.same((await create('4')).warnings, [])
  t.same(await volume.directories, ['4'])
})

t.test('reuses the newest copy of each file, however the earlier backups are named', async t => {
  const { tiered, volume, create } = await withBackups(t)
  await tiered.fill(25)
  await create('1b', {})
  const { contexts } = (await openDirectory(volume.fs, '/backups/1b')).manifest
  const bytes = contexts
    .flatMap(({ segments, keys }) => [...segments, ...keys])
    .reduce((sum, file) => sum + file.bytes, 0)
  t.equal((await create('3', {})).reusedBytes, bytes)
})

t.test('a backup is complete even if pruning fails, and the older ones remain', async t => {
  const { volume, create } = await withBackups(t)
  const mount = volume.mountedOn.bind(volume)
  volume.mountedOn = disk => {
    const fs = mount(disk)
    const isWritten = () => volume.fs.paths.includes('/backups/3/manifest')
    const list = (path: string) =>
      path === '/backups' && isWritten() ? Promise.reject(new Error('EIO')) : fs.list(path)
    return { ...fs, list }
  }
  t.match(await create('3'), { current: true, warnings: ['Failed to remove older backups: EIO'] })
  t.same(await volume.directories, ['1', '2', '3'])
})

t.test('a backup leaves the incomplete backup of another node untouched', async t => {
  const { volume, create } = await withBackups(t)
  await writeFile(volume.fs, '/backups/3/incomplete', [Buffer.from('other/1')])
  await t.rejects(create('3'), /Another node has started a backup/)
  t.same(await volume.fs.list('/backups/3'), ['incomplete'])
})

t.test('retains the last backup of a deleted context, and reports it on every run', async t => {
  const { tiered, volume, create } = await withBackups(t)
  await tiered.admin.deleteContext(CONTEXT)
  for (const folder of ['3', '4']) {
    t.match(await create(folder), {
      current: true,
      kept: [{ folder: '/backups/2' }],
      warnings: [
        /backups\/2 was retained because it is the last backup of orders.*only copy.*move that directory/
      ]
    })
    t.same(await volume.directories, ['2', folder])
  }
})

t.test(
  'a recreated context does not supersede the backup of the deleted one, even with more events',
  async t => {
    const { tiered, volume, create } = await withBackups(t)
    await tiered.admin.deleteContext(CONTEXT)
    await tiered.admin.createContext({ context: CONTEXT })
    await tiered.fill(25)
    await create('3')
    t.same(await volume.directories, ['2', '3'])
  }
)

t.test('retains the last backup of a context that was removed from the node', async t => {
  const { tiered, volume, create } = await withBackups(t, { a: 'PRIMARY', x: 'PASSIVE_BACKUP' })
  await tiered.admin.removeMember(CONTEXT, 'x')
  await create('3', { keep: 1, storedOnly: true })
  t.same(await volume.directories, ['2', '3'])
})

t.test('retains the last current backup until there is a newer one', async t => {
  const { tiered, volume, node, create } = await withBackups(t, { a: 'PRIMARY', x: 'PASSIVE_BACKUP' })
  tiered.nodes.network.isolate('x')
  await create('3')
  t.match((await create('4')).kept, [{ folder: '/backups/2', reasons: [/last backup that was current/] }])
  t.same(await volume.directories, ['2', '4'])
  tiered.nodes.network.heal()
  await until('x has its leaders', () => [0, tiered.group].every(group => node().consensus.leaderOf(group)))
  await create('5')
  t.same(await volume.directories, ['5'])
})

t.test('retains expired events in as few backups as possible, unless pruneExpired is set', async t => {
  const { tiered, volume, node, create } = await withBackups(t)
  await tiered.fill(35)
  await create('3', {})
  await tiered.deleteFullSegments()
  await until('events are deleted', () => node().eventStore.durableRange(tiered.group).firstToken === 30)
  t.match((await create('4')).kept, [{ reasons: ['no other backup has events 0-29 of orders'] }])
  t.same(await volume.directories, ['3', '4'])
  const { warnings } = await create('5', { keep: 1, pruneExpired: true })
  t.match(warnings.at(-1), /Events 0-29 of orders are no longer in any backup/)
  t.same(await volume.directories, ['5'])
})

for (const isCorrupt of [false, true])
  t.test(
    `reports the expired events of a reduced backup only if no intact copy remains (${isCorrupt ? 'none' : 'one'} does)`,
    async t => {
      const { tiered, volume, node, create } = await withBackups(t)
      await tiered.admin.createContext({ context: 'other' })
      await create('3')
      await tiered.admin.deleteContext('other')
      await tiered.fill(35)
      await create('4', {})
      await tiered.deleteFullSegments()
      await until('events are deleted', () => node().eventStore.durableRange(tiered.group).firstToken === 30)
      if (isCorrupt)
        await writeFile(volume.fs, '/backups/4/contexts/orders/00000000000000000010.events', [
          Buffer.from('x')
        ])
      const { warnings } = await create('5', { keep: 2, pruneExpired: true })
      t.same(await volume.directories, ['3', '4', '5'])
      t.same(
        warnings.filter(warning => warning.includes('no longer in any backup')),
        isCorrupt ? ['Events 0-14 of orders are no longer in any backup: retention had deleted them.'] : []
      )
    }
  )

t.test('retains the only intact backup of a context next to a corrupt one with more events', async t => {
  const { volume, node, create } = await withBackups(t)
  node().disk.fs.flipBit('/events/orders/00000000000000000010.events', 100, 1)
  volume.fs.flipBit('/backups/2/contexts/orders/00000000000000000010.events', 100, 1)
  t.match((await create('3', { keep: 2 })).kept, [
    {
      folder: '/backups/1',
      reasons: [/events 0-11 of orders \(the context is corrupt in \/backups\/2\)/, /current/]
    }
  ])
  t.same(await volume.directories, ['1', '2', '3'])
})

t.test('retains a backup with events that were lost in quorum-loss recovery', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PASSIVE_BACKUP', x: 'PRIMARY' })
  const { nodes } = tiered
  const volume = new BackupVolume()
  await tiered.fill(3)
  await tiered.untilEvent(2, 'a')
  nodes.network.filter = (_from, _to, { group }) => group !== tiered.group
  for (let n = 0; n < 2; n++)
    await tiered
      .store('x')
      .feature(aggregateFeature)
      .append([event('lost', n)])
  await volume.create(nodes.node('x'), '1')
  const disk = nodes.crash('x')
  nodes.network.filter = () => true
  await eventually(() =>
    nodes.node('a').cluster.quorumRecovery.recover({
      context: CONTEXT,
      by: 'test',
      node: 'a',
      cluster: tiered.admin.cluster!
    })
  )
  await tiered.fill(8)
  await nodes.start('x', disk)
  await eventually(() => tiered.admin.setMember(CONTEXT, { node: 'x', role: 'PASSIVE_BACKUP' }))
  await tiered.untilEvent(7, 'x')
  await nodes.settled()
  t.match(await volume.create(nodes.node('x'), '2', { keep: 1 }), {
    contexts: [{ lastToken: 7 }],
    kept: [{ folder: '/backups/1', reasons: [/has a different history/] }]
  })
})

for (const isRolledBack of [false, true])
  t.test(
    `a backup without a segment in common is ${isRolledBack ? 'retained after' : 'removed without'} a rollback`,
    async t => {
      const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
      const { nodes } = tiered
      const volume = new BackupVolume()
      const copy = await coldCopy(nodes, 'a')
      await tiered.fill(5)
      await volume.create(nodes.node('a'), '1')
      const disk = nodes.crash('a')
      nodes.clocks.pass(1000)
      const a = await nodes.start('a', isRolledBack ? copy : disk)
      await tiered.fill(25)
      await tiered.deleteFullSegments()
      await until('events are deleted', () => a.eventStore.durableRange(tiered.group).firstToken === 20)
      await volume.create(a, '2', { keep: 1, pruneExpired: true })
      t.same(await volume.directories, isRolledBack ? ['1', '2'] : ['2'])
    }
  )

t.test('removes an interrupted backup, unless it has the last event files of a context', async t => {
  const { tiered, volume, node, create } = await withBackups(t)
  const events = await readFile(volume.fs, `/backups/2/contexts/${FIRST}`)
  volume.fs.injectFault((_, path) =>
    path.endsWith('manifest') && /\/[34]\//.test(path) ? new Error('I/O error') : undefined
  )
  for (const folder of ['3', '4']) await t.rejects(create(folder), /I\/O error/)
  t.same(await volume.directories, ['1', '2', '3', '4'], 'a backup that fails removes nothing')
  volume.fs.injectFault(undefined)
  await writeFile(volume.fs, `/backups/4/contexts/${FIRST.replace('orders', 'gone')}`, [events])
  await checkpointed(node(), tiered.group)
  t.match((await create('5')).kept, [{ folder: '/backups/4', reasons: [/event files of gone/] }])
  t.same(await volume.directories, ['4', '5'])
})
