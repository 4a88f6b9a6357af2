import { Administration, FormationStatus } from '../../src/cluster/index.js'
import { EventStoreToken, StreamStatistics, TransformationStatistics } from '../../src/eventstore/index.js'
import {
  Clock,
  definePlugin,
  HealthCheck,
  KernelInfo,
  MetricsSource,
  type Services
} from '../../src/kernel/index.js'
import { MessagingToken } from '../../src/messaging/index.js'
import { NodeCalls, NodeService } from '../../src/peers/index.js'
import { BrowserPages, HttpRoutes } from '../../src/wire/index.js'
import { ClusterReader } from './cluster-reader.js'
import { dashboardPages } from './documents.js'
import { eventRoute } from './event-route.js'
import { fileRoutes } from './file-routes.js'
import { StateRoutes } from './state-routes.js'
import { StatsCollector } from './stats-collector.js'

/** Serves the web dashboard and the data that it displays. */
export default definePlugin({
  name: 'dashboard',
  version: '1.0.0',
  kernel: '*',
  provides: [BrowserPages],
  requires: [
    Administration,
    EventStoreToken,
    StreamStatistics,
    TransformationStatistics,
    MessagingToken,
    NodeCalls,
    Clock,
    KernelInfo
  ],
  optional: [FormationStatus],
  extends: [HttpRoutes, NodeService, MetricsSource],
  register: ({ services }) => {
    let assembled: ReturnType<typeof assemble> | undefined
    const components = (bound: Services) => (assembled ??= assemble(bound))
    services.bind(BrowserPages, () => dashboardPages)
    services.add(HttpRoutes, bound => ({ routes: [...fileRoutes(), eventRoute(components(bound).reader)] }))
    services.add(HttpRoutes, bound => components(bound).states)
    services.add(MetricsSource, bound => components(bound).states)
    services.add(NodeService, bound => components(bound).reader)
  }
})

function assemble(services: Services) {
  const sources = {
    administration: services.get(Administration),
    messaging: services.get(MessagingToken),
    eventStore: services.get(EventStoreToken),
    streams: services.get(StreamStatistics),
    transformations: services.get(TransformationStatistics),
    info: services.get(KernelInfo),
    clock: services.get(Clock),
    backupHealth: () =>
      services
        .all(HealthCheck)
        .find(({ name }) => name === 'backup')
        ?.check(),
    wait: services.find(FormationStatus)
  }
  const reader = new ClusterReader(sources, services.get(NodeCalls))
  const { processors, processorBalancer } = sources.messaging
  const collector = new StatsCollector({
    stats: positions => reader.stats(positions),
    processors: async () =>
      (await processors.list()).map(status =>
        Object.assign(status, { isKeptBalanced: processorBalancer.strategyOf(status) !== 'disabled' })
      ),
    clock: sources.clock
  })
  return { reader, states: new StateRoutes(sources, collector) }
}
