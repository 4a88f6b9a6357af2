import { type Index, type MemberId, NONE } from '../../core/index.js'
import type { LeaderPin } from '../../ports.js'
import type { Replica } from '../group/replica.js'
import type { GroupPeers } from '../members/group-peers.js'
import { isConfChangePending, memberById } from '../members/membership.js'
import type { SharedResources } from '../shared.js'

/**
 * Moves leadership to a pinned or higher-priority member once that member has kept up with the log for `preferAfterMs`. Each leader change
 * is followed by a cooldown. Otherwise a flapping member would take over every time it came back.
 *
 * A pin is an operator's choice of a leader. It is recorded in the log, so that it survives elections and restarts.
 */
export class PreferredLeader {
  /** A pin that is not in the log yet. It holds for as long as this node remains the leader. */
  #requestedPin: LeaderPin | undefined
  #candidate: string | undefined
  #sinceMs = 0
  #pausedUntilMs = 0
  #committedBefore: Index = 0
  #leader: MemberId = NONE
  #ledSinceMs: number | undefined

  constructor(
    private readonly replica: Replica,
    private readonly peers: GroupPeers,
    private readonly shared: SharedResources
  ) {}

  /** The pin in effect, or undefined if there is none or it has expired. */
  get pin(): LeaderPin | undefined {
    const pin = this.#requestedPin ?? this.replica.membership.pin
    return pin?.untilMs === undefined || this.shared.clock.now() < pin.untilMs ? pin : undefined
  }

  /**
   * Pins leadership to this node, for `forMs` or indefinitely. Rejects with `NotLeaderError` on a follower. Usually resolves once the pin is
   * committed. If the log cannot take it now, `proposePin` stores it later.
   */
  async pinHere(forMs?: number): Promise<void> {
    const { replica, peers } = this
    if (!replica.isLeader) throw peers.notLeader()
    const member = replica.membership.self
    this.#requestedPin =
      forMs === undefined ? { member } : { member, untilMs: this.shared.clock.now() + forMs }
    const waitUntil = (holds: () => boolean) =>
      replica.waitUntil(this.shared.timing.transferTimeoutMs, () => !replica.isLeader || holds())
    await waitUntil(() => !isConfChangePending(replica.core))
    if (this.proposePin()) await waitUntil(() => this.#isPinStored())
    if (!replica.isLeader && !this.#isPinnedHere()) throw peers.notLeader()
  }

  /** Proposes the requested pin, if it is not stored yet. Returns whether it has done so. Called once a second on the leader. */
  proposePin(): boolean {
    if (this.#isPinStored()) this.#requestedPin = undefined
    return this.#requestedPin !== undefined && this.replica.proposeMetadata({ pin: this.#requestedPin })
  }

  leaderChanged(): void {
    this.#requestedPin = undefined
  }

  /** Returns the node that should take over leadership now, if any. Followers must also call this periodically, to track the leader. */
  find(nowMs: number): string | undefined {
    const { replica } = this
    this.#noteLeader(replica.core.raft.leader, nowMs)
    const candidate = replica.isLeader ? this.#higherPriorityMember(this.#committedBefore) : undefined
    this.#committedBefore = replica.core.raft.log.committed
    if (candidate !== this.#candidate) {
      this.#candidate = candidate
      this.#sinceMs = nowMs
    }
    if (candidate === undefined || nowMs < this.#pausedUntilMs) return undefined
    if (nowMs - this.#sinceMs < this.shared.timing.preferAfterMs) return undefined
    this.#pausedUntilMs = nowMs + this.shared.timing.preferPauseMs
    return candidate
  }

  /** Returns whether the leader has been unchanged for at least `preferPauseMs`. */
  isSettled(nowMs: number): boolean {
    const { timing } = this.shared
    return this.#ledSinceMs !== undefined && nowMs - this.#ledSinceMs >= timing.preferPauseMs
  }

  #isPinStored(): boolean {
    const { pin } = this.replica.membership
    return pin?.member === this.#requestedPin?.member && pin?.untilMs === this.#requestedPin?.untilMs
  }

  #isPinnedHere(): boolean {
    const { pin, self } = this.replica.membership
    return pin?.member === self
  }

  #noteLeader(leader: MemberId, nowMs: number): void {
    const { timing } = this.shared
    if (leader === NONE || leader === this.#leader) return
    if (this.#ledSinceMs !== undefined) this.#pausedUntilMs = this.#ledSinceMs + timing.preferPauseMs
    this.#leader = leader
    this.#ledSinceMs = nowMs
  }

  /** A member counts as caught up if it has the entries committed at the previous check. Under load, none has the very latest entry. */
  #higherPriorityMember(committedBefore: Index): string | undefined {
    const { replica, peers } = this
    const { tracker } = replica.core.raft
    const pinned = this.pin?.member
    if (pinned === replica.membership.self) return undefined
    const own = memberById(replica.membership, replica.membership.self)?.priority ?? 0
    let best: { readonly node: string; readonly priority: number } | undefined
    for (const { id, node, priority } of replica.membership.members) {
      const match = tracker.progress.get(id)?.match ?? 0
      const keepsUp = match > 0 && match >= committedBefore && peers.isFitToLead(id)
      if (!tracker.config.voters.has(id) || !keepsUp) continue
      if (id === pinned) return node
      if (priority > (best?.priority ?? own)) best = { node, priority }
    }
    return best?.node
  }
}
