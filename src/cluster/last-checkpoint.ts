import type { GroupPosition } from '../consensus/index.js'
import type { GroupCheckpoint } from '../eventstore/index.js'
import type { Standing } from './admin-group.js'

/** This node's member id at a checkpoint. A damaged group does not run, so only its last checkpoint has the id. */
export function ownIdAt(position: GroupPosition | undefined): number | undefined {
  return position?.membership?.self
}

/** Name of the cluster that a node belonged to at its last checkpoint. */
export function clusterAt(checkpoint: GroupCheckpoint | undefined): string | undefined {
  const { cluster, here } = (checkpoint?.payload ?? {}) as { cluster?: string; here?: Standing }
  return cluster ?? (here?.kind === 'joining' ? here.cluster : undefined)
}
