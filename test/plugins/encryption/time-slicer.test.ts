import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { TimeSlicer } from '../../../plugins/encryption/time-slicer.js'
import { systemClock } from '../../../src/kernel/index.js'

t.test('concurrent calls share one slice in each iteration of the event loop', async t => {
  let nowMs = 0
  const slicer = new TimeSlicer({ defer: task => systemClock.defer(task), monotonicMs: () => nowMs })
  const calls = Array.from({ length: 50 }, async (_, i) => {
    await setImmediate(i)
    for (let step = 0; step < 20; step++) {
      await slicer.pause()
      nowMs++
    }
  })
  let longestMs = 0
  for (let turns = 0, lastMs = 0; nowMs < 1000 && turns < 1000; turns++) {
    await setImmediate()
    longestMs = Math.max(longestMs, nowMs - lastMs)
    lastMs = nowMs
  }
  await Promise.all(calls)
  t.ok(longestMs <= 20, `${longestMs} ms`)
})
