import type { BackupEntry } from '../../../src/api/index.js'
import { BackedUpMetadata } from '../../../src/cluster/index.js'
import { haveForked } from '../../../src/consensus/index.js'
import { BackupCatalog } from './backup-catalog.js'
import { formatTime } from './format-time.js'
import type { Manifest } from './manifest.js'
import { skipUnreadable } from './repository/backup-repository.js'
import { type BackupStorage, repositoryOf } from './repository/locations.js'
import { type OpenedBackup, openBackup } from './verify.js'

const isUnreadable = ({ state }: BackupEntry) => state === 'unreadable'
const CHOICES_MAX = 10

/**
 * Opens the current backup with the highest log position under a directory or URL. Throws rather than guess between histories, because the
 * wrong one loses events without a sign.
 */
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
  if (backups.length === 0 && !isTruncated) throw new Error(`There are no backups in ${location}`)
  if (unreadable !== undefined && backups.every(({ cluster }) => cluster === undefined))
    throw new Error(unreadable.problem)
  if (isTruncated || unreadable !== undefined)
    throw refusal(
      `Cannot tell which backup is the newest: ${unreadable?.problem ?? 'there are too many entries'}`
    )
  const unsealed = backups.find(({ state }) => state === 'unsealed')
  const latest = backups.find(({ state }) => state === 'current')
  if (latest === undefined)
    throw refusal(`${location} has no current backup${unsealed ? `. ${unsealed.problem}` : ''}`)

  const open = (folder: string) => openBackup(repositoryOf(storage, location), folder)
  const backup = await open(latest.folder)
  // Nodes that have lost their disks may have founded an empty cluster, and backed that up. Disks may also have been rolled back.
  const histories = [{ entry: latest, manifest: backup.manifest }]
  for (const entry of backups.filter(other => other !== latest && other.cluster !== undefined)) {
    const manifest = (await open(entry.folder).catch(skipUnreadable))?.manifest
    const isKnown = (known: (typeof histories)[number]) =>
      known.entry.cluster === entry.cluster && !haveParted(known.manifest, manifest!)
    if (
      manifest !== undefined &&
      !histories.some(isKnown) &&
      histories.push({ entry, manifest }) === CHOICES_MAX
    )
      break
  }
  if (histories.length > 1)
    throw new Error(
      [
        `The backups in ${location} have different histories, because a cluster was restored, replaced or rolled back. Omit --latest, and name the newest backup of the one that you want:`,
        ...histories.map(({ entry }) => describeChoice(entry))
      ].join('\n')
    )

  const elsewhere = new Set(backups.flatMap(({ contexts }) => contexts.map(({ name }) => name)))
  for (const { name } of latest.contexts) elsewhere.delete(name)
  const lacking = new BackedUpMetadata(backup.manifest.admin).state.contexts.find(({ name }) =>
    elsewhere.has(name)
  )
  if (lacking !== undefined)
    throw refusal(`${latest.folder} lacks the context ${lacking.name}, which another backup has`)
  const newer = backups.slice(0, backups.indexOf(latest)).find(({ cluster }) => cluster !== undefined)
  if (newer !== undefined)
    warn(`Warning: ${newer.folder} is not current, but it is newer, and may have more events`)
  if (unsealed !== undefined) warn(`Warning: ${unsealed.folder} was ignored, because it is not sealed`)
  return backup
}

/** Returns whether the logs of a group in two backups of one cluster are known to differ. */
function haveParted(a: Manifest, b: Manifest): boolean {
  const positions = new Map(a.contexts.map(({ group, position }) => [group, position]))
  return (
    haveForked(a.admin.position, b.admin.position) ||
    b.contexts.some(
      ({ group, position }) => positions.has(group) && haveForked(positions.get(group)!, position)
    )
  )
}

function describeChoice({ folder, cluster, takenAtMs, state, contexts }: BackupEntry): string {
  const events = contexts.reduce((sum, { lastToken }) => sum + lastToken + 1, 0)
  return `  ${folder}: ${events} events, ${state}, taken at ${formatTime(takenAtMs!)} in cluster ${cluster}`
}
