import t from 'tap'
import { replaceFile } from '../../../../plugins/add-ons/backup/files.js'
import { backupHealth, backupMetrics } from '../../../../plugins/add-ons/backup/health.js'
import { writeManifest } from '../../../../plugins/add-ons/backup/manifest.js'
import { BackupScriptSessions } from '../../../../plugins/add-ons/backup/script-backups.js'
import { ADMIN_GROUP } from '../../../../src/cluster/index.js'
import { systemClock } from '../../../../src/kernel/index.js'
import { StorageFullError } from '../../../../src/storage/index.js'
import { checkpointed, createNodes, until } from '../../../cluster/memory/memory-nodes.js'
import { AT_ONCE, CONTEXT, eventually, TieredNodes } from '../../../cluster/retention/tiered-nodes.js'
import { openDirectory, verifyDirectory } from './directory-backups.js'
import { BackupVolume, gapsIn, passBackupTime, trackAges } from './memory-backups.js'

const NO_MAXIMUM = { clock: systemClock, ageMsMax: 0 }
const FIRST = '/events/orders/00000000000000000000.events'

for (const role of ['PRIMARY', 'ACTIVE_BACKUP', 'PASSIVE_BACKUP', 'SECONDARY'])
  t.test(
    `the backup of a ${role} is current, and is reported as stale when the node is partitioned`,
    async t => {
      // The commit gate is satisfied by either active backup.
      const other = role === 'ACTIVE_BACKUP' ? role : 'PRIMARY'
      const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: other, x: role })
      const { nodes } = tiered
      const volume = new BackupVolume()
      if (role === 'PRIMARY') await eventually(() => tiered.admin.transferLeadership(CONTEXT, 'a'))
      await tiered.fill(5)
      t.match(await volume.create(nodes.node('x'), '1'), { current: true, contexts: [{ lastToken: 4 }] })
      t.match(await verifyDirectory('/backups/1', volume.fs), { exitCode: 0 })
      const before = await trackAges(t, nodes, 'x', await volume.backupsOf(nodes.node('x')))
      before.list()
      await before.stop()
      passBackupTime(60_000)

      nodes.network.isolate('x')
      await tiered.fill(8)
      const stale = await volume.create(nodes.node('x'), '2')
      t.match(stale, { current: false, contexts: [{ lastToken: 4 }] })
      t.same(gapsIn(stale), ['_admin unconfirmed', 'orders unconfirmed'])
      t.match(await verifyDirectory('/backups/2', volume.fs), {
        exitCode: 3,
        text: /token 4 \(may be stale\)\nThis backup is NOT CURRENT/
      })

      const backups = await volume.backupsOf(nodes.node('x'))
      const ages = await trackAges(t, nodes, 'x', backups)
      t.match(await backupHealth(backups, ages, NO_MAXIMUM).check(), {
        status: 'WARN',
        details: { current: false }
      })
      const metrics = backupMetrics(backups, ages)
      const values = Object.fromEntries([...metrics.measurements()].map(({ name, ...rest }) => [name, rest]))
      t.match(values, { 'myelin.backup.stale': { value: 1 }, 'myelin.backup.age': { value: 60 } })

      nodes.network.heal()
      await tiered.untilEvent(7, 'x')
      await until('x has its leaders', () =>
        [ADMIN_GROUP, tiered.group].every(group => nodes.node('x').consensus.leaderOf(group))
      )
      t.match(await (await backups.start({ folder: '3' })).done, {
        current: true,
        contexts: [{ lastToken: 7 }]
      })
      t.match(await backupHealth(backups, ages, NO_MAXIMUM).check(), { status: 'UP' })
    }
  )

t.test('the backup of a leader that has unknowingly lost its quorum is not current', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: 'PRIMARY', x: 'PRIMARY' })
  const x = tiered.nodes.node('x')
  await tiered.fill(5)
  await tiered.untilEvent(4, 'x')
  await eventually(() => tiered.admin.transferLeadership(CONTEXT, 'x'))
  await until('x leads', () => x.consensus.status(tiered.group)?.role === 'leader')
  tiered.nodes.network.isolate('x')
  t.match(gapsIn(await new BackupVolume().create(x, '1')), { 1: 'orders unconfirmed' })
})

t.test('the backup of a node that reaches its leaders but has not caught up is not current', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', x: 'PASSIVE_BACKUP' })
  const x = tiered.nodes.node('x')
  await tiered.fill(5)
  await tiered.untilEvent(4, 'x')
  await checkpointed(x, tiered.group)
  const never = new Promise<void>(() => {})
  tiered.store('x').state.prepare = () => never
  await tiered.fill(8)
  const report = await new BackupVolume().create(x, '1')
  t.same(gapsIn(report), ['orders unconfirmed'])
  t.match(report.contexts, [{ lastToken: 4 }])
})

t.test('stale metadata is a gap, because the node cannot know which contexts it lacks', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', x: 'PASSIVE_BACKUP' })
  await tiered.fill(5)
  tiered.nodes.network.filter = (_from, to, { group }) => to !== 'x' || group !== ADMIN_GROUP
  await tiered.admin.createContext({ context: 'new', roles: [{ node: 'a', role: 'PRIMARY' }] })
  const report = await new BackupVolume().create(tiered.nodes.node('x'), '1')
  t.same(gapsIn(report), ['_admin unconfirmed'])
  t.match(report, { current: false, contexts: [{ name: CONTEXT, lastToken: 4 }] })
})

t.test('contexts that the node does not store are gaps, unless the caller excludes them', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', outside: '' })
  await tiered.joinEmpty('messaging')
  await tiered.admin.setMember(CONTEXT, { node: 'messaging', role: 'MESSAGING_ONLY' })
  for (const name of ['messaging', 'outside']) {
    const volume = new BackupVolume()
    t.same(gapsIn(await volume.create(tiered.nodes.node(name), '1')), ['orders notStored'], name)
    t.match(await volume.create(tiered.nodes.node(name), '2', { storedOnly: true }), {
      current: true,
      warnings: [/does not store orders/]
    })
  }
})

t.test('a context that was created a moment ago is in the backup of every member', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', x: 'PASSIVE_BACKUP' })
  await tiered.admin.createContext({ context: 'new', replicationGroup: CONTEXT })
  const report = await new BackupVolume().create(tiered.nodes.node('x'), '1')
  t.same(gapsIn(report), [])
  t.same(
    report.contexts.map(({ name }) => name),
    ['new', CONTEXT]
  )
})

t.test('a corrupt or closed replica excludes only its own context from the backup', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  const { nodes } = tiered
  await tiered.admin.createContext({ context: 'other' })
  await tiered.fill(15)
  await nodes.append('other')
  await checkpointed(nodes.node('a'), tiered.group)
  const volume = new BackupVolume()

  nodes.node('a').disk.fs.flipBit(FIRST, 30_000, 1)
  const corrupt = await volume.create(nodes.node('a'), '1')
  t.same(gapsIn(corrupt), ['orders unreadable'])
  t.match(corrupt, {
    contexts: [{ name: 'other', lastToken: 0 }],
    warnings: [/0\.events is probably corrupt/]
  })
  t.same(await volume.fs.list('/backups/1/contexts'), ['other'])

  await nodes.node('a').disk.fs.remove(FIRST.replace('00.events', '10.events'))
  await tiered.restart('a')
  t.same(gapsIn(await volume.create(nodes.node('a'), '2')), ['orders unavailable'])
  t.match(await verifyDirectory('/backups/2', volume.fs), { exitCode: 3, text: /lacks orders/ })
  const restored = await createNodes(t).start('new', await volume.restore('2', 'new'))
  t.equal(restored.eventStore.get('other').lastToken(), 0)
})

t.test('without the SECONDARY, offloaded events come from an earlier backup or are a gap', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', s: 'SECONDARY' }, { secondaryTimeoutMs: 0 })
  await tiered.fill(35)
  await tiered.admin.updateContext(CONTEXT, AT_ONCE)
  await tiered.untilFiles({ a: '---E' })
  const volume = new BackupVolume()
  const a = tiered.nodes.node('a')
  t.same(gapsIn(await volume.create(a, '1')), [])
  tiered.nodes.crash('s')
  t.same(gapsIn(await volume.create(a, '2')), [])
  t.same(gapsIn(await new BackupVolume().create(a, '1')), ['orders unreadable'])
})

t.test('a node that cannot write a checkpoint backs up its last one, and reports the gap', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  const a = tiered.nodes.node('a')
  await tiered.fill(3)
  await checkpointed(a, ADMIN_GROUP, tiered.group)
  a.disk.fs.injectFault((operation, path) =>
    operation === 'write' && path.startsWith('/events') ? new StorageFullError('full') : undefined
  )
  await tiered.fill(4)
  const report = await new BackupVolume().create(a, '1')
  t.same(gapsIn(report), ['orders noCheckpoint'])
  t.match(report.contexts, [{ lastToken: 2 }])
})

t.test('a backup from before the previous release is refused, is not pruned, and does not count', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  await tiered.fill(3)
  const a = tiered.nodes.node('a')
  const volume = new BackupVolume()
  const { gaps: _gaps, ...report } = await volume.create(a, '1')
  const { manifest } = await openDirectory(volume.fs, '/backups/1')
  await writeManifest(volume.fs, '/backups/1', { ...manifest, version: '0.4.0' })
  await replaceFile(volume.fs, '/backups/_last-backup.json', JSON.stringify(report))

  const refusal = /written by Myelin 0.4.0.*Restore it with the version that wrote it/
  await t.rejects(verifyDirectory('/backups/1', volume.fs), refusal)
  t.equal((await volume.backupsOf(a)).status.last, undefined)
  t.match(await volume.create(a, '2', { keep: 1 }), { current: true, removed: { length: 0 } })
  await t.rejects(openDirectory(volume.fs, '/backups/1'), refusal, 'it is still there')
})

t.test('a script gets current files, or an error', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', x: 'PASSIVE_BACKUP' })
  const x = tiered.nodes.node('x')
  const volume = new BackupVolume()
  let nowMs = 0
  const scripts = new BackupScriptSessions({
    backups: await volume.backupsOf(x),
    stores: () => true,
    fs: volume.fs,
    clock: { ...systemClock, now: () => ++nowMs }
  })
  const list = async (list: string, context = CONTEXT, allowStale = false) =>
    (await scripts.context(context, { list, allowStale })).saved.checkpoint.segments.nextToken
  await tiered.fill(1)
  const [first, second] = await Promise.all([
    scripts.create(false),
    until('it runs', async () => (await volume.directories).length > 0).then(() => scripts.create(false))
  ])
  t.not(first, second, 'a request does not join a backup that started before it')
  await tiered.fill(2)
  t.same([await list('events'), await list('keys')], [1, 1], 'one run of a script sees one backup')
  t.equal(await list('events'), 2, 'its next run sees a new one')

  const asTenant = () => scripts.directory({ list: 'log', allowStale: false, tenant: { sees: () => true } })
  const shared = [...(await Promise.all([asTenant(), asTenant()])), await asTenant()]
  t.match(
    [...new Set(shared)].join(),
    /^[^,]*application-backups[^,]*$/,
    'callers without ADMIN share one backup'
  )
  t.match(await scripts.directory({ list: 'log', allowStale: false }), /controldb-backups/)

  await tiered.admin.createContext({ context: 'new', replicationGroup: CONTEXT })
  await t.rejects(list('new', 'new'), /was taken before this node stored new/)
  t.equal(await list('new', 'new'), 0)

  tiered.nodes.network.isolate('x')
  await tiered.fill(3)
  await t.rejects(scripts.create(false), { code: 'AXONIQ-7000', message: /is not current/ } as never)
  await t.rejects(list('events'), /is not current/)
  await t.rejects(scripts.directory({ list: 'log', allowStale: false }), /is not current/)
  t.equal(await list('keys', CONTEXT, true), 2)
})

t.test("a tenant's backup gives way to the operator's, and does not pass for one", async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  await tiered.fill(5)
  const volume = new BackupVolume()
  const backups = await volume.backupsOf(tiered.nodes.node('a'))
  const finished: string[] = []
  const ofTenant = backups.createForTenant({ folder: 'tenant' }).finally(() => finished.push('tenant'))
  for (let step = 0; step < 100_000 && (await volume.directories).length === 0; step++)
    await Promise.resolve()
  await (await backups.start({ folder: 'operator' })).done.finally(() => finished.push('operator'))
  await ofTenant
  t.same(finished, ['operator', 'tenant'])
  t.match(await verifyDirectory('/backups/tenant', volume.fs), { exitCode: 0 })
  t.match(backups.status, { last: { folder: '/backups/operator' }, running: undefined, failed: undefined })
})
