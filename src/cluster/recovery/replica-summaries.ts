import type { ContextCheckpoint } from '../../eventstore/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import type { ContextRecord } from '../metadata/records.js'
import type { OrphanedReplicas } from '../replicas/orphaned-replicas.js'
import type { ReplicaSummary } from '../rpc/protocol.js'

interface Sources extends ClusterDeps {
  readonly orphans: OrphanedReplicas
}

/** Summarises the local replicas that could survive quorum-loss recovery. Omits replicas that are corrupt or have no log entries yet. */
export function localReplicaSummaries(records: readonly ContextRecord[], sources: Sources): ReplicaSummary[] {
  return records.flatMap(record =>
    sources.orphans.has(record) ? orphanedReplica(record, sources) : (runningReplica(record, sources) ?? [])
  )
}

/** Returns whether the first replica's log is more up to date (Raft §5.4.1). If so, it has all committed entries of the second. */
export function isLogMoreUpToDate(
  { lastEntry: one }: ReplicaSummary,
  { lastEntry: other }: ReplicaSummary
): boolean {
  return one.term === other.term ? one.index > other.index : one.term > other.term
}

function orphanedReplica({ name, group }: ContextRecord, { eventStore }: Sources): ReplicaSummary {
  const { position, payload } = eventStore.checkpointer.newest(group)!
  return {
    context: name,
    lastToken: (payload as ContextCheckpoint).segments.nextToken - 1,
    lastEntry: { index: position.index, term: position.term },
    undecidedEntries: 0,
    isJournalLost: true
  }
}

function runningReplica(
  { name, group }: ContextRecord,
  { eventStore, consensus }: Sources
): ReplicaSummary | undefined {
  const status = consensus.status(group)
  if (status === undefined || status.last === 0 || status.role === 'fatal' || status.role === 'removed')
    return undefined
  const store = eventStore.find({ name, group })
  if (store === undefined) return undefined
  const newestEventMs = store.state.index.active.timestampMaxMs
  return {
    context: name,
    lastToken: store.lastToken(),
    ...(newestEventMs > 0 && { newestEventMs }),
    ...(store.state.segments.retention.offloaded.length > 0 && { hasDroppedEvents: true }),
    lastEntry: { index: status.last, term: status.lastTerm },
    undecidedEntries: status.last - status.applied
  }
}
