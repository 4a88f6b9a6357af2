import type { Membership } from '../../../src/consensus/ports.js'
import { InvariantViolation } from '../world/violation.js'
import { STEP_MS } from './node-config.js'
import type { NodeWorld } from './node-world.js'
import type { SimulatedGroup } from './simulated-group.js'
import type { SimulatedProcess } from './simulated-process.js'

/** Number of steps before the operator retires a node on which a group has failed. Until then the node serves its other groups. */
const RETIRED_AFTER_STEPS = 60
const RELAXED_STEPS = 100

/**
 * Tracks data loss. At most once per run, a process loses data that it has acknowledged. The operator then removes that node, and its
 * groups continue without it. No other node may fail.
 */
export class Losses {
  #victim: SimulatedProcess | undefined
  /** Pending membership changes, each with a function that returns whether the process that proposed it is still running. */
  readonly #changes = new Map<Promise<unknown>, () => boolean>()

  constructor(private readonly world: NodeWorld) {}

  /** Whether some group still has the lost node as a member. Membership is frozen meanwhile, because a second loss is not tolerable. */
  get isOpen(): boolean {
    const { world } = this
    const victim = this.#victim
    return victim !== undefined && world.groups.some(({ id }) => this.#isMember(victim, id))
  }

  changing(leader: SimulatedProcess, change: Promise<unknown>): void {
    const { incarnation } = leader
    this.#changes.set(change, () => leader.incarnation === incarnation)
    const forget = () => void this.#changes.delete(change)
    change.then(forget, forget)
  }

  /** Whether every group is certain to have a quorum without this process, even if a membership change has started. */
  canLose(victim: SimulatedProcess): boolean {
    if (this.#victim !== undefined || [...this.#changes.values()].some(isAlive => isAlive())) return false
    return this.world.groups.every(group => this.#isSpare(victim, group))
  }

  lose(victim: SimulatedProcess): void {
    this.#victim = victim
    victim.isSuspect = true
  }

  groupFailed(process: SimulatedProcess, group: number, error: Error): void {
    if (process.disk.hasFailed) this.#crashSoon(process)
    else if (process.isSuspect) this.#retireLater(process)
    else
      this.world.fail(
        new InvariantViolation('no failed group', `group ${group} on ${process.name}: ${error.message}`)
      )
  }

  startFailed(process: SimulatedProcess, error: unknown): void {
    if (process.disk.hasFailed) this.#crashSoon(process)
    else if (process.isSuspect) this.#retireLater(process)
    else this.world.fail(error)
  }

  /** Removes the lost node from its groups, as an operator would. */
  replace(): void {
    const victim = this.#victim
    if (victim === undefined || !victim.isRetired) return
    for (const { id: group } of this.world.groups) {
      const leader = this.world.leaderOf(group)
      if (leader === undefined || !this.#isMember(victim, group)) continue
      leader.run(() => {
        if (!leader.serves(group)) return
        const { consensus } = leader.host!
        const forMs = RELAXED_STEPS * STEP_MS
        consensus.relaxGate(group, { required: 0, reason: 'a backup is lost', forMs })
        consensus.proposeMembership(group, [{ kind: 'remove', id: victim.id }]).catch(() => {})
      })
    }
  }

  /** Reads all events on the affected node, because corruption in old events is detected only when they are read. */
  inspect(): void {
    const victim = this.#victim
    if (victim?.host === undefined) return
    for (const { id: group } of this.world.groups) {
      if (!victim.serves(group)) continue
      victim.run(() => void victim.host?.valuesOf(group).catch(() => this.#retireLater(victim)))
    }
  }

  /** Describes what is still unresolved, or returns undefined. A node with a wiped disk must have been rejected. */
  missing(): string | undefined {
    const victim = this.#victim
    if (victim === undefined || !this.isOpen) return undefined
    if (victim.isRetired) return `${victim.name} is lost but is still a member`
    return victim.formerDisk === undefined
      ? undefined
      : `${victim.name} restarted with an empty disk and was not rejected`
  }

  #crashSoon(process: SimulatedProcess): void {
    process.later(STEP_MS, () => this.world.crash(process))
  }

  #retireLater(process: SimulatedProcess): void {
    const { clock } = this.world
    clock.after(RETIRED_AFTER_STEPS * STEP_MS, () => {
      if (process.isRetired) return
      process.isRetired = true
      this.world.counts.losses++
      this.world.crash(process)
    })
  }

  #isMember(process: SimulatedProcess, group: number): boolean {
    return this.#membershipOf(group)?.members.some(({ id }) => id === process.id) ?? true
  }

  #membershipOf(group: number): Membership | undefined {
    return this.world.leaderOf(group)?.host?.consensus.status(group)?.membership
  }

  #isSpare(victim: SimulatedProcess, { id: group }: SimulatedGroup): boolean {
    const membership = this.#membershipOf(group)
    if (membership === undefined) return false
    const { conf, members } = membership
    const isQuiet = members.every(({ id }) => {
      const raft = this.world.processes.get(id)?.raftOf(group)?.raft
      return raft !== undefined && raft.log.confIndexes.length === 0 && !raft.tracker.config.isJoint
    })
    return isQuiet && (!conf.voters.includes(victim.id) || conf.voters.length >= 3)
  }
}
