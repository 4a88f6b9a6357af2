import type { QuarantineReason } from '../../eventstore/index.js'

/** The desired state of one context on this node, according to the cluster metadata. */
export interface DesiredReplica {
  /** The context's status. `unknown` means that this node has not yet applied the change that created it. */
  readonly context: 'live' | 'deleted' | 'unknown'
  /** This node's status. `unknown` means that it has no record or has lost its journal. `removed` means that it has been unregistered. */
  readonly node: 'member' | 'unknown' | 'removed'
  /** The member id under which this node should hold a replica, or undefined if it should hold no replica. */
  readonly member: number | undefined
  /** Whether quorum-loss recovery has fenced `member`. */
  readonly isMemberFenced: boolean
  /** Whether an operator has requested that the replica's files be preserved when it is removed. */
  readonly isPreserved: boolean
  /** Whether the group's leader has reported that the actual members match the desired ones. */
  readonly isSettled: boolean
  /** Whether other nodes should hold a replica. */
  readonly hasOtherReplicas: boolean
}

/** The actual state of one context on this node. */
export interface LocalReplicaState {
  /**
   * `orphaned`: the replica is closed, and the journal with its votes is lost. It must never run under its member id again.
   * `removing`: the removal of the replica has started.
   * `files`: the replica has no checkpoint or log, but may have a directory.
   */
  readonly state: 'open' | 'closed' | 'orphaned' | 'removing' | 'files'
  /** Whether an I/O error in the replica's directory has stopped it, and it has not been reopened since. */
  readonly hasFailed: boolean
  /** The replica's member id, taken from the running group or else its checkpoint. Undefined if neither has an id. */
  readonly member: number | undefined
  /** Whether the metadata has assigned `member`. If not, the id comes from a change that this node has not applied yet. */
  readonly isMemberKnown: boolean
  /**
   * Whether the replica's directory is known. If not, only a checkpoint or log was found, for example because the event volume is not
   * mounted.
   */
  readonly hasDirectory: boolean
  /**
   * Set if quorum-loss recovery has fenced the replica. `reported` means that so far only peers have reported the fencing. `committed`
   * means that the metadata records it, or that the context was abandoned when this node recovered the cluster.
   */
  readonly fenced: 'reported' | 'committed' | undefined
  /** Whether this is the only replica in both the actual and the desired membership. Relevant only for an orphaned replica. */
  readonly isOnlyReplica: boolean
  /** Whether a member of the group has confirmed that this member was removed. */
  readonly isRemovedByGroup: boolean
}

/** The next step in reconciling one local replica. */
export type ReplicaAction =
  | { readonly kind: 'keep' }
  /** Create the replica, either as an initial member or as a new member that waits for the leader to send the events. */
  | { readonly kind: 'create' }
  | { readonly kind: 'open' }
  /** Close a failed replica. Its checkpoint and log are retained, so that it can be reopened. */
  | { readonly kind: 'close' }
  /** Open an orphaned replica under the desired id, as the only member (`openAlone`) or as a new member (`resume`). */
  | { readonly kind: 'openAlone' | 'resume' }
  /** Poll the group to find out whether it has removed this member. */
  | { readonly kind: 'inquire' }
  | { readonly kind: 'preserve' }
  | { readonly kind: 'quarantine'; readonly reason: QuarantineReason }
  /** Erase the replica. This is the only action that destroys events. */
  | { readonly kind: 'erase' }
  /** Delete the log and the state store keys, but leave all event files untouched. */
  | { readonly kind: 'discardState' }
  /** Wait, because the replica cannot be preserved while its directory is missing. */
  | { readonly kind: 'awaitDirectory' }
  /** Stop tracking files that need no action. */
  | { readonly kind: 'forget' }

const KEEP: ReplicaAction = { kind: 'keep' }

/**
 * Returns the next step for one context on this node (ADR 25). Events are erased only if an operator has deleted the context. A replica
 * that is removed for any other reason is preserved or quarantined. When in doubt, the plan is `keep`.
 */
export function planReplica(desired: DesiredReplica, local: LocalReplicaState | undefined): ReplicaAction {
  const canCreate = desired.node === 'member' && desired.member !== undefined && !desired.isMemberFenced
  if (local === undefined) return canCreate ? { kind: 'create' } : KEEP
  if (desired.context === 'deleted' || desired.node === 'removed') return planRemoval(desired, local)
  if (desired.context === 'unknown') return KEEP
  if (local.state === 'open' && local.hasFailed) return { kind: 'close' }
  // If the metadata still lists a member that is being removed, it is stale. Finishing now would recreate the replica under the same id.
  if (local.state === 'removing')
    return desired.node === 'member' && (desired.member === undefined || desired.member !== local.member)
      ? planRemoval(desired, local)
      : KEEP
  // Open even a departing replica, because the group may need this member's vote to commit the removal.
  if (local.state === 'closed' && local.fenced === undefined) return planClosed(desired, local)
  if (desired.node === 'unknown') return KEEP
  if (local.state === 'files') return canCreate ? { kind: 'create' } : planRemoval(desired, local)
  if (local.fenced !== undefined) return local.fenced === 'committed' ? planRemoval(desired, local) : KEEP
  if (!local.isMemberKnown || desired.isMemberFenced) return KEEP
  // A replica with an unknown id may be the desired member. Keep it: a new replica under the same id would not know its past votes.
  if (desired.member !== undefined && (local.member ?? desired.member) === desired.member) return KEEP
  return planDeparture(desired, local)
}

/** Plans for a closed replica. A failed replica may never open again, so it is removed unopened if its group has already removed it. */
function planClosed(desired: DesiredReplica, local: LocalReplicaState): ReplicaAction {
  if (!local.hasFailed) return { kind: 'open' }
  const ifOpen = planReplica(desired, { ...local, state: 'open', hasFailed: false })
  return ifOpen.kind === 'quarantine' || ifOpen.kind === 'preserve' ? ifOpen : { kind: 'open' }
}

/** Plans for a replica whose member id is no longer desired. */
function planDeparture(desired: DesiredReplica, local: LocalReplicaState): ReplicaAction {
  const hasNewId = local.state === 'orphaned' && desired.member !== undefined
  if (hasNewId && local.isOnlyReplica) return { kind: 'openAlone' }
  if (!desired.hasOtherReplicas) return KEEP
  if (!desired.isSettled && !local.isRemovedByGroup)
    return local.member === undefined ? KEEP : { kind: 'inquire' }
  if (hasNewId) return { kind: 'resume' }
  // Until the membership change completes, quorum-loss recovery may still need an orphaned replica.
  return local.state === 'orphaned' && !desired.isSettled ? KEEP : planRemoval(desired, local)
}

function planRemoval(desired: DesiredReplica, local: LocalReplicaState): ReplicaAction {
  const isErased = desired.context === 'deleted' && !desired.isPreserved
  if (!local.hasDirectory) {
    const needsState = !isErased && local.state !== 'removing' && desired.node !== 'removed'
    return { kind: needsState ? 'awaitDirectory' : 'discardState' }
  }
  if (isErased) return { kind: 'erase' }
  if (local.state === 'files')
    return desired.isPreserved ? { kind: 'forget' } : { kind: 'quarantine', reason: 'unclaimed' }
  // A fenced replica may have diverged from the survivor, so it is never preserved: a new context would reuse it automatically.
  if (local.fenced !== undefined) return { kind: 'quarantine', reason: 'superseded' }
  if (desired.isPreserved) return { kind: 'preserve' }
  return { kind: 'quarantine', reason: desired.node === 'removed' ? 'unregistered' : 'removed' }
}
