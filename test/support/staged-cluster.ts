import { HealthEvaluator } from '../../src/cluster/health/evaluator.js'
import type { ClusterObservation, MemberState } from '../../src/cluster/health/observation.js'
import type {
  Administration,
  ContextDescription,
  FollowerStatus,
  GroupInfo,
  HealthReport,
  NodeInfo,
  PendingChangeStatus,
  ReplicaStatus
} from '../../src/cluster/index.js'
import type { Clock } from '../../src/kernel/index.js'
import type { CallRights } from '../../src/wire/index.js'

interface Group extends PendingChangeStatus {
  readonly roles: Map<string, string>
  readonly contexts: string[]
  leader: string | null
}

/** It has the type of a whole `Administration`, but lacks the methods that change a cluster. */
export interface StagedAdministration extends StagedCluster, Omit<Administration, keyof StagedCluster> {}

const UP_TO_DATE = { isAnswering: true, behindEntries: 0, behindBytes: 0, behindMs: 0 }

/**
 * Returns what `node-1` reports about a cluster whose state the test sets, for code that only displays that state. A real cluster passes
 * through most such states briefly, and is too slow with 50 nodes. To test code that changes a cluster, use `test/cluster/memory`.
 */
export function stagedCluster(clock: Pick<Clock, 'now'> = Date): StagedAdministration {
  return new StagedCluster(clock) as StagedAdministration
}

class StagedCluster implements Partial<Administration> {
  readonly node = 'node-1'
  readonly cluster = 'c1'
  isJoining = false
  isRejoining = false
  isUnregistered = false
  /** The context properties that the health of every context is evaluated against. */
  properties: Record<string, string> = {}
  readonly #nodes = new Map<string, NodeInfo>()
  readonly #groups = new Map<string, Group>()
  readonly #lags = new Map<string, Partial<FollowerStatus>>()
  readonly #evaluator = new HealthEvaluator()

  constructor(private readonly clock: Pick<Clock, 'now'>) {
    this.addNode(this.node)
  }

  get isInitialised(): boolean {
    return this.#groups.size > 0
  }

  get isAdminNode(): boolean {
    return this.isInitialised
  }

  hasCaughtUp(_context: string): boolean {
    return true
  }

  /** Adds `_admin` and these contexts, each in a replication group of its own that this node leads. */
  form(...contexts: string[]): void {
    for (const name of ['_admin', ...contexts]) {
      const roles = new Map([[this.node, 'PRIMARY']])
      this.#groups.set(name, {
        roles,
        contexts: [name],
        leader: this.node,
        changePending: false,
        pendingSince: 0
      })
    }
  }

  addContext(context: string, group: string): void {
    this.#groups.get(group)!.contexts.push(context)
  }

  /** Adds a node with this role in these replication groups. */
  addNode(name: string, groups: Iterable<string> = this.#groups.keys(), role = 'PRIMARY'): void {
    const common = { grpcPort: 8124, httpPort: 8024, grpcInternalPort: 8224, connected: true, tags: {} }
    this.#nodes.set(name, { name, hostName: `${name}.example.com`, internalHostName: name, ...common })
    for (const group of groups) this.#groups.get(group)!.roles.set(name, role)
  }

  /** Disconnects or reconnects a node. */
  connect(node: string, connected: boolean): void {
    this.#nodes.set(node, { ...this.#nodes.get(node)!, connected })
  }

  /** Sets the leader or the pending change of a group. */
  disturb(
    group: string,
    { pending, ...leader }: { leader?: string | null; pending?: PendingChangeStatus }
  ): void {
    Object.assign(this.#groups.get(group)!, leader, pending)
  }

  /** Sets how far a node lags behind in the groups that this node leads. */
  follow(node: string, status: Partial<FollowerStatus>): void {
    this.#lags.set(node, status)
  }

  nodes(): readonly NodeInfo[] {
    return [...this.#nodes.values()]
  }

  groups(): readonly GroupInfo[] {
    return [...this.#groups].sort().map(([name, group]) => ({
      ...group,
      name,
      roles: [...group.roles].map(([node, role]) => ({ node, role }))
    }))
  }

  contexts(): readonly ContextDescription[] {
    return this.groups().flatMap(({ name, contexts, ...group }) =>
      contexts.map(context => ({ ...group, context, replicationGroup: name, metaData: {} }))
    )
  }

  /** Reports every node as fully caught up, unless `follow` has set a lag. */
  replicas(): readonly ReplicaStatus[] {
    return this.contexts().map(({ context, leader, roles }) => ({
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

  health(rights?: CallRights): HealthReport {
    return this.#evaluator.evaluate(
      this.#facts(),
      this.clock.now(),
      name => rights?.sees(name) ?? true,
      rights
    )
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
      properties: this.properties,
      primaries: roles.filter(({ role }) => role === 'PRIMARY').length,
      backupsNeeded: roles.some(({ role }) => role === 'ACTIVE_BACKUP') ? 1 : 0,
      members: roles.map(({ node, role }) => ({ node, role, state: stateOf(node) }))
    }))
    return { node: this.node, notJoined: undefined, nodes, contexts }
  }
}
