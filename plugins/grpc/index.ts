import {
  Admission,
  all,
  Clock,
  contribute,
  definePlugin,
  HealthCheck,
  Logger,
  MetricsSource,
  optional,
  parseBindAddress,
  provide,
  type Resolved,
  SchedulerToken,
  Settings
} from '../../src/kernel/index.js'
import { LocalTransportToken } from '../../src/local-client/index.js'
import { CallForwarder, ClientMethods, NodeCalls } from '../../src/peers/index.js'
import {
  ContextGate,
  GrpcEndpoint,
  GrpcService,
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
import { GrpcPort, type GrpcPortOptions, type TransportName } from './grpc-port.js'

const PREFIX = 'axoniq.axonserver'
/** If `myelin.grpc.max-connections` is unset, a warning is logged when the file descriptor limit allows fewer clients than this. */
const CONNECTIONS_EXPECTED = 1000

const OPENING = {
  port: GrpcPort,
  services: all(GrpcService),
  checks: all(HealthCheck),
  // Services run the interceptors, so the plugins that contribute them must start before the first call.
  interceptors: all(Interceptor),
  access: optional(AccessGate),
  gate: optional(ContextGate),
  routes: optional(RouteResolver),
  calls: optional(NodeCalls),
  forwarded: optional(ClientMethods),
  local: optional(LocalTransportToken),
  admission: Admission,
  scheduler: SchedulerToken,
  settings: Settings,
  clock: Clock,
  log: Logger
}

/** The gRPC port for clients. It opens after all services have started and closes before they stop. */
export default definePlugin({
  name: 'grpc',
  version: '1.0.0',
  kernel: '*',
  services: [
    provide(
      GrpcPort,
      {
        tls: optional(Tls),
        admission: Admission,
        settings: Settings,
        clock: Clock,
        scheduler: SchedulerToken,
        log: Logger
      },
      ({ tls, admission, settings, clock, scheduler, log }) =>
        new GrpcPort({
          ...readOptions(settings),
          tls: resolvePortTls(tls, settings, 'grpc'),
          clock,
          scheduler,
          admission,
          log: log.child({ logger: 'io.axoniq.axonserver.grpc.Gateway' })
        })
    ),
    provide(GrpcEndpoint, GrpcPort),
    contribute(MetricsSource, GrpcPort)
  ],
  inject: OPENING,
  start: open,
  stop: ({ port }) => port.close(),
  // Longer than the maximum `myelin.grpc.drain-timeout`, so that the drain timeout expires first.
  stopDeadlineMs: 10 * 60_000,
  check: createPortCheck('grpc')
})

async function open(deps: Resolved<typeof OPENING>): Promise<void> {
  const { services, checks, access, gate, routes, calls, local, admission, settings, clock, scheduler } = deps
  warnAboutDescriptorLimit(settings, deps.log)
  const forwarding =
    routes &&
    calls &&
    new CallForwarder({
      routes,
      calls,
      clock,
      scheduler,
      admission,
      waitForLeaderMs: waitForLeaderMs(settings)
    })
  await deps.port.open({
    services,
    checks,
    gate,
    access: activeAccessGate(access, settings),
    forwarding,
    local
  })
  // Peers forward appends here until this node has transferred leadership of all its groups. The client port may be closed by then.
  const methods = services.flatMap(service => service.methods)
  deps.forwarded?.serve(methods, gate, access, admission.memory)
}

function readOptions(settings: Settings): Omit<GrpcPortOptions, 'clock' | 'scheduler' | 'log' | 'admission'> {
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
