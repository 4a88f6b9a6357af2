import t from 'tap'
import { type Entry, EntryKind } from '../../../src/consensus/core/index.js'
import {
  HISTORY_TERMS_MAX,
  LogHistory,
  nextDigest
} from '../../../src/consensus/driver/history/log-history.js'

const START = { index: 0, term: 0, digest: 0 }

function entry(index: number, term: number, text = `${index}`): Entry {
  return { index, term, kind: EntryKind.normal, data: Buffer.from(text) }
}

t.test('the digest matches what older releases stored, for every kind of empty buffer', async t => {
  t.equal(nextDigest(0, entry(1, 0, '123456789')), 0xcbf43926)
  for (const data of [Buffer.alloc(0), Buffer.from(new ArrayBuffer(0))])
    t.equal(nextDigest(8, { ...entry(1, 3), data }), 11)
})

t.test('the chain is updated when entries are overwritten', async t => {
  const history = new LogHistory(START)
  history.extend([entry(1, 1), entry(2, 1), entry(3, 1)])
  history.extend([entry(2, 1), entry(3, 1), entry(4, 1)])
  history.extend([entry(3, 2)])
  t.equal(history.digestAt(3), [entry(1, 1), entry(2, 1), entry(3, 2)].reduce(nextDigest, 0))
  t.equal(history.digestAt(4), undefined)
})

t.test('a checkpoint holds a bounded number of terms and recent digests', async t => {
  const history = new LogHistory(START, 5)
  for (let index = 1; index <= 400; index++) {
    const next = entry(index, Math.ceil(index / 10))
    history.extend([next])
    history.applied(next)
  }
  const expected = [391, 394, 395, 400].map(index => history.digestAt(index))
  history.compact(400)
  t.equal(history.digestAt(390), undefined)
  const summary = history.summary(400)
  t.equal(summary.terms!.length, HISTORY_TERMS_MAX)
  t.equal(summary.recentDigests!.length, 5)
  const restored = new LogHistory({ index: 400, term: 40, ...JSON.parse(JSON.stringify(summary)) }, 5)
  t.strictSame(
    [391, 394, 395, 400].map(index => restored.digestAt(index)),
    expected
  )
  t.strictSame(
    [240, 241, 390].map(index => restored.appliedTermAt(index)),
    [undefined, 25, 39]
  )
})
