import type { Clock } from '../kernel/index.js'

/** How long a leadership transfer may take, until all members have responded to the new leader, before it causes findings. */
const LEADER_CHANGE_GRACE_MS = 3000

/** Remembers when the leader of each group last changed, as far as the calls of `observe` reveal it. */
export class LeaderChanges {
  readonly #groups = new Map<
    number,
    { leader: string | undefined; former: string | undefined; sinceMs: number }
  >()

  constructor(private readonly clock: Pick<Clock, 'monotonicMs'>) {}

  /** Records a group's current leader. Returns the former leader during the grace period after a change, and otherwise undefined. */
  observe(group: number, leader: string | undefined): string | undefined {
    const nowMs = this.clock.monotonicMs()
    let known = this.#groups.get(group)
    if (known === undefined || known.leader !== leader) {
      known = { leader, former: known?.leader ?? known?.former, sinceMs: nowMs }
      this.#groups.set(group, known)
    }
    return nowMs - known.sinceMs < LEADER_CHANGE_GRACE_MS ? known.former : undefined
  }

  /** Forgets the groups that no longer exist. */
  retain(groups: Iterable<number>): void {
    const existing = new Set(groups)
    for (const group of this.#groups.keys()) if (!existing.has(group)) this.#groups.delete(group)
  }
}
