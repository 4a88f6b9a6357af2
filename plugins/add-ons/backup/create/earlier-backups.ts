import { dirname } from 'node:path'
import { mapAhead } from '../files.js'
import { type BackupHeader, newestFirst } from '../header.js'
import { type BackupRepository, skipUnreadable } from '../repository/backup-repository.js'
import { childOf } from '../repository/locations.js'

/** A complete backup whose manifest has not been read. */
export interface ListedBackup {
  readonly directory: string
  readonly header: BackupHeader
}

const READS_MAX = 8

/**
 * Lists the siblings of `directory`: the complete backups of all owners, and those of `owner` whose creation or removal was interrupted.
 * The path must contain no symbolic links. Skips entries that are symbolic links or cannot be read as backups.
 */
export async function listSiblings(
  repository: BackupRepository,
  directory: string,
  owner: string
): Promise<{ own: ListedBackup[]; others: ListedBackup[]; interrupted: string[] }> {
  const complete: ListedBackup[] = []
  const interrupted: string[] = []
  const visit = async (name: string) => {
    const other = childOf(dirname(directory), name)
    if (other === directory || (await repository.hasLink?.(other))) return
    const header = await repository.header(other).catch(skipUnreadable)
    if (header !== undefined) complete.push({ directory: other, header })
    else if ((await repository.incompleteOwner(other)) === owner) interrupted.push(other)
  }
  // Read the newest first, because `BucketRepository` limits the total size of unsealed headers. Names in a bucket start with the time.
  const names = (await repository.list(dirname(directory))).toSorted().toReversed()
  await Array.fromAsync(mapAhead(names, repository.isRemote ? READS_MAX : 1, visit))
  return {
    own: complete
      .filter(({ header }) => header.owner === owner)
      .sort((a, b) => newestFirst(a.header, b.header)),
    others: complete.filter(({ header }) => header.owner !== owner),
    interrupted
  }
}
