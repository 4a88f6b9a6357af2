import { HealthEvaluator } from '../../src/cluster/health/evaluator.js'
import type { ClusterObservation, MemberState } from '../../src/cluster/health/observation.js'
import type {
  Administration,
  ContextDescription,
  CreateContextOptions,
  FollowerStatus,
  GroupInfo,
  HealthReport,
  JoinOptions,
  NodeAndRole,
  NodeInfo,
  PendingChangeStatus,
  RemovalOptions,
  ReplicaStatus
} from '../../src/cluster/index.js'
import type { Clock } from '../../src/kernel/index.js'
import { type ErrorCode, ServerError } from '../../src/wire/index.js'

interface Group {
  readonly roles: Map<string, string>
  leader: string | null
}

interface Context {
  readonly group: string
  metaData: Readonly<Record<string, string>>
}

const NAME = /^[a-zA-Z][a-zA-Z_\-0-9]*$/
const ROLES = ['PRIMARY', 'MESSAGING_ONLY', 'ACTIVE_BACKUP', 'PASSIVE_BACKUP', 'SECONDARY']
const UP_TO_DATE = { isAnswering: true, behindEntries: 0, behindBytes: 0, behindMs: 0 }
const SETTLED: PendingChangeStatus = { changePending: false, pendingSince: 0 }

/** The state that the nodes of a cluster share. */
class Cluster {
  readonly nodes = new Map<string, NodeInfo>()
  readonly groups = new Map<string, Group>()
  readonly contexts = new Map<string, Context>()
  readonly pending = new Map<string, PendingChangeStatus>()
  readonly listeners = new Set<() => void>()

  changed(): void {
    for (const listener of this.listeners) listener()
  }
}

/** An in-memory fake of cluster administration. It validates requests like a real cluster, but applies every change immediately. */
export class MemoryAdministration implements Administration {
  isJoining = false
  isRejoining = false
  #cluster: Cluster | undefined
  readonly #listeners = new Set<() => void>()
  readonly #lags = new Map<string, Partial<FollowerStatus>>()
  readonly #evaluator = new HealthEvaluator()
  /** Why this node, which should join a cluster automatically, has not joined one yet. */
  notJoined: string | undefined
  /** For each removal, whether it requested that the event store be preserved. */
  readonly preserved: boolean[] = []
  /** Requests that this node has received, for assertions. */
  readonly requests: unknown[] = []

  /** `network` holds the nodes that can reach each other, keyed by their internal `host:port`. */
  constructor(
    readonly node: string,
    private readonly network = new Map<string, MemoryAdministration>(),
    private readonly clock: Pick<Clock, 'now'> = Date
  ) {
    network.set(`${node}:8224`, this)
  }

  get isInitialised(): boolean {
    return this.#cluster !== undefined
  }

  readonly cluster = 'c1'

  get isAdminNode(): boolean {
    return this.#cluster?.groups.get('_admin')?.roles.has(this.node) === true
  }

  async initialise(contexts: readonly string[]): Promise<void> {
    this.requests.push({ initialise: contexts })
    if (this.#cluster !== undefined) return
    for (const name of contexts) checkName(name)
    this.#enter(new Cluster())
    this.#addGroup('_admin', [{ node: this.node, role: 'PRIMARY' }])
    this.#inCluster().contexts.set('_admin', { group: '_admin', metaData: {} })
    for (const context of contexts) await this.createContext({ context })
  }

  async join(request: JoinOptions): Promise<void> {
    this.requests.push({ join: request })
    const { first, contexts } = request
    const there = this.network.get(`${first.host}:${first.port}`)
    if (there === undefined) fail('AXONIQ-2501', `No node responds at ${first.host}:${first.port}`)
    const cluster = there.#cluster
    if (cluster === undefined) fail('AXONIQ-2101', `${first.host} is not in a cluster`)
    if (this.#cluster === cluster) return
    if (this.#cluster !== undefined) fail('AXONIQ-2306', `${this.node} is already in a cluster`)
    if (cluster.nodes.has(this.node)) fail('AXONIQ-2500', `Node ${this.node} already exists`)
    const groups =
      contexts === 'all' ? [...cluster.groups.keys()] : contexts.map(name => groupOf(cluster, name))
    this.#enter(cluster)
    for (const group of groups) await this.setMember(group, { node: this.node, role: 'PRIMARY' })
  }

  async removeNode(name: string): Promise<void> {
    const { nodes, groups } = this.#inCluster()
    this.#checkNodes([{ node: name, role: 'PRIMARY' }])
    for (const group of groups.values()) checkLastPrimary(group, name)
    for (const group of groups.values()) leave(group, name)
    nodes.delete(name)
    this.#changed()
  }

  async setNodeRole(
    { node, role }: NodeAndRole,
    { futureOnly }: { futureOnly?: boolean | undefined } = {}
  ): Promise<void> {
    const { nodes } = this.#inCluster()
    this.#checkNodes([{ node, role }])
    this.requests.push({ node, role, futureOnly })
    nodes.set(node, { ...nodes.get(node)!, role })
    this.#changed()
  }

  async createGroup(name: string, roles: readonly NodeAndRole[]): Promise<void> {
    checkName(name)
    if (this.#inCluster().groups.has(name)) fail('AXONIQ-1305', `Replication group ${name} already exists`)
    this.#addGroup(name, roles)
    this.#changed()
  }

  async deleteGroup(name: string, removal?: RemovalOptions): Promise<void> {
    this.preserved.push(removal?.preserveEventStore === true)
    const { groups, contexts } = this.#inCluster()
    this.#group(name)
    if (name === '_admin') fail('AXONIQ-2304', '_admin cannot be removed')
    for (const [context, { group }] of contexts) if (group === name) contexts.delete(context)
    groups.delete(name)
    this.#changed()
  }

  async setMember(group: string, member: NodeAndRole): Promise<void> {
    const { roles } = this.#group(group)
    this.#checkNodes([member])
    roles.set(member.node, member.role)
    this.#changed()
  }

  async removeMember(name: string, node: string, removal?: RemovalOptions): Promise<void> {
    this.preserved.push(removal?.preserveEventStore === true)
    const group = this.#group(name)
    if (!group.roles.has(node)) fail('AXONIQ-2307', `${node} is not a member of ${name}`)
    checkLastPrimary(group, node)
    leave(group, node)
    this.#changed()
  }

  async createContext(request: CreateContextOptions): Promise<void> {
    this.requests.push({ createContext: request })
    const { context, replicationGroup: group = context, roles, metaData = {} } = request
    const { contexts, groups } = this.#inCluster()
    checkName(context)
    checkName(group)
    if (contexts.has(context)) fail('AXONIQ-1304', `Context ${context} already exists`)
    if (!groups.has(group)) this.#addGroup(group, roles ?? this.#group('_admin').roles)
    else this.#checkNodes(roles ?? [])
    contexts.set(context, { group, metaData })
    this.#changed()
  }

  async convertContext(name: string): Promise<void> {
    this.#context(name)
    this.requests.push({ convertContext: name })
  }

  async updateContext(name: string, metaData: Readonly<Record<string, string>>): Promise<void> {
    const context = this.#context(name)
    context.metaData = { ...context.metaData, ...metaData }
    this.#changed()
  }

  async deleteContext(name: string, removal?: RemovalOptions): Promise<void> {
    this.preserved.push(removal?.preserveEventStore === true)
    this.#context(name)
    if (name === '_admin') fail('AXONIQ-2304', '_admin cannot be removed')
    this.#inCluster().contexts.delete(name)
    this.#changed()
  }

  async purgeContext(name: string): Promise<void> {
    this.#context(name)
    this.requests.push({ purgeContext: name })
  }

  nodes(): readonly NodeInfo[] {
    return [...(this.#cluster?.nodes.values() ?? [describe(this.node)])]
  }

  groups(): readonly GroupInfo[] {
    if (this.#cluster === undefined) return []
    const { groups, contexts, pending } = this.#cluster
    return [...groups].sort().map(([name, { leader, roles }]) => ({
      name,
      leader,
      roles: [...roles].map(([node, role]) => ({ node, role })),
      contexts: [...contexts].filter(([, { group }]) => group === name).map(([context]) => context),
      ...(pending.get(name) ?? SETTLED)
    }))
  }

  contexts(): readonly ContextDescription[] {
    const groups = this.groups()
    return [...(this.#cluster?.contexts ?? [])].sort().map(([context, { group, metaData }]) => {
      const { leader, roles, changePending, pendingSince, waitsFor } = groups.find(
        ({ name }) => name === group
      )!
      return {
        context,
        replicationGroup: group,
        metaData,
        leader,
        roles,
        changePending,
        pendingSince,
        waitsFor
      }
    })
  }

  groupIds(): ReadonlyMap<string, number> {
    return new Map(this.contexts().map(({ context }, id) => [context, id]))
  }

  /** Reports every node as fully caught up, unless `follow` has set a lag. */
  replicas(): readonly ReplicaStatus[] {
    return this.contexts()
      .filter(({ roles }) => roles.some(({ node }) => node === this.node))
      .map(({ context, leader, roles }) => ({
        context,
        state: leader === this.node ? 'leader' : 'follower',
        term: 1,
        committed: 10,
        applied: 10,
        failure: undefined,
        followers:
          leader !== this.node
            ? []
            : roles
                .filter(({ node }) => node !== this.node)
                .map(({ node, role }) => ({ node, role, ...UP_TO_DATE, ...this.#lags.get(node) }))
      }))
  }

  /** Sets how far a node lags behind in the groups that this node leads. */
  follow(node: string, status: Partial<FollowerStatus>): void {
    this.#lags.set(node, status)
  }

  replicaCounts(): [] {
    return []
  }

  health(isVisible?: (context: string) => boolean): HealthReport {
    return this.#evaluator.evaluate(this.#facts(), this.clock.now(), isVisible)
  }

  #facts(): ClusterObservation {
    const nodes = this.nodes().map(node => ({ ...node, isEmpty: false }))
    const stateOf = (name: string): MemberState => {
      const { isAnswering = true, behindMs = 0 } = this.#lags.get(name) ?? {}
      if (!nodes.some(node => node.name === name && node.connected)) return 'unreachable'
      return isAnswering ? (behindMs > 10_000 ? 'lagging' : 'healthy') : 'stopped'
    }
    const contexts = this.contexts().map(({ context, leader, roles }) => ({
      context,
      leader,
      primaries: roles.filter(({ role }) => role === 'PRIMARY').length,
      backupsNeeded: roles.some(({ role }) => role === 'ACTIVE_BACKUP') ? 1 : 0,
      members: roles.map(({ node, role }) => ({ node, role, state: stateOf(node) }))
    }))
    return { node: this.node, notJoined: this.notJoined, nodes, contexts }
  }

  onChange(listener: () => void): void {
    this.#listeners.add(listener)
    this.#cluster?.listeners.add(listener)
  }

  async transferLeadership(context: string, node?: string): Promise<string> {
    const group = this.#group(this.#context(context).group)
    const isPrimary = (name: string) => group.roles.get(name) === 'PRIMARY'
    const next = node ?? [...group.roles.keys()].find(name => name !== group.leader && isPrimary(name))
    if (next === undefined || !isPrimary(next)) {
      fail('AXONIQ-2310', `${node ?? 'No other node'} cannot lead ${context}`)
    }
    group.leader = next
    this.#changed()
    return next
  }

  /** Disconnects or reconnects a node. */
  connect(node: string, connected: boolean): void {
    const { nodes } = this.#inCluster()
    nodes.set(node, { ...nodes.get(node)!, connected })
    this.#changed()
  }

  /** Sets the leader or the pending change of a group. */
  disturb(
    group: string,
    { leader, pending }: { leader?: string | null; pending?: PendingChangeStatus }
  ): void {
    if (leader !== undefined) this.#group(group).leader = leader
    if (pending !== undefined) this.#inCluster().pending.set(group, pending)
    this.#changed()
  }

  #enter(cluster: Cluster): void {
    this.#cluster = cluster
    cluster.nodes.set(this.node, describe(this.node))
    for (const listener of this.#listeners) cluster.listeners.add(listener)
    cluster.changed()
  }

  #changed(): void {
    this.#cluster?.changed()
  }

  #addGroup(name: string, members: Iterable<NodeAndRole> | ReadonlyMap<string, string>): void {
    const roles = new Map(
      members instanceof Map
        ? members
        : [...(members as Iterable<NodeAndRole>)].map(({ node, role }) => [node, role])
    )
    this.#checkNodes([...roles].map(([node, role]) => ({ node, role })))
    const leader = [...roles].find(([, role]) => role === 'PRIMARY')?.[0]
    if (leader === undefined) fail('AXONIQ-2309', `The replication group ${name} needs a PRIMARY`)
    this.#inCluster().groups.set(name, { roles, leader })
  }

  #checkNodes(members: readonly NodeAndRole[]): void {
    for (const { node, role } of members) {
      if (!this.#inCluster().nodes.has(node))
        fail('AXONIQ-1301', `Node ${node} does not exist in this cluster`)
      if (!ROLES.includes(role)) fail('AXONIQ-2510', `Unknown role ${role}`)
    }
  }

  #inCluster(): Cluster {
    return (
      this.#cluster ??
      fail('AXONIQ-1400', `${this.node} is not in a cluster. Create one with POST /v1/context/init`)
    )
  }

  #group(name: string): Group {
    return (
      this.#inCluster().groups.get(name) ?? fail('AXONIQ-2108', `Replication group ${name} does not exist`)
    )
  }

  #context(name: string): Context {
    return this.#inCluster().contexts.get(name) ?? fail('AXONIQ-1302', `Context ${name} does not exist`)
  }
}

function describe(name: string): NodeInfo {
  const common = { grpcPort: 8124, httpPort: 8024, grpcInternalPort: 8224, connected: true, tags: {} }
  return { name, hostName: `${name}.example.com`, internalHostName: name, ...common }
}

function groupOf(cluster: Cluster, context: string): string {
  return cluster.contexts.get(context)?.group ?? fail('AXONIQ-1302', `Context ${context} does not exist`)
}

function checkLastPrimary({ roles }: Group, node: string): void {
  const primaries = [...roles].filter(([, role]) => role === 'PRIMARY')
  if (primaries.length === 1 && primaries[0]![0] === node) fail('AXONIQ-2310', `${node} is the last primary`)
}

function leave(group: Group, node: string): void {
  group.roles.delete(node)
  if (group.leader === node) group.leader = [...group.roles.keys()][0]!
}

function checkName(name: string): void {
  if (!NAME.test(name)) fail('AXONIQ-2308', `"${name}" is not a valid name`)
}

function fail(code: ErrorCode, message: string): never {
  throw new ServerError(code, message)
}
