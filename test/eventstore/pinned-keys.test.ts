import t from 'tap'
import { ChangeLog, KEY_SETS } from '../../src/eventstore/core/state/change-log.js'
import { decodeKeyValues, importKeys } from '../../src/eventstore/core/state/key-values.js'
import { bucketForAggregate, bucketRange, KeyKind } from '../../src/eventstore/core/state/keys.js'
import { listKeys } from '../../src/eventstore/core/state/purge.js'
import { mergeKeyChanges } from '../../src/eventstore/index.js'
import { type KeyChunk, PinnedKeys } from '../../src/eventstore/replica/backup/pinned-keys.js'
import { type KeyValueStore, MemoryKeyValueStore, StorageFullError } from '../../src/storage/index.js'
import { FaultyFileSystem } from '../../src/storage/testing.js'

const SNAPSHOT = 0x53
const SCHEMA = { keyKinds: [KeyKind.aggregateRun, SNAPSHOT], eventKeyKinds: [SNAPSHOT] }
const pause = async () => {}

/** A state store with a change log, and a copy that follows it as backups do. */
class Fixture {
  readonly inner = new MemoryKeyValueStore()
  log!: ChangeLog
  chunks: KeyChunk[] = []
  #mark = 0

  constructor(readonly groups = [1, 2]) {}

  async restart(bytesMax?: number): Promise<this> {
    await this.inner.open()
    this.log = new ChangeLog(this.inner, SCHEMA, bytesMax)
    await this.log.open()
    return this
  }

  /** Puts `count` values of `bytes` each into both sets of every group, or deletes them. */
  async write(first: number, count: number, bytes?: number): Promise<void> {
    const batch = this.log.store.batch()
    for (const group of this.groups)
      for (const kind of SCHEMA.keyKinds)
        for (let i = first; i < first + count; i++) {
          const key = bucketForAggregate(kind, group, `order-${i}`)
          if (bytes === undefined) batch.delete(key)
          else batch.put(key, Buffer.alloc(bytes, i + group + bytes))
        }
    await batch.write({ sync: true })
  }

  pin(): PinnedKeys {
    const earlier = () => ({ mark: String(this.#mark), isWorthContinuing: () => true })
    const contexts = this.groups.map(group => ({ group, keySpace: group, isLogged: true, earlier }))
    return new PinnedKeys(this.log.store, this.log, contexts)
  }

  /** Returns which sets of the first group were continued. */
  async backUp(pinned = this.pin()): Promise<boolean[]> {
    const kept = this.chunks.filter(({ group, set }) => pinned.isContinued(group, set))
    this.chunks = [...kept, ...(await Array.fromAsync(pinned.chunks(pause)))]
    pinned.confirm(String(++this.#mark))
    await pinned.close()
    return KEY_SETS.map(set => pinned.isContinued(this.groups[0]!, set))
  }

  async restored(): Promise<string[]> {
    const copy = new MemoryKeyValueStore()
    await copy.open()
    for (const { group, items } of this.chunks) await importKeys(copy, group, items)
    return contentOf(copy)
  }

  logKeys(): Promise<Buffer[]> {
    return listKeys(this.inner, { gte: Buffer.of(KeyKind.changeLog), lt: Buffer.of(KeyKind.changeLog + 1) })
  }
}

async function contentOf(store: KeyValueStore): Promise<string[]> {
  const all = await Array.fromAsync(store.iterate({ gte: Buffer.of(0), lt: Buffer.of(0xff) }))
  return all
    .filter(([key]) => SCHEMA.keyKinds.includes(key[0]!))
    .map(([key, value]) => `${key.toString('hex')} ${value.length} ${value[0]}`)
}

t.test('a dump and its changes give the keys of each checkpoint, also across a restart', async t => {
  const fixture = await new Fixture().restart()
  await fixture.write(0, 1500, 1500)
  await fixture.write(100, 1, 3_000_000)
  t.same(await fixture.logKeys(), [], 'nothing is logged before the first backup')
  t.same(await fixture.backUp(), [false, false])
  t.same(await fixture.restored(), await contentOf(fixture.inner))

  await fixture.write(1000, 1200, 2000)
  await fixture.restart()
  await fixture.write(7, 1, 5_000_000)
  await fixture.write(1100, 50)
  const [pinned, expected] = [fixture.pin(), await contentOf(fixture.inner)]
  await fixture.write(0, 10, 1)
  t.same(await fixture.backUp(pinned), [true, true])
  t.same(await fixture.restored(), expected)

  const before = fixture.chunks.length
  t.same(await fixture.backUp(), [true, true])
  t.same(await fixture.restored(), await contentOf(fixture.inner))
  t.ok(
    fixture.chunks.slice(before).every(({ items }) => items.length < 300),
    'a backup copies only what has changed'
  )
  t.same(await fixture.logKeys(), [], 'and the log is trimmed')
})

t.test('a failed backup leaves the changes for the next one', async t => {
  const fixture = await new Fixture().restart()
  await fixture.backUp()
  await fixture.write(0, 10, 10)
  await fixture.pin().close()
  t.same(await fixture.backUp(), [true, true])
  t.same(await fixture.restored(), await contentOf(fixture.inner))
})

for (const [name, interfere, continued] of [
  ['an erasure', fixture => fixture.log.clear(1, ['erasable']), [false, true]],
  ['more changes than the log may hold', fixture => fixture.write(0, 200, 1000), [false, false]],
  [
    'a write that has failed, but has taken effect',
    async fixture => {
      const { inner } = fixture
      const batch = inner.batch()
      const write = batch.write.bind(batch)
      batch.write = options => write(options).then(() => Promise.reject(new StorageFullError('full')))
      inner.batch = () => batch
      await fixture.write(0, 20, 300).catch(() => {})
      Reflect.deleteProperty(inner, 'batch')
    },
    [false, false]
  ]
] as const satisfies [string, (fixture: Fixture) => Promise<void>, boolean[]][])
  t.test(`the keys are dumped again after ${name}`, async t => {
    const fixture = await new Fixture().restart(100_000)
    await fixture.backUp()
    await fixture.write(0, 10, 10)
    await interfere(fixture)
    await fixture.write(5, 10, 20)
    await fixture.restart(100_000)
    t.same(await fixture.backUp(), continued)
    t.same(await fixture.restored(), await contentOf(fixture.inner))
    t.same(await fixture.logKeys(), [])
  })

t.test('a log that has lost its marks gives its space back', async t => {
  const fixture = await new Fixture(Array.from({ length: 20 }, (_, i) => i + 1)).restart(100_000)
  await fixture.backUp()
  for (let i = 0; i < 100; i++) await fixture.write(0, 1, 900)
  const values = await fixture.inner.getMany(await fixture.logKeys())
  t.ok(values.reduce((sum, value) => sum + value!.length, 0) <= 100_000)
})

t.test('more contexts than the store has iterators for are dumped together', async t => {
  const fixture = await new Fixture(Array.from({ length: 400 }, (_, i) => i + 1)).restart()
  await fixture.write(0, 2, 10)
  const { inner } = fixture
  const iterate = inner.iterate.bind(inner)
  let iterators = 0
  inner.iterate = range => {
    iterators++
    return iterate(range)
  }
  const pinned = fixture.pin()
  t.equal(iterators, 2)
  await fixture.backUp(pinned)
  await fixture.log.clear(200)
  await fixture.write(1, 2, 20)
  await fixture.backUp()
  t.same(await fixture.restored(), await contentOf(inner))
})

t.test('changes are merged into a dump in order, however many runs they need', async t => {
  const fixture = await new Fixture([1]).restart()
  await fixture.write(0, 1000, 200)
  await fixture.backUp()
  const dumps = fixture.chunks.length
  for (let i = 0; i < 20; i++) {
    await fixture.write((i * 377) % 1200, 150, i % 3 === 0 ? undefined : 500 + i)
    await fixture.backUp()
  }
  const read = async function* (chunks: KeyChunk[]) {
    for (const { set, items } of chunks) if (set === 'erasable') yield items
  }
  const options = { fs: new FaultyFileSystem({ seed: 1 }), pathPrefix: '/run', pause, runBytes: 150_000 }
  const merged = mergeKeyChanges(
    read(fixture.chunks.slice(0, dumps)),
    read(fixture.chunks.slice(dumps)),
    options
  )
  const items = (await Array.fromAsync(merged)).flatMap(chunk => [...decodeKeyValues(chunk)])
  const expected = await Array.fromAsync(fixture.inner.iterate(bucketRange(SNAPSHOT, 1)))
  t.equal(items.length, expected.length)
  t.ok(
    items.every(
      ([key, value], i) =>
        key.subarray(1).equals(expected[i]![0].subarray(5)) && value.equals(expected[i]![1])
    )
  )
  t.ok(options.fs.paths.some(path => path.startsWith('/run-3-')))
})
