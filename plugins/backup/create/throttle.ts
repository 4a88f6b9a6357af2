import { type Clock, Throttle } from '../../../src/kernel/index.js'
import type { ThrottleHook } from '../files.js'

export interface ThrottleOptions {
  /** Percentage of the time that a backup may use on a busy node (`myelin.backup.time-percent`). */
  readonly timePercent: number
  readonly clock: Clock
  /** Starts a measurement. The returned function reports the event loop utilization since then, from 0 to 1. */
  readonly measureUtilization: () => () => number
}

const SLICE_MS = 10
/** The shortest pause that is long enough to measure whether the node has other work. */
const PAUSE_MS_MIN = 3
const PAUSE_MS_MAX = 2000
/** The node counts as fully busy at this event loop utilization. The value is well below 1 because requests also wait for I/O. */
const BUSY_UTILIZATION = 0.4

/** Returns a hook that limits a backup to `timePercent` of the time on a busy node, and barely slows the backup on an idle node. */
export function createBackupThrottle(
  options: ThrottleOptions,
  signal: AbortSignal,
  isRemote: boolean
): ThrottleHook {
  const { timePercent, clock, measureUtilization } = options
  let load = 1
  // With a bucket, the rest of a long step is spent waiting for the network, which costs the node nothing.
  const workedMs = (stepMs: number) => (isRemote ? Math.min(stepMs, 2 * SLICE_MS) : stepMs)
  const costMs = (stepMs: number) => Math.max(workedMs(stepMs) * (100 / timePercent - 1) * load, PAUSE_MS_MIN)
  const dutyCycle = new Throttle({ clock, costMs, pauseMsMax: PAUSE_MS_MAX, signal })
  return async () => {
    signal.throwIfAborted()
    if (dutyCycle.stepMs < SLICE_MS) return
    const utilization = measureUtilization()
    await dutyCycle.waitAfterStep()
    load = Math.min(1, utilization() / BUSY_UTILIZATION)
  }
}
