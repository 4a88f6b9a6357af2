import { type Findings, reasonOf, type Settings } from '../../src/kernel/index.js'
import { daysUntilExpiry, isExpiring, monitoredCertificates } from './expiry.js'
import { formatDate } from './material/key-pair.js'
import { parseTlsMaterial, readTlsFiles } from './material/material.js'
import { subjectOf } from './material/names.js'
import { portConfigs } from './tls-ports.js'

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
