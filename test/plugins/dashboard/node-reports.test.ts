import t, { type Test } from 'tap'
import { NodeReports } from '../../../plugins/dashboard/node-reports.js'
import type { NodeReport } from '../../../plugins/dashboard/state.js'
import { type HealthCheck, ManualClock } from '../../../src/kernel/index.js'
import { MemoryAdministration } from '../../support/memory-administration.js'
import { listener } from '../rest/fixtures.js'

/** Serves the reports of one node with the given `diskSpace` check. Returns a function that requests its report, while time passes. */
async function start(t: Test, check: HealthCheck['check']): Promise<() => Promise<NodeReport>> {
  const clock = new ManualClock()
  const ticker = setInterval(() => clock.advance(100), 1)
  t.teardown(() => clearInterval(ticker))
  const reports = new NodeReports({
    administration: new MemoryAdministration('node-1', new Map(), clock),
    cluster: {
      repair: { status: { state: 'idle' } },
      quarantine: { totals: { entries: 1, bytes: 5 } }
    } as never,
    eventStore: { stores: () => [] },
    calls: {} as never,
    checks: () => [{ name: 'diskSpace', check }],
    clock
  })
  const http = listener(t)
  await http.listen([...reports.routes])
  return async () => {
    const response = await fetch(`http://127.0.0.1:${http.port}/internal/dashboard/nodes`)
    return ((await response.json()) as NodeReport[])[0]!
  }
}

t.test('stores are grouped by volume', async t => {
  const [data, fast] = [
    { path: '/data', free: 99, total: 1000 },
    { path: '/fast', free: 100, total: 200 }
  ]
  const details = {
    'a-event': data,
    'a-snapshot': fast,
    'b-event': data,
    state: fast,
    journal: fast,
    threshold: 100
  }
  const report = await start(t, () => ({ status: 'WARN', details }))
  t.same((await report()).volumes, [
    { path: '/data', holds: ['Events'], freeBytes: 99, totalBytes: 1000, isLow: true },
    { path: '/fast', holds: ['State store', 'Journal'], freeBytes: 100, totalBytes: 200, isLow: false }
  ])
})

t.test('an unreadable directory is reported with its error', async t => {
  const report = await start(t, () => ({ status: 'DOWN', details: { path: '/data', error: 'EIO' } }))
  t.hasStrict(await report(), { volumeError: 'EIO' })
})

t.test('a hanging volume is queried only once, and does not hold back the rest of the report', async t => {
  let queries = 0
  const report = await start(t, () => new Promise(() => queries++))
  for (let round = 0; round < 3; round++)
    t.hasStrict(await report(), { volumeError: 'A volume is not responding', quarantine: { entries: 1 } })
  t.equal(queries, 1)
})
