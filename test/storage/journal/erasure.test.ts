import t from 'tap'
import { FaultyFileSystem } from '../../../src/storage/testing.js'
import { entry, fileName, groupAppend, journalOn, NO_CHECKPOINTS, readAllEntries } from './fixture.js'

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
