import t from 'tap'
import { FaultyFileSystem } from '../../../src/storage/testing.js'
import { entries, fileName, groupAppend, journalOn, NO_CHECKPOINTS, readAllEntries } from './fixture.js'

const MIB = 1024 * 1024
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
