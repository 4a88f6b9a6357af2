import { type Clock, Throttle } from '../../../src/kernel/index.js'
import type { Pause } from '../files.js'

export interface ThrottleOptions {
  /** myelin.backup.time-percent */
  readonly timePercent: number
  readonly clock: Clock
  /** Begins a measurement. The returned function gives the utilization of the event loop since then, from 0 to 1. */
  readonly measureUtilization: () => () => number
}

const SLICE_MS = 10
/** Long enough to see whether the node has other work. */
const PAUSE_MS_MIN = 3
const PAUSE_MS_MAX = 2000
/** A node counts as fully busy from this use of its event loop on, because its callers also wait for disk and network. */
const BUSY_UTILIZATION = 0.4

/** Lets a backup work for `timePercent` of the time on a busy node, and nearly all the time on an idle one. */
export function throttle(options: ThrottleOptions, signal: AbortSignal): Pause {
  const { timePercent, clock, measureUtilization } = options
  let load = 1
  const costMs = (workedMs: number) => Math.max(workedMs * (100 / timePercent - 1) * load, PAUSE_MS_MIN)
  const dutyCycle = new Throttle({ clock, costMs, pauseMsMax: PAUSE_MS_MAX, signal })
  return async () => {
    signal.throwIfAborted()
    if (dutyCycle.stepMs < SLICE_MS) return
    const utilization = measureUtilization()
    await dutyCycle.waitAfterStep()
    load = Math.min(1, utilization() / BUSY_UTILIZATION)
  }
}
