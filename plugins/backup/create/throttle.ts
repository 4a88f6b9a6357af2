import type { Clock } from '../../../src/kernel/index.js'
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
const REST_MS_MIN = 3
const REST_MS_MAX = 2000
/** A node counts as fully busy from this use of its event loop on, because its callers also wait for disk and network. */
const BUSY_UTILIZATION = 0.4

/** Lets a backup work for `timePercent` of the time on a busy node, and nearly all the time on an idle one. */
export function throttle(options: ThrottleOptions, signal: AbortSignal): Pause {
  const { timePercent, clock, measureUtilization } = options
  let resumedMs = clock.monotonicMs()
  let load = 1
  return async () => {
    signal.throwIfAborted()
    const workedMs = clock.monotonicMs() - resumedMs
    if (workedMs < SLICE_MS) return
    const restMs = workedMs * (100 / timePercent - 1) * load
    const utilization = measureUtilization()
    await sleep(clock, Math.min(Math.max(restMs, REST_MS_MIN), REST_MS_MAX), signal)
    load = Math.min(1, utilization() / BUSY_UTILIZATION)
    resumedMs = clock.monotonicMs()
  }
}

/** Rejects as soon as the signal is aborted. */
export async function sleep(clock: Clock, delayMs: number, signal: AbortSignal): Promise<void> {
  signal.throwIfAborted()
  await new Promise<void>(resolve => {
    const wake = () => {
      timer.cancel()
      signal.removeEventListener('abort', wake)
      resolve()
    }
    const timer = clock.after(delayMs, wake)
    signal.addEventListener('abort', wake)
  })
  signal.throwIfAborted()
}
