import type { SeededRandom } from '../../../../src/storage/testing.js'
import { between, pick, randomFor } from '../../world/randoms.js'
import { InvariantViolation } from '../../world/violation.js'
import { STEP_MS } from '../cluster-config.js'
import type { ClusterWorld } from '../cluster-world.js'
import { statusProblem } from '../oracle/status.js'
import type { Trigger } from '../triggers.js'
import { ACTIONS, startDeletion } from './actions.js'
import { Console } from './console.js'
import { INCIDENTS } from './incidents.js'
import { reviewQuarantine } from './quarantine-review.js'
import { RemedyFollower } from './remedy-follower.js'

const EMPHASIS = 4
const POLL_MS = 500
/** Time within which the cluster must become healthy once the faults have stopped. */
const RECOVERY_MS_MAX = 120_000
/** How long the status must stay healthy. This outlasts any pause, clog or keep-alive, so the status cannot merely be stale. */
const STABLE_MS = 2500

/** The simulated operator, who forms the cluster, changes it at random and repairs it after incidents, one task at a time. */
export class Operator {
  readonly random: SeededRandom
  readonly console: Console
  readonly remedies: RemedyFollower

  constructor(readonly world: ClusterWorld) {
    this.random = randomFor(world.config.seed, 'operator')
    this.console = new Console(world, this.random)
    this.remedies = new RemedyFollower(this.console)
    this.console.whenStuck = () => this.remedies.follow()
  }

  /** Forms the cluster. The nodes start in random order. */
  async formCluster(): Promise<void> {
    const { world, console } = this
    const { initialNodes, usesAutocluster } = world.config
    const machines = world.machines.slice(0, initialNodes)
    const [first, ...others] = machines
    for (const machine of machines) {
      if (usesAutocluster) machine.autoclusterFirst = first!.name
      if (this.random.chance(0.5))
        machine.autoclusterPeers = machines.filter(other => other !== machine).map(({ name }) => name)
      machine.isHeldDown = false
    }
    if (!usesAutocluster) {
      const initialise = () =>
        console.send(
          'init-cluster',
          ({ administration }) => administration.initialise(['default', 'seats'], ['seats']),
          first!.serving
        )
      await console.retry(
        'initialize the cluster',
        async () => first!.serving !== undefined && (await initialise()) === 'done'
      )
      for (const other of others)
        await console.retry(
          `register ${other.name}`,
          async () => (await console.register(other, first!.name)) === 'done'
        )
    }
    await console.retry(
      'see all nodes join',
      async () => world.mostUpToDate?.metadata.nodes.length === initialNodes
    )
  }

  /** Performs random actions and incidents for the length of the fault phase, not counting time spent waiting for a healthy cluster. */
  async work(): Promise<void> {
    const { world, random } = this
    const actions = ACTIONS.flatMap(([trigger, weight, action]) =>
      Array(this.#weightOf(trigger) * weight).fill(action)
    )
    const incidents = INCIDENTS.filter(([trigger]) => world.has(trigger))
    const incidentChance = incidents.some(([trigger]) => world.config.emphasized.has(trigger)) ? 0.15 : 0.06
    if (world.has('deletion') && world.has('earlyDeletion')) await startDeletion(this.console)
    for (let leftMs = world.config.steps * STEP_MS; leftMs > 0 && !world.isForked;) {
      const startMs = world.clock.now
      await world.sleep(between(random, 0, 3000))
      const metadata = world.mostUpToDate?.metadata
      if (metadata !== undefined && actions.length > 0) await pick(random, actions)(this.console, metadata)
      await this.remedies.follow()
      leftMs -= world.clock.now - startMs
      if (incidents.length > 0 && random.chance(incidentChance))
        await this.#survive(...pick(random, incidents))
    }
  }

  /** Stops the background faults, and follows the remedies in the status until every node reports a healthy cluster. */
  async restoreHealth(): Promise<void> {
    const { world } = this
    await this.remedies.follow()
    world.isCalm = true
    const startMs = world.clock.now
    let healthySinceMs = startMs
    while (world.clock.now - healthySinceMs < STABLE_MS) {
      await world.sleep(POLL_MS)
      const problem = statusProblem(world)
      if (problem === undefined) continue
      if (world.clock.now - startMs > RECOVERY_MS_MAX) throw new InvariantViolation('liveness', problem)
      await this.remedies.follow()
      healthySinceMs = world.clock.now
    }
  }

  /** Exports and purges whatever is left in the quarantines, as an operator who wants the disk space back does. */
  async emptyQuarantines(): Promise<void> {
    for (const server of this.world.servers) await reviewQuarantine(this.console, server)
  }

  async #survive(trigger: Trigger, incident: (typeof INCIDENTS)[number][1]): Promise<void> {
    const { world } = this
    await this.restoreHealth()
    world.note(`incident: ${trigger}`)
    await incident(this, await this.console.currentMetadata())
    if (world.isForked) return
    // The repair runs under faults for a while. The operator makes no other changes until it is complete.
    world.isCalm = trigger === 'wipeFirst'
    await world.sleep(between(this.random, 0, 6000))
    await this.restoreHealth()
    world.isCalm = false
  }

  #weightOf(trigger: Trigger): number {
    return this.world.config.emphasized.has(trigger) ? EMPHASIS : Number(this.world.has(trigger))
  }
}
