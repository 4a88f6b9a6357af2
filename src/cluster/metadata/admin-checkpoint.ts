import type { GroupPosition } from '../../consensus/index.js'
import type { GroupCheckpoint } from '../../eventstore/index.js'
import type { MembershipState } from './admin-group.js'

/** This node's member id at a checkpoint. A group with a corrupt log does not run, so only its last checkpoint has the id. */
export function ownIdAt(position: GroupPosition | undefined): number | undefined {
  return position?.membership?.self
}

/** Name of the cluster that a node belonged to at its last checkpoint. */
export function clusterAt(checkpoint: GroupCheckpoint | undefined): string | undefined {
  const { cluster, here } = (checkpoint?.payload ?? {}) as { cluster?: string; here?: MembershipState }
  return cluster ?? (here?.kind === 'joining' ? here.cluster : undefined)
}

/**
 * True if the checkpoint of a context was written with an earlier journal. Ids grow, and a node gets its id in `_admin` when it registers a
 * journal, so all ids that it uses with this journal are at least as high.
 */
export function isOfLostJournal(position: GroupPosition, idInAdmin: number | undefined): boolean {
  const id = ownIdAt(position)
  return id !== undefined && idInAdmin !== undefined && id < idInAdmin
}
