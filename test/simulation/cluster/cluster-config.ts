import { pick, randomFor } from '../world/randoms.js'
import { KNOWN_FAILURES } from './known-failures.js'
import { isIncident, isVariant, TRIGGERS, type Trigger } from './triggers.js'

export const STEP_MS = 100
/** The default length of the phase with faults. */
export const CLUSTER_STEPS = 300

export interface ClusterRequest {
  readonly seed: number
  /** Length of the phase with faults, in steps of `STEP_MS`. */
  readonly steps: number
  /** Triggers that are off. */
  readonly without?: readonly string[]
  /** Triggers that are on and frequent, even those of known failures. Other incidents are off then. */
  readonly with?: readonly string[]
}

/** All random settings of a run, drawn before it begins. */
export interface ClusterConfig {
  readonly seed: number
  readonly steps: number
  readonly triggers: ReadonlySet<Trigger>
  readonly emphasized: ReadonlySet<Trigger>
  /** Number of nodes that form the cluster. The other machines are spares. */
  readonly founders: number
  /** False: the operator initialises the first node and registers the others. */
  readonly usesAutocluster: boolean
  readonly segmentBytes: number
  readonly checkpointIntervalMs: number
}

/** Swarm testing: each trigger is off in half of the runs, because one fault can hide the bug that another would show. */
export function drawClusterConfig(request: ClusterRequest): ClusterConfig {
  const { seed, steps, without = [], with: forced = [] } = request
  const isDrawn = (trigger: Trigger) =>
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
    founders: pick(random, [1, 2, 3, 3, 3, 3, 3, 4]),
    usesAutocluster: random.chance(0.75) || forced.includes('wipeFirst'),
    segmentBytes: pick(random, [1024, 1024, 2048, 4096]),
    checkpointIntervalMs: pick(random, [500, 2000, 5000])
  }
}
