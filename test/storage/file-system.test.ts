import { chmodSync, existsSync, mkdirSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { FileNotFoundError } from '../../src/plugin-api.js'
import { type FileSystem, NodeFileSystem, openIfExists, StorageFullError } from '../../src/storage/index.js'
import { FaultyFileSystem } from '../../src/storage/testing.js'
import { unprivileged, unprivilegedDirectory } from '../support/unprivileged.js'

const disks: [string, () => Promise<{ fs: FileSystem; root: string; remove: () => Promise<void> }>][] = [
  [
    'NodeFileSystem',
    async () => {
      const root = await mkdtemp(join(tmpdir(), 'myelin-fs-'))
      return { fs: new NodeFileSystem(), root, remove: () => rm(root, { recursive: true }) }
    }
  ],
  [
    'FaultyFileSystem',
    async () => ({ fs: new FaultyFileSystem({ seed: 1 }), root: '/disk', remove: async () => {} })
  ]
]

for (const [name, make] of disks) {
  t.test(`${name} satisfies the FileSystem contract`, async t => {
    const { fs, root, remove } = await make()
    t.teardown(remove)
    await fs.createDirectory(join(root, 'a/b'))
    const path = join(root, 'a/b/file')
    for (const mode of ['read', 'write'] as const)
      t.type(await fs.open(path, mode).catch((error: unknown) => error), FileNotFoundError, mode)
    const file = await fs.open(path, 'create')
    await t.rejects(fs.open(path, 'create'), { message: /file/ })

    await file.write([Buffer.from('one'), Buffer.alloc(0), Buffer.from('two')], 0)
    file.writeNow([Buffer.from('THREE')], 10)
    await file.sync()
    t.equal(await file.size(), 15)
    const target = Buffer.alloc(20, 0xff)
    t.equal(await file.read(target, 0), 15)
    t.equal(target.subarray(0, 15).toString(), 'onetwo\0\0\0\0THREE')
    t.equal(await file.read(target.subarray(0, 5), 10), 5)
    t.equal(target.subarray(0, 5).toString(), 'THREE')
    t.equal(await file.read(target, 100), 0)
    await file.truncate(3)
    t.equal(await file.size(), 3)
    await file.close()

    await fs.rename(path, join(root, 'a/b/other'))
    await fs.syncDirectory(join(root, 'a/b'))
    t.same(await fs.list(join(root, 'a/b')), ['other'])
    t.same(await fs.list(join(root, 'nowhere')), [])
    t.equal(await fs.exists(path), false)
    t.equal(await fs.exists(join(root, 'a/b/other')), true)
    await fs.remove(path)
    await fs.remove(join(root, 'a/b/other'))
    t.equal(await fs.exists(join(root, 'a/b/other')), false)
    t.ok((await fs.freeBytes(root)) > 0)
  })
}

t.test('NodeFileSystem lists a freshly formatted volume as empty', async t => {
  t.same(await new NodeFileSystem().list(t.testdir({ 'lost+found': {} })), [])
})

t.test("openIfExists works with a plugin's file system that throws its own error types", async t => {
  const disk = new FaultyFileSystem({ seed: 1 })
  disk.put('/present', Buffer.from('content'))
  const fs: FileSystem = { ...disk.attach(), open: () => Promise.reject(new Error('refused')) }
  t.equal(await openIfExists(fs, '/missing'), undefined)
  await t.rejects(openIfExists(fs, '/present'), { message: 'refused' })
})

t.test(
  "openIfExists trusts a plugin's FileNotFoundError, even if the file appears right afterwards",
  async t => {
    const disk = new FaultyFileSystem({ seed: 1 })
    disk.put('/late', Buffer.from('content'))
    const fs: FileSystem = { ...disk.attach(), open: path => Promise.reject(new FileNotFoundError(path)) }
    t.equal(await openIfExists(fs, '/late'), undefined)
  }
)

t.test('NodeFileSystem writes any number of buffers completely', async t => {
  const root = t.testdir()
  const fs = new NodeFileSystem()
  const file = await fs.open(join(root, 'many'), 'create')
  const buffers = Array.from({ length: 5000 }, (_, i) => Buffer.alloc(i % 7, i & 0xff))
  await file.write(buffers, 3)
  file.writeNow(buffers, 30_000)
  const expected = Buffer.concat(buffers)
  for (const position of [3, 30_000]) {
    const target = Buffer.alloc(expected.length)
    await file.read(target, position)
    t.ok(target.equals(expected))
  }
  await file.close()
})

t.test(
  'NodeFileSystem reports a full disk as StorageFullError',
  { skip: !existsSync('/dev/full') && 'no /dev/full here' },
  async t => {
    const file = await new NodeFileSystem().open('/dev/full', 'write')
    await t.rejects(file.write([Buffer.from('x')], 0), {
      name: 'StorageFullError',
      message: /\/dev\/full is full: free/
    })
    t.throws(() => file.writeNow([Buffer.from('x')], 0), StorageFullError)
    await file.close()
  }
)

t.test('NodeFileSystem reports an unreadable directory as an error, not as empty', async t => {
  const root = unprivilegedDirectory(t)
  const fs = new NodeFileSystem()
  mkdirSync(join(root, 'closed'), { mode: 0 })
  t.teardown(() => chmodSync(join(root, 'closed'), 0o700))
  await t.rejects(
    unprivileged(root, () => fs.list(join(root, 'closed'))),
    { message: /Cannot list/ }
  )
  await t.rejects(
    unprivileged(root, () => fs.exists(join(root, 'closed/file'))),
    { message: /Cannot access/ }
  )
})

t.test(
  'NodeFileSystem continues if it cannot fsync directories, and reports that once',
  { skip: process.platform !== 'linux' && 'only Linux has /proc' },
  async t => {
    const reported: string[] = []
    const fs = new NodeFileSystem(path => void reported.push(path))
    t.equal(await fs.syncDirectory(t.testdir()), true)
    for (const path of ['/proc', '/proc/self', '/proc']) t.equal(await fs.syncDirectory(path), false)
    t.same(reported, ['/proc'])
    await t.rejects(fs.syncDirectory('/proc/none'), { message: /Cannot sync \/proc\/none: ENOENT/ })
  }
)

t.test('FaultyFileSystem', async t => {
  const content = Buffer.alloc(3000, 1)

  t.test('keeps fsynced data and loses or tears the rest, deterministically for a given seed', async t => {
    const outcomes = new Set<string>()
    const isTornWithinSector: boolean[] = []
    for (let seed = 1; seed <= 200; seed++) {
      const after = await Promise.all(
        [1, 2].map(async () => {
          const fs = new FaultyFileSystem({ seed })
          const file = await fs.open('/d/f', 'create')
          await file.write([content], 0)
          await file.sync()
          await fs.syncDirectory('/d')
          await file.write([Buffer.alloc(3000, 2)], 1000)
          fs.crash()
          return fs.contentOf('/d/f')
        })
      )
      t.ok(after[0]!.equals(after[1]!)) || t.comment(`seed ${seed}`)
      t.ok(after[0]!.subarray(0, 1000).every(byte => byte === 1))
      outcomes.add(after[0]!.toString('latin1'))
      isTornWithinSector.push(
        [...after[0]!].some((byte, i, all) => i > 1000 && byte !== all[i - 1] && i % 512 !== 0)
      )
    }
    t.ok(outcomes.size > 30, `${outcomes.size} outcomes`)
    t.ok(isTornWithinSector.some(Boolean))
  })

  t.test('sometimes loses a file whose directory was not fsynced', async t => {
    let lost = 0
    for (let seed = 1; seed <= 50; seed++) {
      const fs = new FaultyFileSystem({ seed })
      const file = await fs.open('/d/f', 'create')
      await file.write([content], 0)
      await file.sync()
      fs.crash()
      if (!fs.paths.includes('/d/f')) lost++
    }
    t.ok(lost > 5 && lost < 45, `${lost} of 50`)
  })

  t.test('an fsync of a renamed directory covers the changes from before the rename', async t => {
    const outcomes = new Set<string>()
    for (let seed = 1; seed <= 20; seed++) {
      const fs = new FaultyFileSystem({ seed })
      fs.put('/old/index/removed', content)
      await fs.remove('/old/index/removed')
      await fs.open('/old/index/created', 'create')
      await fs.rename('/old', '/new')
      await fs.syncDirectory('/')
      await fs.syncDirectory('/new/index')
      fs.crash()
      outcomes.add(fs.paths.join())
    }
    t.strictSame([...outcomes], ['/new/index/created'])
  })

  t.test('rejects operations through handles from before a crash', async t => {
    const fs = new FaultyFileSystem({ seed: 1 })
    const process = fs.attach()
    const file = await process.open('/d/f', 'create')
    fs.crash()
    t.throws(() => file.writeNow([content], 0), { name: 'CrashedError' })
    await t.rejects(process.open('/d/g', 'create'), { name: 'CrashedError' })
  })

  t.test('simulates a crash at the nth operation, I/O errors, a full disk and bit flips', async t => {
    const fs = new FaultyFileSystem({ seed: 1, spaceBytes: 5000 })
    const file = await fs.open('/d/f', 'create')
    await file.write([content], 0)
    await t.rejects(file.write([content], 3000), StorageFullError)
    t.equal(await file.size(), 3000)
    t.equal(await fs.freeBytes(), 2000)
    fs.injectFault(operation => (operation === 'sync' ? new Error('EIO') : undefined))
    await t.rejects(file.sync(), { message: 'EIO' })
    fs.injectFault(undefined)
    fs.flipBit('/d/f', 10, 1)
    fs.zero('/d/f', 20, 5)
    t.equal(fs.contentOf('/d/f')[10], 3)
    t.same([...fs.contentOf('/d/f').subarray(19, 26)], [1, 0, 0, 0, 0, 0, 1])
    const { operations } = fs
    fs.crashAfter(2)
    file.writeNow([content], 0)
    t.throws(() => file.writeNow([content], 0), { name: 'CrashedError' })
    t.equal(fs.operations, operations + 2)
  })
})

t.test('NodeFileSystem reports a short read, and errors on a closed file', async t => {
  const root = t.testdir({ file: 'abc' })
  const fs = new NodeFileSystem()
  const file = await fs.open(join(root, 'file'), 'write')
  t.equal(await file.read(Buffer.alloc(10), 1), 2)
  await file.close()
  await t.rejects(file.read(Buffer.alloc(1), 0), { name: 'StorageIoError', message: /^Cannot read / })
  t.throws(() => file.syncNow(), { name: 'StorageIoError', message: /^Cannot sync / })
})
