import { type BalanceableGroup, isCountedLeader, LeaderBalancer } from '../leadership/leader-balancer.js'
import type { Leadership } from '../leadership/leadership.js'
import type { DiskWatchdog } from '../log/disk-watchdog.js'
import type { ConsensusMetrics } from '../metrics.js'
import type { Limits } from '../options.js'
import type { Timing } from '../timing.js'
import type { NodeLiveness } from './node-liveness.js'
import type { Quiescence } from './quiescence.js'

export interface SupervisedGroup {
  readonly id: number
  readonly components: BalanceableGroup & {
    readonly quiescence: Pick<Quiescence, 'isQuiescent' | 'update'>
    readonly leadership: Pick<Leadership, 'transferIfQuorumRemains'>
  }
  tick(nowMs: number): void
  runMaintenance(nowMs: number): void
  proposePurgeFloor(): void
}

export interface SupervisorDeps {
  readonly node: string
  readonly watchdog: Pick<DiskWatchdog, 'check'>
  readonly liveness: Pick<NodeLiveness, 'tick'>
  readonly metrics: ConsensusMetrics
  readonly limits: Limits
  readonly timing: Timing
}

const MAINTENANCE_INTERVAL_MS = 1000
/** The heartbeat interval of a quiescent group, as a fraction of the maximum election timeout. */
const QUIESCENT_HEARTBEAT_FRACTION = 0.6

/** Schedules the periodic tasks of all groups: on every tick, once a second, or less often. */
export class Supervisor {
  readonly #balancer: LeaderBalancer
  /** A quiescent group receives only every Nth tick, where N is this value. */
  readonly #quiescentTickDivisor: number
  #ticks = 0
  #nextMaintenanceMs = 0
  #nextFloorMs = 0

  constructor(
    private readonly groups: ReadonlyMap<number, SupervisedGroup>,
    private readonly deps: SupervisorDeps
  ) {
    const { maxElectionMs, heartbeatMs } = deps.timing
    this.#quiescentTickDivisor = Math.max(
      1,
      Math.floor((QUIESCENT_HEARTBEAT_FRACTION * maxElectionMs) / heartbeatMs)
    )
    this.#balancer = new LeaderBalancer(deps)
  }

  tick(nowMs: number): void {
    const { groups } = this
    const { watchdog, timing } = this.deps
    this.#tickGroups(nowMs)
    if (watchdog.check(nowMs))
      for (const { components } of groups.values()) components.leadership.transferIfQuorumRemains()
    if (nowMs < this.#nextMaintenanceMs) return
    this.#nextMaintenanceMs = nowMs + MAINTENANCE_INTERVAL_MS
    for (const group of groups.values()) group.runMaintenance(nowMs)
    this.#updateQuiescence()
    if (nowMs >= this.#nextFloorMs) {
      this.#nextFloorMs = nowMs + timing.purgeFloorMs
      for (const group of groups.values()) group.proposePurgeFloor()
    }
    this.#balancer.check(groups.values(), nowMs)
  }

  #tickGroups(nowMs: number): void {
    const { liveness, metrics } = this.deps
    liveness.tick()
    const phase = ++this.#ticks % this.#quiescentTickDivisor
    metrics.quiescentGroups = 0
    metrics.ledGroups = 0
    for (const group of this.groups.values()) {
      const { isQuiescent } = group.components.quiescence
      if (isQuiescent) metrics.quiescentGroups++
      if (isCountedLeader(group.components)) metrics.ledGroups++
      if (!isQuiescent || group.id % this.#quiescentTickDivisor === phase) group.tick(nowMs)
    }
  }

  /** Keeps a few groups awake per follower node. Their heartbeats show the follower that this node is still alive. */
  #updateQuiescence(): void {
    const awake = new Map<string | undefined, number>()
    const mustStayAwake = (followers: readonly (string | undefined)[]) => {
      // Groups without followers share one count.
      const nodes = followers.length > 0 ? followers : [undefined]
      if (nodes.every(node => (awake.get(node) ?? 0) >= this.deps.limits.awakeGroupsMin)) return false
      for (const node of nodes) awake.set(node, (awake.get(node) ?? 0) + 1)
      return true
    }
    for (const { components } of this.groups.values()) components.quiescence.update(mustStayAwake)
  }
}
