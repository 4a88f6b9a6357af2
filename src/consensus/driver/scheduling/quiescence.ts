import { type MemberId, type Message, MessageType, NONE } from '../../core/index.js'
import type { Replica } from '../group/replica.js'
import type { GroupPeers } from '../members/group-peers.js'
import { hasQuiesceFlag } from '../messages/extensions.js'
import type { SharedResources } from '../shared.js'

/**
 * Quiesces an idle group (docs/adr/0020-quiescent-groups.md). The group then receives fewer ticks, which stretches its heartbeat interval
 * and its timeouts. Messages, proposals and reads are handled as usual, and Raft's safety does not depend on ticks. The leader initiates
 * this by setting the quiesce flag in its heartbeats. Followers slow down and echo the flag, and then the leader slows down too.
 */
export class Quiescence {
  #isOffered = false
  #isAgreed = false
  /** On a follower: the leader's node name, if its last heartbeat had the quiesce flag. */
  #offeredBy: string | undefined
  #activity = -1

  constructor(
    private readonly replica: Replica,
    private readonly peers: GroupPeers,
    private readonly shared: SharedResources
  ) {}

  /** Whether the group is quiescent. A follower wakes up if the leader's node goes silent, so that it detects a failure in time. */
  get isQuiescent(): boolean {
    return this.#isAgreed || this.shared.liveness.isLive(this.#offeredBy)
  }

  /** Whether outgoing heartbeats and heartbeat responses carry the quiesce flag. */
  get shouldSetFlag(): boolean {
    return this.#isOffered || this.#offeredBy !== undefined
  }

  /** Updates the state from a peer's message. Called after the core has processed the message. */
  observe(message: Message): void {
    const { replica, peers } = this
    if (message.from !== replica.core.raft.leader) return
    if (message.type === MessageType.heartbeat)
      this.#offeredBy = hasQuiesceFlag(message) ? peers.leaderNode : undefined
    // The leader has stepped down or restarted.
    else if (message.type === MessageType.preVote) this.#offeredBy = undefined
  }

  /** On the leader, decides whether to quiesce. `mustStayAwake` receives the followers' node names and can veto. Called once a second. */
  update(mustStayAwake: (nodes: readonly (string | undefined)[]) => boolean): void {
    const { replica, peers } = this
    if (!replica.isLeader || replica.failure !== undefined) return
    const { id: self, log, reads, tracker, leadTransferee } = replica.core.raft
    const others = tracker.ids.filter(id => id !== self)
    const activity = log.lastIndex + reads.lastSequence
    const isIdle = activity === this.#activity && log.committed === log.lastIndex && leadTransferee === NONE
    const wasOffered = this.#isOffered
    this.#activity = activity
    this.#isOffered = !mustStayAwake(others.map(id => peers.nodeOf(id))) && isIdle
    this.#isAgreed =
      wasOffered && this.#isOffered && this.#haveFollowersQuiesced(others.filter(id => peers.isActive(id)))
  }

  roleChanged(): void {
    this.#isOffered = false
    this.#isAgreed = false
    if (this.#offeredBy !== this.peers.leaderNode) this.#offeredBy = undefined
  }

  /** The leader slows down only while in contact with a quorum. Otherwise it needs every tick, to detect quorum loss and step down. */
  #haveFollowersQuiesced(active: readonly MemberId[]): boolean {
    const { replica, peers } = this
    const { voters } = replica.core.raft.tracker.config
    const hasMajority = 2 * (1 + active.filter(id => voters.has(id)).length) > voters.size
    return (
      hasMajority &&
      active.every(id => peers.reportOf(id)?.isQuiescent && this.shared.liveness.isLive(peers.nodeOf(id)))
    )
  }
}
