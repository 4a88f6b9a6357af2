import t from 'tap'
import { appendAwareThrottle } from '../../src/eventstore/core/pacing/append-aware-throttle.js'
import { ManualClock } from '../../src/kernel/index.js'

t.test('throttles long-running work only while events are being appended, and never for long', async t => {
  const clock = new ManualClock()
  let lastToken = 5
  const throttle = appendAwareThrottle({ options: { clock }, lastToken: () => lastToken })
  const pauseMsAfter = (workMs: number, appended: number) => {
    clock.advance(workMs)
    lastToken += appended
    throttle.charge(workMs)
    const pauseMs = throttle.reserve()
    clock.advance(pauseMs)
    return pauseMs
  }
  t.equal(pauseMsAfter(2, 0), 0)
  t.equal(pauseMsAfter(2, 1), 8)
  t.equal(pauseMsAfter(0.125, 0), 0, 'short steps accumulate')
  t.equal(pauseMsAfter(0.125, 0), 1)
  t.equal(pauseMsAfter(5000, 1), 20)
  t.equal(pauseMsAfter(200, 0), 0, 'the appends have stopped')
})
