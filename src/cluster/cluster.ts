import type { GroupFoundInLog, GroupPosition } from '../consensus/index.js'
import { type EventStore, type ReplicaManager, transformationFeature } from '../eventstore/index.js'
import { type Timer, token } from '../kernel/index.js'
import { type NodeCalls, type NodeService, type ReaderFlusher, RpcClient } from '../peers/index.js'
import { ServerError } from '../wire/index.js'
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
import { AdminGroup, checkpointClusterId } from './metadata/admin-group.js'
import type { ClusterDeps, NodeServices } from './metadata/cluster-deps.js'
import { receiptLimits, storageQuotaBytes } from './metadata/context-properties.js'
import { ADMIN_GROUP } from './metadata/names.js'
import type { ContextRecord, NodeRecord } from './metadata/records.js'
import {
  CHANGE_SCHEMA,
  type FieldVersions,
  PEER_FEATURE_VERSION_MIN,
  PEER_STORE_FEATURE_VERSION
} from './metadata/schema.js'
import { clusterService } from './peer-service.js'
import { QuorumRecovery } from './recovery/quorum-recovery.js'
import { recoverReplica } from './recovery/recover-replica.js'
import { RecoveryFence } from './recovery/recovery-fence.js'
import { localReplicaSummaries } from './recovery/replica-summaries.js'
import {
  assignNewClusterId,
  describeGroupsInLog,
  forceSingleNodeCluster,
  type PartialRecoveryDecision
} from './recovery/survivor.js'
import { ClusterRepair, type LastBackup } from './repair/cluster-repair.js'
import { startFirstElection } from './replicas/first-election.js'
import { LocalReplicas } from './replicas/local-replicas.js'
import { OrphanedReplicas } from './replicas/orphaned-replicas.js'
import { InitialStoreSelector } from './replicas/preserved/initial-store-selector.js'
import { PreservedStoreHandler } from './replicas/preserved/store-handler.js'
import { PreservedStoreVerifier } from './replicas/preserved/store-verifier.js'
import { QuarantineManager } from './replicas/quarantine/quarantine-manager.js'
import { ReplicaAttester } from './replicas/quarantine/replica-attester.js'
import { compareWithReplica } from './replicas/quarantine/replica-comparer.js'
import { isMemberRemoved } from './replicas/removal-checker.js'
import { transferLeadership } from './routing/leadership-transfer.js'
import { MetadataWriter } from './routing/metadata-writer.js'
import { NodeReports } from './routing/node-reports.js'
import type { ClusterView } from './routing/read-checks.js'
import { ClusterRpc, type ContextFailure, type HttpEndpoint, type ProblemReport } from './rpc/protocol.js'
import { SwitchOverCoordinator } from './switch-over/coordinator.js'
import { SwitchOverReconciler } from './switch-over/reconciler.js'
import { RetentionManager } from './tiering/retention-manager.js'

const POLL_MS = 1000

export interface ClusterOptions extends NodeServices {
  readonly calls: NodeCalls
  /** Absent if the node has no client connections. */
  readonly readers?: Pick<ReaderFlusher, 'flush'>
  /** The metadata changes that this node supports. Defaults to `CHANGE_SCHEMA`. */
  readonly schema?: FieldVersions | undefined
  readonly formation?: Readonly<FormationStatus>
  readonly lastBackup?: LastBackup
  readonly recoveryFile?: RecoveryFile | undefined
  /** The id of a cluster that has permanently lost its quorum. If set, this node recovers the cluster and becomes its only member. */
  readonly continueAlone?: string | undefined
  /** Returns the problems of this node's health components, which it reports to the other nodes. */
  readonly problems?: () => readonly ProblemReport[]
  /** For the commands in remedies. Defaults to plain HTTP. */
  readonly http?: HttpEndpoint
}

/** The maximum number of failures in a node report. They usually share a single cause. */
const FAILING_MAX = 20

/**
 * Wires this node's cluster components, opens its Raft groups in a safe order, and applies metadata changes. A standalone node is a cluster
 * of one.
 */
export class Cluster {
  readonly admin: AdminGroup
  readonly changes: MetadataWriter
  readonly view: ClusterView
  readonly reports: NodeReports
  readonly retention: RetentionManager
  readonly repair: ClusterRepair
  readonly joiner: Joiner
  readonly rejoiner: Rejoiner
  readonly bootstrapGuard: BootstrapGuard
  readonly quarantine: QuarantineManager
  readonly quorumRecovery: QuorumRecovery
  readonly switchOvers: SwitchOverCoordinator
  /** All RPCs that other nodes can call on this node. */
  readonly service: NodeService
  readonly storeSelector: InitialStoreSelector
  readonly replicas: ReplicationMonitor
  /** What the event store needs from the cluster. */
  readonly replicaManager: ReplicaManager
  readonly #deps: ClusterDeps
  readonly #relocation: AddressRelocator
  readonly #topology: PeerTopologyUpdater
  readonly #ownRecord: LocalNodeRecord
  readonly #fence: RecoveryFence
  readonly #local: LocalReplicas
  /** The components that have timers to stop. */
  readonly #running: readonly { stop(): void }[]
  readonly #timer: Timer
  readonly #listeners = new Set<() => void>()
  readonly #metadataListeners = new Set<() => void>()
  readonly #pluginListeners = new Set<ReplicaManager['onPluginsChanged']>()
  #hasOpened = false
  #isLeaving = false
  #isStopped = false

  /** Creates and wires the components. A component references earlier components directly, and later ones via callbacks. */
  constructor(readonly options: ClusterOptions) {
    const { eventStore } = options
    const node = options.describe().name
    const rpc = new RpcClient(options.calls, options.clock)

    // The cluster metadata and its write path.
    this.admin = new AdminGroup({
      ...options,
      schema: options.schema ?? CHANGE_SCHEMA,
      onChange: () => this.#reconcile(),
      onContextsDeleted: contexts => this.#local.noteDeleted(contexts)
    })
    const metadata = () => this.admin.metadata
    const common = { ...options, node, admin: this.admin, metadata, rpc, connected: () => this.connected() }
    this.#deps = common
    this.reports = new NodeReports({
      ...common,
      waitsFor: group => reconciler.waitsFor(group),
      nodesBehind: status => this.replicas.nodesBehind(status),
      followers: status => this.replicas.followers(status),
      blockers: status => this.replicas.blockers(status),
      retention: () => this.retention.reports(),
      integrity: () => this.repair.report(),
      split: () => this.bootstrapGuard.splitBrain ?? this.#fence.splitBrain,
      pendingStores: () => storeVerifier.pending,
      failing: () =>
        truncateFailures([
          ...this.#local.failures,
          ...eventStore.erasure.overdue,
          ...reconciler.failures,
          ...this.retention.failures,
          ...failingTransformations(eventStore),
          ...[...eventStore.corruptContexts].map(([context, reason]) => ({
            context,
            reason,
            work: 'open' as const
          })),
          ...this.#local.unclaimed,
          ...this.quarantine.undecided
        ])
    })
    this.changes = new MetadataWriter({ ...common, reports: this.reports })
    const { changes, reports } = this

    // This node's membership in the cluster.
    this.#relocation = new AddressRelocator({
      ...common,
      changes,
      changed: () => this.#topology.update()
    })
    this.#topology = new PeerTopologyUpdater({ ...common, relocation: this.#relocation })
    this.#ownRecord = new LocalNodeRecord({ ...common, changes, isMoving: () => this.#relocation.isMoving })
    // A node that has lost its journal must not act under its old member id, even though the metadata still lists that id.
    const ownName = () => (this.admin.isJournalLost ? undefined : this.#ownRecord.current?.name)
    this.joiner = new Joiner({ ...common, admitted: (cluster, nodes) => this.#topology.set(cluster, nodes) })
    this.rejoiner = new Rejoiner({ ...common, leave: () => this.#leave() })
    this.bootstrapGuard = new BootstrapGuard({ ...common, discard: () => this.#leave({ asNew: true }) })
    this.#fence = new RecoveryFence(common)

    // The replicas on this node.
    const leaderOf = (group: number) => reports.leaderOf(group)
    const orphans = new OrphanedReplicas({ ...common, leaderOf })
    const storeVerifier = new PreservedStoreVerifier({
      ...common,
      leaderOf,
      reconcile: () => void this.#local.reconcile()
    })
    this.#local = new LocalReplicas({
      ...common,
      ownName,
      orphans,
      storeVerifier,
      isFenced: (context, id) => this.#fence.excludes(context, id),
      recoverReplica: (record, desired) => recoverReplica(record, desired, { ...common, orphans }),
      created: (record, member) =>
        startFirstElection(record, member, { ...common, isStopped: () => this.#isStopped }),
      failuresChanged: () => reports.notify()
    })
    const stores = new PreservedStoreHandler({
      ...common,
      hasPreserved: id => metadata().isPreserved(id, undefined) && this.#local.hasRemoved(id)
    })
    this.storeSelector = new InitialStoreSelector({
      ...common,
      query: (other, call) => (other === node ? stores.store(call) : rpc.call(other, ClusterRpc.store, call))
    })
    const attester = new ReplicaAttester(common)
    this.quarantine = new QuarantineManager({
      ...common,
      attest: (other, call) =>
        other === node ? attester.attest(call) : rpc.call(other, ClusterRpc.attest, call),
      compare: (other, call) =>
        other === node ? compareWithReplica(common, call) : rpc.call(other, ClusterRpc.compare, call)
    })
    this.view = { ...common, ownName, local: this.#local, reports }

    // Background work on the groups.
    this.replicas = new ReplicationMonitor({
      ...common,
      isStuck: (node, group) => this.reports.isStuck(node, group)
    })
    this.retention = new RetentionManager(common)
    this.repair = new ClusterRepair({
      ...common,
      runningOn: group => reports.firstElectionFacts(group).running,
      findSummaries: (...range) => this.retention.reads.findSummaries(...range)
    })
    const reconciler = new MembershipReconciler({
      ...common,
      lastCopyHolders: (context, actual) => this.retention.guard.lastCopyHolders(context, actual),
      oldEventsFetched: context => this.retention.guard.oldEventsFetched(context),
      report: revisions => changes.send({ kind: 'settled', revisions })
    })
    const replicaSummaries = () => localReplicaSummaries(metadata().contexts, { ...common, orphans })
    this.quorumRecovery = new QuorumRecovery({
      ...common,
      changes,
      reports,
      replicaSummaries,
      reopenAlone: decision => this.#reopenAlone(decision)
    })

    this.switchOvers = new SwitchOverCoordinator({ ...common, changes, reports })
    const switchOverReconciler = new SwitchOverReconciler({ ...common, changes })
    this.onChange(() => switchOverReconciler.wake())

    this.replicaManager = {
      quotaOf: context => storageQuotaBytes(metadata().find(context)?.metaData),
      receiptLimitsOf: context => receiptLimits(metadata().find(context)?.metaData),
      renamedDirectories: () => metadata().snapshot().renamedDirectories ?? [],
      writeSuspension: () => this.bootstrapGuard.writeSuspension,
      lacksPlugins: ({ contextId }) => reports.plugins.lacks(node, contextId),
      readOffloaded: (context, read) => this.retention.reads.read(context, read),
      repairSources: context => this.repair.sourcesOf(context),
      // A node that is starting has served nothing yet.
      flushReaders: context => (this.#hasOpened ? options.readers?.flush(context) : undefined),
      onPluginsChanged: (context, plugins) => {
        for (const listener of this.#pluginListeners) listener(context, plugins)
      },
      onCorruptionChanged: () => reports.notify(),
      onContextFailed: () => this.#local.noteFailure()
    }

    const service = clusterService({
      ...common,
      attester,
      compare: call => compareWithReplica(common, call),
      stores,
      replicaSummaries,
      changes,
      reports,
      notJoined: () => this.notJoined,
      disk: () => this.options.describe().disk
    })
    this.service = {
      methods: [service, this.retention, this.repair, this.switchOvers].flatMap(({ methods }) => methods)
    }
    this.#running = [
      this.rejoiner,
      reconciler,
      switchOverReconciler,
      this.retention,
      this.repair,
      this.#local,
      storeVerifier,
      this.quarantine,
      reports,
      this.replicas
    ]

    options.link.onConnection(({ node, isConnected }) => {
      if (isConnected) this.reports.notify()
      else this.reports.forget(node)
      this.#notify()
    })
    options.consensus.subscribe({
      removed: group => void (group === ADMIN_GROUP ? this.#leave() : this.#local.reconcile()),
      // Each listener scans all contexts, so notifying the listeners of every context's election would take quadratic time.
      leaderChanged: group => {
        if (group === ADMIN_GROUP) this.#notify()
      }
    })
    options.consensus.limitFeatureVersions(group => this.#featureVersionLimit(group))
    this.#timer = options.clock.every(POLL_MS, () => this.#poll())
  }

  /**
   * Returns the highest feature version that a group may adopt. Until the whole cluster is upgraded, a context keeps to the previous
   * release's, even if all its members are new: it, a copy of it or its preserved store may still be given an older member.
   */
  #featureVersionLimit(group: number): number {
    const isUpgrading = group !== ADMIN_GROUP && this.admin.featureVersion === PEER_FEATURE_VERSION_MIN
    return isUpgrading ? PEER_STORE_FEATURE_VERSION : Number.POSITIVE_INFINITY
  }

  /** Whether this node has been removed from its cluster, and has not finished removing its replicas. */
  get isLeaving(): boolean {
    return this.#isLeaving || this.admin.membershipState?.kind === 'leaving'
  }

  /** This node's record in the cluster metadata. */
  get record(): NodeRecord | undefined {
    return this.#ownRecord.current
  }

  /** Why this node is not participating in a cluster, if it is configured to join one or has lost its journal. */
  get notJoined(): string | undefined {
    const { reason, unusedTemplate } = this.options.formation ?? {}
    return reason ?? this.rejoiner.reason ?? (this.admin.metadata.initialised ? undefined : unusedTemplate)
  }

  /** Recovers the node's state from disk: first the metadata, then every local replica. */
  async open(): Promise<void> {
    const { eventStore, markers, continueAlone: configuredCluster, clock } = this.options
    const cluster = checkpointClusterId((await eventStore.open()).get(ADMIN_GROUP))
    const isInterrupted = cluster !== undefined && (await markers.has('continuing', cluster))
    const by = isInterrupted ? 'a command that was interrupted' : 'myelin.cluster.continue-alone'
    await this.#openGroups(await eventStore.openLog(), isInterrupted ? cluster : configuredCluster, {
      by,
      atMs: clock.now()
    })
    this.#hasOpened = true
  }

  /** Returns the names of the nodes that this node is connected to. */
  connected(): string[] {
    return this.options.link
      .peers()
      .filter(({ isConnected }) => isConnected)
      .map(({ node }) => node)
  }

  /** Transfers the leadership of a context, even if another node is the leader. Resolves with the name of the new leader's node. */
  transferLeadership(record: ContextRecord, to?: string): Promise<string> {
    return transferLeadership(record, to, { ...this.#deps, reports: this.reports })
  }

  /** Registers a listener that runs when the metadata has changed, before this node opens or removes any replica because of it. */
  onMetadataChange(listener: () => void): void {
    this.#metadataListeners.add(listener)
  }

  /** Registers a listener that runs once this node has acted on a metadata change, and when a peer or the leader of `_admin` changes. */
  onChange(listener: () => void): void {
    this.#listeners.add(listener)
  }

  /** Registers a listener for the plugins in the logs of this node's replicas. It may run within `apply`, and must then not propose. */
  onPluginsChanged(listener: ReplicaManager['onPluginsChanged']): void {
    this.#pluginListeners.add(listener)
  }

  /** Stops all timers. The event store stays open; the plugin closes it. */
  stop(): void {
    this.#isStopped = true
    this.#timer.cancel()
    for (const component of this.#running) component.stop()
  }

  /**
   * Closes all groups and reopens them as if the node had been started with `myelin.cluster.continue-alone`. After a crash, a marker file
   * makes the next startup resume the recovery.
   */
  async #reopenAlone(decision: PartialRecoveryDecision): Promise<void> {
    const { eventStore, consensus, markers, randomId, exit } = this.options
    const { admin } = this
    const { checkpointer } = eventStore
    const lostCluster = admin.metadata.cluster!
    await checkpointer.advanceTo(ADMIN_GROUP, admin.appliedIndex)
    if ((checkpointer.newest(ADMIN_GROUP)?.position.index ?? 0) < admin.appliedIndex)
      throw new ServerError(
        'AXONIQ-9100',
        'Nothing was changed, because this node failed to write a checkpoint. See its log for the cause'
      )
    try {
      await markers.set('continuing', lostCluster)
      this.#topology.abandon(lostCluster, randomId())
      this.#fence.forget()
      this.rejoiner.stop()
      const logs = describeGroupsInLog(admin.metadata, this.options)
      await checkpointer.stop()
      await this.#local.close()
      await consensus.stop(ADMIN_GROUP)
      admin.markClosed()
      await this.#openGroups(logs, lostCluster, decision)
    } catch (error) {
      exit('quorum-loss recovery failed; it resumes at the next start', error)
      throw error
    }
  }

  /** Opens all groups. If `lostCluster` is this node's cluster id, first performs the quorum-loss recovery that `decision` describes. */
  async #openGroups(
    logs: readonly GroupFoundInLog[],
    lostCluster: string | undefined,
    decision: PartialRecoveryDecision
  ): Promise<void> {
    const { eventStore, link, log } = this.options
    const { admin } = this
    const position = await this.#openMetadata(logs, lostCluster, decision)
    const { metadata, membershipState } = admin
    this.#relocation.open()
    this.#ownRecord.check()
    if (link.problem !== undefined && metadata.nodes.length > 1)
      throw new ServerError('AXONIQ-1500', link.problem)
    await this.bootstrapGuard.open()
    await this.#local.discover(logs)
    if (membershipState?.kind === 'leaving') await this.#leave()
    else await this.#fence.open()
    await this.#local.open()
    this.#publish()
    this.#ownRecord.update()
    if (metadata.cluster !== undefined)
      log.info(
        { cluster: admin.metadata.cluster, nodes: metadata.nodes.length },
        'this node is a member of a cluster'
      )
    if (admin.isJournalLost) this.rejoiner.start(position!)
    eventStore.checkpointer.startTimer()
    eventStore.erasure.resume()
    this.quarantine.start()
    await eventStore.integrity.start()
  }

  /** Opens `_admin`. Resolves with the position of the checkpoint at which log replay started. */
  async #openMetadata(
    logs: readonly GroupFoundInLog[],
    lostCluster: string | undefined,
    decision: PartialRecoveryDecision
  ): Promise<GroupPosition | undefined> {
    const { eventStore, consensus, link, markers, randomId } = this.options
    const { admin } = this
    const { checkpointer } = eventStore
    const groups = logs.map(({ group }) => group)
    const isSurvivor =
      lostCluster !== undefined && (await forceSingleNodeCluster(lostCluster, groups, this.options))
    const newId = randomId()
    const checkpoint = checkpointer.newest(ADMIN_GROUP)
    const oldId = checkpointClusterId(checkpoint)
    // Switch to the new cluster id before any group runs. Otherwise the survivor would notify the old cluster's nodes of their removal, and
    // those nodes would leave the cluster.
    link.setCluster(isSurvivor ? newId : oldId)
    const position = checkpoint?.position
    const isLost = position !== undefined && consensus.recoveredLog.hasLostVotes(ADMIN_GROUP, position)
    await admin.open(
      checkpoint,
      logs.find(({ group }) => group === ADMIN_GROUP),
      isLost
    )
    if (isSurvivor) {
      // Persist the new cluster id before opening the contexts, which can take minutes. Otherwise a metadata change or a crash during that
      // time would reconnect this node to the old cluster.
      await assignNewClusterId(admin, { cluster: newId, decision }, this.options)
      await checkpointer.run()
      if (checkpointClusterId(checkpointer.newest(ADMIN_GROUP)) !== lostCluster)
        await markers.remove('continuing', lostCluster)
    } else link.setCluster(admin.metadata.cluster ?? oldId)
    return position
  }

  /** Reconciles this node with a committed metadata change, whichever node proposed it. */
  async #reconcile(): Promise<void> {
    this.#publishMetadata()
    await this.#local.reconcile()
    this.reports.notify()
    this.#notify()
  }

  /** Publishes the current metadata to the peer network, the clients and the listeners. */
  #publish(): void {
    this.#publishMetadata()
    this.#notify()
  }

  #notify(): void {
    for (const listener of this.#listeners) listener()
  }

  #publishMetadata(): void {
    this.#topology.update()
    for (const listener of this.#metadataListeners) listener()
  }

  #poll(): void {
    this.#relocation.poll()
    this.#fence.poll()
    void this.bootstrapGuard.check()
    const { metadata, ownId, membershipState, isJournalLost } = this.admin
    if (membershipState?.kind === 'leaving' && this.options.eventStore.checkpointer.isStarted)
      void this.#leave()
    const isJoining = membershipState?.kind === 'joining'
    // After a journal loss, the node's old member id is removed from the group, but the node itself remains in the cluster.
    if (
      isJournalLost ||
      this.#isLeaving ||
      ownId === undefined ||
      (membershipState !== undefined && !isJoining)
    )
      return
    const hasLeader = this.options.consensus.status(ADMIN_GROUP)?.leader !== undefined
    // The leader disconnects a node as soon as the node's record is deleted, so Raft's removal notification may never arrive.
    if (metadata.wasNodeRemoved(this.view.node, ownId)) void this.#leave()
    // A member misses the notification if it is removed while disconnected, or before it receives the metadata. It therefore polls.
    else if (!hasLeader && (isJoining || metadata.nodes.length > 1)) {
      void isMemberRemoved(ADMIN_GROUP, ownId, this.#deps).then(isRemoved => {
        if (isRemoved && this.admin.ownId === ownId) void this.#leave()
      })
    } else if (hasLeader && !isJoining) this.#ownRecord.update()
  }

  /** Leaves the cluster and removes all replicas. Unless `asNew` is set, the node then waits for an operator to register it again. */
  async #leave({ asNew = false } = {}): Promise<void> {
    if (this.#isLeaving) return
    this.#isLeaving = true
    const { log } = this.options
    const isRetry = this.admin.membershipState?.kind === 'leaving'
    if (!asNew && !isRetry)
      log.warn(
        { name: this.view.node },
        'this node was removed from its cluster and no longer has any contexts; to use it again, run "myelin register-node"'
      )
    try {
      await this.admin.leave(() => this.#local.removeAll(), { asNew })
      this.#fence.forget()
      this.#publish()
      if (this.admin.membershipState === undefined) this.bootstrapGuard.onDiscarded()
    } catch (error) {
      if (!isRetry) log.error({ error }, 'failed to remove all replicas from this node; retrying')
    } finally {
      this.#isLeaving = false
    }
  }
}

/** Whether this node backs itself up on a schedule. The plugin that does so provides it. */
export const HasBackupSchedule = token<boolean>('cluster/HasBackupSchedule@1')

export const ClusterToken = token<Cluster>('cluster/Cluster@1')

/**
 * Truncates the list of failures, but retains every storage failure. If one were omitted, the health report would consider that replica
 * lost and recommend quorum-loss recovery.
 */
function truncateFailures(failing: readonly ContextFailure[]): ContextFailure[] {
  const changes = failing.filter(({ work }) => work !== 'storage')
  return [...failing.filter(({ work }) => work === 'storage'), ...changes.slice(0, FAILING_MAX)]
}

/** Returns the contexts whose event transformation keeps failing on this node or has long been blocked. */
export function failingTransformations(eventStore: Pick<EventStore, 'stores'>): ContextFailure[] {
  return eventStore.stores().flatMap(store => {
    const reason = store.feature(transformationFeature).progress.stallReason
    return reason === undefined ? [] : [{ context: store.name, work: 'transformation', reason }]
  })
}
