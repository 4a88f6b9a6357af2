import { type BalancedGroup, LeaderBalance } from '../leadership/leader-balance.js'
import type { Leadership } from '../leadership/leadership.js'
import type { DiskWatchdog } from '../log/disk-watchdog.js'
import type { Limits } from '../options.js'
import type { Timing } from '../timing.js'

export interface SupervisedGroup {
  readonly parts: BalancedGroup & { readonly leadership: Pick<Leadership, 'handOverIfDispensable'> }
  tick(nowMs: number): void
  upkeep(nowMs: number): void
  agreeOnPurgeFloor(): void
}

export interface SupervisorNeeds {
  readonly watchdog: Pick<DiskWatchdog, 'check'>
  readonly limits: Limits
  readonly timing: Timing
}

const UPKEEP_MS = 1000

/** Decides when the regular tasks of all groups run: with each tick, once a second, or more seldom. */
export class Supervisor {
  readonly #balance: LeaderBalance
  #nextUpkeepMs = 0
  #nextFloorMs = 0

  constructor(
    private readonly groups: ReadonlyMap<number, SupervisedGroup>,
    private readonly needs: SupervisorNeeds
  ) {
    this.#balance = new LeaderBalance(needs.timing.balanceMs, needs.limits.applyLagMax)
  }

  tick(nowMs: number): void {
    const { groups } = this
    const { watchdog, timing } = this.needs
    for (const group of groups.values()) group.tick(nowMs)
    if (watchdog.check(nowMs))
      for (const { parts } of groups.values()) parts.leadership.handOverIfDispensable()
    if (nowMs < this.#nextUpkeepMs) return
    this.#nextUpkeepMs = nowMs + UPKEEP_MS
    for (const group of groups.values()) group.upkeep(nowMs)
    if (nowMs >= this.#nextFloorMs) {
      this.#nextFloorMs = nowMs + timing.purgeFloorMs
      for (const group of groups.values()) group.agreeOnPurgeFloor()
    }
    this.#balance.check(groups.values(), nowMs)
  }
}
