import { ADMIN_CONTEXT, BackedUpMetadata } from '../../../../src/cluster/index.js'
import { haveSameTermStarts } from '../../../../src/consensus/index.js'
import { clusterOf, newestFirst } from '../header.js'
import { type Backup, skipUnreadable } from '../repository/backup-repository.js'
import { openBackup } from '../verify.js'
import type { ListedBackup } from './earlier-backups.js'

/**
 * Returns those backups of other owners that nobody else will prune: those of nodes that have left the cluster or lost their disk, and those
 * of the cluster from which this one was restored, once an operator has confirmed the restore. They are ordered newest first.
 */
export async function findPredecessors(
  created: Backup,
  others: readonly ListedBackup[]
): Promise<ListedBackup[]> {
  const { repository, manifest } = created
  // Stale metadata may not know a node that has joined.
  if (manifest.gaps.some(({ context }) => context === ADMIN_CONTEXT)) return []
  const { state } = new BackedUpMetadata(manifest.admin)
  const members = new Set(state.nodes.map(({ member }) => `${state.cluster}/${member}`))
  const former = others.filter(({ header }) => !members.has(header.owner))
  const related: ListedBackup[][] = []
  for (const [cluster, backups] of Map.groupBy(former, ({ header }) => clusterOf(header))) {
    backups.sort((a, b) => newestFirst(a.header, b.header))
    if (cluster === state.cluster) {
      related.unshift(backups.filter(({ header }) => header.adminIndex <= manifest.admin.position.index))
      continue
    }
    // The restore may be a rehearsal, beside which the original cluster still runs.
    if (state.restore?.unconfirmed !== undefined) continue
    // A restored cluster has a new id, but continues the log of `_admin`.
    const oldest = await openBackup(repository, backups.at(-1)!.directory).catch(skipUnreadable)
    if (oldest && haveSameTermStarts(oldest.manifest.admin.position, manifest.admin.position))
      related.push(backups)
  }
  return related.flat()
}
