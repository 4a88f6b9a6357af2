import {
  Admission,
  all,
  Clock,
  contribute,
  definePlugin,
  Logger,
  MetricsSource,
  optional,
  parseBindAddress,
  provide,
  Settings
} from '../../src/kernel/index.js'
import { GrpcEndpoint, messageBytesMax } from '../../src/wire/grpc/index.js'
import {
  createPortCheck,
  Interceptor,
  maxConnectionsForPort,
  resolvePortTls,
  Tls
} from '../../src/wire/index.js'
import { Gateway, type GatewayOptions } from './gateway.js'
import { GrpcPort } from './grpc-port.js'
import type { TransportName } from './grpc-server.js'

const PREFIX = 'axoniq.axonserver'

/** The gRPC port for clients. It opens after all services have started and closes before they stop. */
export default definePlugin({
  name: 'grpc',
  version: '1.0.0',
  kernel: '*',
  services: [
    provide(
      Gateway,
      { tls: optional(Tls), admission: Admission, settings: Settings, clock: Clock, log: Logger },
      ({ tls, admission, settings, clock, log }) =>
        new Gateway({
          ...readOptions(settings),
          tls: resolvePortTls(tls, settings, 'grpc'),
          clock,
          admission,
          log: log.child({ logger: 'io.axoniq.axonserver.grpc.Gateway' })
        })
    ),
    provide(GrpcEndpoint, Gateway),
    contribute(MetricsSource, Gateway)
  ],
  // Services run the interceptors, so the plugins that contribute them must start before the first call.
  inject: { port: GrpcPort, interceptors: all(Interceptor) },
  start: ({ port }) => port.open(),
  stop: ({ port }) => port.close(),
  // Longer than the maximum `myelin.grpc.drain-timeout`, so that the drain timeout expires first.
  stopDeadlineMs: 10 * 60_000,
  check: createPortCheck('grpc')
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
