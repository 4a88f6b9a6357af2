import t from 'tap'
import { ManualClock, TimeSlice } from '../../src/kernel/index.js'

t.test('a slice lasts half as long as the wait before it, within its bounds', async t => {
  for (const [waitMs, expectedMs] of [
    [0, 0.25],
    [3, 1.5],
    [100, 2]
  ] as const) {
    const clock = new ManualClock()
    const defer = (task: () => void) => {
      clock.advance(waitMs)
      task()
    }
    const slice = new TimeSlice({ monotonicMs: () => clock.monotonicMs(), defer }, 2)
    await slice.next()
    while (!slice.isOver) clock.advance(0.125)
    t.equal(clock.monotonicMs() - waitMs, expectedMs)
  }
})
