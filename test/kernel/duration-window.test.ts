import * as fc from 'fast-check'
import t from 'tap'
import { DurationWindow } from '../../src/kernel/index.js'

const percentileMs = (windows: readonly DurationWindow[], quantile: number) =>
  DurationWindow.percentilesMs(windows, [quantile])[0]!

t.test('percentiles are accurate to within 1/15, from 0.2 ms to one minute', async () => {
  const duration = fc.double({ min: 0.2, max: 60_000, noNaN: true })
  fc.assert(
    fc.property(fc.array(duration, { minLength: 1, maxLength: 300 }), durations => {
      const window = new DurationWindow()
      for (const durationMs of durations) window.record(durationMs)
      const sorted = [...durations].sort((a, b) => a - b)
      const quantiles = [0.5, 0.95, 0.99]
      for (const [index, found] of DurationWindow.percentilesMs([window], quantiles).entries()) {
        const quantile = quantiles[index]!
        const expected = sorted[Math.ceil(quantile * sorted.length) - 1]!
        if (Math.abs(found - expected) > expected / 15)
          throw new Error(`${quantile}: ${found}, not ${expected}`)
      }
    })
  )
})

t.test('durations expire when they leave the window', async t => {
  const window = new DurationWindow()
  window.record(1000)
  window.advance()
  window.record(10)
  t.equal(window.maxMs, 1000)
  window.advance()
  window.advance()
  t.equal(window.maxMs, 10)
  t.equal(percentileMs([window], 0.99), 10)
  window.advance()
  t.equal(window.maxMs, 0)
  t.equal(percentileMs([window], 0.5), 0)
})

t.test('invalid durations are harmless, and several windows can be combined', async t => {
  const [window, other] = [new DurationWindow(), new DurationWindow()]
  for (const durationMs of [0, -1, Number.NaN, 300_000]) window.record(durationMs)
  t.equal(percentileMs([window], 0.99), 300_000, 'above the last bucket the longest duration is used')
  for (let count = 0; count < 100; count++) other.record(1)
  t.ok(Math.abs(percentileMs([window, other], 0.95) - 1) < 0.1)
  t.equal(percentileMs([], 0.5), 0)
})
