import { dirname } from 'node:path'
import type { Manifest } from '../manifest.js'
import { type BackupRepository, skipUnreadable } from '../repository/backup-repository.js'
import { childOf } from '../repository/locations.js'
import { openBackup } from '../verify.js'

/**
 * Yields the backups that belong to `owner` and have the same parent as `directory`, in no particular order. A backup whose creation or
 * removal was interrupted has no manifest. The path `directory` must contain no symbolic links. Skips entries that are symbolic links or
 * cannot be read as backups.
 */
export async function* readEarlierBackups(
  repository: BackupRepository,
  directory: string,
  owner: string
): AsyncGenerator<{ readonly directory: string; readonly manifest?: Manifest }> {
  for (const name of await repository.list(dirname(directory))) {
    const other = childOf(dirname(directory), name)
    if (other === directory || (await repository.hasLink?.(other))) continue
    const manifest = (await openBackup(repository, other).catch(skipUnreadable))?.manifest
    if (manifest?.owner === owner) yield { directory: other, manifest }
    else if ((await repository.incompleteOwner(other)) === owner) yield { directory: other }
  }
}
