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
    // An unconfirmed restore may be a rehearsal, beside which the original cluster still runs.
    else if (state.restore?.unconfirmed === undefined) related.push(await findContinued(created, backups))
  }
  return related.flat()
}

/**
 * Returns those backups of another cluster whose log of `_admin` this cluster continues. Later ones may have accounts that no other backup
 * has. Returns none if this cluster lacks a context, because it is then no replacement. `backups` is ordered newest first.
 */
async function findContinued(
  { repository, manifest }: Backup,
  backups: readonly ListedBackup[]
): Promise<ListedBackup[]> {
  const groups = new Map(
    new BackedUpMetadata(manifest.admin).state.contexts.map(({ name, group }) => [name, group])
  )
  let continued: { adminIndex: number; contexts: readonly { name: string; group: number }[] } | undefined
  for (const [adminIndex, [same]] of Map.groupBy(backups.toReversed(), ({ header }) => header.adminIndex)) {
    const admin = (await openBackup(repository, same!.directory).catch(skipUnreadable))?.manifest.admin
    if (admin === undefined || !haveSameTermStarts(admin.position, manifest.admin.position)) break
    continued = { adminIndex, contexts: new BackedUpMetadata(admin).state.contexts }
  }
  if (!continued?.contexts.every(({ name, group }) => groups.get(name) === group)) return []
  return backups.filter(({ header }) => header.adminIndex <= continued.adminIndex)
}
