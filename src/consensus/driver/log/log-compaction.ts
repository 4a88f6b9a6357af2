import type { Index, Message } from '../../core/index.js'
import type { LogHead } from '../../ports.js'
import type { Replica } from '../group/replica.js'
import type { GroupPeers } from '../members/group-peers.js'
import { readCatchUpIndex } from '../messages/extensions.js'
import type { SharedResources } from '../shared.js'

/** A member that has been silent for this long no longer keeps entries in the log. */
const RECENT_MS = 60_000
/** All groups of a node together keep at most this many times `Limits.catchUpBytesMax`. */
const NODE_FACTOR = 8
const NOTHING = Number.POSITIVE_INFINITY

/**
 * Discards the entries that a checkpoint covers (Raft §7), except for those that other members are about to need:
 *
 * - the entries that follow a state which is being sent;
 * - the entries that a recently heard member lacks, within `Limits.catchUpBytesMax`. After a pause or a restart, it then catches up
 *   without a state transfer. The other voters keep the same entries, because one of them may be the leader by then.
 */
export class LogCompaction {
  /** The latest checkpoint that this group has taken since it started. */
  #checkpoint: LogHead | undefined
  /** This group's share of `SharedResources.catchUp`. */
  #keptBytes = 0
  /** The catch-up index of the leader's last heartbeat. */
  #announced: Index = NOTHING
  /** When this node last heard a leader's heartbeat, or became the leader. */
  #leaderSeenMs = 0

  constructor(
    private readonly replica: Replica,
    private readonly peers: GroupPeers,
    /** Returns the lowest index of the states that the group is sending, or Infinity. */
    private readonly pinnedIndex: () => Index,
    private readonly shared: SharedResources
  ) {}

  /** The index after which a recently heard member may need entries, or Infinity if no entries are kept for that. */
  get catchUpIndex(): Index {
    const { replica, peers } = this
    const { raft } = replica.core
    if (!raft.isPromotable || replica.failure !== undefined) return NOTHING
    const recentMs = this.shared.now() - RECENT_MS
    if (!replica.isLeader) return this.#leaderSeenMs > recentMs ? this.#announced : NOTHING
    let lowest = NOTHING
    for (const [id, { match }] of raft.tracker.progress) {
      if (id === raft.id || match >= lowest) continue
      // A new leader has yet to hear from the members, so it gives each of them the full time.
      if (Math.max(peers.reportOf(id)?.lastContactMs ?? 0, this.#leaderSeenMs) > recentMs) lowest = match
    }
    return lowest
  }

  /** Updates the state from a peer's message. Called after the core has processed the message. */
  observe(message: Message): void {
    const index = readCatchUpIndex(message)
    if (index === undefined || message.from !== this.replica.core.raft.leader) return
    this.#announced = index
    this.#leaderSeenMs = this.shared.now()
  }

  leaderChanged(): void {
    if (this.replica.isLeader) this.#leaderSeenMs = this.shared.now()
  }

  /**
   * Compacts the log after a checkpoint has become durable. The limits apply only here, so a member that has just installed a state has
   * until the next checkpoint to catch up, however many entries it lacks.
   */
  checkpointed(position: LogHead): void {
    const { catchUp, limits } = this.shared
    if (position.index > (this.#checkpoint?.index ?? -1)) this.#checkpoint = position
    this.advance()
    const { catchUpBytesMax } = limits
    if (this.#keptBytes >= catchUpBytesMax || catchUp.bytes > NODE_FACTOR * catchUpBytesMax) this.release()
  }

  /** Discards the entries that are no longer needed, because the members have caught up or have been silent for too long. */
  advance(): void {
    // A full disk needs the space.
    this.#compact(this.shared.writer.refusal === undefined ? this.catchUpIndex : NOTHING)
  }

  /** Discards the entries that are kept for members to catch up. */
  release(): void {
    this.#compact(NOTHING)
  }

  #compact(catchUpIndex: Index): void {
    const { group } = this.replica
    const { log, catchUp } = this.shared
    const checkpoint = this.#checkpoint
    if (checkpoint === undefined) return
    const limit = Math.min(checkpoint.index, this.pinnedIndex())
    const index = Math.min(limit, catchUpIndex)
    const term = index === checkpoint.index ? checkpoint.term : log.term(group, index)
    if (term !== undefined && index >= log.firstIndex(group)) log.dropPrefix(group, { index, term })
    const keptBytes = log.firstIndex(group) <= limit ? log.liveBytes(group) : 0
    catchUp.bytes += keptBytes - this.#keptBytes
    this.#keptBytes = keptBytes
  }
}
