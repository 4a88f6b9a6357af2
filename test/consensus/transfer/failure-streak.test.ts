import t from 'tap'
import {
  isPastFailurePoint,
  TransferManager,
  type TransferResult,
  updateStreak
} from '../../../src/consensus/transfer/index.js'
import { silentLogger, systemClock } from '../../../src/kernel/index.js'

const GB = 2 ** 30
const TWICE = { count: 2, message: 'earlier', bytes: GB }
const POSITION = { index: 1, term: 1 }
const failure = (reason: 'refused' | 'broken' | 'timeout'): TransferResult => ({
  ok: false,
  reason,
  message: 'now'
})

t.test('a success or a long partial transfer ends the streak, and other failures extend it', async t => {
  const cases = [
    ['a success', { ok: true, position: POSITION, chunks: 1, bytes: 1 }, 1, undefined],
    ['a rejection', failure('refused'), 0, { count: 3, message: 'now', bytes: 0 }],
    [
      'a rejection after a long transfer',
      failure('refused'),
      9 * GB,
      { count: 3, message: 'now', bytes: GB }
    ],
    ['a timeout', failure('timeout'), 5, { count: 3, message: 'now', bytes: 5 }],
    ['a stream that fails immediately', failure('broken'), 5, { count: 3, message: 'now', bytes: 5 }],
    ['a stream that fails after a long transfer', failure('broken'), GB, undefined]
  ] as const
  for (const [name, result, bytes, expected] of cases)
    t.strictSame(updateStreak(TWICE, result, bytes), expected, name)
  t.strictSame([isPastFailurePoint(TWICE, GB + 1000), isPastFailurePoint(TWICE, 2 * GB)], [false, true])
})

t.test('a busy sender or receiver does not count as a failure', async t => {
  const transfers = new TransferManager({ clock: systemClock, log: silentLogger, limits: { outMax: 0 } })
  const busy = await transfers.send({
    header: { group: 1, from: 1, to: 2, term: 1 },
    source: { position: POSITION, manifest: Buffer.alloc(0), async *chunks() {}, release() {} },
    open: () => t.fail('no stream is opened') as never
  })
  t.equal(updateStreak(TWICE, busy, 0), TWICE)
  t.equal(updateStreak(TWICE, { ...busy, reason: 'refused' } as TransferResult, 0), TWICE)
})
