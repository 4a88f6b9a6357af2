import t from 'tap'
import { BackupVolume } from '../../plugins/backup/memory-backups.js'
import { until } from '../memory/memory-nodes.js'
import { CONTEXT, TieredNodes } from '../retention/tiered-nodes.js'
import { fileOf, scrub, write } from './corruption.js'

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
