import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { createSettings } from '../../../src/kernel/config/index.js'
import { resolveJournalDirectory } from '../../../src/storage/index.js'
import { FaultyFileSystem } from '../../../src/storage/testing.js'
import {
  entries,
  entry,
  fileName,
  groupAppend,
  journalOn,
  NO_CHECKPOINTS,
  readAllEntries
} from './fixture.js'

async function identityOn(fs: FaultyFileSystem, drawn: number): Promise<number> {
  const journal = journalOn(fs, { newIdentity: () => drawn })
  await journal.open(NO_CHECKPOINTS)
  return journal.identity
}

t.test('a journal keeps the identity that it was created with', async t => {
  const fs = new FaultyFileSystem({ seed: 1 })
  t.equal(await identityOn(fs, 7), 7)
  fs.crash()
  t.equal(await identityOn(fs, 8), 7)
  t.equal(
    await identityOn(new FaultyFileSystem({ seed: 1 }), 8),
    8,
    'another empty disk gets a different identity'
  )
})

t.test('a journal with records restores a lost or corrupt identity file', async t => {
  const fs = new FaultyFileSystem({ seed: 1 })
  for (const [i, lose] of [
    () => fs.flipBit('/log/identity', 2, 1),
    () => fs.attach().remove('/log/identity')
  ].entries()) {
    const journal = journalOn(fs.attach(), { newIdentity: () => 7 + i })
    await journal.open(NO_CHECKPOINTS)
    await journal.append([groupAppend(1, [entry(i + 1)])])
    await journal.close()
    await lose()
    t.equal(await identityOn(fs, 9), 7)
    fs.crash()
    t.equal(await identityOn(fs, 10), 7, 'the identity file was rewritten')
  }
})

t.test('an empty journal with a corrupt identity file gets a new identity', async t => {
  const fs = new FaultyFileSystem({ seed: 1 })
  await identityOn(fs, 7)
  fs.flipBit('/log/identity', 2, 1)
  t.equal(await identityOn(fs, 8), 8)
  t.equal(await identityOn(fs, 9), 8)
})

const MIB = 1024 * 1024
const FILE_BYTES = 4 * MIB

for (const freeBytes of [FILE_BYTES - MIB, FILE_BYTES + MIB]) {
  t.test(`no file is preallocated on a disk with only ${freeBytes / MIB} MiB of free space`, async t => {
    const fs = new FaultyFileSystem({ seed: 1, spaceBytes: freeBytes })
    let leastBytes = freeBytes
    fs.injectFault(() => {
      const usedBytes = fs.paths.reduce((sum, path) => sum + fs.contentOf(path).length, 0)
      leastBytes = Math.min(leastBytes, freeBytes - usedBytes)
      return undefined
    })
    const journal = journalOn(fs.attach(), { fileBytes: FILE_BYTES })
    await journal.open(NO_CHECKPOINTS)
    for (let i = 1; i <= 20; i++) await journal.append([groupAppend(1, [entry(i, 1, 20_000)])])
    await journal.close()
    t.ok(leastBytes > freeBytes - MIB, `${leastBytes} bytes were free at the lowest point`)
  })
}

const OPTIONS = { fileBytes: 4 * MIB }

/** Writes a file that is longer than the first read of recovery. */
async function written(end: 'closed' | 'killed'): Promise<FaultyFileSystem> {
  const fs = new FaultyFileSystem({ seed: 1 })
  const journal = journalOn(fs.attach(), OPTIONS)
  await journal.open(NO_CHECKPOINTS)
  await journal.append([groupAppend(1, entries(1, 299, 1, 10_000))])
  await journal.append([groupAppend(1, entries(300, 300, 1, 10_000))])
  if (end === 'closed') await journal.close()
  else fs.crash()
  return fs
}

for (const end of ['closed', 'killed'] as const) {
  t.test(`recovery reads all of a long file after the journal was ${end}`, async t => {
    const fs = await written(end)
    const journal = journalOn(fs.attach(), OPTIONS)
    await journal.open(NO_CHECKPOINTS)
    t.same(
      (await readAllEntries(journal, 1)).map(({ index, data }) => [index, data.length]).at(-1),
      [300, 10_000]
    )
    await journal.close()
  })

  t.test(`recovery detects corruption deep in a long file after the journal was ${end}`, async t => {
    const fs = await written(end)
    fs.flipBit(fileName(1), 2 * MIB, 3)
    const journal = journalOn(fs.attach(), OPTIONS)
    const [group] = await journal.open(NO_CHECKPOINTS)
    t.match(group?.corruption, /is corrupt/)
    await journal.close()
  })
}

const SECRET = 'a secret'
const COUNT = 24

t.test(
  'an erasure removes dropped entries from every file, including spare, recycled and corrupt ones',
  async t => {
    const fs = new FaultyFileSystem({ seed: 1 })
    const withSecret = () => fs.paths.filter(path => fs.contentOf(path).includes(SECRET))
    await (await fs.open(`${fileName(0)}.damaged`, 'create')).write([Buffer.from(SECRET)], 0)
    const journal = journalOn(fs.attach())
    await journal.open(NO_CHECKPOINTS)
    for (let index = 1; index <= COUNT; index++) {
      await journal.append([groupAppend(1, [{ ...entry(index), data: Buffer.alloc(10_000, SECRET) }], index)])
      if (index % 12 === 0) journal.dropPrefix(1, { index, term: 1 })
    }
    for (const index of [1, 2]) await journal.append([groupAppend(2, [entry(index)], index)])
    t.match(withSecret().join(), /damaged.*journal.*spare/)

    const isErased = await journal.beginErasure()
    await journal.append([groupAppend(2, [entry(3)], 3)])
    t.equal(await isErased(), false, 'another group still needs the last file')
    journal.dropPrefix(2, { index: 2, term: 1 })
    t.equal(await isErased(), true)
    fs.crash()
    t.same(withSecret(), [])

    const next = journalOn(fs.attach())
    await next.open(
      new Map([
        [1, { index: COUNT, term: 1 }],
        [2, { index: 2, term: 1 }]
      ])
    )
    t.same(
      [next.hardState(1), await readAllEntries(next, 2)],
      [{ term: 1, vote: 3, commit: COUNT }, [entry(3)]]
    )
  }
)

t.test('the journal is stored next to the state store, or in ./log if that exists', async t => {
  const directory = t.testdir({})
  const settings = createSettings({ 'axoniq.axonserver.controldb-path': 'state' }, directory)
  const [beside, earlier] = [join(directory, 'state/_journal'), join(directory, 'log')]
  t.equal(resolveJournalDirectory(settings), beside)
  mkdirSync(earlier)
  t.equal(
    resolveJournalDirectory(settings),
    earlier,
    'earlier versions required ./log, so it was created manually'
  )
  mkdirSync(beside, { recursive: true })
  writeFileSync(join(beside, 'identity'), '')
  t.equal(
    resolveJournalDirectory(settings),
    beside,
    './log was created for another purpose after the journal'
  )
  writeFileSync(join(earlier, '0000000001.journal'), '')
  t.throws(() => resolveJournalDirectory(settings), { message: /Both .* contain a journal/ })
})

t.test('a property overrides the journal directory', async t => {
  const directory = t.testdir({ log: { identity: '' } })
  for (const name of ['myelin.journal.directory', 'axoniq.axonserver.replication.log-storage-folder'])
    t.equal(resolveJournalDirectory(createSettings({ [name]: 'fast' }, directory)), join(directory, 'fast'))
})
