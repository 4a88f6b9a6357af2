import { type GroupConfig, sortedIds } from './group-config.js'
import { Progress, type ProgressLimits } from './progress.js'
import { jointCommittedIndex, jointVoteResult, VoteResult } from './quorum.js'
import type { Index, MemberId } from './types.js'

/** Tracks the active configuration, each member's progress, and the votes in the current campaign. */
export class ProgressTracker {
  /** Ids of all members, in ascending order. Broadcasts follow this order. */
  readonly ids: readonly MemberId[]
  /** Ids of the incoming and outgoing voters, in ascending order. */
  readonly voterIds: readonly MemberId[]
  readonly #votes = new Map<MemberId, boolean>()

  constructor(
    readonly config: GroupConfig,
    readonly progress: Map<MemberId, Progress>,
    readonly limits: ProgressLimits
  ) {
    this.ids = sortedIds(progress.keys())
    this.voterIds = sortedIds(new Set([...config.voters, ...config.outgoing]))
  }

  get isSingleton(): boolean {
    return this.config.voters.size === 1 && !this.config.isJoint
  }

  /** Returns the highest index that a quorum has stored durably. */
  committed(): Index {
    return jointCommittedIndex(this.config.voters, this.config.outgoing, id => this.progress.get(id)?.match)
  }

  /** Returns whether a quorum of voters has responded since the last check. */
  quorumActive(): boolean {
    return this.#result(id => this.progress.get(id)?.recentActive) === VoteResult.won
  }

  resetVotes(): void {
    this.#votes.clear()
  }

  /** Records a voter's response. Only its first response counts. */
  recordVote(id: MemberId, isGranted: boolean): void {
    if (!this.#votes.has(id)) this.#votes.set(id, isGranted)
  }

  tallyVotes(): { granted: number; rejected: number; result: VoteResult } {
    let granted = 0
    let rejected = 0
    for (const [id, progress] of this.progress) {
      const vote = progress.isLearner ? undefined : this.#votes.get(id)
      if (vote === true) granted++
      else if (vote === false) rejected++
    }
    return { granted, rejected, result: this.#result(id => this.#votes.get(id)) }
  }

  /** Resets the progress of all members. This node's own `match` is set to `lastIndex`. */
  resetProgress(lastIndex: Index, self: MemberId): void {
    for (const id of this.ids) {
      const fresh = new Progress(lastIndex + 1, this.progress.get(id)!.isLearner, this.limits)
      if (id === self) fresh.match = lastIndex
      this.progress.set(id, fresh)
    }
  }

  #result(votes: (id: MemberId) => boolean | undefined): VoteResult {
    return jointVoteResult(this.config.voters, this.config.outgoing, votes)
  }
}
