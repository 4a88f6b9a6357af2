import t from 'tap'
import { type Journal, type LogCheckpoint, StorageCorruptionError } from '../../../src/storage/index.js'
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

interface Written {
  readonly fs: FaultyFileSystem
  /** The offset in the first file at which each write starts, followed by the end of the last write. */
  readonly writes: readonly number[]
}

/** Appends each batch in its own write. */
async function written(...writes: Parameters<Journal['append']>[0][]): Promise<Written> {
  const fs = new FaultyFileSystem({ seed: 1 })
  const journal = journalOn(fs.attach(), { fileBytes: 1024 * 1024 })
  await journal.open(NO_CHECKPOINTS)
  const positions = [0]
  for (const write of writes) {
    await journal.append(write)
    positions.push(fs.contentOf(fileName(1)).length)
  }
  await journal.close()
  return { fs, writes: positions }
}

async function corruptionByGroup(
  fs: FaultyFileSystem,
  checkpoints: ReadonlyMap<number, LogCheckpoint> = NO_CHECKPOINTS
): Promise<Map<number, string | undefined>> {
  const journal = journalOn(fs.attach())
  const groups = await journal.open(checkpoints)
  await journal.close()
  return new Map(groups.map(({ group, corruption }) => [group, corruption]))
}

t.test('lost writes stop every group that had a record in them, and no other group', async t => {
  const { fs, writes } = await written(
    [groupAppend(1, [entry(1)]), groupAppend(3, [entry(1)])],
    [groupAppend(1, [entry(2)])],
    [groupAppend(2, [entry(1)])],
    [groupAppend(2, [entry(2)])]
  )
  fs.zero(fileName(1), writes[1]!, writes[3]! - writes[1]!)
  const corruptions = await corruptionByGroup(fs)
  t.match(corruptions.get(1), /group 1 is corrupt: everything written after entry 1 is lost/)
  t.match(corruptions.get(2), /group 2 is corrupt: entries 1 to 1 are missing/)
  t.ok(corruptions.has(3))
  t.equal(corruptions.get(3), undefined)
})

t.test(
  'with many groups, those that may have lost a record are stopped unless a later write proves otherwise',
  async t => {
    const many = entries(1, 40).map(({ index }) => groupAppend(index, [entry(1)]))
    const few = [groupAppend(50, [entry(1)]), groupAppend(51, [entry(1)])]
    const { fs, writes } = await written(
      many,
      few,
      [groupAppend(1, [entry(2)])],
      [groupAppend(2, [entry(2)])],
      [groupAppend(3, [entry(2)])]
    )
    fs.zero(fileName(1), writes[2]!, writes[4]! - writes[2]!)
    const corruptions = await corruptionByGroup(fs)
    t.match(corruptions.get(1), /lost/)
    t.match(corruptions.get(2), /lost/)
    t.equal(corruptions.get(3), undefined, 'its next record links to its previous one')
    t.match(corruptions.get(50), /may be lost/)

    const { fs: other, writes: at } = await written(
      many,
      [groupAppend(1, [entry(2)])],
      [groupAppend(2, [entry(2, 1, 70_000)])],
      [groupAppend(3, [entry(2)])]
    )
    other.zero(fileName(1), at[1]!, at[2]! - at[1]! + 10_000)
    const cleared = await corruptionByGroup(other)
    t.match([cleared.get(1), cleared.get(2)], [/lost/, /lost/])
    t.same(
      [...cleared].filter(([group, corruption]) => group > 2 && corruption !== undefined),
      [],
      'a complete manifest follows'
    )
  }
)

t.test(
  'a group that lost its hard state is stopped, even if a checkpoint covers all its entries',
  async t => {
    const { fs, writes } = await written(
      [groupAppend(1, [entry(1)])],
      [groupAppend(1, [], 1)],
      [groupAppend(2, [entry(1)])]
    )
    fs.zero(fileName(1), writes[1]!, writes[2]! - writes[1]!)
    const corruptions = await corruptionByGroup(fs, new Map([[1, { index: 1, term: 1 }]]))
    t.match(corruptions.get(1), /everything written after entry 1 is lost/)
    t.equal(corruptions.get(2), undefined)
  }
)

t.test('corruption in records that checkpoints cover stops no group', async t => {
  const { fs, writes } = await written(
    [groupAppend(1, entries(1, 5)), groupAppend(2, entries(1, 5))],
    [groupAppend(1, [entry(6)]), groupAppend(2, [entry(6)])],
    [groupAppend(1, [entry(7)]), groupAppend(2, [], 6)]
  )
  fs.zero(fileName(1), 40, writes[2]! - 60)
  const checkpoints = new Map([
    [1, { index: 6, term: 1 }],
    [2, { index: 6, term: 1 }]
  ])
  t.same(
    [...(await corruptionByGroup(fs, checkpoints))],
    [
      [1, undefined],
      [2, undefined]
    ]
  )
  const journal = journalOn(fs.attach())
  await journal.open(checkpoints)
  t.same(await readAllEntries(journal, 1), [entry(7)])
  await journal.close()
})

t.test(
  'corruption is remembered after its file is retired, and the corrupt file is kept for inspection',
  async t => {
    const { fs, writes } = await written(
      [groupAppend(2, [entry(1)]), groupAppend(1, [entry(1)])],
      [groupAppend(2, [entry(2, 1, 300)])],
      [groupAppend(2, [entry(3)])],
      [groupAppend(1, [entry(2)])]
    )
    fs.zero(fileName(1), writes[1]!, 200)
    let journal = journalOn(fs.attach())
    await journal.open(NO_CHECKPOINTS)
    await t.rejects(readAllEntries(journal, 2), StorageCorruptionError)
    await t.rejects(journal.append([groupAppend(2, [entry(4)])]), StorageCorruptionError)
    const work = async (first: number) => {
      for (let i = first; i < first + 60; i++) {
        await journal.append([groupAppend(1, [entry(i, 1, 4000)])])
        journal.dropPrefix(1, { index: i, term: 1 })
      }
      await journal.append([groupAppend(1, [entry(first + 60)])])
      await journal.close()
    }
    await work(3)
    for (const last of [62, 123]) {
      t.ok(fs.paths.includes(`${fileName(1)}.damaged`))
      t.ok(fs.paths.filter(path => path.endsWith('.journal')).length <= 3, `${fs.paths}`)
      journal = journalOn(fs.attach())
      const groups = await journal.open(new Map([[1, { index: last, term: 1 }]]))
      t.match(
        groups.find(({ group }) => group === 2)?.corruption,
        /entries 1 to 2 are missing.*0000000001\.journal at byte/
      )
      t.equal(groups.find(({ group }) => group === 1)?.corruption, undefined)
      if (last === 62) await work(64)
    }
    journal.removeGroup(2)
    await journal.append([groupAppend(1, [entry(125)])])
    await journal.close()
    t.equal(
      (await corruptionByGroup(fs, new Map([[1, { index: 124, term: 1 }]]))).has(2),
      false,
      'the corruption is forgotten when the group is removed'
    )
  }
)

t.test('writes after a restart do not clear a group that may have lost a record', async t => {
  const many = entries(1, 40).map(({ index }) => groupAppend(index, [entry(1)]))
  const { fs, writes } = await written(
    many,
    [groupAppend(1, [entry(2)])],
    [groupAppend(2, [entry(2)])],
    [groupAppend(3, [entry(2)])]
  )
  fs.zero(fileName(1), writes[1]!, writes[3]! - writes[1]!)
  t.match((await corruptionByGroup(fs)).get(20), /may be lost/)
  const journal = journalOn(fs.attach())
  await journal.open(NO_CHECKPOINTS)
  await journal.append([groupAppend(3, [entry(3)])])
  await journal.append([groupAppend(3, [entry(4)])])
  await journal.close()
  const corruptions = await corruptionByGroup(fs)
  t.match(corruptions.get(20), /may be lost/)
  t.equal(corruptions.get(3), undefined)
})

t.test('a bit flip in any field of a record in the middle of the journal affects only its group', async t => {
  const make = () =>
    written(
      [groupAppend(1, [entry(1)])],
      [groupAppend(2, [entry(1, 1, 40)])],
      [groupAppend(1, [entry(2)]), groupAppend(3, [entry(1)])]
    )
  const { writes } = await make()
  let refused = 0
  for (let offset = writes[1]!; offset < writes[2]!; offset++) {
    const { fs } = await make()
    fs.flipBit(fileName(1), offset, offset % 8)
    const corruptions = await corruptionByGroup(fs)
    const others = [corruptions.get(1), corruptions.get(3)]
    if (others.some(corruption => corruption !== undefined)) return t.fail(`offset ${offset}: ${others}`)
    if (corruptions.get(2) !== undefined) refused++
  }
  // Fragment header, record header, hard state, first index, count, and the entry with its 40 bytes.
  t.equal(refused, 7 + 17 + 18 + 10 + 11 + 40)
})

t.test(
  'missing files in the middle of the journal affect only the groups that had records in them',
  async t => {
    const fs = new FaultyFileSystem({ seed: 1 })
    const journal = journalOn(fs.attach())
    await journal.open(NO_CHECKPOINTS)
    await journal.append([groupAppend(1, [entry(1)]), groupAppend(2, [entry(1)])])
    for (let i = 1; i <= 40; i++)
      await journal.append([
        groupAppend(3, [entry(i, 1, 4000)]),
        ...(i === 12 ? [groupAppend(2, [entry(2)])] : [])
      ])
    await journal.close()
    await fs.remove(fileName(2))
    const corruptions = await corruptionByGroup(fs)
    t.equal(corruptions.get(1), undefined)
    t.match(corruptions.get(2), /lost.*files between.*are missing/)
    t.match(corruptions.get(3), /entries 1 to \d+ are missing/)
  }
)

t.test('a state store that is older than the truncated journal is detected', async t => {
  const fs = new FaultyFileSystem({ seed: 1 })
  const journal = journalOn(fs.attach())
  await journal.open(NO_CHECKPOINTS)
  for (let i = 1; i <= 60; i++) {
    await journal.append([groupAppend(1, [entry(i, 1, 4000)]), groupAppend(2, [entry(i)])])
    journal.dropPrefix(1, { index: i, term: 1 })
    journal.dropPrefix(2, { index: i, term: 1 })
  }
  await journal.append([groupAppend(1, [entry(61)])])
  await journal.close()
  t.same(
    [
      ...(await corruptionByGroup(
        fs,
        new Map([
          [1, { index: 60, term: 1 }],
          [2, { index: 60, term: 1 }]
        ])
      ))
    ].map(([, corruption]) => corruption),
    [undefined, undefined]
  )
  const old = await corruptionByGroup(
    fs,
    new Map([
      [1, { index: 10, term: 1 }],
      [2, { index: 10, term: 1 }]
    ])
  )
  t.match([old.get(1), old.get(2)], [/entries 11 to \d+ are missing/, /entries 11 to \d+ are missing/])
  const none = await corruptionByGroup(fs)
  t.match(none.get(1), /entries 1 to \d+ are missing/)
  t.same(
    [
      ...(await corruptionByGroup(
        fs,
        new Map([
          [1, { index: 60, term: 1 }],
          [2, { index: 60, term: 1 }]
        ])
      ))
    ].map(([, corruption]) => corruption),
    [undefined, undefined],
    'with the right state store the same journal is complete'
  )
})

t.test('stale records in a recycled file are never read as new ones', async t => {
  const fs = new FaultyFileSystem({ seed: 1 })
  let journal = journalOn(fs.attach())
  await journal.open(NO_CHECKPOINTS)
  let last = 0
  const sizes = new Set<number>()
  for (let life = 0; life < 30; life++) {
    // The records have equal lengths, so that a stale one starts exactly where the new ones end.
    for (let i = 0; i < 25; i++) {
      await journal.append([groupAppend(1, [entry(++last, 1, 3000)])])
      if (i % 5 === 0) journal.dropPrefix(1, { index: last, term: 1 })
    }
    const checkpoint = new Map([[1, { index: last - 3, term: 1 }]])
    fs.crash()
    journal = journalOn(fs.attach())
    const [group] = await journal.open(checkpoint)
    if (group?.corruption !== undefined || group?.lastIndex !== last) {
      return t.fail(`life ${life}: ${group?.corruption ?? group?.lastIndex} instead of ${last}`)
    }
    t.same(
      (await readAllEntries(journal, 1)).map(({ index }) => index),
      [last - 2, last - 1, last]
    )
    for (const path of fs.paths) if (path.endsWith('.journal')) sizes.add(fs.contentOf(path).length)
  }
  t.ok(sizes.has(64 * 1024), 'files were recycled')
  await journal.close()
})

t.test('a journal in an unsupported format is rejected with a clear error and left unchanged', async t => {
  const { fs } = await written([groupAppend(1, [entry(1)])])
  const { BlockWriter } = await import('../../../src/storage/journal/block-format.js')
  const { encodeRecord, JournalRecord } = await import('../../../src/storage/journal/record-format.js')
  const writer = new BlockWriter(1, 0, Buffer.alloc(1000))
  const record = JournalRecord.manifest(Buffer.from([9, 0, 0, 0, 0, 0, 0, 0, 0, 0]))
  const context = { previous: 0, write: { serial: 1, offset: 0 }, lastIndex: 0 }
  writer.record(encodeRecord(record, context, Buffer.alloc(record.bytes)))
  const file = await fs.open(fileName(1), 'write')
  file.writeNow([writer.bytes], 0)
  await file.sync()
  const before = fs.contentOf(fileName(1))
  await t.rejects(corruptionByGroup(fs), { message: /journal format 9, but this version reads format 2/ })
  t.same(fs.contentOf(fileName(1)), before)
})
