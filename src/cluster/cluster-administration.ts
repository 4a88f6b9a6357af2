import { type Clock, Mutex } from '../kernel/index.js'
import { ServerError } from '../wire/index.js'
import type {
  Administration,
  ContextDescription,
  CreateContext,
  GroupInfo,
  PendingChange,
  Removal
} from './administration.js'
import type { Cluster } from './cluster.js'
import { HealthEvaluator } from './health/evaluator.js'
import type { ClusterFacts, HttpEndpoint } from './health/facts.js'
import { observe } from './health/observe.js'
import type { ReplicaStatus } from './health/replication-monitor.js'
import type { HealthReport } from './health/report.js'
import type { ClusterWait } from './membership/cluster-wait.js'
import type { JoinRequest } from './membership/joiner.js'
import type { ClusterTemplate, MetadataChange } from './metadata/change.js'
import { checkProperties } from './metadata/context-properties.js'
import { ADMIN_CONTEXT, checkName } from './metadata/names.js'
import type { NodeInfo } from './metadata/node-info.js'
import type { ContextRecord, GroupRecord, NodeAndRole, NodeDescription } from './metadata/records.js'

export interface ClusterAdministrationOptions {
  readonly cluster: Cluster
  readonly describe: () => NodeDescription
  readonly randomId: () => string
  readonly clock: Clock
  readonly wait?: Readonly<ClusterWait>
  /** Warnings about the configuration of this node, which every health report includes. */
  readonly warnings?: HealthReport['findings']
  /** For the commands in remedies. Absent: plain HTTP. */
  readonly http?: HttpEndpoint
}

/** Carries out what operators ask for, over any interface. */
export class ClusterAdministration implements Administration {
  /** Runs one `initialise` or `join` at a time. Otherwise commands, `standalone` and `autocluster` could begin two clusters. */
  readonly #initialisation = new Mutex()
  readonly #health = new HealthEvaluator()

  constructor(private readonly options: ClusterAdministrationOptions) {}

  get node(): string {
    return this.options.cluster.router.node
  }

  get cluster(): string | undefined {
    const { metadata, membershipState } = this.options.cluster.admin
    return metadata.cluster ?? membershipState?.cluster
  }

  get isInitialised(): boolean {
    const { metadata, membershipState } = this.options.cluster.admin
    return metadata.initialised || membershipState?.kind === 'joining'
  }

  get isAdminNode(): boolean {
    const { metadata } = this.options.cluster.admin
    if (!metadata.initialised) return false
    return metadata.nodes.length === 0 || this.#isMember(metadata.admin)
  }

  get isRejoining(): boolean {
    return this.options.cluster.rejoiner.isUnderWay
  }

  initialise(contexts: readonly string[], dcbContexts: readonly string[] = []): Promise<void> {
    return this.#initialisation.run(async () => {
      for (const name of contexts) checkName(name)
      const { admin } = this.options.cluster
      if (this.isInitialised) {
        if (this.#hasFounded()) return
        throw new ServerError(
          'AXONIQ-2306',
          'This node has joined the cluster of another one. Create contexts there with register-context'
        )
      }
      await admin.found()
      const cluster = this.options.randomId()
      await this.#change({
        kind: 'initialise',
        cluster,
        node: this.options.describe(),
        contexts,
        ...(dcbContexts.length > 0 && { dcbContexts })
      })
    })
  }

  /** Founds a cluster as the template says. Changes nothing on a node that is in a cluster. */
  applyTemplate(template: ClusterTemplate): Promise<void> {
    return this.#initialisation.run(async () => {
      if (this.isInitialised) return
      const { cluster, randomId, describe } = this.options
      await cluster.admin.found()
      await this.#change({ kind: 'applyTemplate', cluster: randomId(), node: describe(), template })
    })
  }

  join(request: JoinRequest): Promise<void> {
    return this.#initialisation.run(() => this.options.cluster.joiner.join(request))
  }

  removeNode(name: string): Promise<void> {
    return this.#ask({ kind: 'unregisterNode', name, atMs: this.#now() })
  }

  createGroup(name: string, roles: readonly NodeAndRole[]): Promise<void> {
    return this.#ask({ kind: 'createGroup', name, roles, atMs: this.#now() })
  }

  deleteGroup(name: string, removal?: Removal): Promise<void> {
    return this.#ask({ kind: 'deleteGroup', name, ...preserving(removal) })
  }

  setMember(group: string, { node, role }: NodeAndRole): Promise<void> {
    return this.#ask({ kind: 'setMember', group, node, role, atMs: this.#now() })
  }

  removeMember(group: string, node: string, removal?: Removal): Promise<void> {
    return this.#ask({ kind: 'removeMember', group, node, atMs: this.#now(), ...preserving(removal) })
  }

  async createContext({
    context,
    replicationGroup,
    roles = [],
    metaData = {},
    dcbContext
  }: CreateContext): Promise<void> {
    this.#requireAdminNode()
    checkName(context)
    const stores = await this.options.cluster.survey.fieldsFor(context, dcbContext === true)
    return this.#ask({
      kind: 'createContext',
      name: context,
      replicationGroup: replicationGroup ?? context,
      metaData,
      ...(dcbContext && { dcb: true }),
      ...stores,
      roles,
      atMs: this.#now()
    })
  }

  convertContext(name: string): Promise<void> {
    return this.#ask({ kind: 'convertContext', name })
  }

  updateContext(name: string, metaData: Readonly<Record<string, string>>): Promise<void> {
    return this.#ask({ kind: 'updateContext', name, metaData })
  }

  deleteContext(name: string, removal?: Removal): Promise<void> {
    return this.#ask({ kind: 'deleteContext', name, ...preserving(removal) })
  }

  purgeContext(name: string): Promise<void> {
    return this.#ask({ kind: 'purgeContext', name })
  }

  nodes(): NodeInfo[] {
    const { cluster, describe } = this.options
    const { nodes } = cluster.admin.metadata
    if (nodes.length === 0) return [infoOf(describe(), true)]
    const connected = new Set([cluster.record?.name, ...cluster.connected()])
    return nodes
      .filter(({ leaving }) => leaving === undefined)
      .map(node => infoOf(node, connected.has(node.name) && !cluster.reports.isEmpty(node.name)))
  }

  groups(): GroupInfo[] {
    const { metadata } = this.options.cluster.admin
    if (!metadata.initialised) return []
    const byGroup = new Map(metadata.groups.map(({ name }) => [name, [] as ContextRecord[]]))
    for (const context of [metadata.admin, ...metadata.contexts])
      byGroup.get(context.replicationGroup)?.push(context)
    return metadata.groups.map(group => {
      const contexts = byGroup.get(group.name)!
      const leading = contexts.find(({ name }) => name === group.name) ?? contexts[0]
      return {
        name: group.name,
        leader: leading === undefined ? this.#firstPrimary(group) : this.#leaderOf(leading),
        roles: rolesOf(group),
        contexts: contexts.map(({ name }) => name),
        ...this.#pending(group, contexts)
      }
    })
  }

  /** A node outside `_admin` lists only the contexts of which it is a member. */
  contexts(): ContextDescription[] {
    const { metadata } = this.options.cluster.admin
    return this.#shownContexts().map(context => {
      const group = metadata.groupOf(context)
      return {
        context: context.name,
        replicationGroup: context.replicationGroup,
        metaData: context.metaData,
        ...(context.dcb && { dcbContext: true }),
        leader: this.#leaderOf(context),
        roles: rolesOf(group),
        ...this.#pending(group, [context])
      }
    })
  }

  replicas(): ReplicaStatus[] {
    return this.options.cluster.replicas.list()
  }

  health(isVisible?: (context: string) => boolean): HealthReport {
    const { severity, findings } = this.#health.evaluate(this.#facts(), this.#now(), isVisible)
    const all = [...findings, ...(this.options.warnings ?? [])]
    return { severity: severity === 'works' && all.length > 0 ? 'degraded' : severity, findings: all }
  }

  onChange(listener: () => void): void {
    this.options.cluster.onChange(listener)
  }

  async transferLeadership(context: string, node?: string): Promise<string> {
    const { metadata } = this.options.cluster.admin
    const record = context === ADMIN_CONTEXT ? metadata.admin : metadata.find(context)
    if (record === undefined) throw new ServerError('AXONIQ-1302', `There is no context ${context}`)
    if (node !== undefined && !metadata.groupOf(record).members.some(member => member.node === node)) {
      throw new ServerError('AXONIQ-2307', `${node} is no member of context ${context}`)
    }
    return this.options.cluster.transferLeadership(record, node)
  }

  #facts(): ClusterFacts {
    const { cluster, wait, http } = this.options
    return observe({
      node: cluster.record?.name ?? this.node,
      notJoined: wait?.reason ?? cluster.rejoiner.reason,
      split: cluster.split,
      http,
      nodes: this.nodes(),
      contexts: this.#shownContexts(),
      metadata: cluster.admin.metadata,
      reports: cluster.reports,
      membersOf: group => cluster.membersOf(group)
    })
  }

  #shownContexts(): ContextRecord[] {
    const { metadata } = this.options.cluster.admin
    if (!metadata.initialised) return []
    const all = [metadata.admin, ...metadata.contexts]
    return this.isAdminNode ? all : all.filter(context => this.#isMember(context))
  }

  /** Makes a change for an operator. Only nodes of `_admin` take it, so that access to other nodes is not enough to change anything. */
  async #ask(change: MetadataChange): Promise<void> {
    this.#requireAdminNode()
    // Not a rule of the metadata, because its log may have any values from earlier versions.
    if ('metaData' in change) {
      const stored =
        change.kind === 'updateContext' ? this.options.cluster.admin.metadata.find(change.name) : undefined
      checkProperties(change.metaData, stored?.metaData)
    }
    await this.#change(change)
    const context = change.kind.endsWith('Context') && 'name' in change ? change.name : undefined
    const failure = this.options.cluster.reports
      .failingOn(this.node)
      .find(failing => failing.context === context && failing.work === undefined)
    if (failure !== undefined)
      throw new ServerError(
        'AXONIQ-7000',
        `The change is committed, so do not repeat it. But ${this.node} could not carry it out yet, and keeps trying: ${failure.reason}`
      )
  }

  #requireAdminNode(): void {
    if (!this.isInitialised)
      throw new ServerError(
        'AXONIQ-1400',
        'This node is in no cluster yet: initialise it first (myelin init-cluster, or POST /v1/context/init), or let it join one (myelin register-node)'
      )
    if (!this.isAdminNode) throw this.#notHere()
  }

  #notHere(): ServerError {
    const { metadata } = this.options.cluster.admin
    const admins = metadata.groupOf(metadata.admin).members.map(({ node }) => node)
    return new ServerError(
      'AXONIQ-1100',
      `${this.node} is no node of ${ADMIN_CONTEXT}, which takes all changes of the configuration. Ask ${admins.join(' or ') || 'another node'}`
    )
  }

  #change(change: MetadataChange): Promise<void> {
    return this.options.cluster.changes.send(change)
  }

  /** Repeating the command on the node that began the cluster succeeds. */
  #hasFounded(): boolean {
    const { record } = this.options.cluster
    return record === undefined || record.member === 1
  }

  #leaderOf({ group }: ContextRecord): string | null {
    return this.options.cluster.reports.leaderOf(group) ?? null
  }

  /** A group without contexts has no log, and so no leader. Scripts wait for a leader before they create a context, so this names one. */
  #firstPrimary({ members }: GroupRecord): string | null {
    const connected = [this.options.cluster.record?.name, ...this.options.cluster.connected()]
    const found = members.find(({ node, role }) => role === 'PRIMARY' && connected.includes(node))
    return found?.node ?? null
  }

  #isMember(context: ContextRecord): boolean {
    const { metadata } = this.options.cluster.admin
    const name = this.options.cluster.record?.name
    return metadata.groupOf(context).members.some(({ node }) => node === name)
  }

  #pending({ revision, changedAtMs }: GroupRecord, contexts: readonly ContextRecord[]): PendingChange {
    const waiting = contexts.find(({ settled }) => settled < revision)
    if (waiting === undefined) return { changePending: false, pendingSince: 0 }
    const waitsFor = this.options.cluster.reports.waitsFor(waiting.group)
    return { changePending: true, pendingSince: changedAtMs, waitsFor }
  }

  #now(): number {
    return this.options.clock.now()
  }
}

/** The field is left out unless it is set, so that plain removals work beside older nodes. */
function preserving(removal: Removal | undefined): { preserve?: true } {
  return removal?.preserveEventStore ? { preserve: true } : {}
}

function rolesOf({ members }: GroupRecord): NodeAndRole[] {
  return members.map(({ node, role }) => ({ node, role }))
}

function infoOf(node: NodeDescription, connected: boolean): NodeInfo {
  const { name, host, grpcPort, httpPort, internalHost, internalPort, tags } = node
  return {
    name,
    hostName: host,
    grpcPort,
    httpPort,
    internalHostName: internalHost,
    grpcInternalPort: internalPort,
    connected,
    tags
  }
}
