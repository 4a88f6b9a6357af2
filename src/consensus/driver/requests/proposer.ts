import { StorageFullError } from '../../../storage/index.js'
import { NONE } from '../../core/index.js'
import type { Replica } from '../group/replica.js'
import type { BatchRoom } from '../log/batch-room.js'
import type { LogWriter } from '../log/log-writer.js'
import type { CommitGate } from '../members/commit-gate.js'
import type { Peers } from '../members/peers.js'
import type { Limits } from '../options.js'
import type { Timing } from '../timing.js'
import type { PendingProposals } from './pending-proposals.js'

export interface ProposerNeeds {
  readonly replica: Pick<Replica, 'core' | 'isLeader' | 'hasLeader' | 'failure' | 'wake'>
  readonly pending: Pick<
    PendingProposals,
    'count' | 'waiting' | 'taken' | 'refuseWaiting' | 'expire' | 'expireWaiting'
  >
  readonly peers: Pick<Peers, 'notLeader'>
  readonly gate: Pick<CommitGate, 'isDecidedHere' | 'whyNotCommitted'>
  readonly writer: Pick<LogWriter, 'refusal' | 'fillingBytes'>
  readonly batchRoom: Pick<BatchRoom, 'wait'>
  readonly limits: Limits
  readonly timing: Timing
}

/** Decides what becomes of the waiting proposals of one group: the core gets them, they wait, or they are refused. */
export class Proposer {
  constructor(private readonly needs: ProposerNeeds) {}

  /** How many proposals the core has not taken yet. */
  get waiting(): number {
    return this.needs.pending.waiting.length
  }

  /** Why proposals are refused here now. Undefined: they are accepted. */
  refusal(): Error | undefined {
    const { replica, peers, writer } = this.needs
    if (replica.failure !== undefined) return replica.failure
    // Without a leader, a proposal waits: this node may become the leader.
    if (!replica.isLeader && replica.hasLeader) return peers.notLeader()
    const { refusal } = writer
    return refusal === undefined ? undefined : new StorageFullError(refusal.message)
  }

  /** Gives the core as many waiting proposals as fit. */
  offer(): void {
    const { replica, pending, peers, writer } = this.needs
    const { waiting } = pending
    if (waiting.length === 0) return
    const { raft } = replica.core
    if (!replica.isLeader) {
      // Without a leader, proposals wait: clients are helped more by the name of the next leader than by an immediate refusal.
      if (replica.hasLeader) pending.refuseWaiting(() => peers.notLeader())
      return
    }
    const { refusal } = writer
    if (refusal !== undefined) {
      pending.refuseWaiting(() => new StorageFullError(refusal.message))
      return
    }
    // Proposals wait during a leadership transfer. If it fails, this node continues with them.
    if (raft.leadTransferee !== NONE) return
    const count = this.#countThatFits()
    if (count === 0) return
    const taken = count === waiting.length ? waiting : waiting.slice(0, count)
    const first = raft.log.lastIndex + 1
    if (replica.core.propose(taken.map(proposal => proposal.data)) === undefined)
      pending.taken(count, first, raft.term)
  }

  /** At the end of a turn: proposals that did not fit get another turn when the next batch begins. */
  awaitRoom(waitingBefore: number): void {
    const { replica, writer, batchRoom } = this.needs
    const left = this.waiting
    if (left > 0 && writer.fillingBytes > 0) batchRoom.wait(replica, left < waitingBefore)
  }

  /** Rejects proposals that have waited too long, for their result or for a leader. Those that need no other node never expire. */
  expire(nowMs: number): void {
    const { replica, pending, peers, gate, timing } = this.needs
    if (pending.count === 0) return
    if (!gate.isDecidedHere) pending.expire(nowMs - timing.proposalTimeoutMs, () => gate.whyNotCommitted())
    if (!replica.isLeader) pending.expireWaiting(nowMs - timing.waitForLeaderMs, () => peers.notLeader())
  }

  /** How many proposals fit into the batch to the log and the limit of uncommitted bytes. The first always fits if both are empty. */
  #countThatFits(): number {
    const { replica, pending, writer, limits } = this.needs
    const { uncommittedBytes, options } = replica.core.raft
    const isEmpty = uncommittedBytes === 0 && writer.fillingBytes === 0
    const room = Math.min(
      limits.batchBytesMax - writer.fillingBytes,
      options.uncommittedBytesMax - uncommittedBytes
    )
    let bytes = 0
    let count = 0
    for (const { data } of pending.waiting) {
      bytes += data.length
      if (bytes > room && !(isEmpty && count === 0)) break
      count++
    }
    return count
  }
}
