import { gapsOf } from '../gaps.js'
import type { Manifest } from '../manifest.js'

export function lines(texts: readonly string[]): string {
  return texts.map(text => `${text}\n`).join('')
}

export function describeBackup({ node, takenAtMs, version }: Manifest): string {
  return `Backup of ${node}, taken at ${new Date(takenAtMs).toISOString()} by Myelin ${version}`
}

export function describeContext(name: string, lastToken: number, isStale: boolean): string {
  return `  ${name}: ${lastToken < 0 ? 'no events' : `events up to token ${lastToken}`}${isStale ? ' (may be stale)' : ''}`
}

/** The warnings of a backup, and whether it was current unless that goes without saying. */
export function describeCurrency(manifest: Manifest): string[] {
  if (gapsOf(manifest).length > 0)
    return [
      'This backup is NOT CURRENT: it may lack data that was acknowledged before it was taken. Prefer a current one of another node.',
      ...manifest.warnings
    ]
  const unknown = 'The version that wrote this backup did not record whether the node was up to date.'
  return manifest.gaps === undefined ? [...manifest.warnings, unknown] : [...manifest.warnings]
}
