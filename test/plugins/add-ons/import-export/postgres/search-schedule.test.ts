import t from 'tap'
import { SearchSchedule } from '../../../../../plugins/add-ons/import-export/postgres/search-schedule.js'

/** Runs searches of these durations, each as soon as it is due, and returns the pauses after them. */
function pausesAfter(...durationsMs: number[]): number[] {
  const schedule = new SearchSchedule()
  let nowMs = 0
  return durationsMs.map(durationMs => {
    const endedMs = nowMs + durationMs
    schedule.record(nowMs, endedMs)
    nowMs = endedMs
    while (!schedule.isDue(nowMs)) nowMs++
    return nowMs - endedMs
  })
}

t.test('searches of all holes take a twentieth of the time', async t => {
  t.same(pausesAfter(500, 500, 500), [0, 10_000, 10_000])
})

t.test('a search that has waited through an outage does not put off the next one', async t => {
  t.same(pausesAfter(10, 10, 60_000, 10), [0, 200, 200, 200])
})
