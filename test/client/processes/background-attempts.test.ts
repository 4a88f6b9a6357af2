import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { BackgroundAttempts } from '../../../src/client/events/background-attempts.js'
import { ManualClock } from '../../../src/kernel/manual-clock.js'
import { gate, range } from '../support/helpers.js'

function open() {
  const [clock, lease] = [new ManualClock(), new AbortController()]
  const answered = gate()
  const started: number[] = []
  const reports: string[] = []
  const unclaimed: string[] = []
  const attempts = new BackgroundAttempts(
    clock,
    (position, afterMs) => reports.push(`${position} in ${afterMs}`),
    error => unclaimed.push(`${error}`)
  )
  const run = (position: number, number = 1) =>
    attempts.run({ position, id: 'e' }, number, lease.signal, async () => {
      started.push(number)
      await answered.opened
      throw new Error(`Attempt ${number} has failed`)
    })
  /** Resolves with the result of a promise after some time, or with `pending`. */
  async function after(durationMs: number, promise: Promise<unknown>) {
    const result = promise.catch(error => error.message)
    clock.advance(durationMs)
    return Promise.race([result, setImmediate('pending')])
  }
  return { attempts, lease, answered, started, reports, unclaimed, run, after }
}

t.test('a slow attempt outlives its lease, and the next delivery gets its outcome', async t => {
  const { attempts, lease, answered, started, reports, run, after } = open()
  const first = run(7)
  t.same([await after(999, first), await after(1, first)], ['pending', 'running'])
  lease.abort()
  t.same([await run(7), started], ['running', [1]])
  await after(6000, Promise.resolve())
  t.same(reports.splice(0), ['7 in 10000', '7 in 10000'])

  answered.open()
  await attempts.ended()
  t.same(reports.splice(0), ['7 in 0'])
  await t.rejects(run(7, 2), /Attempt 2/)
  await t.rejects(run(7), /Attempt 1/)
  attempts.reportAll()
  t.same([started, reports], [[1, 2], []])
})

t.test('the error of an attempt whose event does not come back is passed on, once', async t => {
  const { attempts, answered, unclaimed, run, after } = open()
  for (const number of [1, 2]) await after(1000, run(7, number))
  answered.open()
  await attempts.ended()
  await t.rejects(run(7, 1), /Attempt 1/)
  await after(20_000, setImmediate())
  t.same(unclaimed.splice(0), ['Error: Attempt 2 has failed'])

  const stopped = open()
  await stopped.after(1000, stopped.run(7))
  stopped.answered.open()
  await stopped.attempts.close()
  t.same(stopped.unclaimed, ['Error: Attempt 1 has failed'])
})

t.test('beyond the limit, an attempt keeps its segment only until its lease is revoked', async t => {
  const { lease, run, after } = open()
  for (const position of range(100)) await after(1000, run(position))
  const last = run(100)
  t.equal(await after(1000, last), 'pending')
  lease.abort()
  t.equal(await after(1000, last), 'running')
})

t.test('100 attempts are in the background at most, and their outcomes for 20 seconds', async t => {
  const { attempts, answered, reports, run, after } = open()
  for (const position of range(100)) await after(1000, run(position))
  t.equal(await after(1000, run(100)), 'pending')
  answered.open()
  await attempts.ended()
  for (const [durationMs, kept] of [
    [19_999, 100],
    [1, 0]
  ] as const) {
    await after(durationMs, Promise.resolve())
    reports.length = 0
    attempts.reportEnded()
    t.equal(reports.length, kept)
  }
})
