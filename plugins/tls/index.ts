import {
  Clock,
  contribute,
  definePlugin,
  type Findings,
  HealthCheck,
  Logger,
  MetricsSource,
  provide,
  reasonOf,
  Settings
} from '../../src/kernel/index.js'
import { Tls } from '../../src/wire/index.js'
import { daysUntilExpiry, isExpiring, monitoredCertificates, tlsHealth, tlsMetrics } from './expiry.js'
import { formatDate } from './material/key-pair.js'
import { parseTlsMaterial, readTlsFiles } from './material/material.js'
import { subjectOf } from './material/names.js'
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

/** Validates the certificates as startup would, and reports when they expire. Used by `myelin config check`. */
export async function checkTlsFiles(settings: Settings): Promise<Findings> {
  const findings = { problems: [] as string[], warnings: [] as string[], notes: [] as string[] }
  const nowMs = Date.now()
  try {
    for (const config of portConfigs(settings)) {
      const material = await parseTlsMaterial(config, await readTlsFiles(config), nowMs)
      for (const certificate of monitoredCertificates(material)) {
        const what =
          certificate === material.certificate
            ? 'Certificate'
            : material.intermediates.includes(certificate)
              ? 'Intermediate CA'
              : 'Trusted CA'
        const life = `valid until ${formatDate(certificate.validTo)} (${daysUntilExpiry(certificate, nowMs)} days)`
        findings[isExpiring(certificate, nowMs) ? 'warnings' : 'notes'].push(
          `${what} for port ${config.port}: ${subjectOf(certificate)}, ${life}`
        )
      }
      findings.warnings.push(...material.warnings)
    }
  } catch (error) {
    findings.problems.push(reasonOf(error))
  }
  return findings
}
