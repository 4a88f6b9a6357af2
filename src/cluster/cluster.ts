import type { GroupPosition, Member, OpenedGroup } from '../consensus/index.js'
import type { Timer } from '../kernel/index.js'
import type { NodeService, PeerAddress } from '../peers/index.js'
import { ServerError } from '../wire/index.js'
import type { ClusterOptions } from './cluster-options.js'
import { ReplicationMonitor } from './health/replication-monitor.js'
import { Joiner } from './membership/joiner.js'
import { OwnRecord } from './membership/own-record.js'
import { MembershipReconciler } from './membership/reconciler.js'
import { Rejoiner } from './membership/rejoiner.js'
import { Relocation } from './membership/relocation.js'
import { clusterAt, ownIdAt } from './metadata/admin-checkpoint.js'
import { AdminGroup, type ContextChanges } from './metadata/admin-group.js'
import { ADMIN_GROUP } from './metadata/names.js'
import type { ContextRecord, NodeRecord } from './metadata/records.js'
import { CHANGE_SCHEMA } from './metadata/schema.js'
import { clusterService } from './peer-service.js'
import { continueReplica } from './recovery/continue-replica.js'
import { Fence } from './recovery/fence.js'
import { QuorumRecovery } from './recovery/quorum-recovery.js'
import { localReplicaSummaries } from './recovery/replica-summaries.js'
import { continueAlone, foundLogs, renameCluster, type SurvivorOrder } from './recovery/survivor.js'
import { findDisposals } from './replicas/disposals.js'
import { startFirstElection } from './replicas/first-election.js'
import { leftoverLogs } from './replicas/leftover-logs.js'
import { LocalReplicas } from './replicas/local-replicas.js'
import { OrphanedReplicas } from './replicas/orphaned-replicas.js'
import { ReturningStores } from './replicas/preserved/returning-stores.js'
import { StoreAnswers } from './replicas/preserved/store-answers.js'
import { StoreSurvey } from './replicas/preserved/store-survey.js'
import { Removals } from './replicas/removals.js'
import { ContextRouter } from './routing/context-router.js'
import { transferLeadership } from './routing/leadership-transfer.js'
import { MetadataWriter } from './routing/metadata-writer.js'
import { NodeReports } from './routing/node-reports.js'
import { ClusterCalls } from './rpc/protocol.js'
import { Retention } from './tiering/retention.js'

const WATCH_MS = 1000

/** This node's part in a cluster of one or more nodes: the configuration, the contexts on this node, and the calls to other nodes. */
export class Cluster {
  readonly admin: AdminGroup
  readonly changes: MetadataWriter
  readonly router: ContextRouter
  readonly reports: NodeReports
  readonly replicas: ReplicationMonitor
  readonly retention: Retention
  readonly joiner: Joiner
  readonly rejoiner: Rejoiner
  readonly quorumRecovery: QuorumRecovery
  readonly service: NodeService
  readonly survey: StoreSurvey
  readonly #returning: ReturningStores
  readonly #calls: ClusterCalls
  readonly #removals: Removals
  readonly #fence: Fence
  readonly #relocation: Relocation
  readonly #own: OwnRecord
  readonly #local: LocalReplicas
  readonly #reconciler: MembershipReconciler
  readonly #watch: Timer
  readonly #listeners = new Set<() => void>()
  /** Contexts whose clients may connect to this node. */
  #served: ReadonlySet<string> = new Set()
  /** The name of the cluster that this node has left to continue alone. It must never connect under this name again. */
  #abandoned: string | undefined
  #isLeaving = false
  #isStopped = false

  constructor(private readonly options: ClusterOptions) {
    const { eventStore, sequencer, consensus, link, clock, log, waitForLeaderMs } = options
    const node = options.describe().name
    const metadata = () => this.admin.metadata
    // Without its journal, this node must not act as the member that the metadata still names.
    const ownName = () => (this.admin.isJournalLost ? undefined : this.record?.name)
    const isConnected = (other: string) => this.connected().includes(other)
    this.#calls = new ClusterCalls(options.calls)
    this.#removals = new Removals(this.#calls, consensus)
    this.admin = new AdminGroup({
      eventStore,
      sequencer,
      log,
      schema: options.schema ?? CHANGE_SCHEMA,
      changed: changes => this.#changed(changes),
      pendingRemovals: () => this.#local.pendingRemovals
    })
    const stores = new StoreAnswers({
      eventStore,
      sequencer,
      hasPreserved: id => metadata().isPreserved(id) && this.#local.isUpToDate
    })
    this.survey = new StoreSurvey({
      node,
      metadata,
      clock,
      connected: () => this.connected(),
      ask: (other, call) => (other === node ? stores.store(call) : this.#calls.store(other, call))
    })
    this.#returning = new ReturningStores({
      hasPeers: () => metadata().nodes.length > 1,
      eventStore,
      clock,
      log,
      calls: this.#calls,
      leaderOf: group => this.reports.leaderOf(group),
      follow: () => void this.#local.follow().catch(() => {})
    })
    const orphans = new OrphanedReplicas({ ...options, admin: this.admin })
    this.#fence = new Fence({
      ...options,
      admin: this.admin,
      calls: this.#calls,
      connected: () => this.connected()
    })
    this.#local = new LocalReplicas({
      returning: this.#returning,
      metadata,
      ownName,
      eventStore,
      clock,
      log,
      orphans,
      isFenced: (record, id) => this.#fence.excludes(record, id),
      continueReplica: (record, wanted) => continueReplica(record, wanted, { ...options, orphans }),
      stopGroup: group => consensus.stop(group),
      created: (record, member) =>
        startFirstElection(record, member, {
          consensus,
          clock,
          isConnected,
          isStopped: () => this.#isStopped
        }),
      ownIdIn: group =>
        consensus.status(group)?.self ?? ownIdAt(eventStore.checkpointer.newest(group)?.position),
      isRemoved: ({ group }, id) => this.#removals.has(group, id, this.connected())
    })
    this.reports = new NodeReports({
      node,
      consensus,
      clock,
      rulesMax: this.admin.featureVersionMax,
      waitsFor: group => this.#reconciler.waitsFor(group),
      followers: status => this.replicas.followers(status),
      withDropped: () => this.retention.withDropped(),
      held: () => this.#returning.held,
      isFull: () => eventStore.writesRefused !== undefined,
      connected: () => this.connected(),
      send: (other, report) => this.#calls.report(other, report)
    })
    this.replicas = new ReplicationMonitor({
      metadata,
      adminDamage: () => this.admin.damage,
      consensus,
      clock
    })
    this.changes = new MetadataWriter({
      node,
      admin: this.admin,
      reports: this.reports,
      calls: this.#calls,
      connected: () => this.connected(),
      clock,
      waitForLeaderMs
    })
    this.#relocation = new Relocation({
      ...options,
      admin: this.admin,
      changes: this.changes,
      calls: this.#calls,
      connected: () => this.connected(),
      changed: () => this.#knowNodes()
    })
    this.#own = new OwnRecord({
      ...options,
      admin: this.admin,
      changes: this.changes,
      isMoving: () => this.#relocation.isMoving
    })
    this.retention = new Retention({ ...options, metadata, connected: () => this.connected() })
    this.#reconciler = new MembershipReconciler({
      needed: (context, actual) => this.retention.guard.needed(context, actual),
      metadata,
      consensus,
      clock,
      log,
      report: revisions => this.changes.send({ kind: 'settled', revisions })
    })
    this.router = new ContextRouter({
      node,
      metadata,
      ownName,
      consensus,
      local: this.#local,
      reports: this.reports,
      isConnected,
      backupsTakeMessages: options.backupsTakeMessages
    })
    this.joiner = new Joiner({
      ...options,
      admin: this.admin,
      calls: this.#calls,
      problem: () => link.problem,
      admitted: (cluster, nodes) => this.#know(cluster, new Map(Object.entries(nodes)))
    })
    const { admin, changes, reports } = this
    this.rejoiner = new Rejoiner({
      ...options,
      admin,
      calls: this.#calls,
      connected: () => this.connected(),
      leave: () => this.#leave()
    })
    const copies = () => localReplicaSummaries(metadata().contexts, { ...options, orphans })
    this.quorumRecovery = new QuorumRecovery({
      ...options,
      node,
      admin,
      changes,
      reports,
      copies,
      calls: this.#calls,
      reopenAlone: order => this.#reopenAlone(order)
    })
    const { formsByItself = false } = options
    this.service = clusterService({
      admin,
      stores,
      copies,
      changes,
      reports,
      consensus,
      formsByItself,
      clock,
      log
    })
    link.onConnection(({ node: other, isConnected }) => {
      if (isConnected) this.reports.notify()
      else this.reports.lost(other)
      this.#notify()
    })
    consensus.subscribe({
      removed: group => void (group === ADMIN_GROUP ? this.#leave() : this.#local.follow().catch(() => {})),
      // Listeners look at all contexts, so they must not be called for the election of each one.
      leaderChanged: group => {
        if (group === ADMIN_GROUP) this.#notify()
      }
    })
    this.#watch = clock.every(WATCH_MS, () => this.#poll())
  }

  /** The record of this node in the metadata. */
  get record(): NodeRecord | undefined {
    return this.#own.current
  }

  /** Brings the node back to where it stopped: configuration first, then every context that it has. */
  async open(): Promise<void> {
    const { eventStore, markers, continueAlone: named } = this.options
    const cluster = clusterAt((await eventStore.open()).get(ADMIN_GROUP))
    const isInterrupted = cluster !== undefined && (await markers.has('continuing', cluster))
    const by = isInterrupted ? 'a command that was interrupted' : 'myelin.cluster.continue-alone'
    await this.#openGroups(await eventStore.openLog(), isInterrupted ? cluster : named, {
      by,
      atMs: this.options.clock.now()
    })
  }

  /** `lost`: the name of a cluster that this node is to continue alone, because of `order`. */
  async #openGroups(
    opened: readonly OpenedGroup[],
    lost: string | undefined,
    order: SurvivorOrder
  ): Promise<void> {
    const { eventStore, consensus, link, markers, log } = this.options
    const logs = new Map(opened.map(log => [log.group, log]))
    const groups = [...logs.keys()]
    const { node } = this.router
    const { checkpointer } = eventStore
    const isSurvivor =
      lost !== undefined && (await continueAlone(lost, { node, groups, checkpointer, consensus, log }))
    const newName = this.options.randomId()
    const oldName = clusterAt(checkpointer.newest(ADMIN_GROUP))
    // Before any group runs: otherwise a survivor would tell the nodes of the old cluster that they are removed, and they would obey.
    link.belongTo(isSurvivor ? newName : oldName)
    const checkpoint = checkpointer.newest(ADMIN_GROUP)
    const position = checkpoint?.position as GroupPosition | undefined
    const isLost = position !== undefined && consensus.found.hasLost(ADMIN_GROUP, position)
    const removed = await this.admin.open(checkpoint, logs.get(ADMIN_GROUP), isLost)
    if (isSurvivor) {
      // Before the contexts open, which may take minutes: a change or a crash until then would connect this node to the old cluster again.
      await renameCluster(this.admin, { cluster: newName, node, checkpointer, order }, log)
      await checkpointer.run()
      if (clusterAt(checkpointer.newest(ADMIN_GROUP)) !== lost) await markers.remove('continuing', lost)
    }
    const { metadata, membershipState, damage } = this.admin
    if (!isSurvivor) link.belongTo(metadata.cluster ?? oldName)
    this.#relocation.open()
    this.#own.check()
    if (link.problem !== undefined && metadata.nodes.length > 1)
      throw new ServerError('AXONIQ-1500', link.problem)
    if (membershipState?.kind === 'leaving') {
      await this.#leave()
      await this.#local.open(new Set(), new Map())
    } else {
      await this.#local.remove(removed).catch(() => {})
      // A store that could not be preserved yet still needs its log.
      if (damage === undefined && !this.#local.isBehind)
        for (const group of leftoverLogs(metadata, groups)) this.options.sequencer.remove(group)
      const damages = new Map(opened.map(log => [log.group, log.damage]))
      const asking = this.#fence.open()
      const mayOpen = asking.then(
        () => true,
        () => false
      )
      await this.#local.open(new Set([...checkpointer.positions().keys(), ...groups]), damages, mayOpen)
      await asking
    }
    this.#knowNodes()
    this.#serve()
    this.#own.update()
    if (metadata.cluster !== undefined)
      log.info(
        { cluster: this.admin.metadata.cluster, nodes: metadata.nodes.length },
        'this node belongs to a cluster'
      )
    if (this.admin.isJournalLost) this.rejoiner.start(position!)
    checkpointer.startTimer()
  }

  /** Names of the nodes that this one has a connection to. */
  connected(): string[] {
    return this.options.link
      .peers()
      .filter(({ isConnected }) => isConnected)
      .map(({ node }) => node)
  }

  /** The members of a group that are in force, if this node has a copy. */
  membersOf(group: number): readonly Member[] | undefined {
    return this.options.consensus.membershipOf(group)?.members
  }

  /** Hands the leadership of a context over, wherever it is led. Resolves with the name of the new leader's node. */
  transferLeadership(record: ContextRecord, to?: string): Promise<string> {
    const { reports, router } = this
    return transferLeadership(record, to, {
      ...this.options,
      node: router.node,
      reports,
      calls: this.#calls,
      connected: () => this.connected()
    })
  }

  onChange(listener: () => void): void {
    this.#listeners.add(listener)
  }

  /** Stops all timers. The event store stays open, and the plugin closes it. */
  stop(): void {
    this.#isStopped = true
    this.rejoiner.stop()
    this.#watch.cancel()
    this.#reconciler.stop()
    this.retention.stop()
    this.#local.stop()
    this.#returning.stop()
    this.reports.stop()
    this.replicas.stop()
  }

  /** Closes all groups, and opens them as a start with `myelin.cluster.continue-alone` does. After a crash, the marker leads there too. */
  async #reopenAlone(order: SurvivorOrder): Promise<void> {
    const { eventStore, consensus, markers, randomId, end } = this.options
    const { checkpointer } = eventStore
    const lost = this.admin.metadata.cluster!
    await checkpointer.reach(ADMIN_GROUP, this.admin.appliedIndex)
    if ((checkpointer.newest(ADMIN_GROUP)?.position.index ?? 0) < this.admin.appliedIndex)
      throw new ServerError(
        'AXONIQ-9100',
        'Nothing was changed, because this node cannot store its state now: see its log'
      )
    try {
      await markers.set('continuing', lost)
      this.#abandoned = lost
      this.#know(randomId(), new Map())
      this.#fence.forget()
      this.rejoiner.stop()
      const logs = foundLogs(this.admin.metadata, this.options)
      await checkpointer.stop()
      await this.#local.close()
      await consensus.stop(ADMIN_GROUP)
      this.admin.closed()
      await this.#openGroups(logs, lost, order)
      this.#notify()
    } catch (error) {
      end('this node could not finish to continue alone. Its next start goes on with that', error)
      throw error
    }
  }

  /** Carries a committed change out on this node, also if another node has proposed it. */
  async #changed({ removed }: ContextChanges): Promise<void> {
    this.#knowNodes()
    this.#serve()
    try {
      await this.#local.remove(removed)
      await this.#local.follow()
    } finally {
      this.reports.notify()
      this.#notify()
    }
  }

  #notify(): void {
    for (const listener of this.#listeners) listener()
  }

  #knowNodes(): void {
    this.options.consensus.locateMembers(this.#relocation.nodesOfMembers())
    const { metadata, membershipState } = this.admin
    if (membershipState?.kind === 'joining') {
      this.#know(membershipState.cluster, new Map(Object.entries(membershipState.nodes)))
      return
    }
    const others = metadata.nodes
      .filter(({ member, name }) => member !== this.admin.ownId && name !== this.router.node)
      .map(node => this.#relocation.addressOf(node))
    this.#know(
      metadata.cluster,
      new Map(others.map(node => [node.name, { host: node.internalHost, port: node.internalPort }]))
    )
  }

  #know(cluster: string | undefined, nodes: ReadonlyMap<string, PeerAddress>): void {
    if (cluster !== undefined && cluster === this.#abandoned) return
    this.options.link.belongTo(cluster)
    this.options.link.know(nodes)
  }

  /** Disconnects the clients of contexts that this node does not serve any more, so that they connect to other nodes. */
  #serve(): void {
    const { metadata } = this.admin
    const isAlone = metadata.nodes.length === 0
    const now = metadata.contexts.filter(context => isAlone || this.router.takesMessages(context))
    const names = new Set(now.map(({ name }) => name))
    for (const name of this.#served) {
      if (!names.has(name)) this.options.messaging.closeContext(name, metadata.find(name) !== undefined)
    }
    this.#served = names
  }

  #poll(): void {
    this.#relocation.poll()
    this.#fence.poll()
    // The removal of its old id does not mean that this node was removed.
    if (this.admin.isJournalLost) return
    const { metadata, ownId, membershipState } = this.admin
    const isJoining = membershipState?.kind === 'joining'
    if (this.#isLeaving || ownId === undefined || (membershipState !== undefined && !isJoining)) return
    const hasLeader = this.options.consensus.status(ADMIN_GROUP)?.leader !== undefined
    // A member that was removed while it was disconnected, or before it had its copy of the configuration, is not told, so it has to ask.
    if (!hasLeader && (isJoining || metadata.nodes.length > 1)) {
      void this.#removals.has(ADMIN_GROUP, ownId, this.connected()).then(isGone => {
        if (isGone) void this.#leave()
      })
    } else if (hasLeader && !isJoining) this.#own.update()
  }

  /** This node was removed from the cluster. Gives up its contexts; it can join again when an operator registers it. */
  async #leave(): Promise<void> {
    if (this.#isLeaving) return
    this.#isLeaving = true
    const { log } = this.options
    log.warn(
      { name: this.router.node },
      'this node was removed from its cluster: it has no contexts any more. Register it again to use it (myelin register-node)'
    )
    try {
      const { metadata, ownId } = this.admin
      const { contexts, nodes } = metadata
      const member = ownId ?? nodes.find(({ name }) => name === this.router.node)?.member
      await this.admin.leave(async () => {
        const leaver = { member, copies: this.#local.copiesOf(contexts) }
        await this.#local.remove(contexts, await findDisposals(leaver, metadata, this.#calls))
      })
      this.#fence.forget()
      this.#knowNodes()
      this.#serve()
      this.#notify()
    } catch (error) {
      log.error(
        { error },
        'the data of the cluster that this node has left could not be removed; the next start tries again'
      )
    } finally {
      this.#isLeaving = false
    }
  }
}
