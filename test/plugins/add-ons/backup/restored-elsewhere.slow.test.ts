import t, { type Test } from 'tap'
import { BackupFileRestorer } from '../../../../plugins/add-ons/backup/backup-file-restorer.js'
import { restoreIntoCluster } from '../../../../plugins/add-ons/backup/restore-into-cluster.js'
import { MemoryDisk } from '../../../cluster/memory/memory-node.js'
import { until } from '../../../cluster/memory/memory-nodes.js'
import { CONTEXT, TieredNodes } from '../../../cluster/retention/tiered-nodes.js'
import { BackupVolume } from './memory-backups.js'

const primaries = (...nodes: string[]) => nodes.map(node => ({ node, role: 'PRIMARY' as const }))

async function withBackup(t: Test) {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: 'PRIMARY', c: 'PRIMARY' })
  await tiered.fill(15)
  const volume = new BackupVolume()
  await volume.create(tiered.nodes.node('a'), 'monday')
  const restore = async (node: string, name: string) =>
    restoreIntoCluster(
      await volume.restoreOptions('monday', tiered.nodes.node(node).disk, { [CONTEXT]: name })
    )
  return { tiered, volume, restore, admin: tiered.nodes.node('a').administration }
}

t.test('a new context starts from the store that was restored on another node', async t => {
  const { tiered, restore, admin } = await withBackup(t)
  await restore('c', 'old')
  await t.rejects(admin.createContext({ context: 'old', roles: primaries('a') }), /with c as a PRIMARY/)
  await admin.createContext({ context: 'old', roles: primaries('a', 'c') })
  const { eventStore } = tiered.nodes.node('a')
  await until('a has the events', () => eventStore.has('old') && eventStore.get('old').lastToken() === 14)
})

t.test('rejects the creation of a context that has several stores to start from', async t => {
  const { restore, admin } = await withBackup(t)
  for (const node of ['b', 'c']) await restore(node, 'old')
  await t.rejects(
    admin.createContext({ context: 'old', roles: primaries('a', 'b', 'c') }),
    /restored store on b, and a restored store on c.*Nothing was changed/
  )
  await restore('c', CONTEXT)
  await admin.deleteContext(CONTEXT, { preserveEventStore: true })
  await t.rejects(
    admin.createContext({ context: CONTEXT, roles: primaries('a', 'b', 'c') }),
    /its preserved store, and a restored store on c/
  )
})

t.test('a restore needs the event storage, enough free space, and files that stay unchanged', async t => {
  const { tiered, volume } = await withBackup(t)
  await t.rejects(
    restoreIntoCluster(await volume.restoreOptions('monday', new MemoryDisk())),
    /^\/events does not exist/
  )
  const { disk } = tiered.nodes.node('c')
  const options = await volume.restoreOptions('monday', disk, { [CONTEXT]: 'old' })
  const target = { ...options.target, freeBytesMin: await disk.fs.freeBytes() }
  await t.rejects(restoreIntoCluster({ ...options, target }), /Not enough disk space/)
  t.same(
    disk.fs.paths.filter(path => path.startsWith('/events/old')),
    []
  )

  const files = new BackupFileRestorer(options)
  await files.verify()
  const saved = files.contexts[0]!
  volume.fs.flipBit(`/backups/monday/${saved.segments[0]!.path}`, 3000, 0)
  await t.rejects(files.copyEvents(saved, '/restored'), /has failed: .*events does not match its checksum/)
})
