import { cp, mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { createStateStore } from '../../../plugins/rocksdb/open-state-store.js'
import type { StoreMarker } from '../../../plugins/rocksdb/store-marker.js'
import type { Logger } from '../../../src/kernel/index.js'
import { silentLogger } from '../../../src/kernel/index.js'
import { type KeyValueStore, NodeFileSystem, StorageCorruptionError } from '../../../src/storage/index.js'
import { reasonToSkip, storeIn, temporaryDirectory } from './support/state-stores.js'

const ENGINE = 'classic-level'
const skip = (await reasonToSkip(t, ENGINE)) ?? false

async function put(store: KeyValueStore, key: string): Promise<void> {
  const batch = store.batch()
  batch.put(Buffer.from(key), Buffer.from('x'))
  await batch.write({ sync: true })
}

/** Creates a closed store that contains the key `a`, and returns its directory. */
async function filledDirectory(t: Test): Promise<string> {
  const directory = join(await temporaryDirectory(t), 'deep', 'state')
  const store = storeIn(directory, ENGINE)
  await store.open()
  await put(store, 'a')
  await store.close()
  return directory
}

async function editMarker(
  directory: string,
  changes: Partial<Record<keyof StoreMarker, unknown>>
): Promise<void> {
  const file = join(directory, 'store.json')
  const marker = JSON.parse(await readFile(file, 'utf8')) as object
  await writeFile(file, JSON.stringify({ ...marker, ...changes }))
}

async function hasA(directory: string, engine = ENGINE): Promise<boolean> {
  const store = storeIn(directory, engine)
  await store.open()
  try {
    return (await store.get(Buffer.from('a'))) !== undefined
  } finally {
    await store.close()
  }
}

t.test('a missing directory is created, with a marker that names its engine', { skip }, async t => {
  const directory = await filledDirectory(t)
  t.match(JSON.parse(await readFile(join(directory, 'store.json'), 'utf8')), {
    format: 1,
    family: 'leveldb',
    binding: 'classic-level',
    bindingVersion: /^\d/,
    engineVersion: /^1\.\d+/,
    createdBy: 'a test',
    isInitialized: true
  })
  t.ok(await hasA(directory))
  t.ok(await hasA(directory, 'auto'), 'the marker decides which engine auto uses')
  t.strictSame((await readdir(directory)).sort(), ['bindings.json', 'db', 'store.json'])
})

t.test('engine files without a marker are rejected and left unchanged', { skip }, async t => {
  const directory = await filledDirectory(t)
  const marker = await readFile(join(directory, 'store.json'))
  await rm(join(directory, 'store.json'))
  const before = await readdir(join(directory, 'db'))
  for (const engine of ['auto', 'rocksdb', ENGINE]) {
    await t.rejects(storeIn(directory, engine).open(), {
      message: /contains storage engine files \(.*\) but no store\.json.*move them out of the directory/
    })
  }
  t.strictSame(await readdir(join(directory, 'db')), before)
  await writeFile(join(directory, 'store.json'), marker)
  t.ok(await hasA(directory))
})

t.test('engine files directly in the store directory are also rejected', { skip }, async t => {
  const directory = await filledDirectory(t)
  const other = await temporaryDirectory(t)
  await cp(join(directory, 'db'), other, { recursive: true })
  await t.rejects(storeIn(other, 'auto').open(), { message: /but no store\.json/ })
})

class WithoutDirectorySync extends NodeFileSystem {
  override async syncDirectory(): Promise<boolean> {
    return false
  }
}

t.test('on Windows, the store opens without fsyncing directories', { skip }, async t => {
  const directory = await temporaryDirectory(t)
  const fs = new WithoutDirectorySync()
  const store = createStateStore({
    directory,
    engine: ENGINE,
    createdBy: 'a test',
    fs,
    log: silentLogger,
    platform: 'win32'
  })
  await store.open()
  await put(store, 'a')
  await store.close()
  t.ok(await hasA(directory))
})

t.test('a file system that cannot fsync directories is rejected before any engine is probed', async t => {
  const directory = await temporaryDirectory(t)
  const fs = new WithoutDirectorySync()
  const store = createStateStore({ directory, engine: 'auto', createdBy: 'a test', fs, log: silentLogger })
  await t.rejects(store.open(), {
    message: /cannot fsync directories, which the state store requires: .*axoniq\.axonserver\.controldb-path/
  })
  t.same(await readdir(directory), [])
})

t.test('files that no engine writes are ignored', { skip }, async t => {
  const directory = await temporaryDirectory(t)
  await mkdir(join(directory, 'lost+found'))
  await writeFile(join(directory, 'README.txt'), '')
  const store = storeIn(directory, ENGINE)
  await store.open()
  await store.close()
})

t.test(
  "another engine's directory is rejected with a reason before any native code is loaded",
  { skip },
  async t => {
    const directory = await filledDirectory(t)
    await t.rejects(storeIn(directory, 'rocksdb').open(), {
      message:
        /rocksdb: rocksdb 5\.\d+\.\d+ \(RocksDB 6\.\d+\.\d+\) would destroy data written by classic-level 3\.\d+\.\d+/
    })
    t.ok(await hasA(directory))
  }
)

t.test(
  'a marker is rejected if it is unreadable, names a newer engine or has an unsupported format',
  { skip },
  async t => {
    const directory = await filledDirectory(t)
    await editMarker(directory, { engineVersion: '99.0' })
    await t.rejects(storeIn(directory, 'auto').open(), {
      message: /is older than the LevelDB 99\.0 that wrote/
    })
    await editMarker(directory, { format: 2 })
    await t.rejects(storeIn(directory, 'auto').open(), {
      message:
        /uses state store format 2, but this release supports format 1: run the release that wrote the directory/
    })
    for (const changes of [
      { format: 1, family: 'lmdb' },
      { family: 'leveldb', isInitialized: 'yes' }
    ]) {
      await editMarker(directory, changes)
      await t.rejects(storeIn(directory, 'auto').open(), {
        message: /store\.json cannot be read: restore it/
      })
    }
    for (const text of ['', '{"format":1', 'null']) {
      await writeFile(join(directory, 'store.json'), text)
      await t.rejects(storeIn(directory, 'auto').open(), {
        message: /store\.json cannot be read: restore it/
      })
    }
  }
)

t.test(
  'a marker without engine files is reported as corruption, not treated as an empty store',
  { skip },
  async t => {
    const directory = await filledDirectory(t)
    await rename(join(directory, 'db'), join(directory, 'elsewhere'))
    await t.rejects(storeIn(directory, 'auto').open(), StorageCorruptionError)
    await mkdir(join(directory, 'db'))
    await t.rejects(storeIn(directory, 'auto').open(), {
      message: /classic-level created a store here, but its files are/
    })
    await rm(join(directory, 'db'), { recursive: true })
    await rename(join(directory, 'elsewhere'), join(directory, 'db'))
    t.ok(await hasA(directory))
  }
)

t.test('an interrupted first startup is completed by the next one', { skip }, async t => {
  const directory = await filledDirectory(t)
  await rm(join(directory, 'db'), { recursive: true })
  await editMarker(directory, { isInitialized: false })
  const store = storeIn(directory, 'auto')
  await store.open()
  await put(store, 'a')
  await store.close()
  t.ok(await hasA(directory))
})

t.test(
  'only the first startup probes the binding, but a configured binding that failed is probed again',
  async t => {
    if (skip !== false) return t.pass(skip, { skip })
    const directory = await filledDirectory(t)
    const file = join(directory, 'bindings.json')
    const remembered = JSON.parse(await readFile(file, 'utf8')) as Record<string, object>
    const [key] = Object.keys(remembered)
    t.match(key, /^classic-level 3\.\d+\.\d+ prebuilt; node \d+/)
    await writeFile(file, JSON.stringify({ [key!]: { works: false, why: 'a cached failure' } }))
    await t.rejects(storeIn(directory, 'auto').open(), { message: /classic-level: a cached failure/ })
    t.ok(await hasA(directory, ENGINE))
    t.match(JSON.parse(await readFile(file, 'utf8')), { [key!]: { works: true } })
  }
)

t.test('the log names the engine that was chosen', { skip }, async t => {
  const lines: string[] = []
  const log: Logger = {
    ...silentLogger,
    info: (fields: object | string, message?: string) =>
      void lines.push(`${message} ${JSON.stringify(fields)}`)
  }
  const store = storeIn(await temporaryDirectory(t), ENGINE, log)
  await store.open()
  await store.close()
  t.match(lines, [/^state store opened \{"engine":"classic-level 3\.\d+\.\d+ \(LevelDB 1\.20\)"/])
})
