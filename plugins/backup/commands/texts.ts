import type { Manifest } from '../manifest.js'

export function lines(texts: readonly string[]): string {
  return texts.map(text => `${text}\n`).join('')
}

export function describeBackup({ node, takenAtMs, version }: Manifest): string {
  return `Backup of ${node}, taken at ${new Date(takenAtMs).toISOString()} by Myelin ${version}`
}

export function describeContext(name: string, lastToken: number): string {
  return `  ${name}: ${lastToken < 0 ? 'no events' : `events up to token ${lastToken}`}`
}
