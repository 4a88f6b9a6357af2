import t from 'tap'
import { StateRoutes } from '../../../plugins/dashboard/state-routes.js'
import { StatsCollector } from '../../../plugins/dashboard/stats-collector.js'
import { systemClock } from '../../../src/kernel/index.js'
import { until } from '../../support/cluster-processes.js'
import { MemoryAdministration } from '../../support/memory-administration.js'
import { manualScheduler } from '../../support/scheduler.js'
import { listener } from '../rest/fixtures.js'
import { nodeStats } from './fixtures.js'

const REQUESTS = 40

for (const path of ['state', 'stream'])
  t.test(`requests for the ${path} that share a round build their states in turns`, async t => {
    const { scheduler, clock, iterate } = manualScheduler()
    const administration = new MemoryAdministration('node-1', new Map(), clock)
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
