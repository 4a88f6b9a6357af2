import { type MemberId, type Message, MessageType, NONE } from '../../core/index.js'
import type { Replica } from '../group/replica.js'
import type { Peers } from '../members/peers.js'
import { hasRestMark } from '../messages/extensions.js'
import type { HeardNodes } from './heard-nodes.js'

export interface RestNeeds {
  readonly replica: Pick<Replica, 'core' | 'isLeader' | 'failure'>
  readonly peers: Pick<Peers, 'nodeOf' | 'leaderNode' | 'isActive' | 'reportOf'>
  readonly heardNodes: Pick<HeardNodes, 'has'>
}

/**
 * Lets an idle group rest: it gets only a part of the ticks, and so sends fewer heartbeats and waits longer for them. Messages,
 * proposals and reads are handled as ever, and nothing that Raft promises depends on ticks (docs/adr/0020-idle-groups-rest.md).
 * The leader marks its heartbeats, followers slow down and mark their answers, and then the leader slows down.
 */
export class Rest {
  #isOffered = false
  #isAgreed = false
  /** On a follower: the node of the leader whose last heartbeat was marked. */
  #offeredBy: string | undefined
  #activity = -1

  constructor(private readonly needs: RestNeeds) {}

  /** A follower rests only while it hears other groups from its leader's node, so the loss of that node is noticed in time. */
  get isResting(): boolean {
    return this.#isAgreed || this.needs.heardNodes.has(this.#offeredBy)
  }

  /** Whether heartbeats and their answers get the mark. */
  get isMarking(): boolean {
    return this.#isOffered || this.#offeredBy !== undefined
  }

  /** Called with each message of a peer, after the core has had it. */
  hear(message: Message): void {
    const { replica, peers } = this.needs
    if (message.from !== replica.core.raft.leader) return
    if (message.type === MessageType.heartbeat)
      this.#offeredBy = hasRestMark(message) ? peers.leaderNode : undefined
    // The leader has stepped down, or was started again.
    else if (message.type === MessageType.preVote) this.#offeredBy = undefined
  }

  /** Called once a second. `mustStayAwake` is asked with the nodes of the followers, if this node leads. */
  review(mustStayAwake: (nodes: readonly (string | undefined)[]) => boolean): void {
    const { replica, peers } = this.needs
    if (!replica.isLeader || replica.failure !== undefined) return
    const { id: self, log, reads, tracker, leadTransferee } = replica.core.raft
    const others = tracker.ids.filter(id => id !== self)
    const activity = log.lastIndex + reads.lastSequence
    const isIdle = activity === this.#activity && log.committed === log.lastIndex && leadTransferee === NONE
    const wasOffered = this.#isOffered
    this.#activity = activity
    this.#isOffered = !mustStayAwake(others.map(id => peers.nodeOf(id))) && isIdle
    this.#isAgreed =
      wasOffered && this.#isOffered && this.#haveAgreed(others.filter(id => peers.isActive(id)))
  }

  roleChanged(): void {
    this.#isOffered = false
    this.#isAgreed = false
    if (this.#offeredBy !== this.needs.peers.leaderNode) this.#offeredBy = undefined
  }

  /** A leader needs all ticks to find out that a member is lost, and to step down without a majority. */
  #haveAgreed(active: readonly MemberId[]): boolean {
    const { replica, peers, heardNodes } = this.needs
    const { voters } = replica.core.raft.tracker.config
    const hasMajority = 2 * (1 + active.filter(id => voters.has(id)).length) > voters.size
    return (
      hasMajority && active.every(id => peers.reportOf(id)?.isResting && heardNodes.has(peers.nodeOf(id)))
    )
  }
}
