import t from 'tap'
import { listSiblings } from '../../../../plugins/add-ons/backup/create/earlier-backups.js'
import { findPredecessors } from '../../../../plugins/add-ons/backup/create/predecessors.js'
import { deleteBackup } from '../../../../plugins/add-ons/backup/delete-backup.js'
import { writeFile } from '../../../../plugins/add-ons/backup/files.js'
import { clusterOf } from '../../../../plugins/add-ons/backup/header.js'
import { openLatest } from '../../../../plugins/add-ons/backup/latest.js'
import { Bucket } from '../../../../plugins/add-ons/backup/repository/bucket.js'
import { repositoryOf } from '../../../../plugins/add-ons/backup/repository/locations.js'
import { PoolMarkers } from '../../../../plugins/add-ons/backup/repository/pool-markers.js'
import { pluginFeature } from '../../../../src/eventstore/index.js'
import { ManualClock } from '../../../../src/kernel/manual-clock.js'
import { coldCopy } from '../../../cluster/memory/cold-copy.js'
import type { MemoryNode } from '../../../cluster/memory/memory-node.js'
import { createNodes } from '../../../cluster/memory/memory-nodes.js'
import { CONTEXT, eventually, TieredNodes } from '../../../cluster/retention/tiered-nodes.js'
import { BackupVolume, passBackupTime, UNSEALED } from './memory-backups.js'
import { isBlock, PREFIX, TestBucket } from './test-bucket.js'

const YEAR_MS = 365 * 24 * 3_600_000

const put = (node: MemoryNode, value: string, erasedBy?: string) =>
  eventually(() =>
    node.eventStore
      .get(CONTEXT)
      .feature(pluginFeature)
      .change({ plugin: 'test', entries: [['ann', value]], ifAbsent: false, erasedBy })
  )
const unknownCopies = async (bucket: TestBucket) =>
  (await bucket.catalog.listCopies()).copies.flatMap(({ directory, trace }) => (trace ? [] : directory))

t.test('deleting a backup', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  const node = tiered.nodes.node('a')
  const template = new TestBucket(undefined, UNSEALED)
  await tiered.fill(10)
  await put(node, 'ann@example.com')
  const first = (await template.volume.create(node, PREFIX)).folder
  await put(node, 'erased', 'operator')
  await tiered.fill(15)
  const second = (await template.volume.create(node, PREFIX)).folder
  await tiered.fill(20)

  await t.test('removes the blocks that only it needs', async t => {
    const bucket = template.copy()
    t.ok(bucket.has('ann@example.com'))
    await bucket.deleteBackup(first)
    t.notOk(bucket.has('ann@example.com'))
    t.same(await bucket.audit(), { folders: [second], garbage: [] })
    t.same(await unknownCopies(bucket), [])
    await bucket.deleteBackup(second)
    t.same([...bucket.objects.keys()], [])
  })

  await t.test('refuses anything else', async t => {
    const bucket = template.copy()
    for (const url of [PREFIX, `${PREFIX}/other`, `${PREFIX}/_blocks/other`])
      await t.rejects(bucket.deleteBackup(url), /is not a backup. Nothing was deleted/)
    t.same(bucket.objects, template.objects)
  })

  await t.test('with another tool leaves a copy that the audit of erasures lists', async t => {
    const bucket = template.copy()
    for (const name of ['manifest', 'manifest.copy']) bucket.objects.delete(`${first}/${name}`)
    t.same(await unknownCopies(bucket), [first])
    t.match((await bucket.catalog.list()).backups, [
      { folder: first, state: 'incomplete' },
      { folder: second }
    ])
    await bucket.deleteBackup(first)
    t.notOk(bucket.has('ann@example.com'))
    t.same(await unknownCopies(bucket), [])

    for (const url of bucket.objects.keys()) if (!bucket.blocks.includes(url)) bucket.objects.delete(url)
    const [pool] = await unknownCopies(bucket)
    t.match(pool, /\/_blocks\/[\w-]+\.unsealed$/, 'also if the markers are gone')
    await bucket.deleteBackup(pool!)
    t.same([...bucket.objects.keys()], [])
  })

  await t.test('can fail at any step, and be repeated', async t => {
    for (let step = 1, hasEnded = false; !hasEnded; step++) {
      const bucket = template.copy()
      bucket.before = () => bucket.calls.length === step && Promise.reject(new Error('unreachable'))
      const isDeleted = await bucket.deleteBackup(first).then(
        () => true,
        () => false
      )
      hasEnded = bucket.calls.length < step
      bucket.before = () => {}
      const { folders } = await bucket.audit()
      if (
        bucket.has('ann@example.com') &&
        !folders.includes(first) &&
        !(await unknownCopies(bucket)).includes(first)
      )
        t.fail(`step ${step}: the audit of erasures misses leftovers`)
      // As the next attempt does once the lease has expired.
      const leases = [...bucket.objects.keys()].filter(url => url.includes('=deleting='))
      for (const url of leases) bucket.objects.delete(url)
      if (!isDeleted) await bucket.deleteBackup(first).catch(error => leases.length > 0 || t.error(error))
      if (bucket.has('ann@example.com')) t.fail(`step ${step}: the data stays`)
      t.same(await bucket.audit(), { folders: [second], garbage: [] }, `step ${step}`)
    }
  })

  await t.test('is safe at every step of a running backup, even if that builds on it', async t => {
    for (let step = 1, hasEnded = false; !hasEnded; step++) {
      const bucket = template.copy()
      const deleter = new TestBucket(bucket.objects, UNSEALED)
      bucket.before = async () => {
        if (bucket.calls.length === step)
          for (const folder of [first, second]) await deleter.deleteBackup(folder)
      }
      const { folder, current } = await bucket.volume.create(node, PREFIX)
      hasEnded = bucket.calls.length < step
      bucket.before = () => {}
      if (!hasEnded)
        t.same([current, await bucket.audit()], [true, { folders: [folder], garbage: [] }], `step ${step}`)
    }
  })

  await t.test('spares the uploads of a running backup', async t => {
    const bucket = template.copy()
    const deleter = new TestBucket(bucket.objects, UNSEALED)
    bucket.before = call =>
      /^put .*=claim$/.test(call) && bucket.objects.has(`${first}/manifest`) && deleter.deleteBackup(first)
    await bucket.volume.create(node, PREFIX)
    t.notOk(bucket.has('ann@example.com'))
    t.same(bucket.touched('put'), [...new Set(bucket.touched('put'))])
  })

  await t.test('leaves no blocks of a running backup that then fails', async t => {
    const bucket = template.copy()
    const backups = await bucket.volume.backupsOf(node)
    await backups.createVerified({ folder: PREFIX, keep: 1 })
    await put(node, 'bob@example.com')
    bucket.before = async call => {
      if (!call.startsWith('put') || !isBlock(call)) return
      bucket.before = call => {
        if (call.endsWith('=claim')) throw new Error('outage')
      }
      await new TestBucket(bucket.objects, UNSEALED).deleteBackup(backups.status.running!.folder)
    }
    await t.rejects((await backups.start({ folder: PREFIX })).done, /outage/)
    bucket.before = () => {}
    await put(node, 'erased', 'operator')
    await backups.createVerified({ folder: PREFIX, keep: 1 })
    t.notOk(bucket.has('bob@example.com'))
  })

  await t.test('empties a bucket whose last backup was killed at any step', async t => {
    for (let step = 1, hasEnded = false; !hasEnded; step++) {
      const bucket = template.copy()
      bucket.before = () => bucket.calls.length >= step && Promise.reject(new Error('killed'))
      await bucket.volume.create(node, PREFIX, { keep: 1 }).catch(() => {})
      hasEnded = bucket.calls.length < step
      const deleter = new TestBucket(bucket.objects, UNSEALED)
      const listed = async () => (await deleter.catalog.list()).backups.map(({ folder }) => folder)
      // One deletion may clean up several incomplete backups.
      for (const folder of (await listed()).toSorted().toReversed())
        if ((await listed()).includes(folder)) await deleter.deleteBackup(folder)
      t.same([...bucket.objects.keys()], [], `step ${step}`)
    }
  })

  await t.test('makes a backup wait that starts at any of its steps', async t => {
    for (let step = 1, hasEnded = false; !hasEnded; step += 3) {
      const bucket = template.copy()
      await bucket.deleteBackup(first)
      const writer = new TestBucket(bucket.objects, UNSEALED)
      let backup: Promise<{ folder: string }> | undefined
      bucket.calls = []
      bucket.before = async () => {
        if (bucket.calls.length !== step) return
        const isWaiting = new Promise(resolve => {
          writer.before = call => call.includes('=deleting=') && resolve(undefined)
        })
        backup = writer.volume.create(node, PREFIX)
        await Promise.race([backup, isWaiting])
      }
      await bucket.deleteBackup(second)
      hasEnded = backup === undefined
      bucket.before = () => {}
      if (!hasEnded)
        t.same({ folders: [(await backup!).folder], garbage: [] }, await bucket.audit(), `step ${step}`)
    }
  })

  await t.test('works for a directory too', async t => {
    const volume = new BackupVolume()
    for (const name of ['1', '2']) await volume.create(node, name)
    await writeFile(volume.fs, '/backups/package/manifest', [Buffer.from('{}')])
    const remove = (name: string) => deleteBackup(repositoryOf(volume, '/'), `/backups/${name}`)
    await remove('1')
    await t.rejects(remove('package'), /is not a readable backup. Nothing was deleted/)
    t.same(await volume.directories, ['2', 'package'])
    await t.resolves(volume.restore('2', 'new'))
  })
})

t.test('the lease of a deletion', async t => {
  const [store, clock] = [new TestBucket(), new ManualClock(0)]
  const markers = new PoolMarkers(new Bucket(store, new AbortController().signal), PREFIX, clock)
  const pass = async (seconds: number) => {
    for (let i = 0; i < seconds; i++) {
      await new Promise(setImmediate)
      clock.advance(1000)
    }
    await new Promise(setImmediate)
  }
  const { promise: released, resolve: release } = Promise.withResolvers<void>()
  const deleting = markers.whileDeleting('pool', 'name', bucket =>
    released.then(() => bucket.delete('memory://b/x'))
  )
  await pass(1)
  let hasEnded = false
  await t.resolves(Promise.race([markers.awaitDeletions('pool').then(() => (hasEnded = true)), pass(300)]))
  t.notOk(hasEnded, 'holds while it is renewed')
  store.before = call => /^put .*=deleting/.test(call) && Promise.reject(new Error('unreachable'))
  await pass(125)
  t.ok(hasEnded, 'is broken once it is not')
  release()
  await t.rejects(deleting, /the bucket was too slow/, 'and its holder deletes nothing more')

  store.before = () => {}
  void markers.whileDeleting('pool', 'name', () => new Promise(() => {}))
  await pass(1)
  const waiting = t.rejects(markers.awaitDeletions('pool'), /another process is still deleting/)
  await pass(1801)
  await waiting
})

t.test('the newest backup is the one with the highest log position', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  const bucket = new TestBucket()
  const create = async (events: number) => {
    await tiered.fill(events)
    return (await bucket.volume.create(tiered.nodes.node('a'), PREFIX, { keep: 2 })).folder
  }
  passBackupTime(YEAR_MS)
  await create(1)
  passBackupTime(-YEAR_MS)
  const second = await create(2)
  t.equal((await openLatest(bucket.volume, PREFIX, t.fail)).directory, second)
  const third = await create(3)
  t.same(await bucket.audit(), { folders: [third, second], garbage: [] })
})

t.test('--latest does not claim that there is no backup after an incomplete search', async t => {
  const bucket = new TestBucket()
  for (let i = 0; i < 10; i++) bucket.objects.set(`${PREFIX}/${i}/other`, Buffer.alloc(0))
  const storage = { ...bucket.volume, entriesMax: 5 }
  await t.rejects(openLatest(storage, PREFIX, t.fail), /there are too many entries/)
})

t.test('--latest does not choose between the two sides of a rollback', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  const bucket = new TestBucket()
  await tiered.fill(5)
  const earlier = await coldCopy(tiered.nodes, 'a')
  await tiered.fill(30)
  const lost = (await bucket.volume.create(tiered.nodes.node('a'), PREFIX)).folder
  tiered.nodes.crash('a')
  tiered.nodes.clocks.pass(1000)
  await tiered.nodes.start('a', earlier)
  await put(tiered.nodes.node('a'), 'another history')
  const { folder, kept } = await bucket.volume.create(tiered.nodes.node('a'), PREFIX, { keep: 1 })
  t.match(kept, [{ folder: lost }])
  await t.rejects(
    openLatest(bucket.volume, PREFIX, t.fail),
    new RegExp(`different histories.*\n  ${lost}: 30 events.*\n  ${folder}: 5 events`)
  )
})

t.test("a predecessor's backups", async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: 'PRIMARY', c: 'PRIMARY' })
  const template = new TestBucket()
  const create = (bucket: TestBucket, node: MemoryNode, keep?: number) =>
    bucket.volume.create(node, PREFIX, keep ? { keep } : {})
  await tiered.fill(10)
  const first = (await create(template, tiered.nodes.node('c'))).folder
  await tiered.fill(20)
  const second = (await create(template, tiered.nodes.node('c'))).folder

  await t.test('are pruned by a restored cluster, as far as it has their events', async t => {
    const bucket = template.copy()
    const restored = await createNodes(t).start('new', await bucket.volume.restore(first, 'new'))
    const rehearsal = await create(bucket, restored, 1)
    t.same(rehearsal.removed, [], 'but not before the restore has been confirmed')
    await restored.administration.confirmRestore()
    const report = await create(bucket, restored, 1)
    t.match(report, {
      removed: [first, rehearsal.folder],
      kept: [{ folder: second, reasons: [/no other backup has events/] }]
    })
    t.match(await bucket.audit(), { folders: { length: 2 }, garbage: { length: 0 } })
  })

  await t.test('count towards keep, and leave nothing behind', async t => {
    const bucket = template.copy()
    const restored = await createNodes(t).start('new', await bucket.volume.restore(second, 'new'))
    await restored.administration.confirmRestore()
    t.same((await create(bucket, restored, 2)).removed, [first])
    const { folder, removed } = await create(bucket, restored, 1)
    t.ok(removed.includes(second))
    t.same([await bucket.audit(), await unknownCopies(bucket)], [{ folders: [folder], garbage: [] }, []])
    t.equal((await openLatest(bucket.volume, PREFIX, t.fail)).directory, folder)
  })

  await t.test('are not those of a cluster that was restored only in part', async t => {
    const bucket = template.copy()
    const disk = await bucket.volume.restore(second, 'new', undefined, { [CONTEXT]: 'monday' })
    const restored = await createNodes(t).start('new', disk)
    await restored.administration.confirmRestore()
    t.match(await create(bucket, restored, 1), { removed: { length: 0 }, reduced: { length: 0 } })
  })

  await t.test('are still pruned after a context has been deleted', async t => {
    const bucket = template.copy()
    const restored = await createNodes(t).start('new', await bucket.volume.restore(second, 'new'))
    await restored.administration.confirmRestore()
    await restored.administration.deleteContext(CONTEXT)
    const { removed, kept } = await create(bucket, restored, 1)
    t.match({ removed, kept }, { removed: [first], kept: [{ folder: second }] })
  })

  await t.test('are those from before a recovery, but not from before a restore by 0.5', async t => {
    const bucket = template.copy()
    const restored = await createNodes(t).start('new', await bucket.volume.restore(second, 'new'))
    const created = await bucket.open((await create(bucket, restored)).folder)
    const { others } = await listSiblings(created.repository, created.directory, created.manifest.owner)
    const state = created.manifest.admin.payload as object
    Object.assign(state, { restore: undefined })
    t.same(await findPredecessors(created, others), [])
    Object.assign(state, { recoveries: [{ lostCluster: clusterOf(others[0]!.header) }] })
    t.match(await findPredecessors(created, others), [{ directory: second }, { directory: first }])
  })

  await t.test('are not those with later cluster metadata than the restored one', async t => {
    const bucket = template.copy()
    await tiered.admin.updateContext(CONTEXT, { 'storage.quota': '1GB' })
    await create(bucket, tiered.nodes.node('c'))
    const restored = await createNodes(t).start('new', await bucket.volume.restore(second, 'new'))
    await restored.administration.confirmRestore()
    t.same((await create(bucket, restored, 1)).removed, [first, second])
  })

  await t.test('are not those of another member, or of an unrelated cluster', async t => {
    const bucket = template.copy()
    t.match(await create(bucket, tiered.nodes.node('a'), 1), { removed: { length: 0 }, kept: { length: 0 } })
    const nodes = createNodes(t)
    // Otherwise both clusters would get the same id.
    for (let i = 0; i < 100; i++) nodes.randomId()
    const unrelated = await nodes.start('a')
    await unrelated.administration.initialise([])
    for (let i = 0; i < 50; i++)
      await unrelated.administration.createGroup(`group${i}`, [{ node: 'a', role: 'PRIMARY' }])
    t.match(await create(bucket, unrelated, 1), {
      removed: { length: 0 },
      kept: { length: 0 }
    })
  })

  await t.test('are pruned once their node has left the cluster', async t => {
    const bucket = template.copy()
    await tiered.admin.removeNode('c')
    await eventually(async () => {
      const { removed } = await create(bucket, tiered.nodes.node('a'), 1)
      if (!removed.includes(second)) throw new Error('c is still a member')
    })
    t.match(await bucket.audit(), { folders: { length: 1 }, garbage: { length: 0 } })
  })
})
