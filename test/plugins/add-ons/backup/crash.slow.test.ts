import t from 'tap'
import { writeFile } from '../../../../plugins/add-ons/backup/files.js'
import { resolveInterruptedRestore } from '../../../../plugins/add-ons/backup/restore.js'
import { restoreIntoCluster } from '../../../../plugins/add-ons/backup/restore-into-cluster.js'
import { snapshotFeature } from '../../../../src/eventstore/index.js'
import { OfflineSegments } from '../../../../src/storage/index.js'
import { MemoryDisk } from '../../../cluster/memory/memory-node.js'
import { createNodes } from '../../../cluster/memory/memory-nodes.js'
import { CONTEXT, TieredNodes } from '../../../cluster/retention/tiered-nodes.js'
import { event } from '../../../eventstore/store-fixture.js'
import { streamOf } from '../../../eventstore/transfer-fixture.js'
import { openDirectory, verifyDirectory } from './directory-backups.js'
import { BackupVolume } from './memory-backups.js'

const SEEDS = process.env.CI_FULL === '1' ? 3 : 1

/** Returns the directories that claim to be complete backups. Rejects if any of them fails verification. */
async function completeBackups({ fs, directories: folders }: BackupVolume): Promise<string[]> {
  const whole: string[] = []
  for (const name of await folders) {
    if ((await openDirectory(fs, `/backups/${name}`).catch(() => undefined)) === undefined) continue
    await verifyDirectory(`/backups/${name}`, fs)
    whole.push(name)
  }
  return whole
}

t.test('power loss', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  const node = tiered.nodes.node('a')
  const template = new BackupVolume()
  for (const [name, events] of Object.entries({ 1: 5, 2: 15 })) {
    await tiered.fill(events)
    await tiered
      .store('a')
      .feature(snapshotFeature)
      .append(event('long', events - 1))
    await template.create(node, name)
  }
  const saved = await streamOf(tiered.store('a'))
  await tiered.fill(25)

  await t.test(
    'at any step of a backup leaves earlier backups intact, and no partial backup that looks complete',
    async t => {
      const outcomes = new Set<string>()
      for (let seed = 1; seed <= SEEDS; seed++)
        for (let step = 1, hasEnded = false; !hasEnded; step++) {
          const volume = await template.copy(seed * 1000 + step)
          const lastStep = volume.fs.operations + step
          volume.fs.crashAfter(step)
          const report = await volume.create(node, '3', { keep: 2 }).catch(() => undefined)
          hasEnded = volume.fs.operations < lastStep
          volume.fs.crash()
          const whole = await completeBackups(volume)
          outcomes.add(whole.join())
          if (report !== undefined && !whole.includes('3')) t.fail(`step ${step}: a reported backup is lost`)
          if ((await volume.backupsOf(node)).status.last === undefined) t.fail(`step ${step}: no last backup`)

          const next = whole.includes('3') ? '4' : '3'
          await volume.create(node, next, { keep: 1 })
          volume.fs.crash()
          const left = [await volume.directories, await completeBackups(volume)].join(' ')
          if (left !== `${next} ${next}`) t.fail(`seed ${seed}, step ${step}: the next backup leaves ${left}`)
        }
      t.same([...outcomes], ['1,2', '1,2,3', '2,3'])
    }
  )

  await t.test(
    'at any step of a restore leaves nothing or everything, or a marker that leads to one of them',
    async t => {
      const outcomes = new Set<string>()
      for (let step = 1, hasEnded = false; !hasEnded; step++) {
        const disk = new MemoryDisk()
        disk.fs.crashAfter(step)
        hasEnded = await template.restore('2', 'new', disk).then(
          () => true,
          () => false
        )
        disk.crash()
        const isMarked = await disk.fs.exists('/control/_restoring')
        const { fs, target } = await template.restoreOptions('2', disk)
        if (isMarked) await resolveInterruptedRestore(fs, target)
        const outcome = disk.fs.paths.length === 0 ? 'nothing' : 'everything'
        outcomes.add(hasEnded ? `ended with ${outcome}` : isMarked ? `marked, then ${outcome}` : outcome)
        if (outcome !== 'everything') continue
        const restored = await createNodes(t).start('new', disk)
        t.same(await streamOf(restored.eventStore.get(CONTEXT)), saved)
      }
      outcomes.delete('everything')
      t.same(
        [...outcomes],
        ['nothing', 'marked, then nothing', 'marked, then everything', 'ended with everything']
      )
    }
  )

  await t.test('a restore does not replace an event file that appears while it runs', async t => {
    const disk = new MemoryDisk()
    const path = `/events/${CONTEXT}/00000000000000000000.events`
    const store = disk.store.attach()
    t.capture(disk.store, 'attach', () => store)
    t.capture(store, 'close', () => writeFile(disk.fs, path, [Buffer.from('copied')]))
    await t.rejects(template.restore('2', 'new', disk), /Move it elsewhere/)
    t.equal(disk.fs.contentOf(path).toString(), 'copied')
  })

  await t.test(
    'at any step of a restore into a cluster leaves no partial store, and the restore can be retried',
    async t => {
      for (let step = 1, hasEnded = false; !hasEnded; step++) {
        const disk = new MemoryDisk()
        await writeFile(disk.fs, '/events/other', [])
        await disk.fs.syncDirectory('/events')
        const restore = async () => restoreIntoCluster(await template.restoreOptions('2', disk))
        disk.fs.crashAfter(step)
        hasEnded = await restore().then(
          () => true,
          () => false
        )
        disk.crash()
        const nodes = createNodes(t)
        const { detached, detachedReader } = (await nodes.start('new', disk)).eventStore
        if ((await detached.find(CONTEXT, 'restored')) === undefined) {
          t.notOk(hasEnded)
          await restore()
        }
        const restored = (await detached.find(CONTEXT, 'restored'))!
        const { segments, checkpoint } = await detachedReader.manifest(restored)
        const location = { fs: disk.fs, directory: restored.directory, suffix: '.events' }
        await new OfflineSegments(location).verify(segments, checkpoint.segments)
        t.equal(segments.at(-1)!.nextToken, 15)
        t.not(restored.atMs, 0, 'its note has the time of the backup')
        await nodes.remove()
      }
    }
  )
})
