import { StorageFullError } from '../../../storage/index.js'
import { NONE } from '../../core/index.js'
import type { PendingProposals } from '../group/pending-proposals.js'
import type { Replica } from '../group/replica.js'
import type { BatchWaiters } from '../log/batch-waiters.js'
import type { LogWriter } from '../log/log-writer.js'
import type { CommitGate } from '../members/commit-gate.js'
import type { GroupPeers } from '../members/group-peers.js'
import type { Limits } from '../options.js'
import type { Timing } from '../timing.js'

export interface ProposerDeps {
  readonly replica: Pick<Replica, 'core' | 'isLeader' | 'hasLeader' | 'failure' | 'wake'>
  readonly pending: Pick<
    PendingProposals,
    'count' | 'waiting' | 'accepted' | 'rejectWaiting' | 'expire' | 'expireWaiting'
  >
  readonly peers: Pick<GroupPeers, 'notLeader'>
  readonly gate: Pick<CommitGate, 'commitsLocally' | 'whyNotCommitted'>
  readonly writer: Pick<LogWriter, 'refusal' | 'fillingBytes'>
  readonly batchWaiters: Pick<BatchWaiters, 'wait'>
  readonly limits: Limits
  readonly timing: Timing
}

/** Decides whether a group's waiting proposals are passed to the core, held back or rejected. */
export class Proposer {
  constructor(private readonly deps: ProposerDeps) {}

  /** Number of proposals that the core has not accepted yet. */
  get waiting(): number {
    return this.deps.pending.waiting.length
  }

  /** Returns the error with which to reject new proposals, or undefined if they are accepted. */
  refusal(): Error | undefined {
    const { replica, peers, writer } = this.deps
    if (replica.failure !== undefined) return replica.failure
    // If there is no leader, the proposal waits, because this node may be elected.
    if (!replica.isLeader && replica.hasLeader) return peers.notLeader()
    const { refusal } = writer
    return refusal === undefined ? undefined : new StorageFullError(refusal.message)
  }

  /** Passes as many waiting proposals to the core as the size limits allow. */
  offer(): void {
    const { replica, pending, peers, writer } = this.deps
    const { waiting } = pending
    if (waiting.length === 0) return
    const { raft } = replica.core
    if (!replica.isLeader) {
      // Without a leader, keep waiting. A later rejection can name the new leader, which is more useful to the client.
      if (replica.hasLeader) pending.rejectWaiting(() => peers.notLeader())
      return
    }
    const { refusal } = writer
    if (refusal !== undefined) {
      pending.rejectWaiting(() => new StorageFullError(refusal.message))
      return
    }
    // Hold proposals during a leadership transfer, so that this node can still accept them if the transfer fails.
    if (raft.leadTransferee !== NONE) return
    const count = this.#countThatFits()
    if (count === 0) return
    const taken = count === waiting.length ? waiting : waiting.slice(0, count)
    const first = raft.log.lastIndex + 1
    if (replica.core.propose(taken.map(proposal => proposal.data)) === undefined)
      pending.accepted(count, first, raft.term)
  }

  /** Schedules another step for when the next batch opens, if some proposals did not fit. Called at the end of each step. */
  awaitNextBatch(waitingBefore: number): void {
    const { replica, writer, batchWaiters } = this.deps
    const remaining = this.waiting
    if (remaining > 0 && writer.fillingBytes > 0) batchWaiters.wait(replica, remaining < waitingBefore)
  }

  /** Rejects proposals that have waited too long for a result or a leader. They never time out if this node can commit alone. */
  expire(nowMs: number): void {
    const { replica, pending, peers, gate, timing } = this.deps
    if (pending.count === 0) return
    if (!gate.commitsLocally) pending.expire(nowMs - timing.proposalTimeoutMs, () => gate.whyNotCommitted())
    if (!replica.isLeader) pending.expireWaiting(nowMs - timing.waitForLeaderMs, () => peers.notLeader())
  }

  /** Returns how many proposals fit within the batch and uncommitted size limits. If nothing is pending, the first proposal always fits. */
  #countThatFits(): number {
    const { replica, pending, writer, limits } = this.deps
    const { uncommittedBytes, options } = replica.core.raft
    const isEmpty = uncommittedBytes === 0 && writer.fillingBytes === 0
    const capacityBytes = Math.min(
      limits.batchBytesMax - writer.fillingBytes,
      options.uncommittedBytesMax - uncommittedBytes
    )
    let bytes = 0
    let count = 0
    for (const { data } of pending.waiting) {
      bytes += data.length
      if (bytes > capacityBytes && !(isEmpty && count === 0)) break
      count++
    }
    return count
  }
}
