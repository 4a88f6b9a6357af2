import t from 'tap'
import { type Journal, type JournalOptions, StorageFullError } from '../../../src/storage/index.js'
import { FaultyFileSystem } from '../../../src/storage/testing.js'
import {
  groupAppend as append,
  entry,
  fileName,
  journalOn,
  NO_CHECKPOINTS,
  readAllEntries
} from './fixture.js'

/** Creates the journal of a new process, and collects its fatal errors. */
function attached(fs: FaultyFileSystem, options: Partial<JournalOptions> = {}) {
  const fatal: unknown[] = []
  const onFatal = (error: unknown) => void fatal.push(error)
  return { journal: journalOn(fs.attach(), { fileBytes: 1024 * 1024, onFatal, ...options }), fatal }
}

async function indexesOf(journal: Journal, group: number): Promise<number[]> {
  return (await readAllEntries(journal, group)).map(({ index }) => index)
}

t.test('the entries, terms and hard states of many groups survive a restart', async t => {
  const fs = new FaultyFileSystem({ seed: 1 })
  const first = attached(fs).journal
  await first.open(NO_CHECKPOINTS)
  await first.append([append(1, [entry(1), entry(2)]), append(2, [entry(1, 4)])])
  await first.append([append(1, [entry(3, 2)], 2)])
  await first.close()
  const second = attached(fs).journal
  const groups = await second.open(NO_CHECKPOINTS)
  t.match(groups, [
    { group: 1, firstIndex: 1, lastIndex: 3, hardState: { term: 2, vote: 3, commit: 2 } },
    { group: 2, firstIndex: 1, lastIndex: 1, hardState: { term: 4, vote: 3, commit: 0 } }
  ])
  t.same(
    [1, 2, 3, 4].map(index => second.term(1, index)),
    [1, 1, 2, undefined]
  )
  t.same(await indexesOf(second, 1), [1, 2, 3])
  t.same((await second.entries(1, 2, 2, 1000))[0]?.data, entry(2).data)
  await second.close()
})

t.test('appended entries replace the existing log from their first index onward', async t => {
  const fs = new FaultyFileSystem({ seed: 1 })
  const first = attached(fs).journal
  await first.open(NO_CHECKPOINTS)
  await first.append([append(1, [entry(1), entry(2), entry(3), entry(4)])])
  await first.append([append(1, [entry(3, 2)])])
  const check = async (journal: Journal) => {
    t.equal(journal.lastIndex(1), 3)
    t.same(
      (await journal.entries(1, 1, 9, 10_000)).map(({ index, term }) => [index, term]),
      [
        [1, 1],
        [2, 1],
        [3, 2]
      ]
    )
    t.same(
      [2, 3, 4].map(index => journal.term(1, index)),
      [1, 2, undefined]
    )
  }
  await check(first)
  await first.close()
  const second = attached(fs).journal
  await second.open(NO_CHECKPOINTS)
  await check(second)
  await second.close()
})

t.test('a read respects the byte limit but returns at least one entry', async t => {
  const { journal } = attached(new FaultyFileSystem({ seed: 1 }))
  await journal.open(NO_CHECKPOINTS)
  await journal.append([
    append(
      1,
      [1, 2, 3, 4, 5].map(index => entry(index, 1, 100))
    )
  ])
  t.same(
    (await journal.entries(1, 2, 5, 250)).map(({ index }) => index),
    [2, 3]
  )
  t.same(
    (await journal.entries(1, 2, 5, 1)).map(({ index }) => index),
    [2]
  )
  t.same(await journal.entries(1, 6, 9, 1000), [])
  t.same(await journal.entries(7, 1, 9, 1000), [])
  await journal.close()
})

t.test('queued batches share one write and one fsync, and are acknowledged in order', async t => {
  const { journal } = attached(new FaultyFileSystem({ seed: 1 }))
  await journal.open(NO_CHECKPOINTS)
  const order: number[] = []
  const appends = Array.from({ length: 500 }, (_, i) =>
    journal.append([append(i, [entry(1)])]).then(() => order.push(i))
  )
  await Promise.all(appends)
  t.same(
    order,
    Array.from({ length: 500 }, (_, i) => i)
  )
  t.ok(journal.stats.syncs <= 4, `${journal.stats.syncs} fsyncs for 500 groups`)
  t.equal(journal.stats.queuedBytes, 0)
  await journal.close()
})

t.test('entries larger than a block or a file are stored intact', async t => {
  const fs = new FaultyFileSystem({ seed: 1 })
  const { journal } = attached(fs, { fileBytes: 128 * 1024 })
  await journal.open(NO_CHECKPOINTS)
  const sizes = [32 * 1024 - 7, 32 * 1024, 100_000, 400_000, 1, 0]
  for (const [i, bytes] of sizes.entries()) await journal.append([append(1, [entry(i + 1, 1, bytes)])])
  await journal.close()
  const again = attached(fs, { fileBytes: 128 * 1024 }).journal
  await again.open(NO_CHECKPOINTS)
  const read = await again.entries(1, 1, 6, Number.MAX_SAFE_INTEGER)
  t.same(
    read.map(({ data }) => data.length),
    sizes
  )
  t.ok(read.every(({ data, index }) => data.equals(entry(index, 1, data.length).data)))
  await again.close()
})

t.test('files that no group needs are recycled, and an inactive group keeps its hard state', async t => {
  const fs = new FaultyFileSystem({ seed: 1 })
  const { journal } = attached(fs, { fileBytes: 64 * 1024 })
  await journal.open(NO_CHECKPOINTS)
  await journal.append([append(9, [entry(1, 5)])])
  journal.dropPrefix(9, { index: 1, term: 5 })
  for (let i = 1; i <= 200; i++) {
    await journal.append([append(1, [entry(i, 1, 4000)])])
    journal.dropPrefix(1, { index: i, term: 1 })
  }
  await journal.append([append(1, [entry(201)])])
  const files = fs.paths.filter(path => path.endsWith('.journal')).length
  t.ok(files <= 4, `${files} files for 800 KB of obsolete records`)
  await journal.close()
  const again = attached(fs, { fileBytes: 64 * 1024 }).journal
  const groups = await again.open(
    new Map([
      [1, { index: 200, term: 1 }],
      [9, { index: 1, term: 5 }]
    ])
  )
  t.match(
    groups.find(({ group }) => group === 9),
    { hardState: { term: 5, vote: 3 }, firstIndex: 2, lastIndex: 1 }
  )
  t.same(await indexesOf(again, 1), [201])
  await again.close()
})

t.test('a removed group is still removed after a restart', async t => {
  const fs = new FaultyFileSystem({ seed: 1 })
  const { journal } = attached(fs)
  await journal.open(NO_CHECKPOINTS)
  await journal.append([append(1, [entry(1)]), append(2, [entry(1)])])
  journal.removeGroup(1)
  await journal.append([append(2, [entry(2)])])
  await journal.close()
  const again = attached(fs).journal
  t.same(
    (await again.open(NO_CHECKPOINTS)).map(({ group }) => group),
    [2]
  )
  await again.close()
})

/** Makes three fsynced writes. The last record in the file is entry 3 of group 1. */
async function written(): Promise<FaultyFileSystem> {
  const fs = new FaultyFileSystem({ seed: 1 })
  const { journal } = attached(fs)
  await journal.open(NO_CHECKPOINTS)
  for (let i = 1; i <= 3; i++) await journal.append([append(1, [entry(i, 1, 300)])])
  await journal.close()
  return fs
}

const FILE = fileName(1)

t.test('a file that is truncated within its last write retains all earlier writes', async t => {
  const { length } = (await written()).contentOf(FILE)
  let whole = 0
  for (let cut = length - 390; cut <= length; cut++) {
    const fs = await written()
    fs.zero(FILE, cut, length - cut)
    const { journal } = attached(fs)
    const groups = await journal.open(NO_CHECKPOINTS)
    const indexes = await indexesOf(journal, 1)
    if (groups[0]?.corruption !== undefined || indexes.length < 2)
      t.fail(`truncated at ${cut}: ${groups[0]?.corruption}, ${indexes}`)
    if (indexes.length === 3) whole++
    await journal.close()
  }
  t.ok(whole >= 1 && whole < 10, 'only the complete file has all three entries')
})

t.test('a bit flip discards the last write, and is reported as corruption anywhere before it', async t => {
  const { length } = (await written()).contentOf(FILE)
  let heads = 0
  for (let offset = 0; offset < length; offset += 3) {
    const fs = await written()
    fs.flipBit(FILE, offset, offset % 8)
    const { journal } = attached(fs)
    const [group] = await journal.open(NO_CHECKPOINTS)
    const indexes = group === undefined || group.corruption !== undefined ? [] : await indexesOf(journal, 1)
    const isRefused = group?.corruption !== undefined
    const isCut = indexes.length === 2
    // Corruption in the manifest of a write loses no entries, because the next record links to the previous one.
    const isWhole = indexes.length === 3
    if (isWhole) heads++
    if (!isRefused && !isCut && !isWhole) t.fail(`offset ${offset}: ${indexes} with no error reported`)
    await journal.close()
  }
  t.ok(heads > 0 && heads < length / 3 / 5, `${heads} positions were harmless`)
})

t.test('corruption in the middle of the journal stops only the groups whose records are lost', async t => {
  const fs = new FaultyFileSystem({ seed: 1 })
  const { journal } = attached(fs)
  await journal.open(NO_CHECKPOINTS)
  await journal.append([append(1, [entry(1, 1, 20_000)])])
  await journal.append([append(2, [entry(1, 1, 60_000)])])
  await journal.append([append(1, [entry(2, 1, 60_000)])])
  await journal.append([append(3, [entry(1, 1, 20_000)])])
  await journal.close()
  fs.zero(FILE, 50_000, 4096)
  const { journal: again } = attached(fs)
  const corrupt = new Map(
    (await again.open(NO_CHECKPOINTS)).map(({ group, corruption }) => [group, corruption])
  )
  t.match(corrupt.get(2), /group 2 is corrupt.*Restore/s)
  t.same([corrupt.get(1), corrupt.get(3)], [undefined, undefined])
  t.same(await indexesOf(again, 1), [1, 2])
  await again.close()
})

t.test('corruption in records that the checkpoints of all groups cover has no effect', async t => {
  const fs = await written()
  fs.zero(FILE, 0, 350)
  const { journal } = attached(fs)
  const [group] = await journal.open(new Map([[1, { index: 2, term: 1 }]]))
  t.equal(group?.corruption, undefined)
  t.same(await indexesOf(journal, 1), [3])
  await journal.close()
})

t.test('missing entries above the checkpoint are reported as corruption', async t => {
  const fs = await written()
  fs.zero(FILE, 0, 350)
  const { journal } = attached(fs)
  const [group] = await journal.open(new Map([[1, { index: 0, term: 0 }]]))
  t.match(group?.corruption, /entries 1 to \d are missing/)
  await journal.close()
})

t.test('after a failed fsync no append is acknowledged, and the owner is notified once', async t => {
  const quickSync = { limitMs: 1, now: () => 0, afterSends: () => Promise.resolve() }
  const cases: [operation: 'sync' | 'write', options: Partial<JournalOptions>][] = [
    ['sync', {}],
    ['sync', { quickSync }],
    ['write', {}]
  ]
  for (const [operation, options] of cases) {
    const fs = new FaultyFileSystem({ seed: 1 })
    const { journal, fatal } = attached(fs, options)
    await journal.open(NO_CHECKPOINTS)
    await journal.append([append(1, [entry(1)])])
    fs.injectFault((each, path) =>
      each === operation && path === FILE ? new Error('EIO: i/o error') : undefined
    )
    const appends = [journal.append([append(1, [entry(2)])]), journal.append([append(2, [entry(1)])])]
    for (const each of appends) await t.rejects(each, { message: /EIO/ })
    fs.injectFault(undefined)
    await t.rejects(journal.append([append(1, [entry(2)])]), { message: /EIO/ })
    t.equal(fatal.length, 1)
  }
})

t.test('on a full disk, appends can still use the reserved space', async t => {
  const fs = new FaultyFileSystem({ seed: 1, spaceBytes: 400_000 })
  const { journal } = attached(fs, { fileBytes: 100_000, reserveBytes: 50_000 })
  await journal.open(NO_CHECKPOINTS)
  let stored = 0
  for (; journal.refusal() === undefined; stored++) {
    await journal.append([append(1, [entry(stored + 1, 1, 10_000)])])
  }
  t.match(journal.refusal(), { name: 'StorageFullError', message: /free up some space/ })
  for (let i = 0; i < 3; i++) await journal.append([append(1, [entry(++stored, 1, 10_000)])])
  await t.rejects(journal.append([append(1, [entry(stored + 1, 1, 40_000)])]), StorageFullError)
  fs.spaceBytes = 10_000_000
  for (let i = 0; i < 20 && journal.refusal() !== undefined; i++) {
    await new Promise(resolve => setImmediate(resolve))
  }
  t.equal(journal.refusal(), undefined)
  await journal.append([append(1, [entry(stored + 1)])])
  await journal.close()
})

t.test('after starting on a nearly full disk, small writes use the remaining space', async t => {
  const fs = new FaultyFileSystem({ seed: 1, spaceBytes: 30_000 })
  const { journal } = attached(fs, { fileBytes: 100_000, reserveBytes: 50_000 })
  await journal.open(NO_CHECKPOINTS)
  t.match(journal.refusal(), { name: 'StorageFullError' }, 'no new work should start')
  await journal.append([append(1, [entry(1)])])
  t.same(await indexesOf(journal, 1), [1])
  await t.rejects(journal.append([append(1, [entry(2, 1, 40_000)])]), StorageFullError)
  await journal.close()
})

t.test('a full disk rejects appends without losing data, and appends resume once there is space', async t => {
  const fs = new FaultyFileSystem({ seed: 1, spaceBytes: 400_000 })
  const { journal, fatal } = attached(fs, { fileBytes: 100_000, reserveBytes: 50_000 })
  await journal.open(NO_CHECKPOINTS)
  let stored = 0
  for (let refused = 0; refused < 3;) {
    try {
      await journal.append([append(1, [entry(stored + 1, 1, 10_000)])])
      stored++
    } catch (error) {
      t.ok(error instanceof StorageFullError)
      refused++
    }
  }
  t.ok(stored > 10, `${stored} entries were stored`)
  t.equal((await indexesOf(journal, 1)).length, stored, 'entries can still be read')
  fs.spaceBytes = 10_000_000
  let isAccepted = false
  for (let attempt = 0; attempt < 20 && !isAccepted; attempt++) {
    isAccepted = await journal.append([append(1, [entry(stored + 1)])]).then(
      () => true,
      () => new Promise<false>(resolve => setImmediate(() => resolve(false)))
    )
  }
  t.equal(isAccepted, true)
  t.same(fatal, [])
  await journal.close()
  const again = attached(fs, { fileBytes: 100_000 }).journal
  await again.open(NO_CHECKPOINTS)
  t.equal((await indexesOf(again, 1)).length, stored + 1)
  await again.close()
})

t.test('a batch that exceeds the queue limit is rejected entirely', async t => {
  const { journal } = attached(new FaultyFileSystem({ seed: 1 }), { queueBytesMax: 10_000 })
  await journal.open(NO_CHECKPOINTS)
  const results = await Promise.allSettled(
    Array.from({ length: 30 }, (_, i) => journal.append([append(i, [entry(1, 1, 1000)])]))
  )
  const refused = results.filter(result => result.status === 'rejected')
  t.ok(refused.length > 15, `${refused.length} of 30 rejected`)
  t.match(refused[0], { reason: { name: 'StorageBusyError' } })
  t.equal(journal.stats.queuedBytes, 0)
  await journal.close()
})
