import type { ContextRecord } from '../../../../src/cluster/metadata/records.js'
import type { SeededRandom } from '../../../../src/storage/testing.js'
import { between, pick, randomFor } from '../../world/randoms.js'
import { demand } from '../../world/violation.js'
import { STEP_MS } from '../cluster-config.js'
import type { ClusterWorld } from '../cluster-world.js'
import type { Machine } from '../machines/machine.js'
import { chooseQuorum, isAvailable, needsEventsFromElsewhere } from './availability.js'
import { type Probe, Probes } from './probes.js'

/** The longest pause of an available context, as docs/concepts/guarantees.md states it. */
const PAUSE_MS_MAX = 15_000
/** Until a silent member has been noticed, a leader may still start a change that needs it. */
const DETECTION_MS = 4000
/** How long the contexts are watched at least. The long form outlasts the timeouts of a minute. */
const DURATIONS_MS = [...Array<number>(15).fill(2 * DETECTION_MS), 75_000]
const TRANSFER_WAIT_MS = 8000
const START_MS_MAX = 30_000

/**
 * Checks that the silent never block the living. In the middle of the faults, a few machines are chosen that make a context available:
 * the core. Their faults end. Every other machine is frozen or cut off with its connections open, or stays down. Each context that the
 * core makes available must then keep working without them. The idea is from TigerBeetle's simulator.
 */
export class LivenessPhase {
  readonly #random: SeededRandom

  constructor(private readonly world: ClusterWorld) {
    this.#random = randomFor(world.config.seed, 'liveness')
  }

  /** Runs the phase, and then lets the other machines return. */
  async run(): Promise<void> {
    const { world } = this
    const unwanted = await this.#awaitMoment()
    const metadata = world.mostUpToDate?.metadata
    if (metadata === undefined) return
    const context = pick(this.#random, [metadata.admin, ...metadata.contexts, ...metadata.contexts])
    const core = this.#chooseCore(context, unwanted)
    if (core.size === 0) return
    world.note(`the core is [${[...core].map(({ name }) => name)}], for ${context.name}`)
    world.core = core
    world.isCalm = true
    world.network.heal()
    const returns = world.machines
      .filter(machine => !core.has(machine))
      .map(machine => this.#silence(machine))
    await world.until(
      () => [...core].every(({ serving }) => serving?.process.isPaused === false),
      START_MS_MAX,
      () => 'a node does not start while others are silent'
    )
    await Promise.all([metadata.admin, ...metadata.contexts].map(each => this.#watch(each)))
    world.note('the silent nodes return')
    world.core = undefined
    for (const letReturn of returns) letReturn()
  }

  /** Waits for a random time, or until a state transfer is under way. In that case, returns one of its two ends. */
  async #awaitMoment(): Promise<Machine | undefined> {
    const { world } = this
    if (this.#random.chance(0.5)) await world.sleep(between(this.#random, 0, 2000))
    else {
      const transfer = await world.nextTransfer(TRANSFER_WAIT_MS)
      await world.sleep(between(this.#random, 0, 40))
      return transfer && pick(this.#random, [transfer.from, transfer.from, transfer.to])
    }
    return undefined
  }

  #chooseCore(context: ContextRecord, unwanted: Machine | undefined): Set<Machine> {
    const { world } = this
    const core = chooseQuorum(world, this.#random, context, unwanted)
    for (const machine of world.machines)
      if (machine !== unwanted && this.#random.chance(0.2)) core.add(machine)
    for (const machine of core)
      if (machine.isHeldDown || machine.exitReason !== undefined) core.delete(machine)
    return core
  }

  /** Returns a function that ends the silence. */
  #silence(machine: Machine): () => void {
    const { world } = this
    const { server, isHeldDown, name, id } = machine
    if (server === undefined) {
      machine.isHeldDown = true
      return () => {
        machine.isHeldDown = isHeldDown
      }
    }
    // A frozen process would not finish its shutdown in time.
    const isFrozen = server.isServing && this.#random.chance(0.5)
    world.note(`${name} is ${isFrozen ? 'frozen' : 'cut off'}`)
    return isFrozen ? server.process.pause() : world.network.isolate(id)
  }

  /** Demands that every probe keeps succeeding, provided that the core makes the context available. */
  async #watch(context: ContextRecord): Promise<void> {
    const { world } = this
    const startMs = world.clock.now
    const endMs = startMs + pick(randomFor(world.config.seed, 'liveness duration'), DURATIONS_MS)
    const succeededMs = new Map(
      new Probes(world, this.#random, context).list().map(probe => [probe, startMs])
    )
    let isWatching = true
    const repeat = async (probe: Probe) => {
      while (isWatching) {
        const isOk = await probe.attempt()
        if (isOk) succeededMs.set(probe, world.clock.now)
        await world.sleep(isOk ? between(this.#random, 500, 2000) : 3 * STEP_MS)
      }
    }
    for (const probe of succeededMs.keys()) world.spawn(repeat(probe))
    await world.sleep(DETECTION_MS)
    isWatching = isAvailable(world.reachableServers, context)
    world.note(`${context.name} is ${isWatching ? '' : 'not '}available`)
    if (isWatching) world.counts.watchedContexts++
    // Every probe must have succeeded after the leader has noticed the silence, and may have acted on it.
    const isDone = () => [...succeededMs.values()].every(atMs => atMs > startMs + DETECTION_MS)
    while (isWatching && !(world.clock.now >= endMs && isDone())) {
      await world.sleep(STEP_MS)
      const [stalled] = [...succeededMs].find(([, atMs]) => world.clock.now - atMs > PAUSE_MS_MAX) ?? []
      if (stalled === undefined) continue
      const core = world.reachableServers
      demand(
        needsEventsFromElsewhere(core, context),
        'quorum liveness',
        () =>
          `${stalled.description} for ${PAUSE_MS_MAX} ms, although [${core.map(({ name }) => name)}] make it available`
      )
      break
    }
    isWatching = false
  }
}
