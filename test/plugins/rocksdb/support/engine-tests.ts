import { cp, readdir, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { BindingName } from '../../../../plugins/rocksdb/bindings.js'
import type { EngineStore } from '../../../../plugins/rocksdb/engine-store.js'
import { type SuiteTest, testKeyValueStore } from '../../../../src/storage/testing.js'
import { filesWith } from '../../../support/files-with.js'
import { reasonToSkip, storeIn, temporaryDirectory } from './state-stores.js'

/** Copied into each store of the suite, so that the binding is probed only once. */
const PROBE_CACHE_FILE = 'bindings.json'

/** Runs all tests of a binding. A process may use only one binding, because two RocksDB libraries crash it. */
export async function testEngine(t: Test, name: BindingName): Promise<void> {
  const reason = await reasonToSkip(t, name)
  if (reason !== undefined) {
    t.comment(`SKIPPED: ${reason}`)
    t.pass(reason, { skip: reason })
    return
  }
  t.test('the binding satisfies the KeyValueStore contract', async t => {
    const parent = await temporaryDirectory(t)
    const first = storeIn(join(parent, '0'), name)
    await first.open()
    await first.close()
    let count = 1
    testKeyValueStore(t as SuiteTest & Test, async () => {
      const directory = join(parent, `${count++}`)
      await cp(join(parent, '0', PROBE_CACHE_FILE), join(directory, PROBE_CACHE_FILE), { force: true }).catch(
        () => {}
      )
      const open = (): EngineStore => storeIn(directory, name)
      return {
        store: open(),
        reopen: open,
        isExclusive: true,
        refusesMisuse: true,
        remove: () => rm(directory, { recursive: true, force: true })
      }
    })
  })
  t.test('after eraseKeyTraces, no engine file contains a deleted and compacted key', async t => {
    const directory = await temporaryDirectory(t)
    const store = storeIn(directory, name)
    await store.open()
    const secrets = ['b-secret', 'c-secret'].map(key => Buffer.from(key))
    const range = { gte: Buffer.from('b'), lt: Buffer.from('d') }
    const filesWithSecrets = async () => {
      const files = await readdir(join(directory, 'db'))
      const contents = await Promise.all(files.map(file => readFile(join(directory, 'db', file))))
      return files.filter((_, i) => secrets.some(key => contents[i]!.includes(key)))
    }
    for (const isPut of [true, false]) {
      const batch = store.batch()
      for (const key of secrets) isPut ? batch.put(key, Buffer.of(1)) : batch.delete(key)
      await batch.write({ sync: true })
      // The first compaction rewrites a table, which then begins and ends with these keys.
      for (let i = 0; i < 2; i++) await store.compact(range)
    }
    t.match((await filesWithSecrets()).join(), /MANIFEST/, 'a compaction is not enough')
    t.ok(await store.eraseKeyTraces())
    // LevelDB also records the key at which its next compaction starts.
    if (name !== 'classic-level') t.same(await filesWithSecrets(), [])
    await store.close()
  })
  t.test('a compaction erases an overwritten value that was recovered after a crash', async t => {
    const [original, crashed] = [await temporaryDirectory(t), await temporaryDirectory(t)]
    const write = async (store: EngineStore, value: string) => {
      await store.open()
      const batch = store.batch()
      batch.put(Buffer.from('b'), Buffer.from(value))
      await batch.write({ sync: true })
    }
    const [before, after] = [storeIn(original, name), storeIn(crashed, name)]
    await write(before, 'old-secret')
    await cp(original, crashed, { recursive: true })
    await before.close()
    await write(after, 'new')
    await after.compact({ gte: Buffer.from('a'), lt: Buffer.from('c') })
    t.same(filesWith(crashed, 'old-secret'), [])
    await after.close()
  })
  t.test(
    'a compaction erases an overwritten value whose key is the first of its table and the last of the next',
    async t => {
      const directory = await temporaryDirectory(t)
      const store = storeIn(directory, name)
      for (const entries of [{ b: 'old-secret' }, { a: 'other', b: 'new' }]) {
        await store.open()
        const batch = store.batch()
        for (const [key, value] of Object.entries(entries)) batch.put(Buffer.from(key), Buffer.from(value))
        await batch.write({ sync: true })
        await store.close()
      }
      await store.open()
      await store.compact({ gte: Buffer.from('b'), lt: Buffer.from('c') })
      t.same(filesWith(directory, 'old-secret'), [])
      await store.close()
    }
  )
  t.test('the store reports its engine', async t => {
    const store = storeIn(await temporaryDirectory(t), name)
    t.equal(store.info.engine, 'not open')
    await store.open()
    t.match(store.info, {
      engine: /(rocksdb|rocksdb-js|classic-level) \d.*\((RocksDB|LevelDB) \d+\.\d+/,
      persistent: true
    })
    await store.close()
  })
}
