import { type BalancedGroup, LeaderBalance } from '../leadership/leader-balance.js'
import type { Leadership } from '../leadership/leadership.js'
import type { DiskWatchdog } from '../log/disk-watchdog.js'
import type { ConsensusMetrics } from '../metrics.js'
import type { Limits } from '../options.js'
import type { Timing } from '../timing.js'
import type { HeardNodes } from './heard-nodes.js'
import type { Rest } from './rest.js'

export interface SupervisedGroup {
  readonly id: number
  readonly parts: BalancedGroup & {
    readonly rest: Pick<Rest, 'isResting' | 'review'>
    readonly leadership: Pick<Leadership, 'handOverIfDispensable'>
  }
  tick(nowMs: number): void
  upkeep(nowMs: number): void
  agreeOnPurgeFloor(): void
}

export interface SupervisorNeeds {
  readonly watchdog: Pick<DiskWatchdog, 'check'>
  readonly heardNodes: Pick<HeardNodes, 'tick'>
  readonly metrics: ConsensusMetrics
  readonly limits: Limits
  readonly timing: Timing
}

const UPKEEP_MS = 1000
/** The heartbeat interval of a quiescent group, as a fraction of the maximum election timeout. */
const RESTING_HEARTBEAT_PART = 0.6

/** Schedules the periodic tasks of all groups: on every tick, once a second, or less often. */
export class Supervisor {
  readonly #balance: LeaderBalance
  /** A quiescent group receives one in this many ticks. */
  readonly #restFactor: number
  #ticks = 0
  #nextUpkeepMs = 0
  #nextFloorMs = 0

  constructor(
    private readonly groups: ReadonlyMap<number, SupervisedGroup>,
    private readonly needs: SupervisorNeeds
  ) {
    const { maxElectionMs, heartbeatMs } = needs.timing
    this.#restFactor = Math.max(1, Math.floor((RESTING_HEARTBEAT_PART * maxElectionMs) / heartbeatMs))
    this.#balance = new LeaderBalance(needs.timing.balanceMs, needs.limits.applyLagMax)
  }

  tick(nowMs: number): void {
    const { groups } = this
    const { watchdog, timing } = this.needs
    this.#tickGroups(nowMs)
    if (watchdog.check(nowMs))
      for (const { parts } of groups.values()) parts.leadership.handOverIfDispensable()
    if (nowMs < this.#nextUpkeepMs) return
    this.#nextUpkeepMs = nowMs + UPKEEP_MS
    for (const group of groups.values()) group.upkeep(nowMs)
    this.#reviewRests()
    if (nowMs >= this.#nextFloorMs) {
      this.#nextFloorMs = nowMs + timing.purgeFloorMs
      for (const group of groups.values()) group.agreeOnPurgeFloor()
    }
    this.#balance.check(groups.values(), nowMs)
  }

  #tickGroups(nowMs: number): void {
    const { heardNodes, metrics } = this.needs
    heardNodes.tick()
    const turn = ++this.#ticks % this.#restFactor
    metrics.restingGroups = 0
    for (const group of this.groups.values()) {
      const { isResting } = group.parts.rest
      if (isResting) metrics.restingGroups++
      if (!isResting || group.id % this.#restFactor === turn) group.tick(nowMs)
    }
  }

  /** Keeps the first few groups awake for each follower node, so that their heartbeats show that this node is alive. */
  #reviewRests(): void {
    const awake = new Map<string | undefined, number>()
    const mustStayAwake = (followers: readonly (string | undefined)[]) => {
      // Groups without followers share one count.
      const nodes = followers.length > 0 ? followers : [undefined]
      if (nodes.every(node => (awake.get(node) ?? 0) >= this.needs.limits.awakeGroupsMin)) return false
      for (const node of nodes) awake.set(node, (awake.get(node) ?? 0) + 1)
      return true
    }
    for (const { parts } of this.groups.values()) parts.rest.review(mustStayAwake)
  }
}
