import { dirname } from 'node:path'
import t from 'tap'
import { retentionFeature } from '../../../src/eventstore/index.js'
import { MemoryKeyValueStore, StorageFullError, writeFileAndSync } from '../../../src/storage/index.js'
import { FaultyFileSystem } from '../../../src/storage/testing.js'
import { append, source } from '../../eventstore/dcb/dcb-fixture.js'
import { StoreFixture } from '../../eventstore/store-fixture.js'
import { BackupVolume } from '../../plugins/add-ons/backup/memory-backups.js'
import { checkpointed, until } from '../memory/memory-nodes.js'
import { flip } from '../repair/corruption.js'
import { CONTEXT, TieredNodes } from './tiered-nodes.js'

const ACCOUNT = { from: 0, criteria: [{ tags: ['account=1'] }] }
const DELETED = { code: 'AXONIQ-9000' }

t.test('an entity whose first event is deleted is never read partially', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' }, { dcb: true })
  await append(tiered.store('a'), [{ id: 'opened', name: 'Opened', tags: ['account=1'] }])
  await tiered.fill(15)
  await append(tiered.store('a'), [{ id: 'debited', name: 'Debited', tags: ['account=1'] }])
  await tiered.deleteFullSegments()
  await tiered.untilFiles({ a: 'E' })
  await t.rejects(source(tiered.store('a'), ACCOUNT), DELETED)

  const volume = new BackupVolume()
  await volume.create(tiered.nodes.node('a'), '1')
  const restored = await tiered.nodes.start('r', await volume.restore('1', 'r'))
  await t.rejects(source(restored.eventStore.get(CONTEXT), ACCOUNT), DELETED, 'after a restore')

  await tiered.admin.deleteContext(CONTEXT, { preserveEventStore: true })
  await tiered.admin.createContext({ context: CONTEXT, dcbContext: true })
  await until('the context is open', () => tiered.has('a'))
  await t.rejects(source(tiered.store('a'), ACCOUNT), DELETED, 'from a preserved store')

  await checkpointed(tiered.nodes.node('a'), tiered.group)
  const { fs: all } = tiered.nodes.node('a').disk
  const fs = new FaultyFileSystem({ seed: 1 })
  for (const path of all.paths.filter(path => path.startsWith('/events/'))) {
    await writeFileAndSync(fs, path, [all.contentOf(path)])
    await fs.syncDirectory(dirname(path))
  }
  const options = { fs, store: new MemoryKeyValueStore(), directory: '', event: { takeOverUnknown: true } }
  const node = await StoreFixture.open(options)
  // A DCB context waits for the newest feature version, which is proposed by a timer.
  const ticking = setInterval(() => node.clock.advance(100), 5)
  t.teardown(() => clearInterval(ticking))
  t.teardown(() => node.eventStore.close())
  await node.contexts.createContext({ context: CONTEXT, dcbContext: true })
  const result = await source(node.eventStore.get(CONTEXT), ACCOUNT).catch(({ code }) => code)
  t.same(result, DELETED.code, 'from the event files alone')

  const store = node.eventStore.get(CONTEXT)
  const reopened = [{ id: 'again', name: 'Opened', tags: ['account=2'] }]
  const unlessOpened = { from: 0, criteria: [{ tags: ['account=2'] }] }
  t.equal(await append(store, reopened, unlessOpened), 'conflict', 'a deleted event may have had the tag')
  t.same(await source(store, { ...ACCOUNT, from: store.firstToken() }), ['debited'])
  await until(
    'the context uses the newest feature version',
    () => store.feature(retentionFeature).isSupported
  )
  await store.feature(retentionFeature).ignoreDeleted(true)
  t.same(await source(store, ACCOUNT), ['debited'])
})

for (const hasState of [true, false])
  t.test(
    `an entity is never read partially after a restore from quarantine ${hasState ? 'with' : 'without'} its state`,
    async t => {
      const tiered = await TieredNodes.form(t, { a: 'PASSIVE_BACKUP', b: 'PRIMARY' }, { dcb: true })
      const { cluster, disk, eventStore } = tiered.nodes.node('a')
      await append(tiered.store('b'), [{ id: 'opened', name: 'Opened', tags: ['account=1'] }])
      await tiered.fill(15)
      await append(tiered.store('b'), [{ id: 'debited', name: 'Debited', tags: ['account=1'] }])
      await tiered.untilEvent(15, 'a')
      await tiered.deleteFullSegments()
      await tiered.untilFiles({ a: 'E' })
      await checkpointed(tiered.nodes.node('b'), tiered.group)
      // Otherwise the quarantine entry would be purged immediately.
      flip(tiered.nodes.node('b').disk.fs, 12)
      await tiered.nodes.node('b').eventStore.integrity.stop()
      disk.fs.injectFault((operation, path) =>
        !hasState && operation === 'write' && path.includes('/preserved/')
          ? new StorageFullError('full')
          : undefined
      )
      await tiered.admin.removeMember(CONTEXT, 'a')
      await until('a keeps its files', async () =>
        (await cluster.quarantine.list()).some(({ keptBecause }) => /too few/.test(keptBecause))
      )
      disk.fs.injectFault(undefined)
      const restoring = cluster.quarantine.restore((await cluster.quarantine.list())[0]!.id, 'again')
      if (!hasState) return void (await t.rejects(restoring, /cannot be restored with a gap/))
      await restoring
      await tiered.admin.createContext({ context: 'again', dcbContext: true })
      await until('the events are restored', () => eventStore.knownHead('again') === 16)
      await t.rejects(source(eventStore.get('again'), ACCOUNT), { message: /Retention has deleted/ })
    }
  )
