import { type Index, type MemberId, NONE } from '../../core/index.js'
import type { Replica } from '../group/replica.js'
import type { GroupPeers } from '../members/group-peers.js'
import { memberById } from '../members/membership.js'
import type { Timing } from '../timing.js'
import type { LeaderPinner } from './leader-pinner.js'

export interface PreferredLeaderDeps {
  readonly replica: Pick<Replica, 'core' | 'membership' | 'isLeader'>
  readonly peers: Pick<GroupPeers, 'canTakeOver'>
  readonly pinner: Pick<LeaderPinner, 'current'>
  readonly timing: Timing
}

/**
 * Moves leadership to a pinned or higher-priority member once that member has kept up with the log for `preferAfterMs`. Each leader change
 * is followed by a cooldown. Otherwise a flapping member would take over every time it came back.
 */
export class PreferredLeader {
  #candidate: string | undefined
  #sinceMs = 0
  #pausedUntilMs = 0
  #committedBefore: Index = 0
  #leader: MemberId = NONE
  #ledSinceMs: number | undefined

  constructor(private readonly deps: PreferredLeaderDeps) {}

  /** Returns the node that should take over leadership now, if any. Followers must also call this periodically, to track the leader. */
  find(nowMs: number): string | undefined {
    const { replica, timing } = this.deps
    this.#noteLeader(replica.core.raft.leader, nowMs)
    const candidate = replica.isLeader ? this.#higherPriorityMember(this.#committedBefore) : undefined
    this.#committedBefore = replica.core.raft.log.committed
    if (candidate !== this.#candidate) {
      this.#candidate = candidate
      this.#sinceMs = nowMs
    }
    if (candidate === undefined || nowMs < this.#pausedUntilMs) return undefined
    if (nowMs - this.#sinceMs < timing.preferAfterMs) return undefined
    this.#pausedUntilMs = nowMs + timing.preferPauseMs
    return candidate
  }

  /** Returns whether the leader has been unchanged for at least `preferPauseMs`. */
  isSettled(nowMs: number): boolean {
    const { timing } = this.deps
    return this.#ledSinceMs !== undefined && nowMs - this.#ledSinceMs >= timing.preferPauseMs
  }

  #noteLeader(leader: MemberId, nowMs: number): void {
    const { timing } = this.deps
    if (leader === NONE || leader === this.#leader) return
    if (this.#ledSinceMs !== undefined) this.#pausedUntilMs = this.#ledSinceMs + timing.preferPauseMs
    this.#leader = leader
    this.#ledSinceMs = nowMs
  }

  /** A member counts as caught up if it has the entries committed at the previous check. Under load, none has the very latest entry. */
  #higherPriorityMember(committedBefore: Index): string | undefined {
    const { replica, peers, pinner } = this.deps
    const { tracker } = replica.core.raft
    const pinned = pinner.current?.member
    if (pinned === replica.membership.self) return undefined
    const own = memberById(replica.membership, replica.membership.self)?.priority ?? 0
    let best: { readonly node: string; readonly priority: number } | undefined
    for (const { id, node, priority } of replica.membership.members) {
      const match = tracker.progress.get(id)?.match ?? 0
      const keepsUp = match > 0 && match >= committedBefore && peers.canTakeOver(id)
      if (!tracker.config.voters.has(id) || !keepsUp) continue
      if (id === pinned) return node
      if (priority > (best?.priority ?? own)) best = { node, priority }
    }
    return best?.node
  }
}
