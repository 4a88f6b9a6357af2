import type { GroupPosition } from '../../consensus/index.js'
import type { GroupCheckpoint } from '../../eventstore/index.js'
import type { MembershipState } from './admin-group.js'

/**
 * Returns this node's member id at a checkpoint. This is the only source of the id for a group that cannot run because its log is corrupt.
 */
export function memberIdAt(position: GroupPosition | undefined): number | undefined {
  return position?.membership?.self
}

/** Returns the id of the cluster that a node belonged to, or was joining, at a checkpoint of `_admin`. */
export function clusterIdAt(checkpoint: GroupCheckpoint | undefined): string | undefined {
  const { cluster, here } = (checkpoint?.payload ?? {}) as { cluster?: string; here?: MembershipState }
  return cluster ?? (here?.kind === 'joining' ? here.cluster : undefined)
}

/**
 * Returns whether a context's checkpoint was written before this node lost its journal. Member ids only increase, and a node is assigned
 * its `_admin` id when it registers a journal, so every id that it uses with the current journal is at least that high.
 */
export function predatesJournal(position: GroupPosition, idInAdmin: number | undefined): boolean {
  const id = memberIdAt(position)
  return id !== undefined && idInAdmin !== undefined && id < idInAdmin
}
