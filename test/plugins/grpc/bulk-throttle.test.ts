import t from 'tap'
import { BulkThrottle } from '../../../plugins/grpc/built-in/bulk-throttle.js'

t.test('only the small calls of another context slow down bulk input, and only for a while', async t => {
  const throttle = new BulkThrottle()
  throttle.recordSmallCall('bulk', 0)
  t.same([throttle.isContended('bulk', 0), throttle.reservePause('bulk', 0)], [false, 0])
  throttle.recordSmallCall('quiet', 100)
  throttle.recordSmallCall('bulk', 100)
  t.same(
    [throttle.reservePause('bulk', 100), throttle.reservePause('bulk', 101), throttle.pausedMs],
    [3, 2, 3]
  )
  t.equal(throttle.reservePause('bulk', 103), 0)
  t.same([throttle.isContended('bulk', 1099), throttle.isContended('bulk', 1100)], [true, false])
})

t.test(
  'small calls lose their priority while they take much time, but not for those of the bulk context',
  async t => {
    const throttle = new BulkThrottle()
    throttle.recordSmallCall('quiet', 0, 1)
    t.ok(throttle.isContended('bulk', 0))
    throttle.recordSmallCall('bulk', 100, 100)
    t.ok(throttle.isContended('bulk', 100))
    throttle.recordSmallCall('flood', 200, 100)
    t.same([throttle.isContended('bulk', 200), throttle.isContended('bulk', 251)], [false, true])
  }
)

t.test('pauses take at most a third of the time', async t => {
  const throttle = new BulkThrottle()
  let workedMs = 0
  for (let nowMs = 0; nowMs < 10_000; nowMs += 0.5) {
    throttle.recordSmallCall('quiet', nowMs)
    nowMs += throttle.reservePause('bulk', nowMs)
    workedMs += 0.5
  }
  t.ok(workedMs > 6600 && workedMs < 6800, `${workedMs}`)
})
