import type { Clock, Timer } from '../../kernel/index.js'

const CONTEXTS_PER_INTERVAL = 250

/**
 * Periodically runs a task that visits every context. The period is `intervalMs` for up to 250 contexts and grows in proportion beyond
 * that, so that the task's CPU usage stays constant.
 */
export function scheduleContextScan(
  clock: Clock,
  intervalMs: number,
  contexts: () => number,
  task: () => void
): Timer {
  let intervals = 0
  return clock.every(intervalMs, () => {
    if (++intervals * CONTEXTS_PER_INTERVAL < contexts()) return
    intervals = 0
    task()
  })
}
