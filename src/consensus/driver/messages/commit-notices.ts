import type { Clock, Timer } from '../../../kernel/index.js'
import type { Index } from '../../core/index.js'
import type { Replica } from '../group/replica.js'
import type { ConsensusMetrics } from '../metrics.js'

type Committer = Pick<Replica, 'core' | 'isLeader' | 'tell'>

/** The commit notices of one group. */
export interface CommitNotice {
  /** Peers may not know yet that entries above `told` are committed. */
  note(told: Index): void
  cancel(): void
}

/**
 * A leader holds back the commit of a single entry, because the next append tells the peers at no cost. If no append follows
 * soon, an extra message tells them, after at most twice the delay: one timer serves all groups.
 */
export class CommitNotices {
  #due = new Map<Committer, Index>()
  #timer: Timer | undefined

  constructor(
    private readonly delayMs: number,
    private readonly clock: Pick<Clock, 'after'>,
    private readonly metrics: ConsensusMetrics
  ) {}

  of(replica: Committer): CommitNotice {
    return { note: told => this.#note(replica, told), cancel: () => this.#due.delete(replica) }
  }

  #note(replica: Committer, told: Index): void {
    const { raft } = replica.core
    const { committed } = raft.log
    if (!raft.options.holdsCommits || !replica.isLeader || committed <= told) return
    if (raft.tracker.ids.length === 1) return
    if (!this.#due.has(replica)) this.#due.set(replica, committed)
    this.#timer ??= this.clock.after(this.delayMs, () => this.#tellAll())
  }

  #tellAll(): void {
    this.#timer = undefined
    const due = this.#due
    this.#due = new Map()
    for (const [replica, commit] of due) {
      replica.tell(core => {
        this.metrics.commitNotices += core.tellCommit(commit)
      })
      this.#note(replica, commit)
    }
  }
}
