import t from 'tap'
import { DurationTimer, ManualClock, RateMeter } from '../../src/kernel/index.js'

t.test('a rate is the per-second average over the window, rounded down', async t => {
  const clock = new ManualClock()
  const meter = new RateMeter(clock)
  for (let second = 0; second < 60; second++) {
    for (let mark = 0; mark < 7; mark++) meter.mark()
    clock.advance(1000)
  }
  t.equal(meter.count, 420)
  t.equal(meter.rate(1), 6, 'the window includes the current second, which has just begun')
  clock.advance(59_000)
  t.equal(meter.rate(1), 0)
  t.equal(meter.rate(5), 3, 'if the meter is younger than the window, its age is used')
  clock.advance(16 * 60_000)
  t.equal(meter.rate(15), 0)
  t.equal(meter.count, 420)
})

t.test('occurrences older than the largest window are not counted again', async t => {
  const clock = new ManualClock()
  const meter = new RateMeter(clock)
  for (let mark = 0; mark < 900; mark++) meter.mark()
  clock.advance(14 * 60_000)
  t.equal(meter.rate(15), 1)
  clock.advance(61_000)
  meter.mark()
  t.equal(meter.rate(15), 0)
})

t.test('a timer reports the longest recent duration, even when nothing new is recorded', async t => {
  const clock = new ManualClock()
  const timer = new DurationTimer(clock, 3000)
  timer.record(500)
  clock.advance(1500)
  timer.record(40)
  clock.advance(1000)
  t.equal(timer.durations.maxMs, 500)
  clock.advance(1000)
  t.equal(timer.durations.maxMs, 40)
  clock.advance(1_000_000)
  t.equal(timer.durations.maxMs, 0)
  t.same([timer.count, timer.totalMs], [2, 540])
})
