import type { BackupEntry } from '../../../src/api/index.js'
import { BackedUpMetadata } from '../../../src/cluster/index.js'
import { BackupCatalog } from './backup-catalog.js'
import { type BackupStorage, repositoryOf } from './repository/locations.js'
import { type OpenedBackup, openBackup } from './verify.js'

const isUnreadable = ({ state }: BackupEntry) => state === 'unreadable'

/** Opens the newest current backup under a directory or URL. Throws rather than guess, because the wrong one loses events without a sign. */
export async function openLatest(
  storage: BackupStorage,
  location: string,
  warn: (text: string) => void
): Promise<OpenedBackup> {
  const catalog = new BackupCatalog({ ...storage, location })
  const first = await catalog.list()
  // A backup also looks unreadable if its node prunes it during the search.
  const { backups, isTruncated } = first.backups.some(isUnreadable) ? await catalog.list() : first
  const refusal = (reason: string) =>
    new Error(`${reason}. Omit --latest, and name a backup from: myelin backup list ${location}`)
  const unreadable = backups.find(isUnreadable)
  if (isTruncated || unreadable !== undefined)
    throw refusal(
      `Cannot tell which backup is the newest: ${unreadable?.problem ?? 'there are too many entries'}`
    )
  const latest = backups.find(({ state }) => state === 'current')
  if (latest === undefined) throw refusal(`${location} has no current backup`)
  // Nodes that have lost their disks may have founded an empty cluster, and backed that up.
  const foreign = backups.find(({ cluster = latest.cluster }) => cluster !== latest.cluster)
  if (foreign !== undefined)
    throw refusal(`${latest.folder} and ${foreign.folder} come from different clusters`)

  const backup = await openBackup(repositoryOf(storage, location), latest.folder)
  const elsewhere = new Set(backups.flatMap(({ contexts }) => contexts.map(({ name }) => name)))
  for (const { name } of latest.contexts) elsewhere.delete(name)
  const lacking = new BackedUpMetadata(backup.manifest.admin).state.contexts.find(({ name }) =>
    elsewhere.has(name)
  )
  if (lacking !== undefined)
    throw refusal(`${latest.folder} lacks the context ${lacking.name}, which another backup has`)
  const newer = backups.find(({ takenAtMs = 0 }) => takenAtMs > backup.manifest.takenAtMs)
  if (newer !== undefined)
    warn(`Warning: ${newer.folder} is not current, but it is newer, and may have more events`)
  return backup
}
