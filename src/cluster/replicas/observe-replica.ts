import type { Member } from '../../consensus/index.js'
import type { ContextDefinition, EventStore } from '../../eventstore/index.js'
import type { ClusterMetadata } from '../metadata/cluster-metadata.js'
import { identityOf } from '../metadata/deletions.js'
import {
  BOOTSTRAP_MEMBER_ID,
  type ContextRecord,
  type ContextRecovery,
  storesEvents
} from '../metadata/records.js'
import { isExcludedByRecovery } from '../metadata/recovery-changes.js'
import type { OrphanedReplicas } from './orphaned-replicas.js'
import type { DesiredReplica, LocalReplicaState } from './plan.js'

/** The last known definition of a context, from the metadata or from its directory label. */
export interface LastKnownContextDefinition extends ContextDefinition {
  readonly continued?: ContextRecovery | undefined
}

/** The reconciler's record of one local replica. */
export interface TrackedReplica {
  /** Undefined if only a checkpoint or log was found, and neither the metadata nor a label identifies the context. */
  context: LastKnownContextDefinition | undefined
  phase: 'files' | 'closed' | 'open' | 'removing'
  member: number | undefined
  /** The definition with which the event store was last asked to open the replica. The event store knows it by that name. */
  openedAs?: ContextDefinition | undefined
  /** Describes the corruption in the replica's log, if any. */
  corruption?: string | undefined
  isRemovedByGroup?: boolean
  isInquiring?: boolean
  /** Whether the event store has been notified that this is a DCB context. */
  isConverted?: boolean
}

export interface ReplicaObservationSources {
  readonly metadata: ClusterMetadata
  readonly node: DesiredReplica['node']
  /** This node's name in the metadata. */
  readonly ownName: string | undefined
  readonly orphans: OrphanedReplicas
  readonly eventStore: Pick<EventStore, 'hasFailed'>
  /** Returns whether the replica with this id is fenced, according to the metadata or a peer. */
  readonly isFenced: (
    context: Pick<LastKnownContextDefinition, 'group' | 'continued'>,
    id: number | undefined
  ) => boolean
}

/** Returns this node's entry in a context's desired membership, or undefined if the node should not hold a replica. */
export function desiredMember(
  record: ContextRecord,
  { metadata, ownName }: Pick<ReplicaObservationSources, 'metadata' | 'ownName'>
): Member | undefined {
  return metadata.membersOf(record).find(({ node, role }) => node === ownName && storesEvents(role))
}

/** Returns whether the event store knows a replica by a name that a switch-over has ended. */
function isRenamed({ openedAs, context }: TrackedReplica, record: ContextRecord | undefined): boolean {
  return openedAs !== undefined && openedAs.nameRevision !== (record ?? context)?.nameRevision
}

/** Collects the input of `planReplica` for one context. */
export function observeReplica(
  contextId: number,
  replica: TrackedReplica | undefined,
  sources: ReplicaObservationSources
): [DesiredReplica, LocalReplicaState | undefined] {
  const { metadata, node, ownName, orphans, eventStore, isFenced } = sources
  const record = metadata.findById(contextId)
  const context = record ?? replica?.context
  // A replica without a checkpoint has no stored id. Only the bootstrap node can have such a replica.
  const idOnDisk = replica?.member ?? BOOTSTRAP_MEMBER_ID
  const isPreserved = metadata.isPreserved(contextId, idOnDisk)
  // Quorum-loss recovery removes a context from the metadata if the survivor cannot recover it. That removal must not be mistaken for an
  // operator's request to erase the context's files.
  const wasAbandoned =
    record === undefined &&
    replica?.context?.cluster !== undefined &&
    replica.context.cluster !== metadata.cluster
  const member = record && desiredMember(record, sources)?.id
  const members = record ? metadata.membersOf(record) : []
  const desired: DesiredReplica = {
    context: record ? 'live' : whyMissing(contextId, context, metadata),
    node,
    member,
    isMemberFenced: record !== undefined && isFenced(record, member),
    isPreserved: isPreserved || wasAbandoned,
    isSettled: record !== undefined && record.settled >= metadata.groupOf(record).revision,
    hasOtherReplicas: members.some(other => other.node !== ownName && storesEvents(other.role))
  }
  if (replica === undefined) return [desired, undefined]
  const isOrphaned = replica.phase === 'closed' && record !== undefined && orphans.has(record)
  const isCommitted = wasAbandoned || isExcludedByRecovery(context?.continued, idOnDisk)
  const isReported = context !== undefined && isFenced(context, idOnDisk)
  const local: LocalReplicaState = {
    state: isOrphaned ? 'orphaned' : replica.phase,
    hasFailed: context !== undefined && eventStore.hasFailed(context),
    isRenamed: isRenamed(replica, record),
    member: replica.member,
    isMemberKnown: replica.member === undefined || metadata.hasAssignedId(replica.member),
    hasDirectory: context !== undefined,
    fenced: isCommitted ? 'committed' : isReported ? 'reported' : undefined,
    isOnlyReplica: isOrphaned && orphans.isOnlyReplica(record, members),
    isRemovedByGroup: replica.isRemovedByGroup === true
  }
  return [desired, local]
}

/**
 * Returns why the metadata lacks a context. Without a label, only the id can be compared. That suffices for a checkpoint or log, because a
 * node never accepts metadata that reissues the id of a context that it knows.
 */
function whyMissing(
  contextId: number,
  context: LastKnownContextDefinition | undefined,
  metadata: ClusterMetadata
): DesiredReplica['context'] {
  if (!metadata.hasAssignedContextId(contextId)) return 'unknown'
  const deletion = metadata.deletionOf(contextId)
  const isDeleted =
    deletion !== undefined && (context === undefined || deletion.identity === identityOf(context))
  return isDeleted ? 'deleted' : 'absent'
}
