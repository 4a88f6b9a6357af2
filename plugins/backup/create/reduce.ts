import { join } from 'node:path'
import type { FileSystem } from '../../../src/storage/index.js'
import { hasSymbolicLink, removeTree } from '../files.js'
import { CONTEXTS_DIRECTORY, type Manifest, replaceManifest } from '../manifest.js'
import type { Backup } from './earlier-backups.js'

/**
 * Returns the manifest of a backup without the contexts in `names`. The cluster metadata stays as it is, so they do not appear to have been
 * deleted. Each becomes a gap with a cause that 0.4 knows, so that release can still restore its own backups, and does not take them for
 * current.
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
export async function reduceBackup(fs: FileSystem, { directory, manifest }: Backup): Promise<void> {
  await replaceManifest(fs, directory, manifest)
  await removeContextDirectories(fs, directory, await findLeftovers(fs, { directory, manifest }))
}

/** Returns the names of the context directories that a backup has, but that its manifest does not name. */
export async function findLeftovers(fs: FileSystem, { directory, manifest }: Backup): Promise<string[]> {
  const used = new Set(contextDirectoriesOf(manifest))
  return (await fs.list(join(directory, CONTEXTS_DIRECTORY))).filter(name => !used.has(name))
}

/** Returns the name of each context's directory within `CONTEXTS_DIRECTORY`. */
export function contextDirectoriesOf({ contexts }: Manifest): string[] {
  return contexts.map(({ segments }) => segments[0]!.path.split('/')[1]!)
}

/** Durably removes context directories from the backup in `directory`. Throws instead of following a symbolic link. */
export async function removeContextDirectories(
  fs: FileSystem,
  directory: string,
  names: readonly string[]
): Promise<void> {
  const parent = join(directory, CONTEXTS_DIRECTORY)
  if (await hasSymbolicLink(fs, parent)) throw new Error(`${parent} is missing, or is a symbolic link`)
  for (const name of names) await removeTree(fs, join(parent, name))
  await fs.syncDirectory(parent)
}
