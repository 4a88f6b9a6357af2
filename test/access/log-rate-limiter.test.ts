import t from 'tap'
import { LogRateLimiter } from '../../src/access/index.js'
import { ManualClock } from '../../src/kernel/index.js'

t.test('repeated rejections do not flood the log', async t => {
  const clock = new ManualClock()
  const lines = new LogRateLimiter(clock)
  const written = (count: number, callerOf: (i: number) => string) =>
    Array.from({ length: count }, (_, i) => lines.next(callerOf(i))).filter(line => line !== undefined).length
  t.equal(
    written(1000, () => 'one'),
    10
  )
  t.same(lines.next('another'), { skipped: 990 })
  t.same(lines.next('another'), {})
  t.equal(
    written(1000, i => `from ${i}`),
    98,
    'rejections of many different callers are also limited'
  )
  clock.advance(60_000)
  t.same(lines.next('one'), { skipped: 902 })
})
