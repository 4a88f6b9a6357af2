import { ADMIN_CONTEXT, BackedUpMetadata, type MetadataState } from '../../../../src/cluster/index.js'
import { haveSameTermStarts } from '../../../../src/consensus/index.js'
import { clusterOf, newestFirst } from '../header.js'
import { type Backup, skipUnreadable } from '../repository/backup-repository.js'
import { openBackup } from '../verify.js'
import type { ListedBackup } from './earlier-backups.js'

/**
 * Returns those backups of other owners that nobody else will prune: those of nodes that have left the cluster or lost their disk, and those
 * of a cluster that this one replaces. They are ordered newest first.
 */
export async function findPredecessors(
  created: Backup,
  others: readonly ListedBackup[]
): Promise<ListedBackup[]> {
  const { manifest } = created
  // Stale metadata may not know a node that has joined.
  if (manifest.gaps.some(({ context }) => context === ADMIN_CONTEXT)) return []
  const { state } = new BackedUpMetadata(manifest.admin)
  const members = new Set(state.nodes.map(({ member }) => `${state.cluster}/${member}`))
  const former = others.filter(({ header }) => !members.has(header.owner))
  const related: ListedBackup[][] = []
  for (const [cluster, backups] of Map.groupBy(former, ({ header }) => clusterOf(header))) {
    backups.sort((a, b) => newestFirst(a.header, b.header))
    if (cluster === state.cluster)
      related.unshift(backups.filter(({ header }) => header.adminIndex <= manifest.admin.position.index))
    else if (mayReplace(state, cluster)) related.push(await findContinued(created, backups))
  }
  return related.flat()
}

/**
 * Returns whether this cluster may have taken the place of `cluster`, through a confirmed restore of all contexts or a quorum recovery.
 * After any other restore, including one by release 0.5, which left no record, the original may still be running.
 */
function mayReplace({ restore, recoveries = [] }: MetadataState, cluster: string): boolean {
  if (restore !== undefined) return restore.unconfirmed === undefined && !restore.isPartial
  return recoveries.some(({ lostCluster }) => lostCluster === cluster)
}

/**
 * Returns those backups of another cluster whose log of `_admin` this cluster continues. Later ones may have accounts that no other backup
 * has. `backups` is ordered newest first.
 */
async function findContinued(
  { repository, manifest }: Backup,
  backups: readonly ListedBackup[]
): Promise<ListedBackup[]> {
  let continuedIndex = -1
  for (const [adminIndex, [same]] of Map.groupBy(backups.toReversed(), ({ header }) => header.adminIndex)) {
    const admin = (await openBackup(repository, same!.directory).catch(skipUnreadable))?.manifest.admin
    if (admin === undefined || !haveSameTermStarts(admin.position, manifest.admin.position)) break
    continuedIndex = adminIndex
  }
  return backups.filter(({ header }) => header.adminIndex <= continuedIndex)
}
