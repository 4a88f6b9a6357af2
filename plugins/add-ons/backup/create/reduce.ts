import { CONTEXTS_DIRECTORY, contextDirectoriesOf, type Manifest } from '../manifest.js'
import type { Backup } from '../repository/backup-repository.js'
import { childOf } from '../repository/locations.js'

/**
 * Returns the manifest of a backup without the contexts in `names`. The cluster metadata stays as it is, so they do not appear to have been
 * deleted. Each becomes a gap, so the backup is no longer current.
 */
export function withoutContexts(manifest: Manifest, names: readonly string[]): Manifest {
  const { contexts, gaps, warnings, removedContexts = [] } = manifest
  return {
    ...manifest,
    contexts: contexts.filter(({ name }) => !names.includes(name)),
    removedContexts: [...removedContexts, ...names],
    gaps: [
      ...gaps.filter(({ context }) => !names.includes(context)),
      ...names.map(context => ({ context, cause: 'unavailable' as const, detail: 'removed by pruning' }))
    ],
    warnings: [
      ...warnings,
      `Pruning removed ${names.join(', ')} from this backup, which can no longer restore the whole cluster.`
    ]
  }
}

/**
 * Makes `manifest` the manifest of a complete backup, and then deletes the files that it no longer names. The backup is valid at every
 * step, and an interrupted call can be repeated.
 */
export async function reduceBackup(backup: Backup): Promise<void> {
  const { repository, directory, manifest } = backup
  await repository.replaceManifest(directory, manifest)
  await repository.removeContexts?.(directory, await findLeftovers(backup))
}

/** Returns the names of the context directories that a backup has, but that its manifest does not name. */
export async function findLeftovers({ repository, directory, manifest }: Backup): Promise<string[]> {
  const used = new Set(contextDirectoriesOf(manifest))
  return (await repository.list(childOf(directory, CONTEXTS_DIRECTORY))).filter(name => !used.has(name))
}
