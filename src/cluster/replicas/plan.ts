import type { QuarantineReason } from '../../eventstore/index.js'

/** The desired state of one context on this node, according to the cluster metadata. */
export interface DesiredReplica {
  /**
   * The context's status. `deleted` means that an operator's deletion of this very context is known. `absent` means that the metadata lacks
   * the context for an unknown reason. `unknown` means that this node has not yet applied the change that created it.
   */
  readonly context: 'live' | 'deleted' | 'absent' | 'unknown'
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
  /** Whether a switch-over has ended the name under which the replica was opened. */
  readonly isRenamed?: boolean
  /** The replica's member id. It comes from the running group or, failing that, from the checkpoint. Undefined if neither has one. */
  readonly member: number | undefined
  /** Whether the metadata has assigned `member`. If not, the id comes from a change that this node has not applied yet. */
  readonly isMemberKnown: boolean
  /** Whether the replica's directory is known. False if only a checkpoint or log was found, as when the event volume is missing. */
  readonly hasDirectory: boolean
  /**
   * Set if quorum-loss recovery has fenced the replica.
   * `reported`: peers have reported the fencing, but this node's metadata does not record it yet.
   * `committed`: the metadata records the fencing, or this node abandoned the context when it recovered the cluster.
   */
  readonly fenced: 'reported' | 'committed' | undefined
  /** Whether this is the only replica in both the actual and the desired membership. Relevant only for an orphaned replica. */
  readonly isOnlyReplica: boolean
  /** Whether another member has confirmed that this replica's member was removed from the group. */
  readonly isRemovedByGroup: boolean
}

/** The next step in reconciling one local replica. */
export type ReplicaAction =
  | { readonly kind: 'keep' }
  /** Create the replica. It starts either as an initial member, or as a new member that waits for the leader to send it the events. */
  | { readonly kind: 'create' }
  | { readonly kind: 'open' }
  /** Close a failed replica. Its checkpoint and log are retained, so that it can be reopened. */
  | { readonly kind: 'close' }
  /** Close the replica if it is open, and release its former name. It is then opened under the new one. */
  | { readonly kind: 'rename' }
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
  /** Wait, because the replica cannot be preserved or quarantined while its directory is missing. */
  | { readonly kind: 'awaitDirectory' }
  /** Stop tracking files that need no action. */
  | { readonly kind: 'forget' }

const KEEP: ReplicaAction = { kind: 'keep' }

/**
 * Returns the next step for one context on this node (ADR 25). Events are erased only if an operator is known to have deleted the
 * context (ADR 55). A replica that is removed for any other reason is preserved or quarantined. When in doubt, the plan is `keep`.
 */
export function planReplica(desired: DesiredReplica, local: LocalReplicaState | undefined): ReplicaAction {
  const canCreate = desired.node === 'member' && desired.member !== undefined && !desired.isMemberFenced
  if (local === undefined) return canCreate ? { kind: 'create' } : KEEP
  const isGone = desired.context === 'deleted' || desired.context === 'absent'
  if (local.isRenamed) return { kind: 'rename' }
  if (isGone || desired.node === 'removed') return planRemoval(desired, local)
  if (desired.context === 'unknown') return KEEP
  if (local.state === 'open' && local.hasFailed) return { kind: 'close' }
  // If the metadata still lists the member that is being removed, the metadata is stale. Do not finish the removal yet, because the replica
  // would be recreated under the same id.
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
  // A replica with an unknown id may be the desired member. Keep it, because a new replica with the same id would lack its past votes.
  if (desired.member !== undefined && (local.member ?? desired.member) === desired.member) return KEEP
  return planDeparture(desired, local)
}

/**
 * Chooses the action for a closed replica, which is normally to open it. A failed replica may never open again, so if it is no longer a
 * member of its group, it is quarantined or preserved without being opened.
 */
function planClosed(desired: DesiredReplica, local: LocalReplicaState): ReplicaAction {
  if (!local.hasFailed) return { kind: 'open' }
  const ifOpen = planReplica(desired, { ...local, state: 'open', hasFailed: false })
  return ifOpen.kind === 'quarantine' || ifOpen.kind === 'preserve' ? ifOpen : { kind: 'open' }
}

/** Chooses the action for a replica whose member id is no longer desired. */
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
  if (desired.context === 'absent' && !desired.isPreserved) return { kind: 'quarantine', reason: 'absent' }
  if (local.state === 'files')
    return desired.isPreserved ? { kind: 'forget' } : { kind: 'quarantine', reason: 'unclaimed' }
  // Never preserve a fenced replica. It may have diverged from the survivor, and a new context would reuse a preserved store automatically.
  if (local.fenced !== undefined) return { kind: 'quarantine', reason: 'superseded' }
  if (desired.isPreserved) return { kind: 'preserve' }
  return { kind: 'quarantine', reason: desired.node === 'removed' ? 'unregistered' : 'removed' }
}
