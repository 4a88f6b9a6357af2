import t, { type Test } from 'tap'
import { NodeReports } from '../../../../plugins/add-ons/dashboard/node-reports.js'
import type { NodeReport } from '../../../../plugins/add-ons/dashboard/state.js'
import { StateRoutes } from '../../../../plugins/add-ons/dashboard/state-routes.js'
import { StatsCollector } from '../../../../plugins/add-ons/dashboard/stats-collector.js'
import { createAuthGuard } from '../../../../plugins/rest/access/guard.js'
import { Sessions } from '../../../../plugins/rest/access/sessions.js'
import { type HealthCheck, ManualClock, systemClock, systemScheduler } from '../../../../src/kernel/index.js'
import { accessControl } from '../../../support/access-control.js'
import { manualScheduler } from '../../../support/scheduler.js'
import { stagedCluster } from '../../../support/staged-cluster.js'
import { until } from '../../../support/until.js'
import { listener } from '../../rest/fixtures.js'
import { nodeStats } from './fixtures.js'

/** Serves the reports of one node with the given `diskSpace` check. Returns a function that requests its report, while time passes. */
async function start(t: Test, check: HealthCheck['check']): Promise<() => Promise<NodeReport>> {
  const clock = new ManualClock()
  const ticker = setInterval(() => clock.advance(100), 1)
  t.teardown(() => clearInterval(ticker))
  const reports = new NodeReports({
    administration: stagedCluster(clock),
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

t.test('one caller cannot take all streams', async t => {
  const clock = new ManualClock()
  const collector = new StatsCollector({ stats: async () => new Map(), processors: async () => [], clock })
  const { gate } = accessControl({ greedy: ['MONITOR@default'], other: ['MONITOR@default'] })
  const guard = createAuthGuard({ gate, sessions: new Sessions(clock, 1000), clientOf: () => undefined })
  const http = listener(t, { guard })
  const sources = { administration: stagedCluster(clock), clock, wait: {} }
  await http.listen(new StateRoutes(sources, collector, systemScheduler, 4).routes)
  const disconnect = new AbortController()
  const responses: Response[] = []
  for (const token of ['greedy', 'greedy', 'greedy', 'other']) {
    const options = { headers: { 'AxonIQ-Access-Token': token }, signal: disconnect.signal }
    responses.push(await fetch(`http://127.0.0.1:${http.port}/internal/dashboard/stream`, options))
  }
  disconnect.abort()
  t.same(
    responses.map(({ status }) => status),
    [200, 200, 429, 200]
  )
})

const REQUESTS = 40

for (const path of ['state', 'stream'])
  t.test(`requests for the ${path} that share a round build their states in turns`, async t => {
    const { scheduler, clock, iterate } = manualScheduler()
    const administration = stagedCluster(clock)
    let built = 0
    const sources = { administration, clock, wait: {} }
    const collector = new StatsCollector({
      stats: async () => new Map([['node-1', nodeStats()]]),
      processors: async () => [],
      clock: systemClock
    })
    const stats = await collector.latest()
    // Each state gets a view of its own, whose first use stands for the cost of building it.
    collector.latest = async () => {
      let isBuilt = false
      return new Proxy(stats, {
        get(target, key) {
          if (key !== 'then' && !isBuilt) {
            isBuilt = true
            built++
            clock.advance(2)
          }
          return Reflect.get(target, key)
        }
      })
    }
    const http = listener(t)
    await http.listen(new StateRoutes(sources, collector, scheduler).routes)
    const disconnect = new AbortController()
    for (let i = 0; i < REQUESTS; i++)
      fetch(`http://127.0.0.1:${http.port}/internal/dashboard/${path}`, disconnect).catch(() => {})
    await until('all requests wait', () => scheduler.waiting + built >= REQUESTS)
    t.equal(built, 0)
    await iterate()
    t.equal(built, 5)
    disconnect.abort()
    await until('no state is built for a caller who has gone', () => scheduler.waiting === 0)
  })
