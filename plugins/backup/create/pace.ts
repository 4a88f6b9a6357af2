import { performance } from 'node:perf_hooks'
import { setTimeout } from 'node:timers/promises'
import type { Pause } from '../files.js'

const SLICE_MS = 10
/** Long enough to see whether the node has other work. */
const REST_MS_MIN = 3
const REST_MS_MAX = 2000
/** A node counts as fully busy from this use of its event loop on, because its callers also wait for disk and network. */
const BUSY_UTILIZATION = 0.4

/** Lets a backup work for `timePercent` of the time on a busy node, and nearly all the time on an idle one. */
export function pace(timePercent: number, signal: AbortSignal): Pause {
  let resumedMs = performance.now()
  let load = 1
  return async () => {
    signal.throwIfAborted()
    const workedMs = performance.now() - resumedMs
    if (workedMs < SLICE_MS) return
    const restMs = workedMs * (100 / timePercent - 1) * load
    const before = performance.eventLoopUtilization()
    await setTimeout(Math.min(Math.max(restMs, REST_MS_MIN), REST_MS_MAX), undefined, { signal })
    load = Math.min(1, performance.eventLoopUtilization(before).utilization / BUSY_UTILIZATION)
    resumedMs = performance.now()
  }
}
