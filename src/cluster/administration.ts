import type { SwitchOverReport } from '../api/index.js'
import { LeaderChanges, type PinnedLeader } from '../consensus/index.js'
import { formatList, Mutex, token } from '../kernel/index.js'
import { type CallRights, ServerError } from '../wire/index.js'
import type { Cluster } from './cluster.js'
import { countReplicas, type ReplicaCount } from './health/corruption.js'
import { HealthEvaluator } from './health/evaluator.js'
import { findDependenciesOn } from './health/node-check.js'
import type { ClusterObservation } from './health/observation.js'
import { observeCluster } from './health/observe-cluster.js'
import type { ReplicaStatus } from './health/replication-monitor.js'
import type { HealthReport } from './health/report.js'
import type { JoinOptions } from './membership/joiner.js'
import type { ClusterTemplate, MetadataChange } from './metadata/change.js'
import {
  checkProperties,
  FAILURE_TOLERANCE_PROPERTY,
  withoutDeletion
} from './metadata/context-properties.js'
import { requireNode } from './metadata/members.js'
import { ADMIN_CONTEXT, checkName } from './metadata/names.js'
import type { NodeInfo } from './metadata/node-info.js'
import {
  BOOTSTRAP_MEMBER_ID,
  type ContextRecord,
  type GroupRecord,
  type NodeAndRole,
  toNodeInfo,
  type UnconfirmedRestore
} from './metadata/records.js'
import type { SwitchOverRequest } from './switch-over/coordinator.js'

/** The status of a membership change that has been accepted but has not yet taken effect everywhere. */
export interface PendingChangeStatus {
  readonly changePending: boolean
  /** When the change was accepted, in milliseconds since the epoch, or 0 if none is pending. */
  readonly pendingSince: number
  /** Describes what the change is waiting for, and on which node. */
  readonly waitsFor?: string | undefined
}

/** A replication group, as reported to operators. */
export interface GroupInfo extends PendingChangeStatus {
  readonly name: string
  /** The name of the leader's node, or null if there is no leader. */
  readonly leader: string | null
  /** The node that an operator has chosen as the leader. */
  readonly pinnedLeader?: PinnedLeader
  /** The desired roles. */
  readonly roles: readonly NodeAndRole[]
  readonly contexts: readonly string[]
}

/** A context, as reported to operators. */
export interface ContextDescription extends PendingChangeStatus {
  readonly context: string
  readonly replicationGroup: string
  readonly metaData: Readonly<Record<string, string>>
  readonly dcbContext?: true
  readonly leader: string | null
  /** The node that an operator has chosen as the leader. */
  readonly pinnedLeader?: PinnedLeader
  readonly roles: readonly NodeAndRole[]
}

export interface CreateContextOptions {
  readonly context: string
  /** The context's replication group, which is created with `roles` if it does not exist. Defaults to the name of the context. */
  readonly replicationGroup?: string | undefined
  /** The members of a new group. Defaults to the primaries of `_admin`. */
  readonly roles?: readonly NodeAndRole[] | undefined
  readonly metaData?: Readonly<Record<string, string>> | undefined
  readonly dcbContext?: boolean
}

export interface RemovalOptions {
  /** Whether the nodes keep their event files. The files are reused if the context is recreated or the node is re-added. */
  readonly preserveEventStore: boolean
}

/** Axon Framework's `AxonServerContainerUtils` names this node when it creates a context, whatever the node is really called. */
const TEST_HELPER_NODE = 'axonserver'
/** A join can take many seconds, and each request that waits behind it holds its memory. */
const PENDING_INITIALISATIONS_MAX = 16

/**
 * The operator API for inspecting and changing the cluster. Every change is an entry in the `_admin` log, and can be submitted to any
 * member of `_admin`. A change resolves once it is committed. If it rejects with a `ServerError`, nothing was changed,
 * with two exceptions: AXONIQ-10003 means that the outcome is unknown, and AXONIQ-7000 that the change is committed but has not yet taken
 * effect on this node. The synchronous methods use local state and never wait for other nodes.
 */
export class ClusterAdministration {
  readonly #cluster: Cluster
  /** Serialises `initialise` and `join`. Otherwise an operator, `standalone` and `autocluster` could bootstrap two clusters. */
  readonly #initialisation = new Mutex()
  readonly #health = new HealthEvaluator()
  readonly #leaderChanges = new LeaderChanges({
    monotonicMs: () => this.#cluster.options.clock.monotonicMs()
  })
  #hasRequestedJoin = false

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** The name of this node. */
  get node(): string {
    return this.#cluster.view.node
  }

  /** The random id assigned to the cluster at bootstrap, or undefined if this node is not in a cluster. */
  get cluster(): string | undefined {
    const { metadata, membershipState } = this.#cluster.admin
    return metadata.cluster ?? membershipState?.cluster
  }

  /** Whether this node has bootstrapped or joined a cluster. */
  get isInitialised(): boolean {
    const { metadata, membershipState } = this.#cluster.admin
    return metadata.initialised || membershipState?.kind === 'joining'
  }

  /** Whether this node is a member of `_admin`. */
  get isAdminNode(): boolean {
    const { metadata } = this.#cluster.admin
    if (!metadata.initialised) return false
    return metadata.nodes.length === 0 || this.#isMember(metadata.admin)
  }

  /** Whether this node is waiting to join a cluster automatically, or has just joined one and its roles have not all taken effect yet. */
  get isJoining(): boolean {
    const { admin, options } = this.#cluster
    if (!this.isInitialised) return options.formation?.reason !== undefined
    return this.#hasRequestedJoin && admin.ownId !== undefined && !admin.metadata.areRolesSettled(admin.ownId)
  }

  /** Whether this node has been removed from its cluster, and has not been registered again. */
  get isUnregistered(): boolean {
    const kind = this.#cluster.admin.membershipState?.kind
    return kind === 'leaving' || kind === 'left'
  }

  /** Whether this node started without its journal and has not yet regained all its roles. */
  get isRejoining(): boolean {
    return this.#cluster.rejoiner.isInProgress
  }

  /** Bootstraps a single-node cluster with `contexts`. The names also listed in `dcbContexts` become DCB contexts. Idempotent. */
  initialise(contexts: readonly string[], dcbContexts: readonly string[] = []): Promise<void> {
    return this.#runInitialisation(async () => {
      for (const name of contexts) checkName(name)
      const { admin, record, changes, options, isLeaving } = this.#cluster
      if (isLeaving)
        throw new ServerError(
          'AXONIQ-1900',
          'This node is still leaving its former cluster, and removing its replicas. Try again in a moment. If this persists, see the server log'
        )
      if (this.isInitialised) {
        // Repeating the command succeeds on the node that bootstrapped the cluster.
        if (record === undefined || record.member === BOOTSTRAP_MEMBER_ID) return
        throw new ServerError(
          'AXONIQ-2306',
          'This node has already joined a cluster. To create contexts in it, use "myelin register-context"'
        )
      }
      await admin.bootstrap()
      const cluster = options.randomId()
      await changes.send({
        kind: 'initialise',
        cluster,
        node: options.describe(),
        contexts,
        ...(dcbContexts.length > 0 && { dcbContexts })
      })
    })
  }

  /** Bootstraps a cluster from a template. Does nothing if this node is already in a cluster. */
  applyTemplate(template: ClusterTemplate): Promise<void> {
    return this.#runInitialisation(async () => {
      if (this.isInitialised) return
      const { randomId, describe } = this.#cluster.options
      await this.#cluster.admin.bootstrap()
      await this.#cluster.changes.send({
        kind: 'applyTemplate',
        cluster: randomId(),
        node: describe(),
        template
      })
    })
  }

  /** Joins this node to a cluster. Resolves once it has been admitted. Joins run in turn, and `signal` cancels one that has not started. */
  join(request: JoinOptions, signal?: AbortSignal): Promise<void> {
    return this.#runInitialisation(async () => {
      signal?.throwIfAborted()
      this.#hasRequestedJoin = true
      await this.#cluster.joiner.join(request)
    })
  }

  /**
   * Returns what would be lost with a node's data, or could not be rebuilt without it, in one sentence each. If nothing would, the node
   * can be replaced. Asks the other nodes about preserved stores. Rejects with AXONIQ-1301 if the node does not exist.
   */
  async checkNode(name: string): Promise<string[]> {
    const { admin, storeSelector } = this.#cluster
    this.#requireAdminNode()
    // A node that is being unregistered may not have handed over its events yet.
    if (!admin.metadata.nodes.some(node => node.name === name)) requireNode(admin.metadata.snapshot(), name)
    const stores = await storeSelector.findStoresOnlyOn(name)
    return [
      ...findDependenciesOn(name, this.#facts()),
      ...stores.map(
        context =>
          `The newest preserved event store of ${context} may be only on ${name}. Recreate the context on more nodes, or save the store elsewhere`
      )
    ]
  }

  /**
   * Removes a node from every group, and then from the cluster. Replicas are handed over first, but preserved stores are not, so this
   * rejects with AXONIQ-2107 if a running node has the only copy of one. A node that is down has been given up.
   */
  async removeNode(name: string): Promise<void> {
    this.#requireAdminNode()
    const { nodes, planned = [] } = this.#cluster.admin.metadata.snapshot()
    if (planned.some(({ node }) => node === name) && !nodes.some(node => node.name === name))
      return this.#submit({ kind: 'unregisterPlannedNode', name })
    const isRunning = this.nodes().some(node => node.name === name && node.connected)
    const stores = isRunning ? await this.#cluster.storeSelector.findStoresOnlyOn(name) : []
    if (stores.length > 0)
      throw new ServerError(
        'AXONIQ-2107',
        `The newest preserved event store of ${formatList(stores)} may be only on ${name}. Nothing was changed: recreate the context, so that other nodes get its events. Or stop ${name}, keep its disk, and try again`
      )
    return this.#submit({ kind: 'unregisterNode', name, atMs: this.#now() })
  }

  /** What a restore has installed, until an operator has confirmed it. */
  get unconfirmedRestore(): UnconfirmedRestore | undefined {
    return this.#cluster.admin.metadata.snapshot().restore?.unconfirmed
  }

  /** Ends the finding about a restore. Idempotent. */
  confirmRestore(): Promise<void> {
    return this.#submit({ kind: 'confirmRestore' })
  }

  /** Sets the role that a node gets in new replication groups. Unless `futureOnly` is set, it takes that role in the existing ones too. */
  setNodeRole(
    { node, role }: NodeAndRole,
    { futureOnly }: { readonly futureOnly?: boolean | undefined } = {}
  ): Promise<void> {
    return this.#submit({
      kind: 'setNodeRole',
      node,
      role,
      ...(futureOnly && { futureOnly }),
      atMs: this.#now()
    })
  }

  /** Creates a replication group. A node that has a role of its own joins it too, unless `roles` gives the node another one. */
  createGroup(name: string, roles: readonly NodeAndRole[]): Promise<void> {
    return this.#submit({ kind: 'createGroup', name, roles, atMs: this.#now() })
  }

  /** Deletes a replication group and its contexts. */
  deleteGroup(name: string, removal?: RemovalOptions): Promise<void> {
    return this.#submit({ kind: 'deleteGroup', name, ...preserveField(removal) })
  }

  /** Adds a node to a group, or changes its role. */
  setMember(group: string, { node, role }: NodeAndRole): Promise<void> {
    return this.#submit({ kind: 'setMember', group, node, role, atMs: this.#now() })
  }

  removeMember(group: string, node: string, removal?: RemovalOptions): Promise<void> {
    return this.#submit({ kind: 'removeMember', group, node, atMs: this.#now(), ...preserveField(removal) })
  }

  /**
   * Creates a context. If an event store was preserved under the same name, the new context starts with its events. A recovered copy gets
   * the properties of its source, except for deletion by age, and joins its replication group unless the request names members.
   */
  async createContext(request: CreateContextOptions): Promise<void> {
    const { context, replicationGroup, roles = [], metaData = {}, dcbContext } = request
    this.#requireAdminNode()
    checkName(context)
    const { source, ...stores } = await this.#cluster.storeSelector.fieldsFor(context, dcbContext === true)
    const running = source && this.#cluster.admin.metadata.find(source.name)
    const inheritedGroup = roles.length === 0 ? running?.replicationGroup : undefined
    return this.#submit({
      kind: 'createContext',
      name: context,
      replicationGroup: replicationGroup ?? inheritedGroup ?? context,
      metaData: { ...withoutDeletion(source?.properties ?? {}), ...metaData },
      ...(dcbContext && { dcb: true }),
      ...stores,
      roles: this.#withSoleNode(roles),
      atMs: this.#now()
    })
  }

  /** Irreversibly converts a context to a DCB context. Each node then indexes the events in the background. Idempotent. */
  convertContext(name: string): Promise<void> {
    return this.#submit({ kind: 'convertContext', name })
  }

  /** Sets the given properties of a context, and leaves the others unchanged. `_admin` has only its failure tolerance. */
  updateContext(name: string, metaData: Readonly<Record<string, string>>): Promise<void> {
    if (name === ADMIN_CONTEXT && Object.keys(metaData).join() === FAILURE_TOLERANCE_PROPERTY)
      return this.#submit({ kind: 'updateAdminContext', metaData })
    return this.#submit({ kind: 'updateContext', name, metaData })
  }

  deleteContext(name: string, removal?: RemovalOptions): Promise<void> {
    return this.#submit({ kind: 'deleteContext', name, ...preserveField(removal) })
  }

  /** See `SwitchOverCoordinator.run`. */
  async switchContext(request: SwitchOverRequest): Promise<SwitchOverReport> {
    this.#requireAdminNode()
    return this.#cluster.switchOvers.run(request)
  }

  /** Deletes all events and snapshots of a context. Handlers stay connected. */
  purgeContext(name: string): Promise<void> {
    return this.#submit({ kind: 'purgeContext', name })
  }

  /** Returns the nodes of the cluster, or just this node if it is not in a cluster. */
  nodes(): readonly NodeInfo[] {
    const { nodes } = this.#cluster.admin.metadata
    if (nodes.length === 0) return [toNodeInfo(this.#cluster.options.describe(), true)]
    const connected = new Set([this.#cluster.record?.name, ...this.#cluster.connected()])
    return nodes
      .filter(({ leaving }) => leaving === undefined)
      .map(node => toNodeInfo(node, connected.has(node.name) && !this.#cluster.reports.isEmpty(node.name)))
  }

  groups(): readonly GroupInfo[] {
    const { metadata } = this.#cluster.admin
    if (!metadata.initialised) return []
    const byGroup = Map.groupBy(this.#allContexts(), context => context.replicationGroup)
    return metadata.groups.map(group => {
      const contexts = byGroup.get(group.name) ?? []
      const leading = contexts.find(({ name }) => name === group.name) ?? contexts[0]
      return {
        name: group.name,
        ...(leading === undefined ? { leader: this.#firstPrimary(group) } : this.#leadershipOf(leading)),
        roles: rolesOf(group),
        contexts: contexts.map(({ name }) => name),
        ...this.#pending(group, contexts)
      }
    })
  }

  /** Returns the contexts. If this node is not a member of `_admin`, it returns only the contexts that it belongs to. */
  contexts(): readonly ContextDescription[] {
    const { metadata } = this.#cluster.admin
    return this.#shownContexts().map(context => {
      const group = metadata.groupOf(context)
      return {
        context: context.name,
        replicationGroup: context.replicationGroup,
        metaData: context.metaData,
        ...(context.dcb && { dcbContext: true }),
        ...this.#leadershipOf(context),
        roles: rolesOf(group),
        ...this.#pending(group, [context])
      }
    })
  }

  /** Returns the Raft group id of every context in the cluster, including `_admin`, by name. An id is never reused. */
  groupIds(): ReadonlyMap<string, number> {
    return new Map(this.#allContexts().map(({ name, group }) => [name, group]))
  }

  /** Returns the status of every replica on this node. */
  replicas(): readonly ReplicaStatus[] {
    return this.#cluster.replicas.list()
  }

  /** Returns whether the leader of a context confirms that this node's replica has caught up. */
  hasCaughtUp(context: string): boolean {
    const { admin, reports } = this.#cluster
    const record = context === ADMIN_CONTEXT ? admin.metadata.admin : admin.metadata.find(context)
    return record !== undefined && reports.hasCaughtUp(record.group)
  }

  /** Returns the cluster's health report as a caller may see it. Without `rights`, it has all contexts, and no quotes. */
  health(rights?: CallRights): HealthReport {
    const isVisible = (context: string) => rights?.sees(context) ?? true
    return this.#health.evaluate(this.#facts(), this.#now(), isVisible, rights)
  }

  /** Returns the number of intact and of desired replicas of each context. */
  replicaCounts(): ReplicaCount[] {
    return this.#facts().contexts.map(countReplicas)
  }

  /** Calls `listener` whenever nodes, groups or contexts may have changed. It is not called when a context merely changes leader. */
  onChange(listener: () => void): void {
    this.#cluster.onChange(listener)
  }

  /** Transfers the leadership of a context to `node`, or to the best primary. Resolves with the name of the new leader's node. */
  async transferLeadership(context: string, node?: string): Promise<string> {
    const { metadata } = this.#cluster.admin
    const record = context === ADMIN_CONTEXT ? metadata.admin : metadata.find(context)
    if (record === undefined) throw new ServerError('AXONIQ-1302', `Context ${context} does not exist`)
    if (node !== undefined && !metadata.groupOf(record).members.some(member => member.node === node)) {
      throw new ServerError('AXONIQ-2307', `${node} is not a member of context ${context}`)
    }
    return this.#cluster.transferLeadership(record, node)
  }

  async #runInitialisation(task: () => Promise<void>): Promise<void> {
    if (this.#initialisation.pending >= PENDING_INITIALISATIONS_MAX)
      throw new ServerError(
        'AXONIQ-1900',
        `${PENDING_INITIALISATIONS_MAX} requests to initialise or join a cluster are already pending on this node. Try again later`
      )
    await this.#initialisation.run(task)
  }

  /** In a cluster of one node, replaces `TEST_HELPER_NODE` with the name of that node. */
  #withSoleNode(roles: readonly NodeAndRole[]): readonly NodeAndRole[] {
    const [sole, ...others] = this.#cluster.admin.metadata.nodes
    if (sole === undefined || others.length > 0) return roles
    return roles.map(member => (member.node === TEST_HELPER_NODE ? { ...member, node: sole.name } : member))
  }

  #facts(): ClusterObservation {
    const { metadata } = this.#cluster.admin
    return observeCluster({
      node: this.#cluster.record?.name ?? this.node,
      notJoined: this.#cluster.notJoined,
      http: this.#cluster.options.http,
      nodes: this.nodes(),
      contexts: this.#allContexts(),
      leaderChanges: this.#leaderChanges,
      metadata,
      reports: this.#cluster.reports,
      consensus: this.#cluster.options.consensus,
      link: this.#cluster.options.link,
      cutOff: this.#cluster.options.cutOff
    })
  }

  #allContexts(): ContextRecord[] {
    const { metadata } = this.#cluster.admin
    return metadata.initialised ? [metadata.admin, ...metadata.contexts] : []
  }

  #shownContexts(): ContextRecord[] {
    const all = this.#allContexts()
    return this.isAdminNode ? all : all.filter(context => this.#isMember(context))
  }

  /** Submits an operator's change. Only members of `_admin` accept changes, so that a user of any other node cannot alter the cluster. */
  async #submit(change: MetadataChange): Promise<void> {
    this.#requireAdminNode()
    // Validate here rather than in the state machine, because the log may contain arbitrary values written by earlier releases.
    if ('metaData' in change) {
      const stored =
        change.kind === 'updateContext' ? this.#cluster.admin.metadata.find(change.name) : undefined
      checkProperties(change.metaData, stored?.metaData)
    }
    if (change.kind === 'deleteContext' && change.preserve) this.#requireHandedOver('name', change.name)
    if (change.kind === 'deleteGroup' && change.preserve)
      this.#requireHandedOver('replicationGroup', change.name)
    await this.#cluster.changes.send(change)
    const context = change.kind.endsWith('Context') && 'name' in change ? change.name : undefined
    const failure = this.#cluster.reports
      .failingOn(this.node)
      .find(failing => failing.context === context && failing.work === undefined)
    if (failure !== undefined)
      throw new ServerError(
        'AXONIQ-7000',
        `The change is committed, so do not repeat it. However, ${this.node} has failed to apply it and keeps retrying: ${failure.reason}`
      )
  }

  /**
   * Throws AXONIQ-2107 if a node that is being unregistered is still a member of one of these contexts. It would take its preserved store
   * out of the cluster, and the context could be recreated without those events. That includes a silent node, which may only be paused.
   */
  #requireHandedOver(field: 'name' | 'replicationGroup', value: string): void {
    const { contexts, nodes } = this.#cluster.admin.metadata
    for (const { name, contextId, settled } of contexts.filter(context => context[field] === value)) {
      const holder = nodes.find(node => settled < (node.leaving?.[contextId] ?? 0))
      if (holder !== undefined)
        throw new ServerError(
          'AXONIQ-2107',
          `${holder.name} is being unregistered, and may still have the only copy of events of ${name}. Nothing was changed: try again when "myelin contexts" shows no pending change. If ${holder.name} is permanently lost, first follow the remedy in "myelin status"`
        )
    }
  }

  #requireAdminNode(): void {
    if (!this.isInitialised)
      throw new ServerError(
        'AXONIQ-1400',
        'This node is not in a cluster yet. Initialise one (myelin init-cluster, or POST /v1/context/init), or join an existing one (myelin register-node)'
      )
    if (this.isAdminNode) return
    const { metadata } = this.#cluster.admin
    const admins = metadata.groupOf(metadata.admin).members.map(({ node }) => node)
    throw new ServerError(
      'AXONIQ-1100',
      `${this.node} is not a member of ${ADMIN_CONTEXT}, so it cannot change the cluster configuration. Send the request to ${admins.join(' or ') || 'another node'}`
    )
  }

  #leadershipOf({ group }: ContextRecord): Pick<GroupInfo, 'leader' | 'pinnedLeader'> {
    const { reports } = this.#cluster
    const pinnedLeader = reports.pinnedLeaderOf(group)
    return { leader: reports.leaderOf(group) ?? null, ...(pinnedLeader && { pinnedLeader }) }
  }

  /** Picks a nominal leader for a group without contexts, which has no Raft log. Scripts wait for a leader before creating a context. */
  #firstPrimary({ members }: GroupRecord): string | null {
    const connected = [this.#cluster.record?.name, ...this.#cluster.connected()]
    const primary = members.find(({ node, role }) => role === 'PRIMARY' && connected.includes(node))
    return primary?.node ?? null
  }

  #isMember(context: ContextRecord): boolean {
    const { metadata } = this.#cluster.admin
    const name = this.#cluster.record?.name
    return metadata.groupOf(context).members.some(({ node }) => node === name)
  }

  #pending({ revision, changedAtMs }: GroupRecord, contexts: readonly ContextRecord[]): PendingChangeStatus {
    const waiting = contexts.find(({ settled }) => settled < revision)
    if (waiting === undefined) return { changePending: false, pendingSince: 0 }
    const waitsFor = this.#cluster.reports.waitsFor(waiting.group)
    return { changePending: true, pendingSince: changedAtMs, waitsFor }
  }

  #now(): number {
    return this.#cluster.options.clock.now()
  }
}

/** What the gRPC, HTTP and dashboard front ends may use. */
export type Administration = Omit<ClusterAdministration, 'applyTemplate'>

export const Administration = token<Administration>('cluster/Administration@1')

/** Omits `preserve` unless it is set, so that ordinary removals still work in a cluster with older nodes. */
function preserveField(removal: RemovalOptions | undefined): { preserve?: true } {
  return removal?.preserveEventStore ? { preserve: true } : {}
}

function rolesOf({ members }: GroupRecord): NodeAndRole[] {
  return members.map(({ node, role }) => ({ node, role }))
}
