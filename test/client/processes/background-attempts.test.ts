import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { BackgroundAttempts } from '../../../src/client/events/background-attempts.js'
import { ManualClock } from '../../../src/kernel/manual-clock.js'
import { gate, range } from '../support/helpers.js'

function open() {
  const [clock, stop, lease] = [new ManualClock(), new AbortController(), new AbortController()]
  const answered = gate()
  const signals: AbortSignal[] = []
  const ended: number[] = []
  const attempts = new BackgroundAttempts(clock, stop.signal, position => ended.push(position))
  const run = (position: number, number = 1) =>
    attempts.run({ position, eventId: 'e', number }, lease.signal, async signal => {
      signals.push(signal)
      await answered.opened
      throw new Error(`Attempt ${number} has failed`)
    })
  /** Resolves with the result of a promise after some time, or with `pending`. */
  async function after(durationMs: number, promise: Promise<unknown>) {
    const result = promise.catch(error => error.message)
    clock.advance(durationMs)
    return Promise.race([result, setImmediate('pending')])
  }
  return { attempts, stop, lease, answered, signals, ended, run, after }
}

t.test('a slow attempt outlives its lease, and the next delivery gets its outcome', async t => {
  const { attempts, stop, lease, answered, signals, ended, run, after } = open()
  const first = run(7)
  t.same([await after(999, first), await after(1, first)], ['pending', 'running'])
  lease.abort()
  t.same([await run(7), signals.map(({ aborted }) => aborted)], ['running', [false]])
  stop.abort()
  t.ok(signals[0]!.aborted)

  answered.open()
  await attempts.ended()
  t.same([ended, attempts.endedPositions], [[7], [7]])
  await t.rejects(run(7, 2), /Attempt 2/)
  await t.rejects(run(7), /Attempt 1/)
  t.same([signals.length, attempts.endedPositions], [2, []])
})

t.test('an attempt whose lease has ended stays in the foreground', async t => {
  const { lease, signals, run, after } = open()
  const first = run(7)
  lease.abort()
  t.same([await after(1000, first), signals[0]!.aborted], ['pending', true])
})

t.test('100 attempts are in the background at most, and their outcomes for 20 seconds', async t => {
  const { attempts, answered, run, after } = open()
  for (const position of range(100)) await after(1000, run(position))
  t.equal(await after(1000, run(100)), 'pending')
  answered.open()
  await attempts.ended()
  await after(19_999, Promise.resolve())
  t.equal(attempts.endedPositions.length, 100)
  await after(1, Promise.resolve())
  t.same(attempts.endedPositions, [])
})
