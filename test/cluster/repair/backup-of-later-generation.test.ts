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
