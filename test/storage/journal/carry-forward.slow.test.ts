import { isDeepStrictEqual } from 'node:util'
import t from 'tap'
import { silentLogger } from '../../../src/kernel/index.js'
import { type Journal, type LogCheckpoint, StorageFullError } from '../../../src/storage/index.js'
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

const STUCK = 1
const BUSY = 2
const FILE_BYTES = 128 * 1024
const SECRET = 'a secret'
/** One log that fits in a single record, and one that is carried forward in many chunks. Both span several terms. */
const SHORT = [...entries(1, 3, 1), ...entries(4, 5, 2)]
const LONG = [...entries(1, 20, 1, 1000), ...entries(21, 45, 2, 1000), ...entries(46, 50, 4, 1000)]

const tick = () => new Promise(resolve => setImmediate(resolve))
const journalFiles = (fs: FaultyFileSystem) => fs.paths.filter(path => path.endsWith('.journal'))
const holding = (fs: FaultyFileSystem, text: string) =>
  fs.paths.filter(path => fs.contentOf(path).includes(text))

async function opened(fs: FaultyFileSystem, checkpoints = NO_CHECKPOINTS, log = silentLogger) {
  const journal = journalOn(fs.attach(), { fileBytes: FILE_BYTES, tailBytesMax: 1000, log })
  const groups = await journal.open(checkpoints)
  return { journal, corruption: groups.flatMap(({ corruption }) => corruption ?? []) }
}

async function withStuckLog(log = SHORT, seed = 1) {
  const fs = new FaultyFileSystem({ seed })
  const { journal } = await opened(fs)
  for (let at = 0; at < log.length; at += 5)
    await journal.append([groupAppend(STUCK, log.slice(at, at + 5), 2)])
  return { fs, journal }
}

/** Writes and checkpoints 16 kB at a time in another group. */
async function keepBusy(journal: Journal, writes: number, checkpoints = new Map<number, LogCheckpoint>()) {
  for (let n = 0; n < writes; n++) {
    const index = journal.lastIndex(BUSY) + 1
    await journal.append([groupAppend(BUSY, [entry(index, 1, 16_000)], index)])
    checkpoints.set(BUSY, { index, term: 1 })
    journal.dropPrefix(BUSY, { index, term: 1 })
    await tick()
  }
  return checkpoints
}

async function erases(isErased: () => Promise<boolean>): Promise<boolean> {
  for (let n = 0; n < 200; n++, await tick()) if (await isErased()) return true
  return false
}

async function stateOf(journal: Journal) {
  const log = await readAllEntries(journal, STUCK)
  return { log, terms: log.map(({ index }) => journal.term(STUCK, index)), ...journal.hardState(STUCK) }
}

for (const [name, log] of Object.entries({ short: SHORT, long: LONG })) {
  t.test(`a ${name} log that is never checkpointed does not make the journal grow`, async t => {
    const { fs, journal } = await withStuckLog(log)
    const before = await stateOf(journal)
    const checkpoints = await keepBusy(journal, 200)
    t.ok(journalFiles(fs).length <= 8, `${journalFiles(fs).length} files`)
    t.same(await stateOf(journal), before)
    fs.crash()
    const again = await opened(fs, checkpoints)
    t.same([again.corruption, await stateOf(again.journal)], [[], before])
  })

  t.test(`a power failure at any point while a ${name} log is carried forward loses nothing`, async t => {
    for (let operation = 1, isDone = false; !isDone; operation++) {
      const { fs, journal } = await withStuckLog(log, operation)
      const before = await stateOf(journal)
      fs.crashAfter(operation)
      isDone = await journal
        .beginErasure()
        .then(erases, () => false)
        .catch(() => false)
      fs.crash()
      for (const life of ['after the power failure', 'after the next erasure']) {
        const again = await opened(fs)
        const found = [again.corruption, await stateOf(again.journal)]
        if (!isDeepStrictEqual(found, [[], before]))
          return t.same(found, [[], before], `operation ${operation}, ${life}`)
        if (!(await erases(await again.journal.beginErasure()))) return t.fail(`operation ${operation}`)
        await again.journal.close()
      }
    }
    t.pass()
  })
}

t.test('copies of a large log make up at most half of all bytes written', async t => {
  const { fs, journal } = await withStuckLog(entries(1, 1000, 1, 1000))
  await keepBusy(journal, 500)
  const { carriedBytes = 0, fileBytes = 0, writtenBytes } = journal.stats
  t.ok(carriedBytes > 1_000_000 && 2 * carriedBytes < writtenBytes, `${carriedBytes} bytes were carried`)
  t.ok(fileBytes > 1_000_000 && journalFiles(fs).length < 35, `${fileBytes} bytes in files`)
})

t.test('nothing is carried forward while all groups are checkpointed', async t => {
  const { journal } = await withStuckLog()
  journal.dropPrefix(STUCK, { index: 5, term: 2 })
  await keepBusy(journal, 100)
  t.equal(journal.stats.carriedBytes, 0)
})

t.test('an erasure does not wait for another group', async t => {
  const { fs, journal } = await withStuckLog(LONG)
  await journal.append([groupAppend(BUSY, [{ ...entry(1), data: Buffer.from(SECRET) }])])
  journal.removeGroup(BUSY)
  t.ok(await erases(await journal.beginErasure()))
  t.same([holding(fs, SECRET), await readAllEntries(journal, STUCK)], [[], LONG])
})

t.test('an erasure waits for the entries of its own group, and also erases their copies', async t => {
  const { fs, journal } = await withStuckLog([{ ...entry(1), data: Buffer.from(SECRET) }])
  const isErased = await journal.beginErasure(STUCK)
  await keepBusy(journal, 60)
  t.ok(journal.stats.carriedBytes, 'the entry was carried forward in the meantime')
  t.notOk(await erases(isErased))
  await journal.append([groupAppend(STUCK, [entry(2)], 1)])
  journal.dropPrefix(STUCK, { index: 1, term: 1 })
  t.ok(await erases(isErased))
  t.same([holding(fs, SECRET), await readAllEntries(journal, STUCK)], [[], [entry(2)]])
})

const CHANGES = {
  'a new leader replaces the end of the log': async (journal: Journal) => {
    await journal.append([groupAppend(STUCK, [entry(3, 5)], 2)])
    return { log: [...LONG.slice(0, 2), entry(3, 5)], checkpoint: { index: 0, term: 0 } }
  },
  'a conflicting snapshot is installed': async (journal: Journal) => {
    journal.dropPrefix(STUCK, { index: 3, term: 2 })
    return { log: [], checkpoint: { index: 3, term: 2 } }
  },
  'a checkpoint is taken': async (journal: Journal) => {
    journal.dropPrefix(STUCK, { index: 23, term: 2 })
    return { log: LONG.slice(23), checkpoint: { index: 23, term: 2 } }
  },
  'the group is removed': async (journal: Journal) => {
    journal.removeGroup(STUCK)
    return { log: [], checkpoint: { index: 0, term: 0 } }
  }
}

for (const [name, change] of Object.entries(CHANGES)) {
  t.test(`no entry reappears if, at any point during the copy, ${name}`, async t => {
    for (let ticks = 0, isLate = false; !isLate; ticks += 5) {
      const { fs, journal } = await withStuckLog(LONG)
      const isErased = await journal.beginErasure()
      await isErased()
      for (let n = 0; n < ticks; n++) await Promise.resolve()
      isLate = !fs.paths.includes(fileName(1)) || ticks > 5000
      const { log, checkpoint } = await change(journal)
      const isDone = await erases(isErased)
      const inMemory = await readAllEntries(journal, STUCK)
      await journal.close()
      const again = await opened(fs, new Map([[STUCK, checkpoint]]))
      const found = [isDone, again.corruption, inMemory, await readAllEntries(again.journal, STUCK)]
      if (!isDeepStrictEqual(found, [true, [], log, log]))
        return t.same(found, [true, [], log, log], `after ${ticks} ticks`)
    }
    t.pass()
  })
}

t.test('a snapshot recorded only in the state store still invalidates carried entries', async t => {
  const { fs, journal } = await withStuckLog(LONG)
  await erases(await journal.beginErasure())
  await journal.close()
  const again = await opened(fs, new Map([[STUCK, { index: 25, term: 1 }]]))
  t.same([again.corruption, again.journal.lastIndex(STUCK)], [[], 25])
})

t.test('a lost copy is reported as corruption, wherever it is', async t => {
  const outcomes = new Set<string>()
  for (let offset = 200; offset < 50_000; offset += 1500) {
    const { fs, journal } = await withStuckLog(LONG)
    await erases(await journal.beginErasure())
    await journal.append([groupAppend(BUSY, [entry(1)])])
    await journal.close()
    fs.flipBit(fileName(2), offset, 0)
    const again = await opened(fs)
    if (again.corruption.length > 0) outcomes.add('corrupt')
    else t.same(await readAllEntries(again.journal, STUCK), LONG)
  }
  t.same([...outcomes], ['corrupt'])
})

t.test('entries are retained for a state store that is restored later', async t => {
  const { fs, journal } = await withStuckLog(LONG)
  const checkpoint = { index: 10, term: 1 }
  journal.dropPrefix(STUCK, checkpoint)
  await erases(await journal.beginErasure())
  await journal.close()
  const without = await opened(fs)
  t.match(without.corruption, [/entries 1 to 10 are missing/])
  t.ok(await erases(await without.journal.beginErasure()))
  await without.journal.close()
  const again = await opened(fs, new Map([[STUCK, checkpoint]]))
  t.same([again.corruption, await readAllEntries(again.journal, STUCK)], [[], LONG.slice(10)])
})

t.test('on a full disk the old files remain, and copying resumes once there is space', async t => {
  const { fs, journal } = await withStuckLog(LONG)
  const isErased = await journal.beginErasure()
  let writes = 0
  fs.injectFault(operation =>
    operation === 'write' && ++writes > 2 ? new StorageFullError('full') : undefined
  )
  t.notOk(await erases(isErased))
  t.same(await readAllEntries(journal, STUCK), LONG)
  fs.injectFault(undefined)
  t.ok(await erases(isErased))
  fs.crash()
  t.same(await readAllEntries((await opened(fs)).journal, STUCK), LONG)
})

t.test('an unreadable entry pins its file until the next startup records the corruption', async t => {
  const fs = new FaultyFileSystem({ seed: 1 })
  const warnings: unknown[] = []
  const { journal } = await opened(fs, NO_CHECKPOINTS, { ...silentLogger, warn: () => void warnings.push(1) })
  await journal.append([groupAppend(STUCK, LONG)])
  const checkpoints = await keepBusy(journal, 2)
  fs.flipBit(fileName(1), 5000, 0)
  t.notOk(await erases(await journal.beginErasure()))
  t.equal(warnings.length, 1)
  await journal.close()
  const again = await opened(fs, checkpoints)
  t.equal(again.corruption.length, 1)
  t.ok(await erases(await again.journal.beginErasure()))
})
