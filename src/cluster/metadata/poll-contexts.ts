import type { Clock, Timer } from '../../kernel/index.js'

const CONTEXTS_PER_INTERVAL = 250

/**
 * Repeats a task that looks at every context. With more than 250 contexts it leaves out intervals, so that its share of the processor
 * does not grow with their number.
 */
export function pollContexts(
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
