import { type Clock, Throttle } from '../../../../src/kernel/index.js'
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
const PAUSE_MS_MIN = 1
const PAUSE_MS_MAX = 2000
/** The node counts as fully busy at this event loop utilization. The value is well below 1 because requests also wait for I/O. */
const BUSY_UTILIZATION = 0.4
/** Timers, monitoring and the backup's own I/O cause this much utilization on a node without clients. */
const IDLE_UTILIZATION = 0.15
/** The utilization is averaged over about this much pause time. In a short pause, a single callback looks like full load. */
const AVERAGE_MS = 100

/** Returns a hook that limits a backup to `timePercent` of the time on a busy node, and barely slows the backup on an idle node. */
export function createBackupThrottle(
  options: ThrottleOptions,
  signal: AbortSignal,
  isRemote: boolean
): ThrottleHook {
  const { timePercent, clock, measureUtilization } = options
  let utilization = BUSY_UTILIZATION
  const load = () => Math.min(1, (utilization - IDLE_UTILIZATION) / (BUSY_UTILIZATION - IDLE_UTILIZATION))
  // With a bucket, the rest of a long step is spent waiting for the network, which costs the node nothing.
  const workedMs = (stepMs: number) => (isRemote ? Math.min(stepMs, 2 * SLICE_MS) : stepMs)
  const costMs = (stepMs: number) =>
    Math.max(workedMs(stepMs) * (100 / timePercent - 1) * load(), PAUSE_MS_MIN)
  const dutyCycle = new Throttle({ clock, costMs, pauseMsMax: PAUSE_MS_MAX, signal })
  return async () => {
    signal.throwIfAborted()
    if (dutyCycle.stepMs < SLICE_MS) return
    const measured = measureUtilization()
    const startedMs = clock.monotonicMs()
    await dutyCycle.waitAfterStep()
    utilization += (measured() - utilization) * Math.min(1, (clock.monotonicMs() - startedMs) / AVERAGE_MS)
  }
}
