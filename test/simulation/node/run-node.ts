import type { Logger } from '../../../src/kernel/index.js'
import { CrashedError } from '../../../src/storage/testing.js'
import type { SimulationConfig } from '../world/config.js'
import type { RunResult } from '../world/run-result.js'
import { demand } from '../world/violation.js'
import type { NodeHooks } from './hooks.js'
import { drawNodeConfig, STEP_MS, type Storage } from './node-config.js'
import { NodeLiveness } from './node-liveness.js'
import { NodeNemesis } from './node-nemesis.js'
import { NodeWorld } from './node-world.js'

const NUDGE_STEPS = 15
/** Far more than any correct run needs. Without a bound, nodes that answer each other in a loop would make a run last for hours. */
const STEP_ACTIONS_MAX = 50_000

export interface NodeRunOptions {
  readonly storage?: Storage
  readonly logger?: Logger
  readonly hooks?: NodeHooks
}

/** Runs one seed at level `node`: the real consensus driver with its storage and state machines. */
export async function runNode(
  config: SimulationConfig,
  { storage, ...options }: NodeRunOptions = {}
): Promise<RunResult> {
  const world = new NodeWorld(config, drawNodeConfig(config, storage), options)
  // The pending promises of a crashed process reject with a CrashedError, which is expected.
  const onRejection = (error: unknown) => {
    if (!(error instanceof CrashedError)) world.fail(error)
  }
  process.on('unhandledRejection', onRejection)
  try {
    await disturb(world)
    await settle(world)
  } catch (error) {
    world.fail(error)
  } finally {
    process.off('unhandledRejection', onRejection)
  }
  return resultOf(world)
}

async function disturb(world: NodeWorld): Promise<void> {
  const nemesis = new NodeNemesis(world)
  await drain(world)
  for (let step = 1; step <= world.config.steps; step++) {
    nemesis.step()
    await drain(world)
    world.clients.step()
    await drain(world)
    await runUntil(world, step * STEP_MS)
  }
}

async function settle(world: NodeWorld): Promise<void> {
  const liveness = new NodeLiveness(world)
  liveness.begin()
  await drain(world)
  for (let step = 1; step <= liveness.boundSteps; step++) {
    await runUntil(world, world.clock.now + STEP_MS)
    if (step % NUDGE_STEPS === 0) liveness.nudge()
    await drain(world)
    if (liveness.missing() === undefined) break
  }
  await runUntilSettled(world, liveness.finish(), liveness.boundSteps)
}

/** Keeps the clock running during the final reads, because a read of a corrupt block waits for its repair. */
async function runUntilSettled(world: NodeWorld, reads: Promise<void>, stepsMax: number): Promise<void> {
  let isSettled = false
  void reads.catch(error => world.fail(error)).then(() => (isSettled = true))
  await drain(world)
  for (let step = 1; !isSettled; step++) {
    demand(step <= stepsMax, 'liveness', () => `the final reads have not finished after ${stepsMax} steps`)
    await runUntil(world, world.clock.now + STEP_MS)
  }
}

async function runUntil(world: NodeWorld, time: number): Promise<void> {
  let actions = 0
  for (let run = world.clock.next(time); run !== undefined; run = world.clock.next(time)) {
    demand(++actions <= STEP_ACTIONS_MAX, 'liveness', () => `a step has over ${STEP_ACTIONS_MAX} actions`)
    run()
    await drain(world)
  }
}

/**
 * Waits until everything that an action has triggered has run. `setImmediate` fires only once the microtask queue is empty, however long it
 * grows. Booting takes real ticks of the event loop, so it is awaited separately.
 */
async function drain(world: NodeWorld): Promise<void> {
  for (;;) {
    await new Promise(resolve => setImmediate(resolve))
    const booting = [...world.processes.values()].find(process => process.booting !== undefined)
    if (booting === undefined) break
    await booting.booting
  }
  world.settle()
  if (world.failure !== undefined) throw world.failure
}

function resultOf(world: NodeWorld): RunResult {
  const { counts, groups, hash, clock, failure } = world
  const sum = (count: (group: (typeof groups)[number]) => number) =>
    groups.reduce((total, group) => total + count(group), 0)
  return {
    failure,
    atTick: Math.floor(clock.now / STEP_MS),
    hash: hash.hex,
    counts: {
      ...counts,
      confChanges: sum(({ observer }) => observer.applied.changes),
      elections: sum(({ observer }) => observer.elections),
      reads: sum(({ checker }) => checker.counts.reads + checker.counts.scans),
      appends: sum(({ checker }) => checker.counts.ok)
    }
  }
}
