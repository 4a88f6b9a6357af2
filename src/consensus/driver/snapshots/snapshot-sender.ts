import { reasonOf } from '../../../kernel/index.js'
import {
  type Index,
  isMember,
  type MemberId,
  type Message,
  type SnapshotMeta,
  type Term
} from '../../core/index.js'
import type { GroupPosition, Membership, StateSource } from '../../ports.js'
import {
  type FailureStreak,
  isPastFailurePoint,
  type TransferHeader,
  type TransferResult,
  type TransferSlots,
  updateStreak
} from '../../transfer/index.js'
import type { Replica } from '../group/replica.js'
import type { GroupPeers } from '../members/group-peers.js'
import { memberById, storesLog } from '../members/membership.js'
import type { SharedResources } from '../shared.js'

/** Delay before a state is offered to a peer again after a failed attempt. */
const RETRY_MS = 1000
/** An offered state is released after this time if the core has not asked to send it. */
const OFFER_MS = 10_000

interface Offer {
  readonly source: StateSource
  /** Whether the offer's transfer slot comes from the pool for small states. */
  readonly isSmall: boolean
  readonly untilMs: number
}

/** Sends a group's state to peers that cannot catch up from the log. */
export class SnapshotSender {
  #newest: GroupPosition
  readonly #opening = new Set<MemberId>()
  readonly #offers = new Map<MemberId, Offer>()
  /** Bytes sent so far by each transfer in progress. */
  readonly #sending = new Map<MemberId, number>()
  readonly #failures = new Map<MemberId, FailureStreak>()
  readonly #notBeforeMs = new Map<MemberId, number>()
  #received: GroupPosition | undefined
  readonly #signalReady = () => this.replica.withCore(core => core.snapshotReady())

  constructor(
    position: GroupPosition,
    private readonly replica: Replica,
    private readonly peers: GroupPeers,
    private readonly shared: SharedResources
  ) {
    this.#newest = position
  }

  isSendingTo(peer: MemberId): boolean {
    return this.#sending.has(peer)
  }

  /** Returns the peer's streak of failed transfers, if any. Returns undefined once a new attempt gets further than the failed ones. */
  failuresOf(peer: MemberId): FailureStreak | undefined {
    const streak = this.#failures.get(peer)
    return streak === undefined || isPastFailurePoint(streak, this.#sending.get(peer) ?? 0)
      ? undefined
      : streak
  }

  checkpointed(position: GroupPosition): void {
    if (position.index > this.#newest.index) this.#newest = position
  }

  /** The lowest index of the states that are offered or being sent, or Infinity. Their receivers will need the entries after it. */
  get pinnedIndex(): Index {
    const offered = [...this.#offers.values()].map(({ source }) => source.position.index)
    return Math.min(this.shared.transfers.pinnedIndex(this.replica.group) ?? Infinity, ...offered)
  }

  /** Makes newly added members receive a state transfer first, even if the log has all entries (`force-snapshot-on-join`). */
  requireForNewMembers(before: Membership): void {
    const { replica } = this
    const canTransfer = replica.machine.transfer !== undefined && this.shared.transport !== undefined
    if (!replica.isLeader || !canTransfer || !this.shared.stateOnJoin) return
    for (const member of replica.membership.members) {
      if (storesLog(member) && memberById(before, member.id) === undefined)
        replica.core.setNeedsSnapshot(member.id, true)
    }
  }

  /**
   * Returns the metadata of a state to send to the peer. If no state is ready, starts opening one and returns undefined; the core retries
   * later. The peer rejects any state that does not list it as a member. If the peer is a new voter, such a rejection could block commits.
   */
  offerFor(peer: MemberId): SnapshotMeta | undefined {
    const offer = this.#offers.get(peer)
    if (offer !== undefined) {
      const { index, term, membership } = offer.source.position
      return { index, term, conf: membership!.conf }
    }
    void this.#open(peer)
    return undefined
  }

  /** Starts the state transfer for a snapshot message from the core, and always reports the result back to the core. */
  send(message: Message): void {
    const { replica, peers } = this
    const { transfers, transport, metrics } = this.shared
    const { to: peer, from, term } = message
    const offer = this.#offers.get(peer)
    const node = peers.nodeOf(peer)
    if (offer === undefined || node === undefined || transport === undefined) {
      replica.withCore(core => core.reportSnapshot(peer, false))
      return
    }
    this.#offers.delete(peer)
    this.#sending.set(peer, 0)
    metrics.snapshotsSent++
    const header: TransferHeader = { group: replica.group, from, to: peer, term }
    const { source, isSmall } = offer
    const onChunk = (bytes: number) => this.#sending.set(peer, this.#sending.get(peer)! + bytes)
    const obsoleteReason = () => this.#obsoleteReason(peer, term)
    const open = (bytes: Buffer) => transport.openStream(node, bytes)
    void transfers
      .send({ header, source, isSmall, onChunk, obsoleteReason, open })
      .then(result => this.#sent(peer, result, transfers.slots(isSmall)))
  }

  /** Records the position of a received state that has just been installed. Called before the core is notified. */
  received(position: GroupPosition): void {
    this.#received = position
  }

  /** Discards the stored log after the core has replaced it with the received state. */
  logReplaced({ index, term }: SnapshotMeta): void {
    if (this.#received?.index === index) this.#newest = this.#received
    this.shared.log.dropPrefix(this.replica.group, { index, term })
  }

  /** Releases the offered states that the core has not sent in time, or will not send. */
  expireOffers(nowMs: number): void {
    if (this.#failures.size > 0 && !this.replica.isLeader) this.#failures.clear()
    for (const [peer, { source, isSmall, untilMs }] of this.#offers) {
      if (nowMs < untilMs && this.#obsoleteReason(peer, this.replica.core.raft.term) === undefined) continue
      this.#offers.delete(peer)
      source.release()
      this.shared.transfers.slots(isSmall).release()
    }
  }

  stop(): void {
    this.expireOffers(Number.POSITIVE_INFINITY)
  }

  /** Returns why there is no point in sending a state to the peer on behalf of the leader of `term`, or undefined if there is. */
  #obsoleteReason(peer: MemberId, term: Term): string | undefined {
    const { replica, peers } = this
    const { raft } = replica.core
    if (replica.failure !== undefined) return 'the group has stopped on this node'
    if (!replica.isLeader || raft.term !== term) return 'this node is no longer the leader'
    if (!raft.tracker.progress.has(peer)) return 'the receiver has been removed from the group'
    return peers.isUnreachable(peer) ? `node ${peers.nodeOf(peer)} is unreachable` : undefined
  }

  async #open(peer: MemberId): Promise<void> {
    const { replica } = this
    const { transfers, now } = this.shared
    const { transfer } = replica.machine
    const nowMs = now()
    if (transfer === undefined || this.#opening.has(peer) || this.#sending.has(peer)) return
    if (nowMs < (this.#notBeforeMs.get(peer) ?? 0)) return
    const isSmall = transfer.isSmall?.() === true
    if (!transfers.slots(isSmall).take(this.#signalReady)) return
    this.#opening.add(peer)
    this.#notBeforeMs.set(peer, nowMs + RETRY_MS)
    try {
      const source = await transfer.openSource(this.#minStateIndexFor(peer))
      const { membership } = source.position
      const isUsable =
        replica.failure === undefined && membership !== undefined && isMember(membership.conf, peer)
      if (isUsable) this.#offers.set(peer, { source, isSmall, untilMs: now() + OFFER_MS })
      else source.release()
    } catch (error) {
      transfers.logOfferFailure(replica.group, peer, error)
      this.#count(peer, { ok: false, reason: 'failed', message: reasonOf(error) })
      // Fall back to sending log entries, provided that the log goes back far enough.
      replica.withCore(core => core.setNeedsSnapshot(peer, false))
    } finally {
      this.#opening.delete(peer)
    }
    if (this.#offers.has(peer)) this.#signalReady()
    else transfers.slots(isSmall).release()
  }

  /**
   * Returns the lowest index that a state for this peer may have. The latest checkpoint qualifies if it lists the peer as a member.
   * Otherwise the state must include the entry that added the peer.
   */
  #minStateIndexFor(peer: MemberId): Index {
    const { membership, index } = this.#newest
    const includesPeer = membership !== undefined && isMember(membership.conf, peer)
    return includesPeer ? index : this.replica.core.raft.confIndex
  }

  #count(peer: MemberId, result: TransferResult): void {
    const streak = updateStreak(this.#failures.get(peer), result, this.#sending.get(peer) ?? 0)
    if (streak === undefined) this.#failures.delete(peer)
    else this.#failures.set(peer, streak)
  }

  #sent(peer: MemberId, result: TransferResult, slots: TransferSlots): void {
    const { clock, metrics, now } = this.shared
    const isInstalled = result.ok
    this.#count(peer, result)
    this.#sending.delete(peer)
    if (isInstalled) slots.release()
    else {
      // Hold the slot for a while. Otherwise the waiting groups would contact a busy or failing peer in rapid succession.
      clock.after(RETRY_MS, () => slots.release())
      metrics.snapshotsFailed++
      this.#notBeforeMs.set(peer, now() + RETRY_MS)
    }
    this.replica.withCore(core => core.reportSnapshot(peer, isInstalled))
  }
}
