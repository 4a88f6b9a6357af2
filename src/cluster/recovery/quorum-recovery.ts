import { formatList } from '../../kernel/index.js'
import { ServerError } from '../../wire/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import { findGroup } from '../metadata/members.js'
import { ADMIN_CONTEXT } from '../metadata/names.js'
import type { ContextRecord, RecoveryDecision, RecoveryRecord } from '../metadata/records.js'
import type { MetadataWriter } from '../routing/metadata-writer.js'
import type { NodeReports } from '../routing/node-reports.js'
import { ClusterRpc, type ReplicaSummary } from '../rpc/protocol.js'
import { type RecoveryPreview, recoveryWarnings } from './preview.js'

export interface QuorumRecoveryOptions extends ClusterDeps {
  readonly changes: MetadataWriter
  readonly reports: NodeReports
  readonly replicaSummaries: () => readonly ReplicaSummary[]
  /** Reopens this node as a single-node cluster. */
  readonly reopenAlone: (order: RecoveryDecision) => Promise<void>
}

/**
 * What to recover. `context` selects one context. `replicationGroup` selects every context in that group that has lost its quorum. If
 * neither is set, the whole cluster is recovered.
 */
export interface RecoveryScope {
  readonly context?: string | undefined
  readonly replicationGroup?: string | undefined
}

export interface RecoveryRequest extends RecoveryScope, Pick<RecoveryPreview, 'node' | 'cluster'> {
  /** Who requested the recovery, for the audit record. */
  readonly by: string
}

const LEADING_MS_MAX = 60_000
const POLL_MS = 100

/** Lets an operator recover from permanent quorum loss, using this node's replicas (ADR 19). */
export class QuorumRecovery {
  #isBusy = false

  constructor(private readonly options: QuorumRecoveryOptions) {}

  /** The past recoveries, oldest first. */
  get records(): readonly RecoveryRecord[] {
    return this.options.admin.metadata.recoveries
  }

  /** Returns what `recover` would do, without changing anything. Rejects with AXONIQ-2311 if recovery is not possible or not needed. */
  async preview(scope: RecoveryScope): Promise<RecoveryPreview> {
    const { node, rpc } = this.options
    const { metadata } = this.options.admin
    const { records, replicas } = this.#plan(scope)
    const members = metadata.membersOf(isCluster(scope) ? metadata.admin : records[0]!)
    const without = members
      .map(member => member.node)
      .filter(name => name !== node)
      .sort()
    const responses = await Promise.all(
      without.map(name => rpc.call(name, ClusterRpc.replicas, {}).catch(() => undefined))
    )
    const warnings = recoveryWarnings({
      contexts: records.map(({ name }) => name),
      contextsWithQuorum: this.#withQuorum(records).map(({ name }) => name),
      node,
      replicas,
      stoppedOn: name => records.filter(record => this.#isStoppedOn(name, record)).map(({ name }) => name),
      corrupt: records.filter(record => this.#corruptionOn(node, record)).map(({ name }) => name),
      others: new Map(without.map((name, i) => [name, responses[i]]))
    })
    const group = records[0]?.replicationGroup
    const staying = metadata.contexts.filter(
      other => other.replicationGroup === group && !replicas.some(replica => replica.context === other.name)
    )
    if (!isCluster(scope) && staying.length > 0)
      warnings.push(
        `The recovered contexts will move to a new replication group. Nothing changes for ${formatList(staying.map(({ name }) => name))} in ${group}.`
      )
    return { node, cluster: metadata.cluster!, without, copies: replicas, warnings }
  }

  /**
   * Performs the recovery, and resolves with the surviving replicas. `node` and `cluster` must match the preview, because a proxy may have
   * routed the preview request and this request to different nodes.
   */
  async recover(request: RecoveryRequest): Promise<readonly ReplicaSummary[]> {
    const { node, admin, changes, clock, reopenAlone } = this.options
    const { records, replicas } = this.#plan(request)
    if (request.node !== node || request.cluster !== admin.metadata.cluster)
      throw rejection(
        `this is node ${node} of cluster ${admin.metadata.cluster}, but the request names a different node or cluster`
      )
    const contexts = replicas.map(({ context: name, lastToken }) => ({ name, lastToken }))
    const recovery = { atMs: clock.now(), by: request.by, contexts }
    this.#isBusy = true
    try {
      if (isCluster(request)) await reopenAlone(recovery)
      else {
        const [first] = records as [ContextRecord]
        await changes.send({
          kind: 'continueContexts',
          group: first.replicationGroup,
          node,
          member: this.#ownIdIn(first)!,
          recovery
        })
        await this.#waitUntilLeader(records)
      }
    } finally {
      this.#isBusy = false
    }
    return this.#summariesOf(records)
  }

  async #waitUntilLeader(records: readonly ContextRecord[]): Promise<void> {
    const { node, consensus, eventStore, reports, clock } = this.options
    const deadlineMs = clock.monotonicMs() + LEADING_MS_MAX
    while (!records.every(({ name, group }) => consensus.leaderOf(group) === node && eventStore.has(name))) {
      if (clock.monotonicMs() >= deadlineMs)
        throw new ServerError(
          'AXONIQ-10003',
          `The recovery is recorded, but ${node} has not become leader yet. It keeps retrying; see its log`
        )
      await reports.waitForChange(POLL_MS)
    }
  }

  #plan(scope: RecoveryScope) {
    const { metadata, corruption, isOpen } = this.options.admin
    if (this.#isBusy || !isOpen)
      throw rejection(
        'this node is still starting, or a recovery is already in progress. Wait for it to finish'
      )
    if (metadata.cluster === undefined)
      throw rejection('this node is not in a cluster. Send the request to a node that still has its data')
    const obstacle = corruption ?? this.options.eventStore.lowDiskSpaceReason
    if (obstacle !== undefined) throw rejection(obstacle)
    const isAdminWorking = this.#withQuorum([metadata.admin]).length > 0
    if (isCluster(scope) && isAdminWorking)
      throw rejection(
        `${ADMIN_CONTEXT} still has a quorum. If a context has lost its quorum, specify it with -c`
      )
    if (!isCluster(scope) && !isAdminWorking)
      throw rejection(
        `${ADMIN_CONTEXT} has no quorum. Start its nodes, or omit -c and -g to recover the whole cluster`
      )
    const records = isCluster(scope) ? metadata.contexts : this.#lostContexts(scope)
    return { records, replicas: this.#summariesOf(records) }
  }

  #lostContexts({ context, replicationGroup }: RecoveryScope): ContextRecord[] {
    const { metadata } = this.options.admin
    if (context !== undefined && replicationGroup !== undefined)
      throw rejection('specify either a context or a replication group, not both')
    if (replicationGroup !== undefined) findGroup(metadata.snapshot(), replicationGroup)
    else if (context !== ADMIN_CONTEXT && metadata.find(context!) === undefined)
      throw new ServerError('AXONIQ-1302', `Context ${context} does not exist`)
    const named = metadata.contexts.filter(
      other => other.name === context || other.replicationGroup === replicationGroup
    )
    const working = new Set(this.#withQuorum(named))
    const lost = named.filter(record => !working.has(record))
    if (lost.length === 0)
      throw rejection(
        `${context ?? replicationGroup} still has a quorum. Remove lost nodes with unregister-node`
      )
    const stored = new Set(this.#summariesOf(lost).map(replica => replica.context))
    const usable = lost.filter(record => stored.has(record.name) && this.#ownIdIn(record) !== undefined)
    if (usable.length === 0)
      throw rejection(
        `${this.options.node} has no usable replica of ${context ?? replicationGroup}. Use -S to send the request to a node that has one`
      )
    // A node has a single member id per replication group, so recover only the contexts in which this node has the same id.
    return usable.filter(record => this.#ownIdIn(record) === this.#ownIdIn(usable[0]!))
  }

  /** Returns the contexts that have a leader, or enough running primaries to elect one. */
  #withQuorum(records: readonly ContextRecord[]): ContextRecord[] {
    const { admin, reports } = this.options
    const all = [reports.ownReport(), ...admin.metadata.nodes.map(({ name }) => reports.reportOf(name))]
    return records.filter(({ group }) => {
      const members = all.flatMap(groups => groups?.get(group) ?? [])
      const running = members.filter(({ role, isStuck }) => role === 'PRIMARY' && !isStuck)
      const primaries = Math.max(1, ...running.map(report => report.primaries ?? 0))
      return running.length * 2 > primaries || members.some(({ leads }) => leads !== undefined)
    })
  }

  #isStoppedOn(node: string, record: ContextRecord): boolean {
    const hasFailed = this.options.reports
      .failingOn(node)
      .some(({ context, work }) => work === 'storage' && context === record.name)
    return hasFailed || this.#corruptionOn(node, record)?.isClosed === true
  }

  #corruptionOn(node: string, record: ContextRecord) {
    return this.options.reports.integrityOf(node)?.corrupt.find(({ group }) => group === record.group)
  }

  #summariesOf(records: readonly ContextRecord[]): ReplicaSummary[] {
    const names = new Set(records.map(({ name }) => name))
    return this.options.replicaSummaries().filter(({ context }) => names.has(context))
  }

  /**
   * Returns this node's member id in a context. For a replica whose journal was lost, returns the node's new id: the replica is not
   * running, and will be recovered under that id.
   */
  #ownIdIn(record: ContextRecord): number | undefined {
    const { node, admin, consensus } = this.options
    return (
      consensus.membershipOf(record.group)?.self ??
      admin.metadata.membersOf(record).find(member => member.node === node)?.id
    )
  }
}

function isCluster({ context, replicationGroup }: RecoveryScope): boolean {
  return context === undefined && replicationGroup === undefined
}

function rejection(reason: string): ServerError {
  return new ServerError('AXONIQ-2311', `Nothing was changed: ${reason}`)
}
