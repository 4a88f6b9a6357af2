import { requireAdministratorPassword } from '../../access/index.js'
import { formatList, sleep } from '../../kernel/index.js'
import { NodeCallError } from '../../peers/index.js'
import { ServerError } from '../../wire/index.js'
import type { MetadataChange } from '../metadata/change.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import { ClusterMetadata } from '../metadata/cluster-metadata.js'
import { withIdentity } from '../metadata/deletions.js'
import { findContextUnableToElectFirstLeader } from '../metadata/first-quorum.js'
import { ADMIN_CONTEXT, ADMIN_GROUP } from '../metadata/names.js'
import { ClusterRpc } from '../rpc/protocol.js'
import type { NodeReports } from './node-reports.js'

export interface MetadataWriterOptions extends ClusterDeps {
  readonly reports: NodeReports
}

/** How long to wait for this node to apply a committed change. */
const APPLIED_MS_MAX = 5000
const APPLIED_POLL_MS = 5
const RETRY_MS = 50
/** How long to wait for the nodes to agree on a common feature version. */
const AGREED_MS_MAX = 10_000
/** How long to wait for a removal to become safe, for example for an initial member to create its replica. */
const REMOVAL_MS_MAX = 3000
/** The kinds of change that can remove a replica from a node. */
const REMOVALS: readonly MetadataChange['kind'][] = [
  'removeMember',
  'setMember',
  'setNodeRole',
  'unregisterNode'
]
/** Each removal is checked together with all pending ones, so their total cost is quadratic. */
const PENDING_REMOVALS_MAX = 100

/** Submits metadata changes to the leader of `_admin`, which may be this node or another node. */
export class MetadataWriter {
  /** Removals that have passed `#waitUntilSafe` but may not have been applied yet. */
  readonly #removals = new Set<MetadataChange>()
  /** Also counts the removals that are still waiting to become safe. */
  #pendingRemovals = 0

  constructor(private readonly options: MetadataWriterOptions) {}

  /**
   * Submits a change. Once it is committed, waits up to 5 s for this node to apply it, and then resolves. Rejects with a `ServerError` if
   * the change is invalid, with AXONIQ-2100 if there is no leader, and with AXONIQ-10003 if the outcome is unknown.
   */
  async send(change: MetadataChange): Promise<void> {
    await this.sendUntilApplied(change)
  }

  /** Like `send`, but resolves with whether this node has applied the change in time. */
  async sendUntilApplied(change: MetadataChange): Promise<boolean> {
    const { clock, waitForLeaderMs, reports, node, rpc } = this.options
    // Check support on the sending node, because a leader that runs an earlier release would not notice a new field.
    await this.requireSupport(change)
    const deadlineMs = clock.monotonicMs() + waitForLeaderMs
    /** Set once an attempt may have been committed. No later error can then claim that nothing was changed. */
    let unknown: ServerError | undefined
    for (;;) {
      // A single node always proposes locally: if it is not the leader, its own error is more informative than "no leader".
      const isAlone = this.options.admin.metadata.nodes.length <= 1
      const leader = isAlone ? node : reports.leaderOf(ADMIN_GROUP)
      try {
        if (leader === node) return await this.#waitUntilApplied(await this.proposeLocally(change))
        if (leader !== undefined)
          return await this.#waitUntilApplied((await rpc.call(leader, ClusterRpc.change, change)).index)
      } catch (error) {
        if (!(error instanceof ServerError)) throw error
        if (isIndeterminate(error)) unknown = this.#indeterminateError(error)
        // `registerNode` is idempotent, so it can be retried even if the outcome is unknown.
        const canRetry = isIndeterminate(error) ? change.kind === 'registerNode' : isRetryable(error)
        if (!canRetry) throw unknown ?? error
      }
      const remainingMs = deadlineMs - clock.monotonicMs()
      if (remainingMs <= 0) throw unknown ?? this.#noLeaderError()
      await reports.waitForChange(Math.min(remainingMs, leader === undefined ? remainingMs : RETRY_MS))
    }
  }

  /** Validates and proposes a change on the leader, and resolves with its log index. An invalid change never reaches the log. */
  async proposeLocally(change: MetadataChange): Promise<number> {
    if (!REMOVALS.includes(change.kind)) return this.#propose(change)
    if (this.#pendingRemovals >= PENDING_REMOVALS_MAX)
      throw new ServerError(
        'AXONIQ-1900',
        `Nothing was changed, because ${PENDING_REMOVALS_MAX} membership changes are already pending. Try again shortly`
      )
    this.#pendingRemovals++
    try {
      await this.#waitUntilSafe(change)
      return await this.#propose(change)
    } finally {
      this.#pendingRemovals--
      this.#removals.delete(change)
    }
  }

  #propose(change: MetadataChange): Promise<number> {
    const { admin, randomId } = this.options
    this.#validate(change)
    // Contexts can be created and deleted during a rolling upgrade too, so these fields are omitted rather than refused.
    const identified = withIdentity(change, randomId)
    return admin.propose(admin.unsupportedFieldsIn(identified).length === 0 ? identified : change)
  }

  #validate(change: MetadataChange): void {
    const { metadata } = this.options.admin
    const rejection = metadata.check(change)
    if (rejection !== undefined) throw rejection
    // The sender has checked a new password, but may not know the one that the user keeps.
    if (
      change.kind === 'access' &&
      change.change.kind === 'saveUser' &&
      change.change.user.password === undefined
    )
      requireAdministratorPassword(metadata.access, change.change.user)
  }

  /** Waits until the removal would leave every context with a quorum. Rejects with AXONIQ-2107 on timeout. */
  async #waitUntilSafe(change: MetadataChange): Promise<void> {
    const { clock, reports } = this.options
    const deadlineMs = clock.monotonicMs() + REMOVAL_MS_MAX
    for (;;) {
      const obstacle = this.#pendingRemoval(change) ?? this.#pendingElection(change)
      if (obstacle === undefined) {
        // An invalid removal must not be recorded, because every other removal in the same burst would pay for rejecting it again.
        this.#validate(change)
        return void this.#removals.add(change)
      }
      if (clock.monotonicMs() >= deadlineMs)
        throw new ServerError('AXONIQ-2107', `Nothing was changed, because ${obstacle}`)
      await reports.waitForChange(RETRY_MS)
    }
  }

  /**
   * Checks whether the node is still being removed from a group, which may need its vote to finish. Unregistering the node would not wait
   * for that group, because it waits only for the groups in which the node is still a desired member.
   */
  #pendingRemoval(change: MetadataChange): string | undefined {
    if (change.kind !== 'unregisterNode') return undefined
    const { name: node } = change
    const { metadata } = this.options.admin
    if (metadata.nodes.every(({ name, leaving }) => name !== node || leaving !== undefined)) return undefined
    const pending = metadata.contexts.find(
      context =>
        context.settled < metadata.groupOf(context).revision &&
        metadata.membersOf(context).every(member => member.node !== node) &&
        this.options.reports.mayVote(node, context.group)
    )
    return (
      pending &&
      `${node} may still be a voter in ${pending.name}. Try again when that context's membership change has completed; "myelin contexts" shows what it is waiting for`
    )
  }

  #pendingElection(change: MetadataChange): string | undefined {
    const { admin, reports } = this.options
    const after = new ClusterMetadata(admin.metadata.snapshot())
    for (const removal of [...this.#removals, change]) after.apply(removal)
    const stranded = findContextUnableToElectFirstLeader(admin.metadata, after, ({ group }) =>
      reports.firstElectionFacts(group)
    )
    return (
      stranded &&
      `${stranded.context} needs ${formatList(stranded.needed)} to elect its first leader, and no connected node has seen a leader yet. Try again when the context has a leader; "myelin status" shows what it is waiting for`
    )
  }

  /**
   * Rejects unless all nodes support every kind and field of the change. First waits for the nodes to agree on a feature version, which
   * takes a moment in a new cluster.
   */
  async requireSupport(change: MetadataChange): Promise<void> {
    const { admin, clock, reports, node, connected } = this.options
    const deadlineMs = clock.monotonicMs() + AGREED_MS_MAX
    while (admin.unsupportedFieldsIn(change).length > 0) {
      const others = admin.metadata.nodes.map(({ name }) => name).filter(name => name !== node)
      const older = others.filter(name => reports.isOlder(name))
      if (older.length > 0 || clock.monotonicMs() >= deadlineMs) {
        const missing = others.filter(name => !connected().includes(name))
        throw unsupportedChangeError(admin.unsupportedFieldsIn(change), older, missing)
      }
      await reports.waitForChange(RETRY_MS)
    }
  }

  /** Waits for this node to apply the change, so that a subsequent read sees it. Resolves with false on timeout. */
  async #waitUntilApplied(index: number): Promise<boolean> {
    const { admin, clock } = this.options
    const deadlineMs = clock.monotonicMs() + APPLIED_MS_MAX
    while (admin.appliedIndex < index && clock.monotonicMs() < deadlineMs) {
      await sleep(clock, APPLIED_POLL_MS)
    }
    await admin.reconciled()
    return admin.appliedIndex >= index
  }

  #noLeaderError(): ServerError {
    return new ServerError(
      'AXONIQ-2100',
      `The cluster configuration cannot be changed, because ${ADMIN_CONTEXT} has no leader. ${this.#describeQuorum()}`
    )
  }

  /** Creates the error for a change that the leader has accepted, but could not commit. It, or the next leader, may still do so. */
  #indeterminateError(cause: ServerError): ServerError {
    return new ServerError(
      'AXONIQ-10003',
      `The outcome of the change is unknown, because too few nodes acknowledged it in time (${cause.message}). ${this.#describeQuorum()}. Check whether the change was applied before you repeat it`,
      { cause }
    )
  }

  /** Describes how many nodes a quorum needs, which are missing, and what to do. */
  #describeQuorum(): string {
    const { admin, node, connected } = this.options
    const { members } = admin.metadata.groupOf(admin.metadata.admin)
    const primaries = members.filter(({ role }) => role === 'PRIMARY').map(member => member.node)
    const reachable = new Set([node, ...connected()])
    const missing = primaries.filter(name => !reachable.has(name))
    const needed = `A quorum requires ${Math.floor(primaries.length / 2) + 1} of its ${primaries.length} nodes`
    return missing.length === 0
      ? `${needed}, and all are connected. Try again shortly; if the problem persists, run "myelin cluster" to see why`
      : `${needed}, but ${missing.join(', ')} ${missing.length === 1 ? 'is' : 'are'} not connected. Start the missing nodes, or check the network between the nodes`
  }
}

function unsupportedChangeError(
  fields: readonly string[],
  older: readonly string[],
  missing: readonly string[]
): ServerError {
  const steps = [
    ...(older.length > 0 ? [`upgrade ${formatList(older)}`] : []),
    ...(missing.length > 0 ? [`start ${formatList(missing)} with this version`] : [])
  ]
  return new ServerError(
    'AXONIQ-2502',
    `Nothing was changed, because not all nodes have confirmed that they support ${formatList(fields)}: ${steps.join(', ') || 'wait a moment'}, then try again`
  )
}

/** Returns whether the change may or may not have been committed: the quorum timed out, or the leader was lost before it responded. */
function isIndeterminate(error: ServerError): boolean {
  return error.code === 'AXONIQ-10003' || (error.code === 'AXONIQ-1500' && !isRetryable(error))
}

/** Returns whether the change was definitely not stored: the target is no longer the leader, or the request never reached it. */
function isRetryable(error: ServerError): boolean {
  const wasNotDelivered =
    error instanceof NodeCallError && error.isUnprocessed && error.code === 'AXONIQ-1500'
  return wasNotDelivered || error.code === 'AXONIQ-1100' || error.code === 'AXONIQ-2100'
}
