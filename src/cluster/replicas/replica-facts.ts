import type { Member } from '../../consensus/index.js'
import type { ContextDefinition, EventStore } from '../../eventstore/index.js'
import type { ClusterMetadata } from '../metadata/cluster-metadata.js'
import { type ContextRecord, type Continuation, FOUNDER, storesEvents } from '../metadata/records.js'
import { isSuperseded } from '../metadata/recovery-changes.js'
import type { DesiredReplica, LocalReplicaFacts } from './plan.js'

/** The last known definition of a context, from the metadata or from its directory label. */
export interface KnownContext extends ContextDefinition {
  readonly continued?: Continuation | undefined
}

/** The reconciler's record of one local replica. */
export interface TrackedReplica {
  /** Undefined if only a checkpoint or log was found, and neither the metadata nor a label identifies the context. */
  context: KnownContext | undefined
  phase: 'files' | 'closed' | 'open' | 'removing'
  member: number | undefined
  /** Describes the corruption in the replica's log, if any. */
  damage?: string | undefined
  isRemovedByGroup?: boolean
  isInquiring?: boolean
  /** Whether the event store has been notified that this is a DCB context. */
  isConverted?: boolean
}

/** The sources from which the input of `planReplica` is collected. */
export interface FactSources {
  readonly metadata: ClusterMetadata
  readonly node: DesiredReplica['node']
  /** This node's name in the metadata. */
  readonly ownName: string | undefined
  readonly orphans: {
    has(record: ContextRecord): boolean
    isOnlyReplica(record: ContextRecord, desired: readonly Member[]): boolean
  }
  readonly eventStore: Pick<EventStore, 'hasFailed'>
  /** Returns whether the replica with this id is fenced, according to the metadata or a peer. */
  readonly isFenced: (context: Pick<KnownContext, 'group' | 'continued'>, id: number | undefined) => boolean
}

/** Returns this node's desired member in a context, or undefined if the node should not hold a replica. */
export function desiredMember(
  record: ContextRecord,
  { metadata, ownName }: Pick<FactSources, 'metadata' | 'ownName'>
): Member | undefined {
  return metadata.membersOf(record).find(({ node, role }) => node === ownName && storesEvents(role))
}

/** Collects the input of `planReplica` for one context. */
export function factsOf(
  contextId: number,
  replica: TrackedReplica | undefined,
  sources: FactSources
): [DesiredReplica, LocalReplicaFacts | undefined] {
  const { metadata, node, ownName, orphans, eventStore, isFenced } = sources
  const record = metadata.findById(contextId)
  const context = record ?? replica?.context
  // Only the bootstrap node can have a replica without a checkpoint, and therefore without a stored id.
  const idOnDisk = replica?.member ?? FOUNDER
  const order = metadata.orderFor(contextId, idOnDisk)
  // Quorum-loss recovery deletes the contexts that the survivor cannot recover. That must not be mistaken for a request to erase their
  // files.
  const wasGivenUp =
    record === undefined &&
    replica?.context?.cluster !== undefined &&
    replica.context.cluster !== metadata.cluster
  const member = record && desiredMember(record, sources)?.id
  const members = record ? metadata.membersOf(record) : []
  const desired: DesiredReplica = {
    context: record ? 'live' : order === undefined ? 'unknown' : 'deleted',
    node,
    member,
    isMemberFenced: record !== undefined && isFenced(record, member),
    isPreserved: order === 'preserve' || wasGivenUp,
    isSettled: record !== undefined && record.settled >= metadata.groupOf(record).revision,
    hasOtherReplicas: members.some(other => other.node !== ownName && storesEvents(other.role))
  }
  if (replica === undefined) return [desired, undefined]
  const isOrphaned = replica.phase === 'closed' && record !== undefined && orphans.has(record)
  const isCommitted = wasGivenUp || isSuperseded(context?.continued, idOnDisk)
  const isReported = context !== undefined && isFenced(context, idOnDisk)
  const local: LocalReplicaFacts = {
    state: isOrphaned ? 'orphaned' : replica.phase,
    hasFailed: context !== undefined && eventStore.hasFailed(context),
    member: replica.member,
    isMemberKnown: replica.member === undefined || metadata.hasGivenId(replica.member),
    hasDirectory: context !== undefined,
    fenced: isCommitted ? 'committed' : isReported ? 'reported' : undefined,
    isOnlyReplica: isOrphaned && orphans.isOnlyReplica(record, members),
    isRemovedByGroup: replica.isRemovedByGroup === true
  }
  return [desired, local]
}
