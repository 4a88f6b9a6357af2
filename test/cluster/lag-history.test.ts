import * as fc from 'fast-check'
import t from 'tap'
import { LagHistory } from '../../src/cluster/health/replication-monitor.js'

/** Samples a log that grows by 10 entries and 1,000 bytes per second. */
const at = (second: number) => ({ atMs: second * 1000, last: second * 10, bytes: second * 1000 })

t.test('reports the lag of a member in entries, bytes and time', async t => {
  const history = new LagHistory()
  for (let second = 0; second <= 100; second++) history.record(at(second))
  t.same(history.lag(1000, at(100)), { entries: 0, bytes: 0, ms: 0 })
  t.same(history.lag(500, at(100)), { entries: 500, bytes: 50_000, ms: 49_000 })
  t.same(history.lag(505, at(100)), { entries: 495, bytes: 49_500, ms: 49_000 })
})

t.test('an entry written after an idle hour does not put followers an hour behind', async t => {
  const history = new LagHistory()
  for (let second = 0; second < 3600; second++) history.record({ atMs: second * 1000, last: 10, bytes: 10 })
  history.record({ atMs: 3_600_000, last: 11, bytes: 20 })
  t.same(history.lag(10, { atMs: 3_600_500, last: 11, bytes: 20 }), { entries: 1, bytes: 10, ms: 500 })
})

t.test('without a history, reports the lag in entries only', async t => {
  t.same(new LagHistory().lag(3, at(1)), { entries: 7, bytes: 0, ms: 0 })
})

t.test('the lag stays accurate to within a few percent over several days', async () => {
  const history = new LagHistory()
  const days = 3 * 86_400
  for (let second = 0; second <= days; second++) history.record(at(second))
  fc.assert(
    fc.property(fc.integer({ min: 0, max: days - 1 }), second => {
      const { bytes, ms } = history.lag(second * 10, at(days))
      const trueMs = (days - second) * 1000
      return Math.abs(bytes - trueMs) <= 2000 && ms <= trueMs && ms >= trueMs * 0.9 - 2000
    })
  )
})
