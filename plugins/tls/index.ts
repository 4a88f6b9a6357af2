import { Clock, definePlugin, HealthCheck, Logger, MetricsSource } from '../../src/kernel/index.js'
import { Tls } from '../../src/wire/index.js'
import { checkTlsFiles } from './check-files.js'
import { tlsHealth, tlsMetrics } from './expiry.js'
import { isTlsEnabled, portConfigs, TlsPorts, TlsPortsToken } from './tls-ports.js'

/** Provides TLS for the ports that are configured for it, and for connections to other nodes. */
export default definePlugin({
  name: 'tls',
  version: '1.0.0',
  kernel: '*',
  provides: [Tls, TlsPortsToken],
  requires: [Logger, Clock],
  extends: [HealthCheck, MetricsSource],
  register: ({ services, settings }) => {
    services.bind(TlsPortsToken, bound => {
      const log = bound.get(Logger).child({ logger: 'io.axoniq.axonserver.tls' })
      const checkIntervalMs = settings.number('myelin.tls.check-interval')
      return new TlsPorts({ clock: bound.get(Clock), log, checkIntervalMs })
    })
    services.bind(Tls, bound => bound.get(TlsPortsToken))
    services.add(MetricsSource, bound => tlsMetrics(bound.get(TlsPortsToken), bound.get(Clock)))
    if (isTlsEnabled(settings))
      services.add(HealthCheck, bound => tlsHealth(bound.get(TlsPortsToken), bound.get(Clock)))
  },
  start: ({ services, settings }) => services.get(TlsPortsToken).start(portConfigs(settings)),
  stop: ({ services }) => services.get(TlsPortsToken).stop(),
  check: checkTlsFiles
})
