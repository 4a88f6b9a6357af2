import type { ReadState } from '../../core/index.js'
import type { Membership } from '../../ports.js'
import type { Replica } from '../group/replica.js'
import { memberById } from '../members/membership.js'
import type { Peers } from '../members/peers.js'
import type { Ticks, Timing } from '../timing.js'
import type { ReadBarriers } from './read-barriers.js'

export interface ReaderNeeds {
  readonly replica: Pick<Replica, 'core' | 'membership' | 'applied' | 'isLeader' | 'hasLeader' | 'wake'>
  readonly reads: ReadBarriers
  readonly peers: Pick<Peers, 'notLeader'>
  readonly timing: Timing
  readonly ticks: Ticks
  readonly now: () => number
}

/** Decides what becomes of the waiting reads of one group: the leader is asked, or they are refused. */
export class Reader {
  constructor(private readonly needs: ReaderNeeds) {}

  /** True on a backup that has been without a leader for as long as a read waits for one. */
  get isLeftAlone(): boolean {
    const { replica, ticks, timing } = this.needs
    if (replica.hasLeader || !isBackup(replica.membership)) return false
    return replica.core.raft.electionElapsed * ticks.tickMs >= timing.waitForLeaderMs
  }

  /** Resolves when everything that was confirmed before the call is applied here. */
  wait(): Promise<void> {
    const { replica, reads, now } = this.needs
    const waiting = reads.wait(now())
    replica.wake()
    return waiting
  }

  ask(): void {
    const { replica, reads, now } = this.needs
    if (reads.hasQuestion && replica.hasLeader) reads.ask(replica.core, now())
  }

  confirm(answer: ReadState): void {
    this.needs.reads.confirm(answer, this.needs.replica.applied.index)
  }

  /** Ends reads that have waited too long, for their confirmation or for a leader. */
  expire(nowMs: number): void {
    const { replica, reads, peers, timing } = this.needs
    if (reads.count === 0) return
    const { minElectionMs, readTimeoutMs, waitForLeaderMs } = timing
    reads.expire(nowMs - readTimeoutMs)
    if (!replica.isLeader && reads.askAgain(nowMs - minElectionMs)) replica.wake()
    if (replica.hasLeader) return
    const notLeader = () => peers.notLeader()
    if (!isBackup(replica.membership)) reads.expireWaiting(nowMs - waitForLeaderMs, notLeader)
    // Not earlier: a caller that accepts stale data checks `isLeftAlone` when its barrier fails.
    else if (this.isLeftAlone) reads.expireWaiting(nowMs, notLeader)
  }
}

/** True if this member's role stores the log and never leads. */
function isBackup(membership: Membership): boolean {
  const role = memberById(membership, membership.self)?.role
  return role !== undefined && role !== 'PRIMARY'
}
