import { randomUUID } from 'node:crypto'
import {
  Admission,
  Clock,
  definePlugin,
  HealthCheck,
  Logger,
  MetricsSource,
  type Services
} from '../../src/kernel/index.js'
import { Messaging, MessagingToken } from '../../src/messaging/index.js'
import { NodeCalls, NodeService } from '../../src/peers/index.js'
import { GrpcService } from '../../src/wire/grpc/index.js'
import { createInterceptorChains, HttpRoutes, InterceptorRejections } from '../../src/wire/index.js'
import { commandService } from './command-service.js'
import { connectedApplicationsService } from './connected-applications.js'
import { logConnections } from './connection-log.js'
import { connectionMetrics } from './connection-metrics.js'
import { messagingNode, messagingOptions } from './options.js'
import { peerMetrics } from './peer-metrics.js'
import { platformService } from './platform-service.js'
import { processorAdminService } from './processor-admin-service.js'
import { processorHealth } from './processor-health.js'
import { queryService } from './query-service.js'
import { routerHealth } from './router-health.js'
import { commandMetrics, queryMetrics } from './router-metrics.js'
import { clientRoutes } from './routes/client-routes.js'
import { handlerRoutes } from './routes/handler-routes.js'
import { processorRoutes } from './routes/processor-routes.js'

/** Provides the gRPC services, HTTP routes, health checks and metrics for commands, queries, platform streams and event processors. */
export default definePlugin({
  name: 'messaging',
  version: '1.0.0',
  kernel: '*',
  provides: [MessagingToken],
  requires: [Clock, Logger, Admission],
  optional: [NodeCalls],
  extends: [GrpcService, HttpRoutes, NodeService, HealthCheck, MetricsSource],
  register: ({ services, settings, log }) => {
    const rejections = new InterceptorRejections()
    services.add(MetricsSource, () => rejections)
    services.bind(MessagingToken, bound => {
      const messaging = new Messaging(messagingOptions(settings), {
        clock: bound.get(Clock),
        log: bound.get(Logger).child({ logger: 'io.axoniq.axonserver.message' }),
        randomId: randomUUID,
        random: Math.random,
        memory: bound.get(Admission).memory,
        node: messagingNode(settings, bound, log),
        calls: bound.find(NodeCalls)
      })
      logConnections(messaging, bound.get(Logger).child({ logger: 'io.axoniq.axonserver.logging' }))
      return messaging
    })
    services.add(GrpcService, bound => connectedApplicationsService(bound.get(MessagingToken)))
    services.add(GrpcService, bound =>
      commandService(
        bound.get(MessagingToken).commands,
        serveOptions(bound),
        createInterceptorChains(bound, settings, rejections)
      )
    )
    services.add(GrpcService, bound => platformService(bound.get(MessagingToken), serveOptions(bound).log))
    services.add(GrpcService, bound =>
      queryService(
        bound.get(MessagingToken).queries,
        serveOptions(bound),
        createInterceptorChains(bound, settings, rejections)
      )
    )
    services.add(GrpcService, bound => processorAdminService(bound.get(MessagingToken)))
    services.add(HttpRoutes, bound => ({
      routes: [clientRoutes, handlerRoutes, processorRoutes].flatMap(routes =>
        routes(bound.get(MessagingToken))
      )
    }))
    services.add(NodeService, bound => bound.get(MessagingToken).peers ?? { methods: [] })
    services.add(HealthCheck, bound => processorHealth(bound.get(MessagingToken)))
    services.add(HealthCheck, bound =>
      routerHealth('command', bound.get(MessagingToken).commands, bound.get(Clock))
    )
    services.add(HealthCheck, bound =>
      routerHealth('query', bound.get(MessagingToken).queries, bound.get(Clock))
    )
    const withLegacyNames = settings.boolean('axoniq.axonserver.legacy-metrics-enabled')
    services.add(MetricsSource, bound => commandMetrics(bound.get(MessagingToken).commands, withLegacyNames))
    services.add(MetricsSource, bound => queryMetrics(bound.get(MessagingToken).queries, withLegacyNames))
    services.add(MetricsSource, bound => connectionMetrics(bound.get(MessagingToken)))
    services.add(MetricsSource, bound => peerMetrics(bound.get(MessagingToken)))
  },
  stop: ({ services }) => services.get(MessagingToken).stop()
})

function serveOptions(services: Services) {
  const log = services.get(Logger).child({ logger: 'io.axoniq.axonserver.grpc' })
  const { node, scheduler } = services.get(MessagingToken)
  return { nodeName: node.name, log, scheduler }
}
