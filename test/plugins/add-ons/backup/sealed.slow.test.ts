import { createDecipheriv, createHmac, hkdfSync } from 'node:crypto'
import { basename } from 'node:path'
import t from 'tap'
import { verifyCommand } from '../../../../plugins/add-ons/backup/commands/verify-command.js'
import { listSiblings } from '../../../../plugins/add-ons/backup/create/earlier-backups.js'
import { headerOf } from '../../../../plugins/add-ons/backup/header.js'
import { loadKeyring } from '../../../../plugins/add-ons/backup/keyring.js'
import { openLatest } from '../../../../plugins/add-ons/backup/latest.js'
import { withChecksum } from '../../../../plugins/add-ons/backup/manifest.js'
import type { BackupSettings } from '../../../../plugins/add-ons/backup/properties.js'
import { BlockPool, parseBlock } from '../../../../plugins/add-ons/backup/repository/block-pool.js'
import { Bucket } from '../../../../plugins/add-ons/backup/repository/bucket.js'
import { repositoryOf } from '../../../../plugins/add-ons/backup/repository/locations.js'
import { encodeManifestObject } from '../../../../plugins/add-ons/backup/repository/manifest-object.js'
import { NO_KEYS } from '../../../../plugins/add-ons/backup/repository/sealing.js'
import { requireTrust } from '../../../../plugins/add-ons/backup/verify.js'
import { pluginFeature } from '../../../../src/eventstore/index.js'
import { createNodes } from '../../../cluster/memory/memory-nodes.js'
import { CONTEXT, eventually, TieredNodes } from '../../../cluster/retention/tiered-nodes.js'
import { streamOf } from '../../../eventstore/transfer-fixture.js'
import { keyringOf, UNSEALED } from './memory-backups.js'
import { PREFIX, TestBucket } from './test-bucket.js'

t.test('sealed backups', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  const node = tiered.nodes.node('a')
  const create = (bucket: TestBucket, keep?: number) =>
    bucket.volume.create(node, PREFIX, keep ? { keep } : {})
  const verify = async (bucket: TestBucket, folder: string) => verifyCommand(await bucket.open(folder))
  const restoredEvents = async (bucket: TestBucket, folder: string) =>
    streamOf(
      (await createNodes(t).start('new', await bucket.volume.restore(folder, 'new'))).eventStore.get(CONTEXT)
    )
  const entries = [['ann', 'a-value-of-a-plugin']] as const
  await eventually(() =>
    tiered.store('a').feature(pluginFeature).change({ plugin: 'test', entries, ifAbsent: false })
  )
  await tiered.fill(400)
  const [template, unsealed] = [new TestBucket(), new TestBucket(undefined, UNSEALED)]
  const { folder } = await create(template)
  const unsealedFolder = (await create(unsealed)).folder
  const { manifest } = await template.open(folder)

  await t.test('have nothing in clear', async t => {
    t.ok(manifest.pages!.length > 0, 'the manifest has pages')
    for (const text of ['x'.repeat(20), 'a-value-of-a-plugin', CONTEXT, 'internalHost'])
      t.same([unsealed.has(text), template.has(text)], [true, false], text)
    t.notOk(
      template.has(parseBlock(manifest.contexts[0]!.segments[0]!.blocks![0]!).sha256),
      'not even a hash'
    )
  })

  await t.test('can be opened by following the documented format', async t => {
    const derive = (secret: Buffer | string, purpose: string) =>
      Buffer.from(hkdfSync('sha256', secret, '', `myelin-backup ${purpose}`, 32))
    const open = (key: Buffer, message: Buffer, ...context: (Buffer | string)[]) => {
      const decipher = createDecipheriv('aes-256-gcm', key, message.subarray(0, 12))
      decipher.setAAD(Buffer.concat(context.map(part => Buffer.from(part)))).setAuthTag(message.subarray(-16))
      return Buffer.concat([decipher.update(message.subarray(12, -16)), decipher.final()])
    }
    const object = template.objects.get(`${folder}/manifest`)!
    const [line, id, headerBytes] = /^myelin-backup 2 (\w+) (\d+)\n/.exec(object.toString('latin1'))!
    const [key, bodyAt] = [derive('first', 'manifest'), line.length + Number(headerBytes)]
    t.equal(id, derive(key, 'id').toString('hex', 0, 8))
    const body = JSON.parse(
      String(open(key, object.subarray(bodyAt), `${basename(folder)}\n`, object.subarray(0, bodyAt)))
    )
    const [sha256, bytes, keyId] = body.contexts[0].segments.at(-1).blocks[0].split('-')
    const dataKey = Buffer.from(body.dataKeys[keyId], 'base64')
    t.same(dataKey, derive('first', `data ${body.owner}`))
    const name = createHmac('sha256', derive(dataKey, 'name')).update(sha256).digest('hex')
    const block = template.objects.get(`${PREFIX}/_blocks/${body.owner.replace('/', '_')}.sealed/${name}`)!
    t.equal(open(derive(dataKey, 'block'), block, sha256).length, Number(bytes))
  })

  await t.test('show a change to any object', async t => {
    const flip = (at: (length: number) => number) => (content: Buffer) => {
      const changed = Buffer.from(content)
      changed[at(content.length)]! ^= 1
      return changed
    }
    const changes = {
      'a bit at the start': flip(() => 0),
      'a bit in the header': flip(length => Math.min(60, length - 1)),
      'a bit at the end': flip(length => length - 1),
      'a byte more': (content: Buffer) => Buffer.concat([content, Buffer.of(0)]),
      'a byte less': (content: Buffer) => content.subarray(0, -1)
    }
    const all = [...template.objects]
    const unnoticed: string[] = []
    for (const [i, [url, content]] of all.entries()) {
      const [name, change] = Object.entries(changes)[i % 5]!
      for (const [what, changed] of url.includes('/manifest')
        ? Object.entries(changes).map(([name, change]) => [name, change(content)] as const)
        : ([
            [name, change(content)],
            ['another object', all.at(i - 1)![1]]
          ] as const)) {
        const bucket = template.copy()
        bucket.objects.set(url, changed)
        await verify(bucket, folder).then(
          () => unnoticed.push(`${url}: ${what}`),
          () => {}
        )
      }
    }
    t.same(unnoticed, [])
  })

  await t.test(
    'restore nothing from a changed block, but survive the loss of one copy of a page',
    async t => {
      const pool = new BlockPool(undefined as never, PREFIX, manifest)
      const bucket = template.copy()
      bucket.corrupt(pool.urlOf(parseBlock(manifest.pages![0]!)))
      t.same(await restoredEvents(bucket, folder), await streamOf(tiered.store('a')))
      bucket.corrupt(pool.urlOf(parseBlock(manifest.contexts[0]!.segments[3]!.blocks![0]!)))
      await t.rejects(bucket.volume.restore(folder, 'new'), /has a corrupt block/)
    }
  )

  await t.test('cannot be replaced with another backup, or with an unsealed one', async t => {
    const bucket = template.copy()
    const other = `${PREFIX}/2030-01-01T000000Z-a-00000000`
    bucket.objects.set(`${other}/manifest`, bucket.objects.get(`${folder}/manifest`)!)
    await t.rejects(bucket.open(other), /manifest is not authentic/)

    const mixed = unsealed.copy(keyringOf('first'))
    await t.rejects(mixed.open(unsealedFolder), /is not sealed.*--allow-unsealed/)
    await t.rejects(openLatest(mixed.volume, PREFIX, t.fail), /no current backup.*is not sealed/)
    const sealedFolder = (await create(mixed, 1)).folder
    t.match((await mixed.catalog.list()).backups, [
      { state: 'unsealed' },
      { state: 'current', isSealed: true }
    ])
    t.match((await mixed.catalog.listCopies()).copies[0], { directory: unsealedFolder, trace: undefined })
    const warnings: string[] = []
    t.equal((await openLatest(mixed.volume, PREFIX, text => warnings.push(text))).directory, sealedFolder)
    t.match(warnings, [/was ignored, because it is not sealed/])

    const migrating = mixed.copy({ ...keyringOf('first'), allowsUnsealed: true })
    t.match(await create(migrating, 1), { removed: [unsealedFolder, sealedFolder] })
    t.notOk(migrating.has(CONTEXT), 'pruning removes the unsealed ones if they are allowed')
  })

  await t.test('are the default: without a key, a bucket needs an explicit option', async t => {
    const bucket = new TestBucket(undefined, NO_KEYS)
    await t.rejects(create(bucket), /needs a backup key.*allow-unsealed/)
    t.same(bucket.calls, [])
    const backup = await unsealed.copy(NO_KEYS).open(unsealedFolder)
    t.throws(() => requireTrust(backup, NO_KEYS), /is not sealed/)
    requireTrust(backup, UNSEALED)
    await t.rejects(
      template.copy(NO_KEYS).open(folder),
      /is sealed with the key \w{16}, but no backup key is set/
    )
  })

  await t.test('never build on an unsealed manifest behind an authentic header', async t => {
    const bucket = template.copy({ ...keyringOf('first'), allowsUnsealed: true })
    const contexts = manifest.contexts.map(context => ({ ...context, keys: [] }))
    const { dataKeys: _keys, pages: _pages, ...forged } = { ...manifest, contexts }
    const latest = (await create(bucket)).folder
    forged.contexts[0]!.mark = (await bucket.open(latest)).manifest.contexts[0]!.mark!
    bucket.objects.set(`${latest}/manifest`, bucket.objects.get(`${latest}/manifest`)!.subarray(0, -1))
    bucket.objects.set(
      `${latest}/manifest.copy`,
      encodeManifestObject(latest, undefined, headerOf(forged), forged)
    )
    t.notOk((await bucket.open(latest)).manifest.dataKeys, 'the forgery is readable')
    const { keys } = (await bucket.open((await create(bucket)).folder)).manifest.contexts[0]!
    t.ok(
      keys.some(({ set }) => set === 'erasable'),
      'the next backup has the keys'
    )
  })

  await t.test(
    'stay incremental through a rotation, after which the former key opens nothing new',
    async t => {
      const bucket = template.copy(keyringOf('second', 'first'))
      await tiered.fill(405)
      const withFormerKey = async () =>
        (await bucket.catalog.list()).backups.filter(({ needsFormerKey }) => needsFormerKey)
      t.match(await withFormerKey(), [{ folder }])
      const report = await create(bucket, 1)
      t.same([report.removed, await withFormerKey()], [[folder], []])
      t.ok(report.writtenBytes < report.reusedBytes / 10)
      t.same(
        await restoredEvents(bucket.copy(keyringOf('second')), report.folder),
        await streamOf(tiered.store('a'))
      )
      await t.rejects(bucket.copy(keyringOf('first')).open(report.folder), /is sealed with the key/)
      const { segments } = (await bucket.open(report.folder)).manifest.contexts[0]!
      t.notOk(parseBlock(segments.at(-1)!.blocks!.at(-1)!).key! in manifest.dataKeys!)

      const thief = new BlockPool(new Bucket(bucket, new AbortController().signal), PREFIX, manifest)
      const block = parseBlock(segments[0]!.blocks![0]!)
      await thief.put(block, Buffer.alloc(block.bytes))
      await t.rejects(verify(bucket, report.folder), /has a corrupt block/, 'nor can it forge a block')
    }
  )

  await t.test('are not pruned, and lose no block, while their key is missing', async t => {
    const bucket = template.copy(keyringOf('second'))
    t.match(await create(bucket, 1), {
      removed: { length: 0 },
      pruningFailure: /is sealed with the key.*former-keys/
    })
    await t.resolves(verify(bucket.copy(keyringOf('first')), folder))
  })

  await t.test('give no object in the bucket the time of a node', async t => {
    const json = `[${'{},'.repeat(2_000_000)}0]`
    const header = withChecksum(json.slice(0, 1_000_000))
    const objects = {
      old: withChecksum(json),
      large: Buffer.concat([Buffer.from('myelin-backup 2 unsealed 9999999\n'), withChecksum(json)]),
      dense: Buffer.concat([Buffer.from(`myelin-backup 2 unsealed ${header.length}\n`), header])
    }
    for (const keyring of [keyringOf('first'), UNSEALED]) {
      const bucket = (keyring === UNSEALED ? unsealed : template).copy()
      for (const [name, content] of Object.entries(objects))
        bucket.objects.set(`${PREFIX}/${name}/manifest`, content)
      const [{ catalog }, get] = [bucket, bucket.get.bind(bucket)]
      let bytes = 0
      bucket.get = async (url, bytesMax) => {
        const content = await get(url, bytesMax)
        bytes += url.includes('/old/') ? (content?.length ?? 0) : 0
        return content
      }
      const problems = (await catalog.list()).backups.flatMap(({ problem }) => problem ?? [])
      const refusal = keyring === UNSEALED ? /too large to be read without authentication/ : /is not sealed/
      t.same(
        problems.map(problem => refusal.test(problem) || /is not a manifest/.test(problem)),
        [true, true, true]
      )
      bytes = 0
      await catalog.list()
      t.ok(bytes <= 16 * 1024, 'a later listing reads only its start')
      t.match(await create(bucket), { current: true })
    }
  })

  await t.test('give many unsealed headers only so much of its memory', async t => {
    const bucket = unsealed.copy()
    const gaps = Array.from({ length: 500 }, (_, i) => ({
      context: `c${i}`,
      cause: 'unreadable' as const,
      detail: 'x'.repeat(1900)
    }))
    const header = { ...headerOf((await bucket.open(unsealedFolder)).manifest), gaps }
    for (let i = 0; i < 40; i++)
      bucket.objects.set(`${PREFIX}/z${i}/manifest`, encodeManifestObject('', undefined, header, {}))
    const states = Object.groupBy((await bucket.catalog.list()).backups, ({ state }) => state)
    t.ok(states.stale!.length < 36)
    t.match(states.unreadable![0]!.problem, /too many unsealed backups/)

    const large = encodeManifestObject('', undefined, header, {})
    const planted = Array.from({ length: 60 }, (_, i) => [`${PREFIX}/0${i}/manifest`, large] as const)
    const earlier = new TestBucket(new Map([...planted, ...unsealed.objects]), UNSEALED)
    const { own } = await listSiblings(repositoryOf(earlier.volume, PREFIX), `${PREFIX}/next`, header.owner)
    t.ok(
      own.some(({ directory }) => directory === unsealedFolder),
      'a node reads the newest first'
    )
  })
})

t.test('a backup key comes from a secret or a property, and no error quotes it', async t => {
  const load = (key: string, former: string[] = []) =>
    loadKeyring(
      {
        string: (name: string) => (name === 'myelin.backup.key' ? key : '/secrets'),
        list: () => former,
        boolean: () => false
      } as unknown as BackupSettings,
      path => (path === '/secrets/backup' ? Buffer.from(`${'k'.repeat(32)}\n`) : assertMissing())
    )
  const assertMissing = (): never => {
    throw new Error('ENOENT')
  }
  t.equal(load('secret:backup').current!.id, load('', ['k'.repeat(32)]).all[0]!.id)
  t.equal(load(`${'k'.repeat(32)}\n`).current!.id, load('secret:backup').current!.id)
  t.throws(() => load('hunter2'), /^(?!.*hunter2)myelin.backup.key must .* at least 32 characters/)
  t.throws(() => load('', ['secret:gone']), /former-keys names a secret that cannot be read.*\/secrets\/gone/)
})
