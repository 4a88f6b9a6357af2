import t, { type Test } from 'tap'
import { backupHealth, backupMetrics } from '../../../../plugins/add-ons/backup/health.js'
import { systemClock } from '../../../../src/kernel/index.js'
import { until } from '../../../cluster/memory/memory-nodes.js'
import { CONTEXT, DAY_MS, HOUR_MS, TieredNodes } from '../../../cluster/retention/tiered-nodes.js'
import { BackupVolume, passBackupTime, trackAges } from './memory-backups.js'

/** Starts the backup plugin's services on a node, with a maximum age of one day. */
async function monitor(t: Test, { nodes }: TieredNodes, name: string) {
  const backups = await new BackupVolume().backupsOf(nodes.node(name))
  const ages = await trackAges(t, nodes, name, backups)
  return {
    ages,
    health: async (ageMsMax = DAY_MS) =>
      backupHealth(backups, ages, { clock: systemClock, ageMsMax }).check(),
    ageHours: () => {
      const age = [...backupMetrics(backups, ages).measurements()].find(
        one => one.name === 'myelin.backup.age'
      )
      return Math.round(age!.value / 3600)
    },
    backUp: async (folder: string) => (await backups.start({ folder, storedOnly: true })).done
  }
}

t.test('a backup on one node counts on every node, also after restarts and without that node', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', x: 'PASSIVE_BACKUP' })
  const [a, x] = [await monitor(t, tiered, 'a'), await monitor(t, tiered, 'x')]
  t.match(await a.health(0), { status: 'UP' }, 'the check is off by default')
  t.match(await a.health(), { status: 'WARN', details: { overdue: ['_admin', CONTEXT] } })
  passBackupTime(2 * HOUR_MS)
  t.equal(a.ageHours(), 2, 'before the first backup, the age is that of the cluster')

  const [problem] = (await x.health()).problems!
  t.match(problem, { kind: 'backupOverdue', command: ['backup', 'create', String, '--stored-only'] })
  await x.backUp(problem!.command![2]!)
  await until('a knows of the backup', async () => (await a.health()).status === 'UP')
  t.equal(a.ageHours(), 0)

  for (const { ages } of [a, x]) await ages.stop()
  tiered.nodes.network.isolate('x')
  await tiered.restart('a')
  passBackupTime(23 * HOUR_MS)
  const restarted = await monitor(t, tiered, 'a')
  t.equal(restarted.ageHours(), 23)
  t.match(await restarted.health(), { status: 'UP' })
  passBackupTime(2 * HOUR_MS)
  t.match(await restarted.health(), { status: 'WARN', details: { overdue: ['_admin', CONTEXT] } })
})

t.test('each context needs a backup of its own, but a new context raises no alarm', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', x: '' })
  const [a, x] = [await monitor(t, tiered, 'a'), await monitor(t, tiered, 'x')]
  await a.backUp('1')
  await tiered.admin.createContext({ context: 'new', roles: [{ node: 'x', role: 'PRIMARY' }] })
  t.match(await a.health(), { status: 'UP' })
  passBackupTime(2 * DAY_MS)
  await a.backUp('2')
  t.same((await a.health()).details?.overdue, ['new'])
  t.equal(a.ageHours(), 48)
  await x.backUp('1')
  await until('the backups of both nodes add up', async () => (await a.health()).status === 'UP')

  await tiered.admin.purgeContext(CONTEXT)
  const recreated = a.ages.list().find(({ name }) => name === CONTEXT)!
  t.equal(
    recreated.takenAtMs,
    undefined,
    'the backup of an earlier context with the same name does not count'
  )
})

t.test('a backup that was dated by a clock that is ahead does not silence the alarm', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  const a = await monitor(t, tiered, 'a')
  passBackupTime(365 * DAY_MS)
  await a.backUp('1')
  t.match(await a.health(), { status: 'UP' })
  passBackupTime(-365 * DAY_MS)
  t.match(await a.health(), { status: 'WARN' })
})
