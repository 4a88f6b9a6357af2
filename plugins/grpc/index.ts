import {
  Admission,
  Clock,
  definePlugin,
  HealthCheck,
  Logger,
  MetricsSource,
  parseBindAddress,
  type Services,
  type Settings
} from '../../src/kernel/index.js'
import { CallForwarder, ClientMethods, NodeCalls } from '../../src/peers/index.js'
import {
  ContextGate,
  GrpcEndpoint,
  GrpcService,
  LocalCalls,
  messageBytesMax,
  RouteResolver,
  waitForLeaderMs
} from '../../src/wire/grpc/index.js'
import {
  AccessGate,
  activeAccessGate,
  createPortCheck,
  fileDescriptorLimit,
  Interceptor,
  maxConnectionsForPort,
  resolvePortTls,
  Tls
} from '../../src/wire/index.js'
import { Gateway, type GatewayOptions, GatewayToken } from './gateway.js'
import type { TransportName } from './grpc-server.js'

const PREFIX = 'axoniq.axonserver'
/** If `myelin.grpc.max-connections` is unset, a warning is logged when the file descriptor limit allows fewer clients than this. */
const CONNECTIONS_EXPECTED = 1000

/** The gRPC port for clients. It opens after all services have started and closes before they stop. */
export default definePlugin({
  name: 'grpc',
  version: '1.0.0',
  kernel: '*',
  requires: [Logger, Clock, Admission],
  optional: [Tls, AccessGate, ContextGate, RouteResolver, NodeCalls, ClientMethods],
  // Services run the interceptors, so the plugins that provide them must start before the first call.
  collects: [Interceptor, GrpcService, HealthCheck],
  extends: [MetricsSource],
  provides: [GatewayToken, GrpcEndpoint, LocalCalls],
  // Longer than the maximum `myelin.grpc.drain-timeout`, so that the drain timeout expires first.
  stopDeadlineMs: 10 * 60_000,
  register: ({ services, settings }) => {
    services.bind(GatewayToken, bound => {
      const log = bound.get(Logger).child({ logger: 'io.axoniq.axonserver.grpc.Gateway' })
      return new Gateway({
        ...readOptions(settings),
        tls: resolvePortTls(bound, settings, 'grpc'),
        clock: bound.get(Clock),
        admission: bound.get(Admission),
        log
      })
    })
    services.bind(GrpcEndpoint, bound => bound.get(GatewayToken))
    services.bind(LocalCalls, bound => bound.get(GatewayToken))
    services.add(MetricsSource, bound => bound.get(GatewayToken))
  },
  check: createPortCheck('grpc'),
  start: async ({ services, settings, log }) => {
    warnAboutDescriptorLimit(settings, log)
    const gate = services.find(ContextGate)
    const served = services.all(GrpcService)
    await services.get(GatewayToken).start({
      services: served,
      checks: services.all(HealthCheck),
      gate,
      access: activeAccessGate(services, settings),
      forwarding: createForwarding(services, settings)
    })
    // Peers forward appends here until this node has transferred leadership of all its groups. The client port may be closed by then.
    services.find(ClientMethods)?.serve(
      served.flatMap(({ methods }) => methods),
      gate,
      services.find(AccessGate),
      services.get(Admission).memory
    )
  },
  stop: ({ services }) => services.get(GatewayToken).stop()
})

function readOptions(settings: Settings): Omit<GatewayOptions, 'clock' | 'log' | 'admission'> {
  return {
    transport: settings.string('myelin.grpc.transport') as TransportName,
    host: parseBindAddress(settings.string('myelin.grpc.bind-address')),
    port: settings.number(`${PREFIX}.port`),
    keepAliveMs: settings.number(`${PREFIX}.keep-alive-time`),
    keepAliveTimeoutMs: settings.number(`${PREFIX}.keep-alive-timeout`),
    messageBytesMax: messageBytesMax(settings),
    streamBufferBytes: settings.number('myelin.grpc.stream-buffer-bytes'),
    connectionsMax: Math.min(settings.number('myelin.grpc.max-connections'), maxConnectionsForPort('grpc')),
    drainMs: settings.number('myelin.grpc.drain-timeout')
  }
}

function warnAboutDescriptorLimit(settings: Settings, log: Logger): void {
  const property = 'myelin.grpc.max-connections'
  const connections = maxConnectionsForPort('grpc')
  if (connections >= (settings.isSet(property) ? settings.number(property) : CONNECTIONS_EXPECTED)) return
  log.warn(
    { connections, openFilesMax: fileDescriptorLimit() },
    `the open file limit allows fewer client connections than ${property}; raise the limit with ulimit -n or systemd's LimitNOFILE`
  )
}

/** Returns undefined on a node without a cluster. */
function createForwarding(services: Services, settings: Settings): CallForwarder | undefined {
  const routes = services.find(RouteResolver)
  const calls = services.find(NodeCalls)
  if (routes === undefined || calls === undefined) return undefined
  return new CallForwarder({
    routes,
    calls,
    clock: services.get(Clock),
    admission: services.get(Admission),
    waitForLeaderMs: waitForLeaderMs(settings)
  })
}
