import { type EventStore, transformationFeature } from '../eventstore/index.js'
import { type NodeCalls, RpcClient } from '../peers/index.js'
import { ReplicationMonitor } from './health/replication-monitor.js'
import { AddressRelocator } from './membership/address-relocator.js'
import type { FormationStatus } from './membership/autocluster.js'
import { BootstrapGuard } from './membership/bootstrap-guard.js'
import { Joiner } from './membership/joiner.js'
import { LocalNodeRecord } from './membership/local-node-record.js'
import { PeerTopologyUpdater } from './membership/peer-topology-updater.js'
import { MembershipReconciler } from './membership/reconciler.js'
import type { RecoveryFile } from './membership/recovery-file.js'
import { Rejoiner } from './membership/rejoiner.js'
import { AdminGroup } from './metadata/admin-group.js'
import type { NodeServices } from './metadata/cluster-deps.js'
import { storageQuotaBytes } from './metadata/context-properties.js'
import type { RecoveryDecision } from './metadata/records.js'
import { CHANGE_SCHEMA, type FieldVersions } from './metadata/schema.js'
import { clusterService } from './peer-service.js'
import { QuorumRecovery } from './recovery/quorum-recovery.js'
import { recoverReplica } from './recovery/recover-replica.js'
import { RecoveryFence } from './recovery/recovery-fence.js'
import { localReplicaSummaries } from './recovery/replica-summaries.js'
import { ClusterRepair } from './repair/cluster-repair.js'
import type { LastBackup } from './repair/last-backup.js'
import { startFirstElection } from './replicas/first-election.js'
import { LocalReplicas } from './replicas/local-replicas.js'
import { OrphanedReplicas } from './replicas/orphaned-replicas.js'
import { InitialStoreSelector } from './replicas/preserved/initial-store-selector.js'
import { PreservedStoreHandler } from './replicas/preserved/store-handler.js'
import { PreservedStoreVerifier } from './replicas/preserved/store-verifier.js'
import { QuarantineManager } from './replicas/quarantine/quarantine-manager.js'
import { ReplicaAttester } from './replicas/quarantine/replica-attester.js'
import type { ClusterView } from './routing/context-router.js'
import { MetadataWriter } from './routing/metadata-writer.js'
import { NodeReports } from './routing/node-reports.js'
import {
  ClusterRpc,
  type ContextFailure,
  type HttpEndpoint,
  type ProblemReport,
  type SplitBrainReport
} from './rpc/protocol.js'
import { RetentionManager } from './tiering/retention-manager.js'
import type { RetentionOptions } from './tiering/retention-options.js'

export interface ClusterOptions
  extends NodeServices,
    Pick<RetentionOptions, 'retentionMs' | 'secondaryTimeoutMs'> {
  readonly calls: NodeCalls
  /** The metadata changes that this node supports. Defaults to `CHANGE_SCHEMA`. */
  readonly schema?: FieldVersions | undefined
  /** Whether the node is configured to bootstrap or join a cluster without an operator command. */
  readonly formsByItself?: boolean
  readonly formation?: Readonly<FormationStatus>
  readonly lastBackup?: LastBackup
  readonly recoveryFile?: RecoveryFile | undefined
  /** The id of a cluster that has permanently lost its quorum. If set, this node recovers the cluster and becomes its only member. */
  readonly continueAlone?: string | undefined
  /** Returns the problems of this node's health components, which it reports to the other nodes. */
  readonly problems?: () => readonly ProblemReport[]
  /** For the commands in remedies. Defaults to plain HTTP. */
  readonly http?: HttpEndpoint
  /** The release of Myelin that this node runs. */
  readonly version?: string | undefined
}

/** The life-cycle callbacks that `Cluster` provides to its components. */
export interface LifecycleHooks {
  /** Returns the names of the nodes that this node is connected to. */
  readonly connected: () => readonly string[]
  /** Reconciles this node with a committed metadata change. */
  readonly reconcile: () => Promise<void>
  readonly leave: (options?: { readonly asNew: boolean }) => Promise<void>
  readonly reopenAlone: (order: RecoveryDecision) => Promise<void>
  readonly isStopped: () => boolean
  readonly notJoined: () => string | undefined
}

export type ClusterComponents = Readonly<ReturnType<typeof createComponents>>

/** The maximum number of failures in a node report. They usually share a single cause. */
const FAILING_MAX = 20

/**
 * Truncates the list of failures, but retains every storage failure. If one were omitted, the health report would consider that replica
 * lost and recommend quorum-loss recovery.
 */
function truncateFailures(failing: readonly ContextFailure[]): ContextFailure[] {
  const changes = failing.filter(({ work }) => work !== 'storage')
  return [...failing.filter(({ work }) => work === 'storage'), ...changes.slice(0, FAILING_MAX)]
}

/** Creates and wires one node's cluster components. A component references earlier components directly, and later ones via callbacks. */
export function createComponents(options: ClusterOptions, lifeCycle: LifecycleHooks) {
  const { eventStore } = options
  const { connected, isStopped } = lifeCycle
  const node = options.describe().name
  const rpc = new RpcClient(options.calls, options.clock)

  // The cluster metadata and its write path.
  const admin: AdminGroup = new AdminGroup({
    ...options,
    schema: options.schema ?? CHANGE_SCHEMA,
    onChange: lifeCycle.reconcile,
    onContextsDeleted: contexts => local.noteDeleted(contexts)
  })
  const metadata = () => admin.metadata
  eventStore.quotaOf = context => storageQuotaBytes(admin.metadata.find(context)?.metaData)
  const common = { ...options, node, admin, metadata, rpc, connected }
  const reports: NodeReports = new NodeReports({
    ...common,
    waitsFor: group => reconciler.waitsFor(group),
    followers: status => replication.followers(status),
    retention: () => retention.reports(),
    integrity: () => repair.report(),
    split: (): SplitBrainReport | undefined => bootstrapGuard.splitBrain ?? fence.splitBrain,
    pendingStores: () => storeVerifier.pending,
    failing: () =>
      truncateFailures([
        ...local.failures,
        ...eventStore.erasure.overdue,
        ...quarantine.unerased,
        ...reconciler.failures,
        ...retention.failures,
        ...failingTransformations(eventStore),
        ...[...eventStore.corruptContexts].map(([context, reason]) => ({
          context,
          reason,
          work: 'open' as const
        }))
      ])
  })
  const changes = new MetadataWriter({ ...common, reports })

  // This node's membership in the cluster.
  const relocation: AddressRelocator = new AddressRelocator({
    ...common,
    changes,
    changed: () => topology.update()
  })
  const topology = new PeerTopologyUpdater({ ...common, relocation })
  const ownRecord = new LocalNodeRecord({ ...common, changes, isMoving: () => relocation.isMoving })
  // A node that has lost its journal must not act under its old member id, even though the metadata still lists that id.
  const ownName = () => (admin.isJournalLost ? undefined : ownRecord.current?.name)
  const joiner = new Joiner({ ...common, admitted: (cluster, nodes) => topology.set(cluster, nodes) })
  const rejoiner = new Rejoiner({ ...common, leave: () => lifeCycle.leave() })
  const bootstrapGuard = new BootstrapGuard({ ...common, discard: () => lifeCycle.leave({ asNew: true }) })
  const fence = new RecoveryFence(common)

  // The replicas on this node.
  const leaderOf = (group: number) => reports.leaderOf(group)
  const orphans: OrphanedReplicas = new OrphanedReplicas({ ...common, leaderOf })
  const storeVerifier: PreservedStoreVerifier = new PreservedStoreVerifier({
    ...common,
    leaderOf,
    reconcile: () => void local.reconcile()
  })
  const local: LocalReplicas = new LocalReplicas({
    ...common,
    ownName,
    orphans,
    storeVerifier,
    isFenced: (context, id) => fence.excludes(context, id),
    recoverReplica: (record, desired) => recoverReplica(record, desired, { ...common, orphans }),
    created: (record, member) => startFirstElection(record, member, { ...common, isStopped }),
    failuresChanged: () => reports.notify()
  })
  const stores = new PreservedStoreHandler({
    ...common,
    hasPreserved: id => metadata().dispositionOf(id, undefined) === 'preserve' && local.hasRemoved(id)
  })
  const storeSelector = new InitialStoreSelector({
    ...common,
    query: (other, call) => (other === node ? stores.store(call) : rpc.call(other, ClusterRpc.store, call))
  })
  const attester = new ReplicaAttester(common)
  const quarantine: QuarantineManager = new QuarantineManager({
    ...common,
    attest: (other, call) =>
      other === node ? attester.attest(call) : rpc.call(other, ClusterRpc.attest, call)
  })
  const view: ClusterView = { ...common, ownName, local, reports }

  // Background work on the groups.
  const replication = new ReplicationMonitor(common)
  const retention: RetentionManager = new RetentionManager(common)
  const repair: ClusterRepair = new ClusterRepair({
    ...common,
    runningOn: group => reports.firstElectionFacts(group).running,
    findSummaries: (...range) => retention.reads.findSummaries(...range),
    changed: () => reports.notify()
  })
  const reconciler: MembershipReconciler = new MembershipReconciler({
    ...common,
    lastCopyHolders: (context, actual) => retention.guard.lastCopyHolders(context, actual),
    oldEventsHeld: context => retention.guard.oldEventsHeld(context),
    report: revisions => changes.send({ kind: 'settled', revisions })
  })
  const replicaSummaries = () => localReplicaSummaries(metadata().contexts, { ...common, orphans })
  const quorumRecovery = new QuorumRecovery({
    ...common,
    changes,
    reports,
    replicaSummaries,
    reopenAlone: lifeCycle.reopenAlone
  })

  const service = clusterService({
    ...common,
    attester,
    stores,
    replicaSummaries,
    changes,
    reports,
    notJoined: lifeCycle.notJoined
  })
  /** The components that have timers to stop. */
  const running = [
    rejoiner,
    reconciler,
    retention,
    repair,
    local,
    storeVerifier,
    quarantine,
    reports,
    replication
  ]
  return {
    admin,
    common,
    changes,
    fence,
    bootstrapGuard,
    joiner,
    local,
    ownRecord,
    quarantine,
    quorumRecovery,
    rejoiner,
    relocation,
    repair,
    replication,
    reports,
    retention,
    running,
    service,
    storeSelector,
    topology,
    view
  }
}

/** Returns the contexts whose event transformation keeps failing on this node or has long been blocked. */
export function failingTransformations(eventStore: Pick<EventStore, 'stores'>): ContextFailure[] {
  return eventStore.stores().flatMap(store => {
    const reason = store.feature(transformationFeature).progress.stallReason
    return reason === undefined ? [] : [{ context: store.name, work: 'transformation', reason }]
  })
}
