import { PerformanceObserver } from 'node:perf_hooks'

/**
 * Records when this process pauses for garbage collection. The pauses take more than 1 % of the time and grow with the history, so they
 * would set the p99. `npm run soak` turns off incremental and concurrent collection, so that all of that work is within the pauses.
 */
export class ClientPauses {
  #pauses: { readonly startMs: number; readonly endMs: number }[] = []
  readonly #observer = new PerformanceObserver(list => {
    for (const { startTime, duration } of list.getEntries())
      this.#pauses.push({ startMs: startTime, endMs: startTime + duration })
  })

  constructor() {
    this.#observer.observe({ type: 'gc' })
  }

  /** Returns the operations that were not in flight during a pause, and forgets the pauses so far. */
  exclude<Operation extends { readonly startMs: number; readonly latencyMs: number }>(
    operations: readonly Operation[]
  ): Operation[] {
    const pauses = this.#pauses
    this.#pauses = []
    return operations.filter(
      ({ startMs, latencyMs }) =>
        !pauses.some(pause => pause.startMs < startMs + latencyMs && startMs < pause.endMs)
    )
  }
}
