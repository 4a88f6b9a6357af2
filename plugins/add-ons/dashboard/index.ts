import { Administration, ClusterToken, FormationStatus } from '../../../src/cluster/index.js'
import { EventStoreToken, StreamStatistics, TransformationStatistics } from '../../../src/eventstore/index.js'
import {
  all,
  Clock,
  contribute,
  definePlugin,
  HealthCheck,
  KernelInfo,
  lazy,
  MetricsSource,
  optional,
  provide,
  type Resolved,
  SchedulerToken
} from '../../../src/kernel/index.js'
import { MessagingToken } from '../../../src/messaging/index.js'
import { NodeCalls, NodeService } from '../../../src/peers/index.js'
import { RouteResolver } from '../../../src/wire/grpc/index.js'
import { AccessGate, BrowserPages, HttpRoutes, InterceptionToken } from '../../../src/wire/index.js'
import { ClusterReader } from './cluster-reader.js'
import { dashboardPages, fileRoutes } from './documents.js'
import { eventRoute } from './event-route.js'
import { NodeReports } from './node-reports.js'
import { StateRoutes } from './state-routes.js'
import { StatsCollector } from './stats-collector.js'

const READER = {
  administration: Administration,
  messaging: MessagingToken,
  eventStore: EventStoreToken,
  streams: StreamStatistics,
  transformations: TransformationStatistics,
  calls: NodeCalls,
  routes: RouteResolver,
  interception: InterceptionToken,
  access: optional(AccessGate),
  checks: lazy(all(HealthCheck)),
  info: KernelInfo,
  clock: Clock
}
const REPORTS = {
  administration: Administration,
  cluster: ClusterToken,
  eventStore: EventStoreToken,
  calls: NodeCalls,
  checks: lazy(all(HealthCheck)),
  clock: Clock
}
const COLLECTOR = { reader: ClusterReader, messaging: MessagingToken, clock: Clock }

/** Serves the web dashboard and the data that it displays. */
export default definePlugin({
  name: 'dashboard',
  version: '1.0.0',
  kernel: '*',
  services: [
    provide(BrowserPages, {}, () => dashboardPages),
    provide(ClusterReader, READER, createReader),
    provide(NodeReports, REPORTS, sources => new NodeReports(sources)),
    provide(StatsCollector, COLLECTOR, createCollector),
    provide(
      StateRoutes,
      {
        administration: Administration,
        wait: optional(FormationStatus),
        clock: Clock,
        collector: StatsCollector,
        scheduler: SchedulerToken
      },
      ({ collector, scheduler, ...sources }) => new StateRoutes(sources, collector, scheduler)
    ),
    contribute(HttpRoutes, ClusterReader, reader => ({ routes: [...fileRoutes(), eventRoute(reader)] })),
    contribute(HttpRoutes, StateRoutes),
    contribute(HttpRoutes, NodeReports),
    contribute(NodeService, NodeReports),
    contribute(MetricsSource, StateRoutes),
    contribute(NodeService, ClusterReader)
  ]
})

function createReader({ calls, checks, ...sources }: Resolved<typeof READER>): ClusterReader {
  const backupHealth = () =>
    checks()
      .find(({ name }) => name === 'backup')
      ?.check()
  return new ClusterReader({ ...sources, backupHealth }, calls)
}

function createCollector({ reader, messaging, clock }: Resolved<typeof COLLECTOR>): StatsCollector {
  const { progress, processorBalancer } = messaging
  return new StatsCollector({
    stats: () => reader.stats(),
    processors: async () =>
      (await progress.measure()).statuses.map(status =>
        Object.assign(status, {
          sample: progress.sampleOf(status),
          isKeptBalanced: processorBalancer.strategyOf(status) !== 'disabled'
        })
      ),
    clock
  })
}
