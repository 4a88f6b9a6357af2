import {
  Clock,
  contribute,
  definePlugin,
  HealthCheck,
  Logger,
  MetricsSource,
  provide,
  Settings
} from '../../src/kernel/index.js'
import { Tls } from '../../src/wire/index.js'
import { checkTlsFiles } from './check-files.js'
import { tlsHealth, tlsMetrics } from './expiry.js'
import { isTlsEnabled, portConfigs, TlsPorts } from './tls-ports.js'

/** Provides TLS for the ports that are configured for it, and for connections to other nodes. */
export default definePlugin({
  name: 'tls',
  version: '1.0.0',
  kernel: '*',
  services: [
    provide(
      TlsPorts,
      { settings: Settings, clock: Clock, log: Logger },
      ({ settings, clock, log }) =>
        new TlsPorts({
          clock,
          log: log.child({ logger: 'io.axoniq.axonserver.tls' }),
          checkIntervalMs: settings.number('myelin.tls.check-interval')
        })
    ),
    provide(Tls, TlsPorts),
    contribute(MetricsSource, { ports: TlsPorts, clock: Clock }, ({ ports, clock }) =>
      tlsMetrics(ports, clock)
    ),
    contribute(
      HealthCheck,
      { ports: TlsPorts, settings: Settings, clock: Clock },
      ({ ports, settings, clock }) => isTlsEnabled(settings) && tlsHealth(ports, clock)
    )
  ],
  inject: { ports: TlsPorts, settings: Settings },
  start: ({ ports, settings }) => ports.start(portConfigs(settings)),
  stop: ({ ports }) => ports.stop(),
  check: checkTlsFiles
})
