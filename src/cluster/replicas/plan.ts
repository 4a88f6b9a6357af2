import type { QuarantineReason } from '../../eventstore/index.js'

/** What the cluster metadata says about one context, as it concerns this node. */
export interface DesiredReplica {
  /** `unknown`: the metadata has not reached the change that created the context. */
  readonly context: 'live' | 'deleted' | 'unknown'
  /** `unknown`: the metadata has no record of this node, or its journal is lost. `removed`: the node has been unregistered. */
  readonly node: 'member' | 'unknown' | 'removed'
  /** The member id under which this node is to store the context; undefined if it is not to. */
  readonly member: number | undefined
  /** That id belongs to a replica that quorum-loss recovery has given up. */
  readonly isMemberFenced: boolean
  /** An operator has ordered that the files of the local replica stay in place when it is removed. */
  readonly isPreserved: boolean
  /** The group's leader has reported that it has exactly the desired members. */
  readonly isSettled: boolean
  /** Other nodes are to store the context. */
  readonly hasOtherReplicas: boolean
}

/** What this node has of one context. */
export interface LocalReplicaFacts {
  /**
   * `orphaned`: closed, and the journal with its votes is lost, so it must never run under its member id again. `removing`: a removal has
   * begun. `files`: there is at most a directory, and neither a checkpoint nor a log.
   */
  readonly state: 'open' | 'closed' | 'orphaned' | 'removing' | 'files'
  /** An I/O error in its directory has stopped it, and it has not been reopened since. */
  readonly hasFailed: boolean
  /** Undefined: the group does not run, and no checkpoint has the id. */
  readonly member: number | undefined
  /** False: the id comes from a change that the metadata has not reached. */
  readonly isMemberKnown: boolean
  /** False: only a checkpoint or a log was found, for example because the volume with the event files is not mounted. */
  readonly hasDirectory: boolean
  /**
   * Another replica has continued the context alone. `reported`: peers say so, and the metadata does not yet. `committed`: the metadata
   * does, or the context was given up when this node continued its cluster alone.
   */
  readonly fenced: 'reported' | 'committed' | undefined
  /** No other node stores the context, or is to store it. Matters only for an orphaned replica. */
  readonly isOnlyReplica: boolean
  /** A member of the group has confirmed that the group has removed this member. */
  readonly isRemovedByGroup: boolean
}

export type ReplicaAction =
  | { readonly kind: 'keep' }
  /** Found the context, or wait as a new member until its leader sends the events. */
  | { readonly kind: 'create' }
  | { readonly kind: 'open' }
  /** Close a replica that has failed. It keeps its checkpoint and its log, from which it is reopened. */
  | { readonly kind: 'close' }
  /** Open an orphaned replica under the desired id, as the only member or as a new one. */
  | { readonly kind: 'openAlone' | 'resume' }
  /** Ask the group whether it has removed this member. */
  | { readonly kind: 'inquire' }
  | { readonly kind: 'preserve' }
  | { readonly kind: 'quarantine'; readonly reason: QuarantineReason }
  /** The only action that destroys events. */
  | { readonly kind: 'erase' }
  /** Delete log and keys. No event file is touched. */
  | { readonly kind: 'discardState' }
  /** The order to preserve cannot be carried out without the directory. */
  | { readonly kind: 'awaitDirectory' }
  /** Stop tracking files that nothing is to be done with. */
  | { readonly kind: 'forget' }

const KEEP: ReplicaAction = { kind: 'keep' }

/**
 * Decides the next step for one context on this node (ADR 25). Events are erased only when an operator has deleted the context; a replica
 * that has to go for any other reason is preserved or quarantined. When in doubt, nothing is done.
 */
export function planReplica(desired: DesiredReplica, local: LocalReplicaFacts | undefined): ReplicaAction {
  const canCreate = desired.node === 'member' && desired.member !== undefined && !desired.isMemberFenced
  if (local === undefined) return canCreate ? { kind: 'create' } : KEEP
  if (desired.context === 'deleted' || desired.node === 'removed') return planRemoval(desired, local)
  if (desired.context === 'unknown') return KEEP
  if (local.state === 'open' && local.hasFailed) return { kind: 'close' }
  // Metadata that still wants a member whose removal has begun is outdated. Finishing now would found the context again under that id.
  if (local.state === 'removing')
    return desired.node === 'member' && (desired.member === undefined || desired.member !== local.member)
      ? planRemoval(desired, local)
      : KEEP
  // A replica that is to leave opens too, because the group may need its vote to remove it.
  if (local.state === 'closed' && local.fenced === undefined) return planClosed(desired, local)
  if (desired.node === 'unknown') return KEEP
  if (local.state === 'files') return canCreate ? { kind: 'create' } : planRemoval(desired, local)
  if (local.fenced !== undefined) return local.fenced === 'committed' ? planRemoval(desired, local) : KEEP
  if (!local.isMemberKnown || desired.isMemberFenced) return KEEP
  // A replica with an unknown id may be the desired one. It stays, because a new one with the same id would lack its votes.
  if (desired.member !== undefined && (local.member ?? desired.member) === desired.member) return KEEP
  return planDeparture(desired, local)
}

/** A replica that has failed may never open again, so it need not if its group has already removed it. */
function planClosed(desired: DesiredReplica, local: LocalReplicaFacts): ReplicaAction {
  if (!local.hasFailed) return { kind: 'open' }
  const ifOpen = planReplica(desired, { ...local, state: 'open', hasFailed: false })
  return ifOpen.kind === 'quarantine' || ifOpen.kind === 'preserve' ? ifOpen : { kind: 'open' }
}

/** The replica has a member id that is no longer desired. */
function planDeparture(desired: DesiredReplica, local: LocalReplicaFacts): ReplicaAction {
  const hasNewId = local.state === 'orphaned' && desired.member !== undefined
  if (hasNewId && local.isOnlyReplica) return { kind: 'openAlone' }
  if (!desired.hasOtherReplicas) return KEEP
  if (!desired.isSettled && !local.isRemovedByGroup)
    return local.member === undefined ? KEEP : { kind: 'inquire' }
  if (hasNewId) return { kind: 'resume' }
  // Until the group has settled, quorum-loss recovery may still need an orphaned replica.
  return local.state === 'orphaned' && !desired.isSettled ? KEEP : planRemoval(desired, local)
}

function planRemoval(desired: DesiredReplica, local: LocalReplicaFacts): ReplicaAction {
  const isErased = desired.context === 'deleted' && !desired.isPreserved
  if (!local.hasDirectory) {
    const needsState = !isErased && local.state !== 'removing' && desired.node !== 'removed'
    return { kind: needsState ? 'awaitDirectory' : 'discardState' }
  }
  if (isErased) return { kind: 'erase' }
  if (local.state === 'files')
    return desired.isPreserved ? { kind: 'forget' } : { kind: 'quarantine', reason: 'unclaimed' }
  // Its history may differ from the valid one, so no context must ever begin with it unasked.
  if (local.fenced !== undefined) return { kind: 'quarantine', reason: 'superseded' }
  if (desired.isPreserved) return { kind: 'preserve' }
  return { kind: 'quarantine', reason: desired.node === 'removed' ? 'unregistered' : 'removed' }
}
