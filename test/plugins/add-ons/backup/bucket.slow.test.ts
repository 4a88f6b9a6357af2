import t from 'tap'
import { verifyCommand } from '../../../../plugins/add-ons/backup/commands/verify-command.js'
import { writeFile } from '../../../../plugins/add-ons/backup/files.js'
import { backupHealth } from '../../../../plugins/add-ons/backup/health.js'
import { openLatest } from '../../../../plugins/add-ons/backup/latest.js'
import { repositoryOf } from '../../../../plugins/add-ons/backup/repository/locations.js'
import { restoreIntoCluster } from '../../../../plugins/add-ons/backup/restore-into-cluster.js'
import { openBackup } from '../../../../plugins/add-ons/backup/verify.js'
import { pluginFeature } from '../../../../src/eventstore/index.js'
import { systemClock } from '../../../../src/kernel/index.js'
import { MemoryDisk } from '../../../cluster/memory/memory-node.js'
import { createNodes } from '../../../cluster/memory/memory-nodes.js'
import { CONTEXT, eventually, TieredNodes } from '../../../cluster/retention/tiered-nodes.js'
import { streamOf } from '../../../eventstore/transfer-fixture.js'
import { passBackupTime, UNSEALED, VERIFY_INTERVAL_MS } from './memory-backups.js'
import { isBlock, PREFIX, TestBucket } from './test-bucket.js'

t.test('backups in a bucket', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: 'PRIMARY' })
  const [node, other] = [tiered.nodes.node('a'), tiered.nodes.node('b')]
  const create = (bucket: TestBucket, keep?: number) =>
    bucket.volume.create(node, PREFIX, keep ? { keep } : {})
  const template = new TestBucket()
  await tiered.fill(15)
  const first = (await create(template)).folder
  await tiered.fill(25)
  const second = (await create(template)).folder

  await t.test('restore what was saved, and stay under their prefix', async t => {
    const restored = await createNodes(t).start('new', await template.volume.restore(second, 'new'))
    t.same(await streamOf(restored.eventStore.get(CONTEXT)), await streamOf(tiered.store('a')))
    t.same(
      template.calls.filter(call => !call.includes(` ${PREFIX}/`)),
      []
    )
    t.same(await template.volume.directories, [])
  })

  await t.test('transfer no block of an unchanged store, but verify each once per interval', async t => {
    const bucket = template.copy()
    const backups = await bucket.volume.backupsOf(node)
    const again = async () => (await backups.start({ folder: PREFIX, keep: 1 })).done
    await again()
    await again()
    bucket.calls = []
    t.match(await again(), { writtenBytes: 0 })
    t.same([...bucket.touched('put'), ...bucket.touched('get')], [])
    for (let i = 0; i < 8; i++) {
      passBackupTime(VERIFY_INTERVAL_MS / 8)
      await again()
    }
    t.same(bucket.touched('get').sort(), bucket.blocks.sort())
  })

  await t.test('replace a missing block at once, and a corrupt one within the interval', async t => {
    const intact = template.copy()
    await create(intact, 1)
    for (const block of intact.blocks) {
      const bucket = intact.copy()
      bucket.objects.delete(block)
      await t.rejects(bucket.audit(), new RegExp(`lacks its block ${block}`))
      await create(bucket)
      bucket.corrupt(block)
      await t.rejects(bucket.audit(), new RegExp(`has a corrupt block, ${block}`))
      passBackupTime(VERIFY_INTERVAL_MS)
      await create(bucket)
      t.same(bucket.touched('put'), [block, block])
      t.match(await bucket.audit(), { folders: { length: 3 } }, 'the earlier backups are repaired too')
    }
  })

  await tiered.fill(40)

  for (const [name, isLasting] of [
    ['one failed request', false],
    ['an outage', true]
  ] as const)
    await t.test(`survive ${name} at any step, and resume`, async t => {
      const outcomes = new Set<string>()
      for (let step = 1, hasEnded = false; !hasEnded; step++) {
        const bucket = template.copy()
        bucket.before = () => {
          if (isLasting ? bucket.calls.length >= step : bucket.calls.length === step)
            throw new Error('unreachable')
        }
        const report = await create(bucket, 2).catch(() => undefined)
        hasEnded = bucket.calls.length < step
        bucket.before = () => {}
        const { folders, garbage } = await bucket.audit()
        outcomes.add(folders.map(folder => [first, second].indexOf(folder) + 1 || 3).join())
        if (report && !(report.current && folders.includes(report.folder)))
          t.fail(`step ${step}: a reported backup is lost or stale`)
        if (garbage.length > 0 && (await bucket.catalog.listCopies()).copies.every(({ trace }) => trace))
          t.fail(`step ${step}: the audit of erasures misses leftovers`)

        const resumed = bucket.copy()
        await create(resumed, 1)
        if (resumed.touched('put').some(url => bucket.objects.has(url)))
          t.fail(`step ${step}: a block is uploaded twice`)
        if ((await resumed.audit()).garbage.length > 0 || resumed.objects.size !== resumed.blocks.length + 3)
          t.fail(`step ${step}: the next backup leaves more than itself`)
      }
      t.same([...outcomes], ['2,1', '3,2,1', '3,2'])
    })

  await t.test('are not harmed by the pruning of another node', async t => {
    const bucket = template.copy()
    bucket.before = async call => {
      if (!/^put .*-a-\w+\/manifest$/.test(call)) return
      for (let i = 0; i < 2; i++) await bucket.volume.create(other, PREFIX, { keep: 1 })
    }
    await create(bucket)
    t.match(await bucket.audit(), { folders: { length: 4 } })
  })

  await t.test('lose no block while a manifest is unreadable', async t => {
    const bucket = template.copy()
    for (const name of ['manifest', 'manifest.copy']) bucket.corrupt(`${first}/${name}`)
    t.match(await create(bucket, 1), {
      pruningFailure: /Failed to delete unused blocks.*not a usable backup/
    })
    t.same(bucket.touched('delete'), [])
  })

  await t.test('lose no block if any one listing is garbled', async t => {
    for (let step = 1, hasEnded = false; !hasEnded; step++) {
      const bucket = template.copy()
      let listings = 0
      bucket.list = async function* (...args) {
        const isGarbled = ++listings === step
        for await (const entry of TestBucket.prototype.list.apply(bucket, args))
          yield isGarbled ? { ...entry, name: `${entry.name}x` } : entry
      }
      await create(bucket).catch(() => {})
      hasEnded = listings < step
      await t.resolves(bucket.copy().audit(), `listing ${step}`)
    }
  })

  await t.test('make no request for unrelated objects', async t => {
    const bucket = template.copy()
    bucket.objects.set(`${PREFIX}/unrelated`, Buffer.of(1))
    await create(bucket, 1)
    t.notMatch(bucket.calls.join(), 'unrelated')
  })

  await t.test('are not called corrupt if they are pruned while they are read', async t => {
    const bucket = template.copy()
    const backup = await openBackup(repositoryOf(bucket.volume, first), first)
    await create(bucket, 1)
    await t.rejects(verifyCommand(backup), /was removed while it was being read/)
  })

  await t.test('are a finding while they cannot be pruned', async t => {
    const bucket = template.copy()
    const backups = await bucket.volume.backupsOf(node)
    const health = backupHealth(backups, { list: () => [] }, { clock: systemClock, ageMsMax: 0 })
    bucket.before = call => call.startsWith(`delete ${first}`) && Promise.reject(new Error('denied'))
    await backups.createVerified({ folder: PREFIX, keep: 1 })
    t.match(await health.check(), { status: 'WARN', details: { pruningFailure: /denied/ } })
    bucket.before = () => {}
    await backups.createVerified({ folder: PREFIX, keep: 1 })
    t.match(await health.check(), { status: 'UP' })
  })

  await t.test('do not exist if a block has vanished, or fails its verification', async t => {
    const emptied = template.copy()
    emptied.before = call => /^put .*=claim$/.test(call) && emptied.objects.clear()
    await t.rejects(create(emptied), /disappeared during the backup/)
    const rotting = new TestBucket()
    rotting.before = call => call.startsWith('get') && isBlock(call) && rotting.corrupt(call.slice(4))
    const backups = await rotting.volume.backupsOf(node)
    await t.rejects(backups.createVerified({ folder: PREFIX }), /Verification failed/)
    rotting.before = () => {}
    const { folder } = await backups.createVerified({ folder: PREFIX })
    t.same(await rotting.audit(), { folders: [folder], garbage: [] })
  })

  await t.test('are not called corrupt while the bucket is down', async t => {
    const bucket = template.copy()
    bucket.before = call => isBlock(call) && Promise.reject(new Error('unreachable'))
    await t.rejects(bucket.audit(), /^Cannot read memory:.*: unreachable$/)
    bucket.before = () => Promise.reject(new Error('unreachable'))
    t.match((await bucket.catalog.list()).backups, [{ folder: PREFIX, state: 'unreadable' }])
  })

  await t.test('leave no events behind if a restore into a cluster fails', async t => {
    const [bucket, disk] = [template.copy(), new MemoryDisk()]
    await writeFile(disk.fs, '/events/other', [])
    const options = await bucket.volume.restoreOptions(second, disk)
    bucket.before = () => bucket.touched('get').length === 2 && Promise.reject(new Error('unreachable'))
    await t.rejects(restoreIntoCluster(options), /unreachable/)
    t.same(disk.fs.paths, ['/events/other'])
    await t.resolves(restoreIntoCluster(options))
  })

  await t.test('refuse invalid URLs', async t => {
    const { volume, calls } = new TestBucket()
    for (const url of [
      'memory://',
      'memory:/b',
      's3:b/p',
      'memory://ann:hunter2@b/p',
      'memory://b/p?key=hunter2',
      'memory://b//p',
      'memory://b/../c',
      'memory://b/_blocks'
    ])
      await t.rejects(volume.create(node, url), /^(?!.*hunter2)The URL is invalid/, url)
    await t.rejects(volume.create(node, first), /names a backup/)
    await t.rejects(volume.create(node, 'ftp://b/p'), /No plugin can store backups/)
    t.same([calls, await volume.directories], [[], []])
  })

  await t.test('have a latest one only if the choice is clear', async t => {
    const latest = async ({ volume }: TestBucket) =>
      (await openLatest(volume, PREFIX, text => t.fail(text))).directory
    t.equal(await latest(template), second)
    const pruned = template.copy()
    pruned.before = call =>
      call === `get ${first}/manifest` && repositoryOf(pruned.volume, first).remove(first, '')
    t.equal(await latest(pruned), second, 'even if an older one is pruned during the search')
    const [corrupt, mixed, partial] = [template.copy(), template.copy(), template.copy()]
    for (const name of ['manifest', 'manifest.copy']) corrupt.corrupt(`${second}/${name}`)
    await t.rejects(latest(corrupt), /Cannot tell which/)
    await mixed.volume.create(
      await createNodes(t).start('new', await mixed.volume.restore(first, 'new')),
      PREFIX
    )
    await t.rejects(latest(mixed), /different histories.*\n.* \d+ events, current.*\n.* \d+ events, current/)
    await tiered.admin.createContext({ context: 'local', roles: [{ node: 'a', role: 'PRIMARY' }] })
    await create(partial)
    await partial.volume.create(other, PREFIX, { storedOnly: true })
    await t.rejects(latest(partial), /lacks the context local/)
    await tiered.admin.deleteContext('local')
  })

  await t.test('keep a deleted context, but not a key that was shredded in another', async t => {
    const bucket = new TestBucket(undefined, UNSEALED)
    const hasKey = () => [...bucket.objects.values()].some(content => content.includes('the-key-of-ann'))
    const putKey = (value: string, erasedBy?: string) =>
      node.eventStore
        .get('people')
        .feature(pluginFeature)
        .change({ plugin: 'encryption', entries: [['ann', value]], ifAbsent: false, erasedBy })
    await tiered.admin.createContext({ context: 'people', roles: [{ node: 'a', role: 'PRIMARY' }] })
    await eventually(() => putKey('the-key-of-ann'))
    const { folder } = await create(bucket)
    t.ok(hasKey())
    await putKey('shredded', 'operator')
    await tiered.admin.deleteContext(CONTEXT)
    const interrupted = bucket.copy()
    interrupted.before = call =>
      call === `put ${folder}/manifest.copy` && Promise.reject(new Error('unreachable'))
    await create(interrupted, 1)
    interrupted.before = () => {}
    await create(interrupted, 1)
    t.match(String(interrupted.objects.get(`${folder}/manifest.copy`)), 'removedContexts')
    t.match(await create(bucket, 1), { reduced: [{ folder, contexts: ['people'] }] })
    t.notOk(hasKey())
    t.match(await bucket.audit(), { folders: { length: 2 }, garbage: { length: 0 } })
  })
})
