import type { X509Certificate } from 'node:crypto'
import {
  type Clock,
  formatList,
  gauge,
  type HealthCheck,
  healthOf,
  type MetricsSource,
  type Problem
} from '../../src/kernel/index.js'
import { expiryMs, formatDate } from './material/key-pair.js'
import type { TlsMaterial } from './material/material.js'
import { certificateHosts, issuerOf, subjectOf } from './material/names.js'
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

/**
 * Returns the certificates whose expiry would break a port: its own chain, the trusted CA that issued it, and the trusted CA that expires
 * last. Other trusted CAs are left out, because a trust file often keeps a retired CA.
 */
export function monitoredCertificates(material: TlsMaterial): readonly X509Certificate[] {
  const { certificate, intermediates, issuingAuthority, authority } = material
  const all = [certificate, ...intermediates, issuingAuthority, authority].filter(one => one !== undefined)
  return all.filter((one, i) => all.findIndex(other => other.raw.equals(one.raw)) === i)
}

/** Creates the `tls` component of /actuator/health. It describes the certificates in use, which may differ from those on disk. */
export function tlsHealth(tls: { readonly ports: readonly TlsPortState[] }, clock: Clock): HealthCheck {
  return {
    name: 'tls',
    check: () => {
      const nowMs = clock.now()
      const details = Object.fromEntries(tls.ports.map(port => [port.config.port, describe(port, nowMs)]))
      return healthOf([...expiryProblems(tls.ports, nowMs), ...tls.ports.flatMap(reloadProblem)], details)
    }
  }
}

/** Returns one problem per expiring certificate, however many ports use it. */
function expiryProblems(ports: readonly TlsPortState[], nowMs: number): Problem[] {
  const uses = ports.flatMap(port =>
    monitoredCertificates(port.material)
      .filter(certificate => isExpiring(certificate, nowMs))
      .map(certificate => ({ certificate, port: port.config.port, file: fileOf(certificate, port) }))
  )
  return [...Map.groupBy(uses, ({ certificate }) => certificate.fingerprint256).values()].map(same => {
    const { certificate } = same[0]!
    const hasExpired = expiryMs(certificate) < nowMs
    const names = same.map(({ port }) => port)
    const where = `the ${formatList(names)} ${names.length === 1 ? 'port' : 'ports'}`
    const date = formatDate(certificate.validTo)
    return {
      kind: 'credentialExpiring',
      severity: hasExpired ? 'broken' : 'degraded',
      title: `The certificate of ${subjectOf(certificate)} for ${where} ${hasExpired ? 'has expired' : 'expires soon'}`,
      meaning: hasExpired
        ? `It expired on ${date}. New connections that depend on it fail`
        : `It expires on ${date}. New connections that depend on it will then fail`,
      remedy: `Renew the certificate in ${formatList([...new Set(same.map(({ file }) => file))])}. Wait until the node has reloaded it, which takes up to myelin.tls.check-interval (by default a minute). If that is 0, restart the node`
    }
  })
}

function fileOf(certificate: X509Certificate, { config: { pair, trust }, material }: TlsPortState): string {
  const isInChain = certificate === material.certificate || material.intermediates.includes(certificate)
  if (!isInChain) return trust!.path
  return (pair.kind === 'pem' ? pair.chain : pair.store).path
}

function reloadProblem({ config, reloadError }: TlsPortState): Problem[] {
  if (reloadError === undefined) return []
  return [
    {
      kind: 'certificateRejected',
      severity: 'degraded',
      title: `The updated certificate files of the ${config.port} port were rejected`,
      meaning: `The node still serves the previous certificate, but could not restart. ${reloadError}`,
      remedy: 'Correct the files. The node keeps trying to load them'
    }
  ]
}

export function tlsMetrics(tls: { readonly ports: readonly TlsPortState[] }, clock: Clock): MetricsSource {
  return {
    *measurements() {
      for (const { config, material } of tls.ports) {
        const tags = { port: config.port }
        const days = (expiryMs(material.certificate) - clock.now()) / DAY_MS
        yield gauge('myelin.tls.certificate.days', 'Days until the certificate expires', days, tags)
      }
    }
  }
}

function describe({ material, reloadError }: TlsPortState, nowMs: number) {
  const { certificate, authority } = material
  const expiring = monitoredCertificates(material).filter(one => isExpiring(one, nowMs))
  return {
    names: certificateHosts(certificate),
    issuer: issuerOf(certificate),
    validUntil: formatDate(certificate.validTo),
    daysLeft: daysUntilExpiry(certificate, nowMs),
    ...(authority && { authoritiesUntil: formatDate(authority.validTo) }),
    ...(expiring.length > 0 && { expiry: expiring.some(one => expiryMs(one) < nowMs) ? 'expired' : 'soon' }),
    ...(reloadError !== undefined && { refused: reloadError })
  }
}
