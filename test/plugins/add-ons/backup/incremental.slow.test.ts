import { createHash } from 'node:crypto'
import t from 'tap'
import { BackupFileRestorer } from '../../../../plugins/add-ons/backup/backup-file-restorer.js'
import { progressPrinter } from '../../../../plugins/add-ons/backup/commands/progress.js'
import { bytesOf, type KeyFile } from '../../../../plugins/add-ons/backup/manifest.js'
import { BlockPool, parseBlock } from '../../../../plugins/add-ons/backup/repository/block-pool.js'
import { restoreAsNewCluster } from '../../../../plugins/add-ons/backup/restore.js'
import { decodeKeyChanges, toRelativeKey } from '../../../../src/eventstore/core/state/key-values.js'
import { bucketRange, KeyKind } from '../../../../src/eventstore/core/state/keys.js'
import {
  builtInSchema,
  dcbFeature,
  pluginFeature,
  transformationFeature
} from '../../../../src/eventstore/index.js'
import { FaultyFileSystem } from '../../../../src/storage/testing.js'
import { MemoryDisk } from '../../../cluster/memory/memory-node.js'
import { createNodes, until } from '../../../cluster/memory/memory-nodes.js'
import { CONTEXT, eventually, TieredNodes } from '../../../cluster/retention/tiered-nodes.js'
import { source } from '../../../eventstore/dcb/dcb-fixture.js'
import { streamOf } from '../../../eventstore/transfer-fixture.js'
import { BackupVolume, UNSEALED } from './memory-backups.js'
import { PREFIX, TestBucket } from './test-bucket.js'

const VALUE_BYTES = 1000
const SUBJECTS = 6000

/** A context with about 6 MB of keys, in the set that an erasure concerns. */
class Subjects {
  #round = 0

  constructor(readonly tiered: TieredNodes) {}

  static async create(tiered: TieredNodes): Promise<Subjects> {
    const subjects = new Subjects(tiered)
    for (let first = 0; first < SUBJECTS; first += 200)
      await subjects.put(Array.from({ length: 200 }, (_, i) => first + i))
    return subjects
  }

  /** Gives new values to `count` subjects all over the range. */
  change(count: number): Promise<unknown> {
    return this.put(Array.from({ length: count }, (_, i) => (this.#round * 7919 + i * 613) % SUBJECTS))
  }

  put(subjects: readonly number[], text = `round-${++this.#round}`, erasedBy?: string): Promise<unknown> {
    const entries = subjects.map(subject => [`subject-${subject}`, text.padEnd(VALUE_BYTES, '.')] as const)
    return eventually(() =>
      this.tiered
        .store('a')
        .feature(pluginFeature)
        .change({ plugin: 'test', entries, ifAbsent: false, erasedBy })
    )
  }

  /** Returns the digest of the keys in the node's state store. */
  async digest(): Promise<string> {
    const { state } = this.tiered.store('a')
    const entries: [Buffer, Buffer][] = []
    for (const kind of builtInSchema().keyKinds)
      for await (const [key, value] of state.options.store.iterate(bucketRange(kind, state.keySpace)))
        entries.push([toRelativeKey(key), value])
    return digestOf(entries)
  }
}

function digestOf(entries: Iterable<readonly [Buffer, Buffer | undefined]>): string {
  const latest = new Map(Array.from(entries, ([key, value]) => [key.toString('hex'), value]))
  const hash = createHash('sha256')
  for (const key of [...latest.keys()].sort()) if (latest.get(key)) hash.update(key).update(latest.get(key)!)
  return hash.digest('hex')
}

/** Returns the digests of a backup's keys, as a restore applies them and as a recovery merges them. */
async function digestsIn(volume: BackupVolume, folder: string): Promise<string[]> {
  const files = new BackupFileRestorer(await volume.restoreOptions(folder, new MemoryDisk()))
  const merge = { fs: new FaultyFileSystem({ seed: 1 }), pathPrefix: '/run', pause: async () => {} }
  const all = [files.keys(files.contexts[0]!), files.mergedKeys(files.contexts[0]!, merge)]
  return Promise.all(
    all.map(async chunks =>
      digestOf((await Array.fromAsync(chunks)).flatMap(items => [...decodeKeyChanges(items)]))
    )
  )
}

t.test('frequent backups', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  const subjects = await Subjects.create(tiered)
  const bucket = new TestBucket(undefined, UNSEALED)
  let backups = await bucket.volume.backupsOf(tiered.nodes.node('a'))
  const create = async (keep = 2) => {
    const report = await backups.createVerified({ folder: PREFIX, keep })
    const digest = await subjects.digest()
    t.same(await digestsIn(bucket.copy().volume, report.folder), [digest, digest])
    return { ...report, keys: (await bucket.copy().open(report.folder)).manifest.contexts[0]!.keys }
  }
  const first = await create()

  await t.test('write what has changed, also after a crash', async t => {
    await subjects.change(20)
    t.ok((await create()).writtenBytes < first.writtenBytes / 100)
    await subjects.change(20)
    await tiered.nodes.start('a', tiered.nodes.crash('a'))
    await subjects.change(20)
    backups = await bucket.volume.backupsOf(tiered.nodes.node('a'))
    t.ok((await create()).writtenBytes < first.writtenBytes / 100)
  })

  await t.test('renew the dump a part at a time, so that the changes stay few', async t => {
    const all: (readonly KeyFile[])[] = []
    for (let i = 0; i < 30; i++) {
      await subjects.change(200)
      const { writtenBytes, keys } = await create()
      t.ok(writtenBytes < first.writtenBytes / 2)
      all.push(keys)
    }
    t.ok(all.every(keys => bytesOf(keys) < 3.5 * first.writtenBytes))
    t.ok(
      all.some(keys => keys.some(({ lastKey }) => lastKey)),
      'a dump was spread over several backups'
    )
    t.ok(
      all.some((keys, i) => i > 0 && keys.length < all[i - 1]!.length),
      'and has replaced the earlier one'
    )
    t.same((await bucket.audit()).garbage, [])
  })

  await t.test('keep no erased value, and neither does the change log', async t => {
    await subjects.put([7], 'the-key-of-ann')
    await create()
    await subjects.put([8], 'the-key-of-bob')
    await tiered.nodes.node('a').eventStore.checkpointer.run()
    await subjects.put([7, 8], 'shredded', 'operator')
    const transformations = tiered.store('a').feature(transformationFeature)
    await transformations.compact()
    await until('the node has compacted', () => transformations.progress.finishedCompactions > 0)
    const log = { gte: Buffer.of(KeyKind.changeLog), lt: Buffer.of(KeyKind.changeLog + 1) }
    const values = (await Array.fromAsync(tiered.store('a').options.store.iterate(log))).map(
      ([, value]) => value
    )
    t.notOk(Buffer.concat(values).includes('the-key-of-bob'))
    t.ok(bucket.has('the-key-of-ann'))
    await create(1)
    t.notOk(bucket.has('the-key-of-'))

    await subjects.put([7], 'the-key-of-cem')
    await create()
    await subjects.put([7], 'shredded', 'operator')
    await create(1)
    t.notOk(bucket.has('the-key-of-'), 'also before the node has compacted')
  })

  await t.test('dump the keys again if the bucket has lost a part of them', async t => {
    await subjects.change(20)
    const { folder, keys } = await create()
    const pool = new BlockPool(undefined as never, PREFIX, (await bucket.open(folder)).manifest)
    bucket.objects.delete(pool.urlOf(parseBlock(keys.find(({ kind }) => kind === 'changes')!.blocks![0]!)))
    const report = await (await backups.start({ folder: PREFIX, keep: 1 })).done
    t.same(await bucket.audit(), { folders: [report.folder], garbage: [] })
    t.equal((await digestsIn(bucket.volume, report.folder))[0], await subjects.digest())
  })

  await t.test('write only the changes to a directory too', async t => {
    const volume = new BackupVolume()
    await volume.create(tiered.nodes.node('a'), '1')
    await subjects.change(20)
    t.ok(
      (await volume.create(tiered.nodes.node('a'), '2', { keep: 1 })).writtenBytes < first.writtenBytes / 100
    )
    t.equal((await digestsIn(volume, '2'))[0], await subjects.digest())
  })
})

t.test('a scheduled backup makes as many requests with many files and backups as with few', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  const bucket = new TestBucket()
  const backups = await bucket.volume.backupsOf(tiered.nodes.node('a'))
  const costOf = async (events: number, keep: number) => {
    await tiered.fill(events)
    for (let i = 0; i <= keep; i++) await backups.createVerified({ folder: PREFIX, keep })
    await tiered.fill(events + 1)
    bucket.calls = []
    const { folder, writtenBytes, removed } = await backups.createVerified({ folder: PREFIX, keep })
    t.equal(removed.length, 1)
    return {
      requests: bucket.calls.length,
      bytes: writtenBytes + bucket.objects.get(`${folder}/manifest`)!.length
    }
  }
  const [few, many] = [await costOf(15, 2), await costOf(2015, 40)]
  t.ok(many.requests <= few.requests, `${many.requests} and ${few.requests} requests`)
  t.ok(many.bytes < few.bytes + 30_000, `${many.bytes} and ${few.bytes} bytes`)
  t.notMatch(bucket.calls.join('\n'), /^list .*\.sealed\/$/m)
  t.same((await bucket.audit()).garbage, [])
})

t.test('a growing segment is uploaded in pieces, which stay few', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  const bucket = new TestBucket()
  const pieces: number[] = []
  for (let events = 1; events <= 12; events++) {
    await tiered.fill(events)
    const { folder } = await bucket.volume.create(tiered.nodes.node('a'), PREFIX, { keep: 1 })
    pieces.push((await bucket.open(folder)).manifest.contexts[0]!.segments[0]!.blocks!.length)
    const restored = await createNodes(t).start('new', await bucket.volume.restore(folder, 'new'))
    t.same(await streamOf(restored.eventStore.get(CONTEXT)), await streamOf(tiered.store('a')))
    t.same(await bucket.audit(), { folders: [folder], garbage: [] })
  }
  t.same([Math.max(...pieces), pieces.at(-1)], [2, 1], String(pieces))
})

t.test('a restore copies the tag tables, and reports its progress', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' }, { dcb: true })
  await tiered.fill(22)
  await until('the tables are written', () => !tiered.store('a').feature(dcbFeature).indexStats.isBusy)
  const bucket = new TestBucket()
  const { folder } = await bucket.volume.create(tiered.nodes.node('a'), PREFIX)
  const { manifest } = await bucket.open(folder)
  const { indexes } = manifest.contexts[0]!
  t.equal(indexes!.length, 5)
  t.match(await bucket.volume.create(tiered.nodes.node('a'), PREFIX), { writtenBytes: 0 })

  const restore = async () => {
    const [disk, lines] = [new MemoryDisk(), [] as string[]]
    let nowMs = 0
    const print = (text: string) => void lines.push(text)
    const ports = { grpcPort: 8124, httpPort: 8024, internalPort: 8224 }
    await restoreAsNewCluster({
      ...(await bucket.volume.restoreOptions(folder, disk)),
      store: disk.store.attach(),
      node: { name: 'new', host: 'localhost', internalHost: 'new', ...ports, tags: {}, disk: 0 },
      randomId: () => 'restored',
      warn: print,
      onProgress: progressPrinter(print, () => (nowMs += 5000))
    })
    const tables = disk.fs.paths.filter(path => path.endsWith('.tags'))
    const store = (await createNodes(t).start('new', disk)).eventStore.get(CONTEXT)
    t.same(await eventually(() => source(store, { from: 0, criteria: [{ tags: ['n=9'] }] })), ['9'])
    return { lines, tables, usedTables: store.feature(dcbFeature).indexStats.tables }
  }
  const intact = await restore()
  t.match(intact, { tables: { length: 5 }, usedTables: 5 })
  t.match(intact.lines.at(-1), /^Restored \d+ of \d+ MB \(100%\) at \d+ MB\/s, about 0 s left$/)
  bucket.corrupt(
    new BlockPool(undefined as never, PREFIX, manifest).urlOf(parseBlock(indexes![2]!.blocks![0]!))
  )
  const corrupt = await restore()
  t.equal(corrupt.tables.length, 4)
  t.match(corrupt.lines.join('\n'), /has a corrupt block.*Reads by tag will be slow/)
})
