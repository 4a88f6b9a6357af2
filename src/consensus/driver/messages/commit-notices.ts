import type { Clock, Timer } from '../../../kernel/index.js'
import type { Index, RaftCore } from '../../core/index.js'
import type { ConsensusMetrics } from '../metrics.js'

/** What this class needs of a `Replica`. */
interface Committer {
  readonly core: RaftCore
  readonly isLeader: boolean
  withCore(action: (core: RaftCore) => void): void
}

/**
 * Tells peers about commits that the leader has not announced yet. When a single entry commits, the leader waits for the next append to
 * carry the commit index. If no append follows, this class sends a notice. All groups share one timer, so a notice may wait up to twice
 * `delayMs`.
 */
export class CommitNotices {
  #due = new Map<Committer, Index>()
  #timer: Timer | undefined

  constructor(
    private readonly delayMs: number,
    private readonly clock: Pick<Clock, 'after'>,
    private readonly metrics: ConsensusMetrics
  ) {}

  /** Schedules a notice if the commit index has advanced past `announced`, because peers may not know about it yet. */
  note(replica: Committer, announced: Index): void {
    const { raft } = replica.core
    const { committed } = raft.log
    if (!raft.options.deferCommitNotices || !replica.isLeader || committed <= announced) return
    if (raft.tracker.ids.length === 1) return
    if (!this.#due.has(replica)) this.#due.set(replica, committed)
    this.#timer ??= this.clock.after(this.delayMs, () => this.#sendAll())
  }

  cancel(replica: Committer): void {
    this.#due.delete(replica)
  }

  #sendAll(): void {
    this.#timer = undefined
    const due = this.#due
    this.#due = new Map()
    for (const [replica, commit] of due) {
      replica.withCore(core => {
        this.metrics.commitNotices += core.sendCommitIndex(commit)
      })
      this.note(replica, commit)
    }
  }
}
