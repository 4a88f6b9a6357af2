import { type Index, type MemberId, type Message, MessageType, type Term } from '../../core/index.js'
import type { Fork, GroupPosition, LogHead } from '../../ports.js'
import type { Replica } from '../group/replica.js'
import type { GroupPeers } from '../members/group-peers.js'
import {
  decodeForkNotice,
  encodeForkNotice,
  followsAcknowledgedEntry,
  readLogDigest,
  readSampledDigest
} from '../messages/extensions.js'
import type { RaftSender } from '../messages/raft-sender.js'
import type { SharedResources } from '../shared.js'
import { findTerm, nextDigest, reachesBackTo } from './log-history.js'

/**
 * Intercepts messages from a forked history before they reach the core. Raft assumes that members never lose durable state. Restoring a
 * node from a cold backup or a VM snapshot violates that assumption, and the core would then overwrite or skip committed entries
 * (docs/adr/0027-history-identity.md). Raft guarantees every condition checked here, so a check can fail only after such a rollback.
 * The exception is a member that is so far behind that its history cannot be compared, which does not count as a match (ADR 55).
 */
export class ForkGuard {
  #blockedElection: Fork | undefined
  /** The forked members that have already been reported in this leader's server log. */
  readonly #logged = new Set<MemberId>()

  constructor(
    private readonly replica: Replica,
    private readonly peers: GroupPeers,
    private readonly sender: RaftSender,
    private readonly shared: SharedResources
  ) {}

  /** Set if a fork prevents this member and a peer from voting for each other. Cleared when the group has a leader again. */
  get blockedElection(): Fork | undefined {
    return this.#blockedElection
  }

  leaderChanged(): void {
    if (this.replica.hasLeader) this.#blockedElection = undefined
  }

  /** Returns true if a peer's message must be withheld from the core. Stops the replica if its history conflicts with the leader's. */
  intercept(message: Message): boolean {
    const isCurrent = message.term >= this.replica.core.raft.term
    switch (message.type) {
      case MessageType.append:
        return isCurrent && this.#interceptAppend(message)
      case MessageType.appendResponse:
        return this.#interceptAcknowledgement(message)
      case MessageType.heartbeat:
        return isCurrent && this.#interceptRollback(message, message.commit, undefined)
      case MessageType.forkNotice:
        if (isCurrent) this.stop(message.from, decodeForkNotice(message))
        return true
      case MessageType.preVote:
      case MessageType.preVoteResponse:
      case MessageType.vote:
      case MessageType.voteResponse:
        return this.#interceptVote(message)
      default:
        return false
    }
  }

  /** Returns whether a state offered by the leader conflicts with this replica's history. `position` describes the offered state. */
  contradictsState(position: GroupPosition): boolean {
    const { index, term, digest, terms = [], recentDigests = [] } = position
    const { committed } = this.replica.core.raft.log
    const firstRecent = index - recentDigests.length
    return (
      this.#contradicts(index, term, digest) ||
      (committed < index && this.#contradicts(committed, findTerm(position, committed), undefined)) ||
      recentDigests.some((value, i) =>
        this.#contradicts(firstRecent + i, findTerm(position, firstRecent + i), value)
      ) ||
      terms.some(([startTerm, first, ...digests]) =>
        digests.some((value, i) => this.#contradicts(first + i, startTerm, value))
      )
    )
  }

  /** Returns whether an offered state's terms reach back to this replica's commit index. If not, `contradictsState` proves nothing. */
  canCompareState(position: GroupPosition): boolean {
    const { committed: index } = this.replica.core.raft.log
    return reachesBackTo(position, { index, term: this.replica.termAt(index) ?? 0 })
  }

  /**
   * Stops the replica because the leader has a different history. The call has no effect while committed entries remain unapplied, because
   * the stopped replica's state must reflect its whole history. The leader keeps resending its messages, so the call is repeated.
   */
  stop(leader: MemberId, head: LogHead, { isIncomparable = false } = {}): void {
    const { replica } = this
    if (replica.applied.index >= replica.core.raft.log.committed)
      replica.failOnFork({
        ...this.#fork('diverged', leader, head),
        ...(isIncomparable && { isIncomparable })
      })
  }

  /** Checks an append for a fork. The core cannot: it compares only terms, and ignores entries at or below its commit index. */
  #interceptAppend(append: Message): boolean {
    const { from, term, index, logTerm, entries, commit } = append
    if (!this.#contradicts(index, logTerm, readLogDigest(append)) && !this.#contradictsEntries(append))
      return followsAcknowledgedEntry(append) && this.#interceptRollback(append, index, logTerm)
    this.stop(from, { index: Math.max(commit, index + entries.length), term })
    return true
  }

  /** Compares the append's entries with those that this log already has at the same indexes. In steady state there is no overlap. */
  #contradictsEntries(append: Message): boolean {
    const { core, history } = this.replica
    const { lastIndex } = core.raft.log
    if (append.index >= lastIndex) return false
    // A leader that does not know its digest sends none. In that case only the entries are compared, not the log that precedes them.
    const isAttached = this.replica.termAt(append.index) === append.logTerm
    let digest = readLogDigest(append) ?? (isAttached ? history.digestAt(append.index) : undefined)
    for (const entry of append.entries) {
      if (entry.index > lastIndex) break
      if (digest !== undefined) digest = nextDigest(digest, entry)
      if (this.#contradicts(entry.index, entry.term, digest)) return true
    }
    return false
  }

  /** A member responds to an outdated append with its own commit index. The leader checks that its log has the same entry there. */
  #interceptAcknowledgement(response: Message): boolean {
    const { replica, sender, peers } = this
    const { from, term, index, logTerm, reject } = response
    const { raft } = replica.core
    if (reject || term !== raft.term || !replica.isLeader) return false
    const { lastIndex } = raft.log
    if (index <= lastIndex && !this.#differs(index, logTerm || undefined, readLogDigest(response)))
      return false
    sender.send(encodeForkNotice({ to: from, from: replica.membership.self, term }, lastIndex))
    if (!this.#logged.has(from))
      this.shared.logger.error(
        { group: replica.group, member: peers.nodeOf(from), memberIndex: index, lastIndex },
        'a member has committed entries that this leader is missing, because a node was restored from an older copy. See docs/how-to/resolve-a-forked-history.md'
      )
    this.#logged.add(from)
    return true
  }

  /**
   * Checks that this member has not lost an entry that it acknowledged earlier, such as the entry at a heartbeat's commit index. The leader
   * would never resend such an entry.
   */
  #interceptRollback(message: Message, index: Index, term: Term | undefined): boolean {
    const { replica } = this
    const { committed, lastIndex } = replica.core.raft.log
    if (index <= committed) return false
    if (index <= lastIndex && !this.#differs(index, term, readLogDigest(message))) return false
    replica.failOnFork(this.#fork('rolledBack', message.from, { index, term: message.term }))
    return true
  }

  /**
   * Members with different histories do not vote for each other, so a forked minority cannot depose the majority. Neither member stops,
   * because neither knows which history the group will follow. The same goes for a peer whose history is too old to be compared.
   */
  #interceptVote(message: Message): boolean {
    const { from, voteCommit: index, voteCommitTerm: term } = message
    if (term === 0) return false
    const isForked =
      this.#contradicts(index, term, readLogDigest(message)) ||
      this.#contradictsSample(message) ||
      this.#lacksVotersCommit(message)
    if (!isForked && !this.#hasForgotten({ index, term })) return false
    const fork = this.#fork('blockedElection', from, { index, term })
    if (!this.replica.hasLeader) this.#blockedElection = isForked ? fork : { ...fork, isIncomparable: true }
    return true
  }

  /**
   * Returns whether a voter grants its vote although this log lacks an entry that the voter has committed. Such a candidate must not win
   * (Raft §5.4.3). This finds a fork even if the candidate's own commit index, which is stored lazily, is too old to show it.
   */
  #lacksVotersCommit({ type, reject, voteCommit: index, voteCommitTerm: term }: Message): boolean {
    const isGrant = !reject && (type === MessageType.voteResponse || type === MessageType.preVoteResponse)
    const { lastIndex, lastTerm } = this.replica.core.raft.log
    // A grant may be sent long after it was decided. An entry that is not from an earlier term may simply have been committed since.
    return isGrant && term < lastTerm && (index > lastIndex || this.#differs(index, term, undefined))
  }

  /** Returns whether this member has committed an entry at a peer's commit index, but no longer knows anything about it. */
  #hasForgotten(head: LogHead): boolean {
    const { replica } = this
    const isCompacted = head.index <= replica.applied.index && replica.termAt(head.index) === undefined
    return isCompacted && !replica.history.reachesBackTo(head)
  }

  #contradictsSample(vote: Message): boolean {
    const { voteCommit, voteCommitTerm: term } = vote
    const sample = readSampledDigest(vote)
    if (sample === undefined) return false
    // The sample is one of the first entries of its term, so that term began later in the sender's history.
    if (this.replica.history.isPastStartOf(term, sample.index)) return true
    // If the sender has not committed the sampled entry, this log may legitimately have an entry from another term at that index.
    const isComparable = sample.index <= voteCommit || this.replica.termAt(sample.index) === term
    return isComparable && this.#contradicts(sample.index, term, sample.digest)
  }

  /**
   * Returns whether this log conflicts with a peer's entry. The peer's entry must be committed, or be in the current leader's log. It may
   * replace a local entry only if the local entry is uncommitted and from another term (Raft §5.4). If both entries have the same term, the
   * logs must be identical up to that index (§5.3).
   */
  #contradicts(index: Index, term: Term | undefined, digest: number | undefined): boolean {
    const { replica } = this
    const mustMatch =
      index <= replica.core.raft.log.committed || (term !== undefined && replica.termAt(index) === term)
    return mustMatch && this.#differs(index, term, digest)
  }

  /** Looks only for proof of a difference, so a term or digest that is unknown on either side is skipped. */
  #differs(index: Index, term: Term | undefined, digest: number | undefined): boolean {
    const { replica } = this
    if (term !== undefined && (replica.termAt(index) ?? term) !== term) return true
    return digest !== undefined && (replica.history.digestAt(index) ?? digest) !== digest
  }

  #fork(kind: Fork['kind'], peer: MemberId, peerHead: LogHead): Fork {
    const { replica, peers } = this
    const { lastIndex: index, lastTerm: term } = replica.core.raft.log
    return {
      kind,
      head: { index, term },
      peer: peers.nodeOf(peer) ?? `member ${peer}`,
      peerId: peer,
      peerHead
    }
  }
}
