import t, { type Test } from 'tap'
import { restoreIntoCluster } from '../../../plugins/backup/restore-into-cluster.js'
import { until } from '../../cluster/memory/memory-nodes.js'
import { CONTEXT, TieredNodes } from '../../cluster/retention/tiered-nodes.js'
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
  return { tiered, restore, admin: tiered.nodes.node('a').administration }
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
