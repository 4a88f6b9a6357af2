import type { ReadState } from '../../core/index.js'
import type { Membership } from '../../ports.js'
import type { ReadBarriers } from '../group/read-barriers.js'
import type { Replica } from '../group/replica.js'
import type { GroupPeers } from '../members/group-peers.js'
import { memberById } from '../members/membership.js'
import type { TickSettings, Timing } from '../timing.js'

export interface ReadCoordinatorDeps {
  readonly replica: Pick<Replica, 'core' | 'membership' | 'applied' | 'isLeader' | 'hasLeader' | 'wake'>
  readonly reads: ReadBarriers
  readonly peers: Pick<GroupPeers, 'notLeader'>
  readonly timing: Timing
  readonly ticks: TickSettings
  readonly now: () => number
}

/** Sends ReadIndex requests for a group's waiting reads, and rejects the reads that time out. */
export class ReadCoordinator {
  constructor(private readonly deps: ReadCoordinatorDeps) {}

  /** Whether this member is a backup that has had no leader for at least `waitForLeaderMs`. */
  get isLeaderlessBackup(): boolean {
    const { replica, ticks, timing } = this.deps
    if (replica.hasLeader || !isBackup(replica.membership)) return false
    return replica.core.raft.electionElapsed * ticks.tickMs >= timing.waitForLeaderMs
  }

  /** Resolves once this node has applied everything that was committed before the call. */
  wait(): Promise<void> {
    const { replica, reads, now } = this.deps
    const waiting = reads.wait(now())
    replica.wake()
    return waiting
  }

  sendRequest(): void {
    const { replica, reads, now } = this.deps
    if (reads.isRequestDue && replica.hasLeader) reads.sendRequest(replica.core, now())
  }

  confirm(readState: ReadState): void {
    this.deps.reads.confirm(readState, this.deps.replica.applied.index)
  }

  /** Rejects reads that have timed out waiting for confirmation or for a leader. */
  expire(nowMs: number): void {
    const { replica, reads, peers, timing } = this.deps
    if (reads.count === 0) return
    const { minElectionMs, readTimeoutMs, waitForLeaderMs } = timing
    reads.expire(nowMs - readTimeoutMs)
    if (!replica.isLeader && reads.retryRequest(nowMs - minElectionMs)) replica.wake()
    if (replica.hasLeader) return
    const notLeader = () => peers.notLeader()
    if (!isBackup(replica.membership)) reads.expireWaiting(nowMs - waitForLeaderMs, notLeader)
    // Wait until `isLeaderlessBackup` is true. When the barrier fails, callers check that flag to decide whether to serve stale data.
    else if (this.isLeaderlessBackup) reads.expireWaiting(nowMs, notLeader)
  }
}

/** Returns whether this member is a backup, meaning that it stores the log but never leads. */
function isBackup(membership: Membership): boolean {
  const role = memberById(membership, membership.self)?.role
  return role !== undefined && role !== 'PRIMARY'
}
