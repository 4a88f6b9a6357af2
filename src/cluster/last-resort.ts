import type { Consensus } from '../consensus/index.js'
import type { GroupCheckpoint } from '../eventstore/index.js'
import { type Logger, reasonOf } from '../kernel/index.js'
import { StorageDamagedError } from '../storage/index.js'
import type { AdminGroup } from './admin-group.js'
import { ADMIN_GROUP } from './catalogue/names.js'
import type { CatalogueState } from './catalogue/records.js'

const START = { index: 0, term: 0 }

/**
 * After the majority of a cluster is lost for good, its groups go on with this node alone, and with the data that it has. `lostCluster`
 * must be the name of that cluster. `nameAnew` then gives it a new name, so that the property has no effect a second time. False:
 * nothing was done.
 */
export async function continueAlone(
  lostCluster: string,
  restored: ReadonlyMap<number, GroupCheckpoint>,
  {
    groups,
    consensus,
    log
  }: { groups: readonly number[]; consensus: Pick<Consensus, 'surviveAlone'>; log: Logger }
): Promise<boolean> {
  const { cluster } = (restored.get(ADMIN_GROUP)?.payload ?? {}) as Partial<CatalogueState>
  if (cluster !== lostCluster) {
    if (cluster?.startsWith(lostCluster))
      throw new Error(
        `myelin.cluster.continue-alone has only the beginning of the cluster's name. Set it to the whole name: ${cluster}`
      )
    log.info(
      { cluster, lostCluster },
      'myelin.cluster.continue-alone names another cluster than that of this node, and has no effect'
    )
    return false
  }
  for (const group of groups) {
    const position = restored.get(group)?.position ?? START
    await consensus.surviveAlone(group, position).catch((error: unknown) => {
      // A context that is damaged, or has no events here yet, must not keep the others from going on.
      if (group === ADMIN_GROUP || !(error instanceof StorageDamagedError)) throw error
      log.error({ group, reason: reasonOf(error) }, 'a context cannot go on by itself: purge or delete it')
    })
  }
  return true
}

export async function nameAnew(admin: AdminGroup, cluster: string, log: Logger): Promise<void> {
  const { ownId } = admin
  if (ownId !== undefined) await admin.propose({ kind: 'continueAlone', cluster, member: ownId })
  log.warn(
    { cluster },
    'this node goes on by itself: what only other nodes had is lost, and none of them can come back with its data'
  )
}
