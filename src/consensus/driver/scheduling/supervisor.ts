import type { Group } from '../group/group.js'
import { proposePurgeFloor, runMaintenance } from '../group/maintenance.js'
import { termsPerGroup } from '../history/log-history.js'
import { isCountedLeader, LeaderBalancer } from '../leadership/leader-balancer.js'
import type { SharedResources } from '../shared.js'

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
    private readonly groups: ReadonlyMap<number, Group>,
    private readonly shared: SharedResources
  ) {
    const { maxElectionMs, heartbeatMs } = shared.timing
    this.#quiescentTickDivisor = Math.max(
      1,
      Math.floor((QUIESCENT_HEARTBEAT_FRACTION * maxElectionMs) / heartbeatMs)
    )
    this.#balancer = new LeaderBalancer(shared)
  }

  tick(nowMs: number): void {
    const { groups } = this
    const { watchdog, timing, transfers } = this.shared
    this.#tickGroups(nowMs)
    transfers.abortObsolete()
    if (watchdog.check(nowMs))
      for (const { leadership } of groups.values()) leadership.transferIfQuorumRemains()
    if (nowMs < this.#nextMaintenanceMs) return
    this.#nextMaintenanceMs = nowMs + MAINTENANCE_INTERVAL_MS
    const termsMax = termsPerGroup(groups.size)
    for (const group of groups.values()) {
      group.replica.history.retainTerms(termsMax)
      runMaintenance(group, nowMs, this.shared)
    }
    this.#updateQuiescence()
    if (nowMs >= this.#nextFloorMs) {
      this.#nextFloorMs = nowMs + timing.purgeFloorMs
      for (const group of groups.values()) proposePurgeFloor(group)
    }
    this.#balancer.check(groups.values(), nowMs)
  }

  #tickGroups(nowMs: number): void {
    const { liveness, metrics } = this.shared
    liveness.tick()
    const phase = ++this.#ticks % this.#quiescentTickDivisor
    metrics.quiescentGroups = 0
    metrics.ledGroups = 0
    for (const group of this.groups.values()) {
      const { isQuiescent } = group.quiescence
      if (isQuiescent) metrics.quiescentGroups++
      if (isCountedLeader(group)) metrics.ledGroups++
      if (!isQuiescent || group.id % this.#quiescentTickDivisor === phase) group.tick(nowMs)
    }
  }

  /** Keeps a few groups awake per follower node. Their heartbeats show the follower that this node is still alive. */
  #updateQuiescence(): void {
    const awake = new Map<string | undefined, number>()
    const mustStayAwake = (followers: readonly (string | undefined)[]) => {
      // Groups without followers share one count.
      const nodes = followers.length > 0 ? followers : [undefined]
      if (nodes.every(node => (awake.get(node) ?? 0) >= this.shared.limits.awakeGroupsMin)) return false
      for (const node of nodes) awake.set(node, (awake.get(node) ?? 0) + 1)
      return true
    }
    for (const { quiescence } of this.groups.values()) quiescence.update(mustStayAwake)
  }
}
