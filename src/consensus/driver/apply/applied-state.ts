import { type Logger, reasonOf } from '../../../kernel/index.js'
import { decodeConfChange, type Entry, EntryKind, type Index, type Message } from '../../core/index.js'
import type { GroupPosition, Membership, StateMachine } from '../../ports.js'
import { GroupFailedError } from '../errors.js'
import type { PendingProposals } from '../group/pending-proposals.js'
import type { ReadBarriers } from '../group/read-barriers.js'
import type { Replica } from '../group/replica.js'
import type { StoredLog } from '../log/stored-log.js'
import type { CommitGate } from '../members/commit-gate.js'
import type { GroupPeers } from '../members/group-peers.js'
import { membershipAfter } from '../members/membership.js'
import type { Inbox } from '../messages/inbox.js'
import type { ConsensusMetrics } from '../metrics.js'

export interface AppliedStateDeps {
  readonly replica: Pick<
    Replica,
    'group' | 'core' | 'applied' | 'membership' | 'history' | 'stateDigest' | 'stop' | 'wake' | 'changed'
  >
  readonly machine: Pick<StateMachine, 'featureVersionMax' | 'useFeatureVersion' | 'stateDigest'>
  readonly pending: Pick<PendingProposals, 'applied'>
  readonly reads: Pick<ReadBarriers, 'applied'>
  readonly inbox: Pick<Inbox, 'deliver'>
  readonly view: Pick<StoredLog, 'settle'>
  readonly peers: Pick<GroupPeers, 'storedByActive'>
  readonly gate: Pick<CommitGate, 'rule'>
  readonly logger: Logger
  readonly metrics: ConsensusMetrics
  /** Called after the configuration entry at `index` has been applied. */
  readonly configured: (before: Membership, index: Index) => void
}

/** Updates the replica's position, membership and digests after each applied entry, and resolves the callers that wait for the entry. */
export class AppliedState {
  #seenIndex: Index = 0
  #movedMs = 0
  #checkedMs = 0

  constructor(private readonly deps: AppliedStateDeps) {}

  /** Index of the last entry that was applied or is covered by an installed state. */
  get index(): Index {
    return this.deps.replica.applied.index
  }

  /** How long committed entries have been waiting without the applied index advancing. */
  get idleMs(): number {
    return this.#checkedMs - this.#movedMs
  }

  checkProgress(nowMs: number): void {
    const { replica } = this.deps
    const { index } = replica.applied
    if (index !== this.#seenIndex || index >= replica.core.raft.log.committed) this.#movedMs = nowMs
    this.#seenIndex = index
    this.#checkedMs = nowMs
    if (this.idleMs > 0) replica.changed()
  }

  entryApplied(entry: Entry, result: unknown): void {
    const { replica, machine, pending, reads, metrics } = this.deps
    const { index, term } = entry
    const isForMachine = entry.kind === EntryKind.normal && entry.data.length > 0
    replica.applied = { index, term }
    replica.history.applied(entry)
    replica.stateDigest.applied(index, isForMachine ? machine.stateDigest?.() : undefined)
    metrics.appliedEntries++
    pending.applied(index, term, result)
    reads.applied(index)
  }

  batchApplied(responses: readonly Message[]): void {
    const { replica, inbox, view, peers } = this.deps
    const { index } = replica.applied
    inbox.deliver(responses)
    // Entries that are applied locally and stored on every active member are unlikely to be read again soon.
    view.settle(index, peers.storedByActive(index))
    replica.wake()
    replica.changed()
  }

  /** Applies a configuration entry. */
  configure(entry: Entry): void {
    const { replica, machine, gate, configured } = this.deps
    const change = decodeConfChange(entry.data)
    const before = replica.membership
    replica.core.applyConfChange(entry.index, change, conf => {
      replica.membership = membershipAfter(before, conf, change)
      return gate.rule
    })
    if (replica.membership.rules !== before.rules) applyFeatureVersion(machine, replica)
    configured(before, entry.index)
  }

  /** Applies a configuration entry to the core only. The installed state already includes the change, but the core may not have it. */
  applyConfigurationToCore(entry: Entry): void {
    this.deps.replica.core.applyConfChange(entry.index, decodeConfChange(entry.data))
  }

  /** Advances the replica to the position of a state received from another node. Entries up to that position are not applied again. */
  installed(position: GroupPosition): void {
    const { replica, machine } = this.deps
    const { index, term, membership, stateDigest } = position
    if (membership !== undefined) replica.membership = { ...membership, self: replica.membership.self }
    replica.history.reset(position)
    replica.stateDigest.reset(index, stateDigest)
    replica.applied = { index, term }
    applyFeatureVersion(machine, replica)
  }

  /** Stops the group on this node, because skipping the entry would make this replica diverge. Other groups keep running. */
  applyFailed(entry: Entry | undefined, cause: unknown): void {
    const { replica, logger } = this.deps
    const { group } = replica
    const index = entry?.index ?? replica.applied.index
    logger.error({ group, index, error: cause }, 'stopping replication group: failed to apply an entry')
    replica.stop(
      new GroupFailedError(
        `Replication group ${group} has stopped at log index ${index}: ${reasonOf(cause)}. Restart the node; if the group stops again, report this error along with the server log`,
        cause
      )
    )
  }
}

/**
 * Switches the state machine to the feature version in the membership. Version changes are log entries, so all members switch at the same
 * index. Throws `GroupFailedError` if this build does not support the version.
 */
export function applyFeatureVersion(
  machine: Pick<StateMachine, 'featureVersionMax' | 'useFeatureVersion'>,
  { group, membership }: Pick<Replica, 'group' | 'membership'>
): void {
  const { rules: featureVersion = 1 } = membership
  const { featureVersionMax = 1 } = machine
  if (featureVersion > featureVersionMax) {
    throw new GroupFailedError(
      `Replication group ${group} requires feature version ${featureVersion}, but this node only supports up to ${featureVersionMax}: upgrade this node`
    )
  }
  machine.useFeatureVersion?.(featureVersion)
}
