import { type Findings, reasonOf, type Settings } from '../../src/kernel/index.js'
import { daysLeft, isExpiring, lifelinesOf } from './expiry.js'
import { dayOf } from './material/key-pair.js'
import { materialOf, readFiles } from './material/material.js'
import { subjectOf } from './material/names.js'
import { portPlans } from './tls-ports.js'

/** Validates the certificates as startup would, and reports when they expire. Used by `myelin config check`. */
export async function checkFiles(settings: Settings): Promise<Findings> {
  const findings = { problems: [] as string[], warnings: [] as string[], notes: [] as string[] }
  const nowMs = Date.now()
  try {
    for (const plan of portPlans(settings)) {
      const material = await materialOf(plan, await readFiles(plan), nowMs)
      for (const certificate of lifelinesOf(material)) {
        const what = certificate === material.certificate ? 'Certificate' : 'Trusted CA'
        const life = `valid until ${dayOf(certificate.validTo)} (${daysLeft(certificate, nowMs)} days)`
        findings[isExpiring(certificate, nowMs) ? 'warnings' : 'notes'].push(
          `${what} for port ${plan.port}: ${subjectOf(certificate)}, ${life}`
        )
      }
      findings.warnings.push(...material.warnings)
    }
  } catch (error) {
    findings.problems.push(reasonOf(error))
  }
  return findings
}
