import { type Timer, token } from '../kernel/index.js'
import type { NodeService } from '../peers/index.js'
import type { ClusterOptions } from './components.js'
import { type ClusterComponents, createComponents } from './components.js'
import { ADMIN_GROUP } from './metadata/names.js'
import type { ContextRecord, NodeRecord } from './metadata/records.js'
import { isMemberRemoved } from './replicas/removal-checker.js'
import { transferLeadership } from './routing/leadership-transfer.js'
import { ClusterStartup } from './startup.js'

const POLL_MS = 1000

/** Manages the lifecycle of this node's cluster components, and applies metadata changes. A standalone node is a cluster of one. */
export class Cluster {
  readonly admin: ClusterComponents['admin']
  readonly changes: ClusterComponents['changes']
  readonly view: ClusterComponents['view']
  readonly reports: ClusterComponents['reports']
  readonly retention: ClusterComponents['retention']
  readonly repair: ClusterComponents['repair']
  readonly joiner: ClusterComponents['joiner']
  readonly rejoiner: ClusterComponents['rejoiner']
  readonly bootstrapGuard: ClusterComponents['bootstrapGuard']
  readonly quarantine: ClusterComponents['quarantine']
  readonly quorumRecovery: ClusterComponents['quorumRecovery']
  /** All RPCs that other nodes can call on this node. */
  readonly service: NodeService
  readonly storeSelector: ClusterComponents['storeSelector']
  readonly replicas: ClusterComponents['replication']
  readonly #components: ClusterComponents
  readonly #startup: ClusterStartup
  readonly #timer: Timer
  readonly #listeners = new Set<() => void>()
  readonly #metadataListeners = new Set<() => void>()
  #isLeaving = false
  #isStopped = false

  constructor(readonly options: ClusterOptions) {
    const components = createComponents(options, {
      connected: () => this.connected(),
      reconcile: () => this.#reconcile(),
      leave: how => this.#leave(how),
      reopenAlone: order => this.#startup.reopenAlone(order),
      isStopped: () => this.#isStopped,
      notJoined: () => this.notJoined
    })
    this.#components = components
    this.admin = components.admin
    this.changes = components.changes
    this.view = components.view
    this.reports = components.reports
    this.retention = components.retention
    this.repair = components.repair
    this.joiner = components.joiner
    this.rejoiner = components.rejoiner
    this.bootstrapGuard = components.bootstrapGuard
    this.quarantine = components.quarantine
    this.quorumRecovery = components.quorumRecovery
    this.service = {
      methods: [components.service, components.retention, components.repair].flatMap(({ methods }) => methods)
    }
    this.storeSelector = components.storeSelector
    this.replicas = components.replication
    this.#startup = new ClusterStartup({
      ...options,
      components,
      leave: () => this.#leave(),
      opened: () => this.#publish()
    })
    options.link.onConnection(({ node, isConnected }) => {
      if (isConnected) this.reports.notify()
      else this.reports.forget(node)
      this.#notify()
    })
    options.consensus.subscribe({
      removed: group => void (group === ADMIN_GROUP ? this.#leave() : components.local.reconcile()),
      // Each listener scans all contexts, so notifying the listeners of every context's election would take quadratic time.
      leaderChanged: group => {
        if (group === ADMIN_GROUP) this.#notify()
      }
    })
    this.#timer = options.clock.every(POLL_MS, () => this.#poll())
  }

  /** This node's record in the cluster metadata. */
  get record(): NodeRecord | undefined {
    return this.#components.ownRecord.current
  }

  /** Why this node is not participating in a cluster, if it is configured to join one or has lost its journal. */
  get notJoined(): string | undefined {
    const { reason, unusedTemplate } = this.options.formation ?? {}
    return reason ?? this.rejoiner.reason ?? (this.admin.metadata.initialised ? undefined : unusedTemplate)
  }

  /** Recovers the node's state from disk: first the metadata, then every local replica. */
  open(): Promise<void> {
    return this.#startup.open()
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
    return transferLeadership(record, to, { ...this.#components.common, reports: this.reports })
  }

  /** Registers a listener that runs when the metadata has changed, before this node opens or removes any replica because of it. */
  onMetadataChange(listener: () => void): void {
    this.#metadataListeners.add(listener)
  }

  /** Registers a listener that runs once this node has acted on a metadata change, and when a peer or the leader of `_admin` changes. */
  onChange(listener: () => void): void {
    this.#listeners.add(listener)
  }

  /** Stops all timers. The event store stays open; the plugin closes it. */
  stop(): void {
    this.#isStopped = true
    this.#timer.cancel()
    for (const component of this.#components.running) component.stop()
  }

  /** Reconciles this node with a committed metadata change, whichever node proposed it. */
  async #reconcile(): Promise<void> {
    this.#publishMetadata()
    await this.#components.local.reconcile()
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
    this.#components.topology.update()
    for (const listener of this.#metadataListeners) listener()
  }

  #poll(): void {
    const { relocation, fence, common, ownRecord } = this.#components
    relocation.poll()
    fence.poll()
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
      void isMemberRemoved(ADMIN_GROUP, ownId, common).then(isRemoved => {
        if (isRemoved && this.admin.ownId === ownId) void this.#leave()
      })
    } else if (hasLeader && !isJoining) ownRecord.update()
  }

  /** Leaves the cluster and removes all replicas. Unless `asNew` is set, the node then waits for an operator to register it again. */
  async #leave({ asNew = false } = {}): Promise<void> {
    if (this.#isLeaving) return
    this.#isLeaving = true
    const { log } = this.options
    const { local, fence } = this.#components
    const isRetry = this.admin.membershipState?.kind === 'leaving'
    if (!asNew && !isRetry)
      log.warn(
        { name: this.view.node },
        'this node was removed from its cluster and no longer has any contexts; to use it again, run "myelin register-node"'
      )
    try {
      await this.admin.leave(() => local.removeAll(), { asNew })
      fence.forget()
      this.#publish()
      if (this.admin.membershipState === undefined) this.bootstrapGuard.onDiscarded()
    } catch (error) {
      if (!isRetry) log.error({ error }, 'failed to remove all replicas from this node; retrying')
    } finally {
      this.#isLeaving = false
    }
  }
}

export const ClusterToken = token<Cluster>('cluster/Cluster@1')
