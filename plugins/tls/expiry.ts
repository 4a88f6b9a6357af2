import type { X509Certificate } from 'node:crypto'
import { type Clock, counter, gauge, type HealthCheck, type MetricsSource } from '../../src/kernel/index.js'
import { expiryMs, formatDate } from './material/key-pair.js'
import type { TlsMaterial } from './material/material.js'
import { certificateHosts, issuerOf } from './material/names.js'
import type { TlsPortState } from './tls-port-state.js'

const DAY_MS = 24 * 60 * 60_000
const WARNING_MS = 30 * DAY_MS

/** Returns the number of whole days until the certificate expires; negative once it has expired. */
export function daysUntilExpiry(certificate: X509Certificate, nowMs: number): number {
  return Math.floor((expiryMs(certificate) - nowMs) / DAY_MS)
}

/** Returns whether the certificate expires within 30 days or, for a short-lived certificate, within a third of its lifetime. */
export function isExpiring(certificate: X509Certificate, nowMs: number): boolean {
  const endMs = expiryMs(certificate)
  const lifeMs = endMs - Date.parse(certificate.validFrom)
  return endMs - nowMs < Math.min(WARNING_MS, lifeMs / 3)
}

/** Returns the certificates whose expiry would break a port: the port's own certificate, and the trusted CA that expires last. */
export function monitoredCertificates({ certificate, authority }: TlsMaterial): readonly X509Certificate[] {
  return authority === undefined ? [certificate] : [certificate, authority]
}

/** Creates the `tls` component of /actuator/health. It describes the certificates in use, which may differ from those on disk. */
export function tlsHealth(tls: { readonly ports: readonly TlsPortState[] }, clock: Clock): HealthCheck {
  return {
    name: 'tls',
    check: () => {
      const nowMs = clock.now()
      const isHealthy = ({ material, reloadError }: TlsPortState) =>
        reloadError === undefined &&
        !monitoredCertificates(material).some(certificate => isExpiring(certificate, nowMs))
      const details = Object.fromEntries(tls.ports.map(port => [port.config.port, describe(port, nowMs)]))
      return { status: tls.ports.every(isHealthy) ? 'UP' : 'WARN', details }
    }
  }
}

export function tlsMetrics(tls: { readonly ports: readonly TlsPortState[] }, clock: Clock): MetricsSource {
  return {
    *measurements() {
      for (const { config, material, handshakes, reloadError } of tls.ports) {
        const tags = { port: config.port }
        const days = (expiryMs(material.certificate) - clock.now()) / DAY_MS
        yield gauge('myelin.tls.certificate.days', 'Days until the certificate expires', days, tags)
        const isRefused =
          '1 if updated certificate files were rejected as invalid or inconsistent, otherwise 0'
        yield gauge('myelin.tls.certificate.refused', isRefused, reloadError === undefined ? 0 : 1, tags)
        const failed = 'Failed TLS handshakes'
        yield counter('myelin.tls.handshakes.failed', failed, handshakes.failures, tags)
      }
    }
  }
}

function describe({ material: { certificate, authority }, reloadError }: TlsPortState, nowMs: number) {
  return {
    names: certificateHosts(certificate),
    issuer: issuerOf(certificate),
    validUntil: formatDate(certificate.validTo),
    daysLeft: daysUntilExpiry(certificate, nowMs),
    ...(authority && { authoritiesUntil: formatDate(authority.validTo) }),
    ...(reloadError !== undefined && { refused: reloadError })
  }
}
