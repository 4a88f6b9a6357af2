import type { BackupGap } from '../gaps.js'
import { type Manifest, originalGaps } from '../manifest.js'
import type { Backup } from '../repository/backup-repository.js'

export function joinLines(texts: readonly string[]): string {
  return texts.map(text => `${text}\n`).join('')
}

/** Returns the heading that says where, when and by which version a backup was taken. */
export function describeBackup({ node, takenAtMs, version, removedContexts }: Manifest): string {
  return `${removedContexts ? 'REDUCED backup' : 'Backup'} of ${node}, taken at ${new Date(takenAtMs).toISOString()} by Myelin ${version}`
}

/** Returns what `-o json` prints about a backup. `names` selects its contexts, and renames them. */
export function backupJson({ directory, manifest }: Backup, names?: ReadonlyMap<string, string>) {
  const { node, takenAtMs, version, gaps } = manifest
  const contexts = manifest.contexts
    .filter(({ name }) => names?.has(name) ?? true)
    .map(({ name, checkpoint }) => ({
      name: names?.get(name) ?? name,
      lastToken: checkpoint.segments.nextToken - 1
    }))
  return { folder: directory, node, takenAtMs, version, current: gaps.length === 0, gaps, contexts }
}

/** Returns the output line for one context, under its new name if it was renamed. `lastToken` is -1 if the context has no events. */
export function describeContext(
  name: string,
  lastToken: number,
  gaps: readonly BackupGap[],
  newName = name
): string {
  const isStale = gaps.some(({ context }) => context === name)
  return `  ${newName}: ${lastToken < 0 ? 'no events' : `events up to token ${lastToken}`}${isStale ? ' (may be stale)' : ''}`
}

/** Returns the warnings of a backup. Adds one if the backup is not current. */
export function stalenessWarnings(manifest: Manifest): string[] {
  if (originalGaps(manifest).length > 0)
    return [
      'This backup is NOT CURRENT: it may lack data that was acknowledged before it was taken. If possible, use a current backup from another node.',
      ...manifest.warnings
    ]
  return [...manifest.warnings]
}

/** Returns the line that tells how to arm a copy with a new name. */
export function disarmedNotice(context: string): string {
  return `The copy is disarmed: its scheduled events and its webhook wait for "myelin arm-context -c ${context}".`
}
