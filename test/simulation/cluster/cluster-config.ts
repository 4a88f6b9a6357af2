import { pick, randomFor } from '../world/randoms.js'
import { KNOWN_FAILURES } from './known-failures.js'
import { isIncident, isOptional, isVariant, TRIGGERS, type Trigger } from './triggers.js'

export const STEP_MS = 100
/** Default length of the fault phase, in steps. */
export const CLUSTER_STEPS = 300

export interface ClusterRequest {
  readonly seed: number
  /** Length of the fault phase, in steps of `STEP_MS`. */
  readonly steps: number
  /** Triggers to disable. */
  readonly without?: readonly string[]
  /** Triggers to enable and make more frequent, even those of known failures. Unless all are variants, other incidents are disabled. */
  readonly with?: readonly string[]
}

/** The randomized settings of a run, all drawn before it starts. */
export interface ClusterConfig {
  readonly seed: number
  readonly steps: number
  readonly triggers: ReadonlySet<Trigger>
  readonly emphasized: ReadonlySet<Trigger>
  /** Number of nodes that form the cluster. The other machines are spares. */
  readonly initialNodes: number
  /** Whether the cluster forms automatically. Otherwise the operator initializes the first node and registers the others. */
  readonly usesAutocluster: boolean
  readonly segmentBytes: number
  readonly checkpointIntervalMs: number
  readonly catchUpBytesMax: number
  /** Whether elections have their default timeouts. Otherwise they are shorter, so that a run has more of them. */
  readonly hasDefaultTiming: boolean
}

/**
 * Draws the settings of a run. Each trigger is disabled in half of the runs (swarm testing), because one fault can mask a bug that another
 * would expose.
 */
export function drawClusterConfig(request: ClusterRequest): ClusterConfig {
  const { seed, steps, without = [], with: forced = [] } = request
  const isDrawn = (trigger: Trigger) =>
    !isOptional(trigger) &&
    KNOWN_FAILURES.every(known => known.trigger !== trigger) &&
    !(!forced.every(isVariant) && isIncident(trigger)) &&
    randomFor(seed, trigger).chance(0.5)
  const triggers = TRIGGERS.filter(
    each => !without.includes(each) && (forced.includes(each) || isDrawn(each))
  )
  const random = randomFor(seed, 'cluster')
  return {
    seed,
    steps,
    triggers: new Set(triggers),
    emphasized: new Set(triggers.filter(each => forced.includes(each))),
    initialNodes: pick(random, [1, 2, 3, 3, 3, 3, 3, 4]),
    usesAutocluster: random.chance(0.75) || forced.includes('wipeFirst'),
    segmentBytes: pick(random, [1024, 1024, 2048, 4096]),
    checkpointIntervalMs: pick(random, [500, 2000, 5000]),
    catchUpBytesMax: pick(random, [0, 0, 2048, 32_768]),
    hasDefaultTiming: random.chance(0.25)
  }
}
