import type { Member } from '../../consensus/index.js'
import type { ContextDefinition, EventStore } from '../../eventstore/index.js'
import type { ClusterMetadata } from '../metadata/cluster-metadata.js'
import { type ContextRecord, type Continuation, FOUNDER, storesEvents } from '../metadata/records.js'
import { isSuperseded } from '../metadata/recovery-changes.js'
import type { DesiredReplica, LocalReplicaFacts } from './plan.js'

/** A context as this node last knew it: from the metadata, or from the label of its directory. */
export interface KnownContext extends ContextDefinition {
  readonly continued?: Continuation | undefined
}

/** What this node has of a context. */
export interface TrackedReplica {
  /** Undefined: only a checkpoint or a log was found, and neither the metadata nor a label names the context. */
  context: KnownContext | undefined
  phase: 'files' | 'closed' | 'open' | 'removing'
  member: number | undefined
  /** How its log is corrupt. */
  damage?: string | undefined
  isRemovedByGroup?: boolean
  isInquiring?: boolean
  /** The event store has been told that this is a DCB context. */
  isConverted?: boolean
}

export interface FactSources {
  readonly metadata: ClusterMetadata
  readonly node: DesiredReplica['node']
  /** Name of this node in the metadata. */
  readonly ownName: string | undefined
  readonly orphans: {
    has(record: ContextRecord): boolean
    isOnlyReplica(record: ContextRecord, desired: readonly Member[]): boolean
  }
  readonly eventStore: Pick<EventStore, 'hasFailed'>
  /** The metadata or a peer says that the replica with this id was given up. */
  readonly isFenced: (context: Pick<KnownContext, 'group' | 'continued'>, id: number | undefined) => boolean
}

/** This node as a desired member that stores the events of the context. */
export function desiredMember(
  record: ContextRecord,
  { metadata, ownName }: Pick<FactSources, 'metadata' | 'ownName'>
): Member | undefined {
  return metadata.membersOf(record).find(({ node, role }) => node === ownName && storesEvents(role))
}

/** Gathers the input of `planReplica` for one context. */
export function factsOf(
  contextId: number,
  replica: TrackedReplica | undefined,
  sources: FactSources
): [DesiredReplica, LocalReplicaFacts | undefined] {
  const { metadata, node, ownName, orphans, eventStore, isFenced } = sources
  const record = metadata.findById(contextId)
  const context = record ?? replica?.context
  // Only the first node of a cluster has replicas without a checkpoint, and so without a stored id.
  const idOnDisk = replica?.member ?? FOUNDER
  const order = metadata.orderFor(contextId, idOnDisk)
  // Quorum-loss recovery drops the contexts that the survivor cannot continue. That is no order to erase what it has of them.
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
