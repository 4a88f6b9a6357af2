import { Fifo } from '../../../kernel/index.js'
import { StorageFullError } from '../../../storage/index.js'
import { type Index, NONE, type Term } from '../../core/index.js'
import { NotStoredError, OutcomeUnknownError } from '../errors.js'
import type { CommitGate } from '../members/commit-gate.js'
import type { GroupPeers } from '../members/group-peers.js'
import type { SharedResources } from '../shared.js'
import type { Replica } from './replica.js'

/** A pending proposal. `index` and `term` are 0 until the core has accepted it. */
interface Proposal {
  readonly data: Buffer
  readonly resolve: (result: unknown) => void
  readonly reject: (error: unknown) => void
  readonly proposedMs: number
  index: Index
  term: Term
}

/**
 * The pending proposals of one group: those waiting for the core to accept them, and those in the log, ordered by index. Decides whether
 * the waiting ones are passed to the core, held back or rejected.
 *
 * Once a proposal is in the log, only `applied` can give it a definite outcome. Callers cannot choose the error for such a proposal: every
 * other ending goes through `#giveUp`, which reports the outcome as unknown.
 */
export class PendingProposals {
  #waiting: Proposal[] = []
  readonly #inLog = new Fifo<Proposal>()
  /** Proposals whose entries this node overwrote after it became leader again. The entries may survive in another member's log. */
  #overwritten: Proposal[] = []

  constructor(
    private readonly replica: Replica,
    private readonly peers: GroupPeers,
    private readonly gate: CommitGate,
    private readonly shared: SharedResources
  ) {}

  get count(): number {
    return this.#waiting.length + this.#inLog.length + this.#overwritten.length
  }

  /** Number of proposals that the core has not accepted yet. */
  get waiting(): number {
    return this.#waiting.length
  }

  /** Returns the error with which to reject new proposals, or undefined if they are accepted. */
  refusal(): Error | undefined {
    const { replica, peers } = this
    if (replica.failure !== undefined) return replica.failure
    // If there is no leader, the proposal waits, because this node may be elected.
    if (!replica.isLeader && replica.hasLeader) return peers.notLeader()
    const { refusal } = this.shared.writer
    return refusal === undefined ? undefined : new StorageFullError(refusal.message)
  }

  add(proposal: Proposal): void {
    this.shared.budget.bytes += proposal.data.length
    this.#waiting.push(proposal)
  }

  /** Passes as many waiting proposals to the core as the size limits allow. */
  offer(): void {
    const { replica, peers, gate } = this
    const waiting = this.#waiting
    if (waiting.length === 0) return
    const { raft } = replica.core
    if (!replica.isLeader) {
      // Without a leader, keep waiting. A later rejection can name the new leader, which is more useful to the client.
      if (replica.hasLeader) this.#rejectWaiting(() => peers.notLeader())
      return
    }
    const { refusal } = this.shared.writer
    if (refusal !== undefined) {
      this.#rejectWaiting(() => new StorageFullError(refusal.message))
      return
    }
    // Hold proposals during a leadership transfer, so that this node can still accept them if the transfer fails.
    if (raft.leadTransferee !== NONE) return
    // The queue is shared by all groups, so one that waits for an unreachable backup must not fill it.
    if (
      raft.uncommittedBytes + waiting[0]!.data.length > raft.options.uncommittedBytesMax &&
      gate.isBlocked
    ) {
      this.#rejectWaiting(() => new NotStoredError(replica.group, gate.whyNotCommitted()))
      return
    }
    const count = this.#countThatFits()
    if (count === 0) return
    const taken = count === waiting.length ? waiting : waiting.slice(0, count)
    const first = raft.log.lastIndex + 1
    if (replica.core.propose(taken.map(proposal => proposal.data)) === undefined)
      this.accepted(count, first, raft.term)
  }

  /** Schedules another step for when the next batch opens, if some proposals did not fit. Called at the end of each step. */
  awaitNextBatch(waitingBefore: number): void {
    const { writer } = this.shared
    const remaining = this.waiting
    if (remaining > 0 && writer.fillingBytes > 0)
      writer.awaitNextBatch(this.replica, remaining < waitingBefore)
  }

  /** Records that the core has accepted the first `count` waiting proposals, at consecutive indexes starting at `first`. */
  accepted(count: number, first: Index, term: Term): void {
    while (this.#inLog.length > 0 && this.#inLog.last!.index >= first) {
      this.#overwritten.push(this.#inLog.pop()!)
    }
    const proposals = count === this.#waiting.length ? this.#waiting : this.#waiting.slice(0, count)
    this.#waiting = count === this.#waiting.length ? [] : this.#waiting.slice(count)
    for (let i = 0; i < count; i++) {
      const proposal = proposals[i]!
      proposal.index = first + i
      proposal.term = term
      this.#inLog.push(proposal)
    }
  }

  /**
   * Settles the proposal at `index` after that entry has been applied. If the terms differ, another leader's entry has overwritten the
   * proposal, which is then rejected with `NotStoredError`.
   */
  applied(index: Index, term: Term, result: unknown): void {
    const settle = (proposal: Proposal) => {
      if (proposal.index === index && proposal.term === term) proposal.resolve(result)
      else
        proposal.reject(
          new NotStoredError(this.replica.group, 'the leader changed, and the entry was overwritten')
        )
    }
    while (this.#inLog.length > 0 && this.#inLog.first!.index <= index) settle(this.#shiftInLog())
    if (this.#overwritten.length > 0)
      this.#takeOverwritten(proposal => proposal.index <= index).forEach(settle)
  }

  /** Rejects the proposals up to `index` after a state transfer has replaced the log. They may or may not be part of the new state. */
  rejectThrough(index: Index): void {
    this.#giveUp(
      proposal => proposal.index <= index,
      () => 'a state transfer replaced the log in the meantime'
    )
  }

  /** Rejects proposals that have waited too long for a result or a leader. They never time out if this node can commit alone. */
  expire(nowMs: number): void {
    if (this.count === 0) return
    const { replica, peers, gate } = this
    const { proposalTimeoutMs, waitForLeaderMs, maxElectionMs } = this.shared.timing
    if (!gate.commitsLocally) {
      // A former leader that has not learned the result by now is cut off, and the proposer should continue on another node.
      const timeoutMs = replica.isLeader
        ? proposalTimeoutMs
        : Math.min(proposalTimeoutMs, maxElectionMs + waitForLeaderMs)
      const beforeMs = nowMs - timeoutMs
      this.#giveUp(
        proposal => proposal.proposedMs <= beforeMs,
        () => gate.whyNotCommitted()
      )
      this.#expireWaiting(
        beforeMs,
        () => new NotStoredError(replica.group, 'the leader did not accept the entry in time')
      )
    }
    if (!replica.isLeader) this.#expireWaiting(nowMs - waitForLeaderMs, () => peers.notLeader())
  }

  /** Rejects the proposals made at or before `beforeMs` that the core has not accepted yet. */
  #expireWaiting(beforeMs: number, error: () => unknown): void {
    if (!this.#waiting.some(proposal => proposal.proposedMs <= beforeMs)) return
    const expired = this.#waiting.filter(proposal => proposal.proposedMs <= beforeMs)
    this.#waiting = this.#waiting.filter(proposal => proposal.proposedMs > beforeMs)
    this.#refuse(expired, error)
  }

  /**
   * Rejects all proposals, because the group has stopped or cannot write. Only those that the core has not accepted get `refusal`. The
   * others may still be committed: by other members, by this node after a restart, or in a preserved store.
   */
  rejectAll(refusal: Error, reason = refusal.message): void {
    this.#giveUp(
      () => true,
      () => reason
    )
    this.#rejectWaiting(() => refusal)
  }

  /** Rejects all proposals that the core has not accepted yet. They were definitely not stored. */
  #rejectWaiting(error: () => unknown): void {
    const refused = this.#waiting
    this.#waiting = []
    this.#refuse(refused, error)
  }

  /** Returns how many proposals fit within the batch and uncommitted size limits. If nothing is pending, the first proposal always fits. */
  #countThatFits(): number {
    const { writer, limits } = this.shared
    const { uncommittedBytes, options } = this.replica.core.raft
    const isEmpty = uncommittedBytes === 0 && writer.fillingBytes === 0
    const capacityBytes = Math.min(
      limits.batchBytesMax - writer.fillingBytes,
      options.uncommittedBytesMax - uncommittedBytes
    )
    let bytes = 0
    let count = 0
    for (const { data } of this.#waiting) {
      bytes += data.length
      if (bytes > capacityBytes && !(isEmpty && count === 0)) break
      count++
    }
    return count
  }

  #takeOverwritten(matches: (proposal: Proposal) => boolean): Proposal[] {
    const taken = this.#overwritten.filter(matches)
    this.#overwritten = this.#overwritten.filter(proposal => !matches(proposal))
    for (const { data } of taken) this.shared.budget.bytes -= data.length
    return taken
  }

  /** Stops waiting for the oldest proposals in the log, as long as they match. */
  #giveUp(matches: (proposal: Proposal) => boolean, reason: () => string): void {
    const error = () => new OutcomeUnknownError(this.replica.group, reason())
    for (const { reject } of this.#takeOverwritten(matches)) reject(error())
    while (this.#inLog.length > 0 && matches(this.#inLog.first!)) this.#shiftInLog().reject(error())
  }

  #refuse(proposals: readonly Proposal[], error: () => unknown): void {
    for (const { data, reject } of proposals) {
      this.shared.budget.bytes -= data.length
      reject(error())
    }
  }

  #shiftInLog(): Proposal {
    const proposal = this.#inLog.shift()!
    this.shared.budget.bytes -= proposal.data.length
    return proposal
  }
}
