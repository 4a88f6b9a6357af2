import { randomUUID } from 'node:crypto'
import {
  Admission,
  Clock,
  contribute,
  definePlugin,
  HealthCheck,
  Logger,
  lazy,
  MetricsSource,
  optional,
  provide,
  type Resolved,
  SchedulerToken,
  Settings
} from '../../src/kernel/index.js'
import { IdempotentCommands, Messaging, MessagingCluster, MessagingToken } from '../../src/messaging/index.js'
import { NodeCalls, NodeService } from '../../src/peers/index.js'
import { GrpcEndpoint, GrpcService } from '../../src/wire/grpc/index.js'
import { CommandReceipts, HttpRoutes, InterceptionToken } from '../../src/wire/index.js'
import { commandService } from './command-service.js'
import { connectedApplicationsService } from './connected-applications.js'
import { logConnections } from './connection-log.js'
import { connectionMetrics } from './connection-metrics.js'
import { processorHealth, routerHealth } from './health.js'
import { messagingNode, messagingOptions } from './options.js'
import { platformService } from './platform-service.js'
import { processorAdminService } from './processor-admin-service.js'
import { processorMetrics } from './processor-metrics.js'
import { queryService } from './query-service.js'
import { commandMetrics, queryMetrics } from './router-metrics.js'
import { clientRoutes } from './routes/client-routes.js'
import { handlerRoutes } from './routes/handler-routes.js'
import { processorRoutes } from './routes/processor-routes.js'
import { waitRoute } from './routes/wait-route.js'
import { ruleHealth } from './rule-health.js'

const MESSAGING = {
  scheduler: SchedulerToken,
  calls: optional(NodeCalls),
  // The gRPC port serves this plugin's services, so it starts later.
  endpoint: lazy(optional(GrpcEndpoint)),
  // The cluster uses messaging too.
  getCluster: lazy(optional(MessagingCluster)),
  admission: Admission,
  settings: Settings,
  clock: Clock,
  log: Logger
}
const SERVICE = { messaging: MessagingToken, interception: InterceptionToken, log: Logger }
// The `routing` plugin, which starts later, provides both the rules and the receipts.
const IDEMPOTENT = { messaging: MessagingToken, receipts: lazy(optional(CommandReceipts)) }
const MONITORING = { messaging: MessagingToken, settings: Settings, clock: Clock }

/** Provides the gRPC services, HTTP routes, health checks and metrics for commands, queries, platform streams and event processors. */
export default definePlugin({
  name: 'messaging',
  version: '1.0.0',
  kernel: '*',
  services: [
    provide(MessagingToken, MESSAGING, createMessaging),
    contribute(GrpcService, MessagingToken, connectedApplicationsService),
    provide(
      IdempotentCommands,
      IDEMPOTENT,
      ({ messaging: { commands, served }, receipts }) =>
        new IdempotentCommands({
          commands,
          rules: context => served.rules(context),
          receipts: () => receipts()!,
          randomId: randomUUID
        })
    ),
    contribute(
      HealthCheck,
      { messaging: MessagingToken, idempotent: IdempotentCommands },
      ({ messaging, idempotent }) => ruleHealth(messaging, idempotent)
    ),
    contribute(
      GrpcService,
      { ...SERVICE, idempotent: IdempotentCommands },
      ({ messaging, interception, idempotent, log }) =>
        commandService(messaging.commands, serveOptions(messaging, log), interception, idempotent)
    ),
    contribute(GrpcService, SERVICE, ({ messaging, log }) =>
      platformService(messaging, serveOptions(messaging, log).log)
    ),
    contribute(GrpcService, SERVICE, ({ messaging, interception, log }) =>
      queryService(messaging.queries, serveOptions(messaging, log), interception)
    ),
    contribute(GrpcService, MessagingToken, processorAdminService),
    contribute(HttpRoutes, MessagingToken, messaging => ({
      routes: [clientRoutes, handlerRoutes, processorRoutes, waitRoute].flatMap(routes => routes(messaging))
    })),
    contribute(NodeService, MessagingToken, ({ peers }) => peers ?? false),
    contribute(NodeService, MessagingToken, ({ progressSources }) => progressSources),
    contribute(HealthCheck, MessagingToken, processorHealth),
    contribute(HealthCheck, MONITORING, ({ messaging, clock }) =>
      routerHealth('command', messaging.commands, clock)
    ),
    contribute(HealthCheck, MONITORING, ({ messaging, clock }) =>
      routerHealth('query', messaging.queries, clock)
    ),
    contribute(MetricsSource, MONITORING, ({ messaging, settings }) =>
      commandMetrics(messaging.commands, withLegacyNames(settings))
    ),
    contribute(MetricsSource, MONITORING, ({ messaging, settings }) =>
      queryMetrics(messaging.queries, withLegacyNames(settings))
    ),
    contribute(MetricsSource, MessagingToken, processorMetrics),
    contribute(MetricsSource, MessagingToken, connectionMetrics)
  ],
  inject: MessagingToken,
  stop: messaging => messaging.stop()
})

function createMessaging({
  calls,
  endpoint,
  getCluster,
  admission,
  settings,
  clock,
  scheduler,
  log
}: Resolved<typeof MESSAGING>): Messaging {
  const messaging = new Messaging(messagingOptions(settings), {
    clock,
    scheduler,
    log: log.child({ logger: 'io.axoniq.axonserver.message' }),
    randomId: randomUUID,
    random: Math.random,
    memory: admission.memory,
    node: messagingNode(settings, endpoint, log),
    calls,
    getCluster,
    idleTimesMs: () => endpoint()?.idleTimesMs?.()
  })
  logConnections(messaging, log.child({ logger: 'io.axoniq.axonserver.logging' }))
  return messaging
}

function serveOptions({ node, scheduler }: Messaging, log: Logger) {
  return { nodeName: node.name, log: log.child({ logger: 'io.axoniq.axonserver.grpc' }), scheduler }
}

function withLegacyNames(settings: Settings): boolean {
  return settings.boolean('axoniq.axonserver.legacy-metrics-enabled')
}
