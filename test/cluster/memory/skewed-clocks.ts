import type { Clock } from '../../../src/kernel/index.js'
import { virtualTime } from './virtual-time.js'

/** The clocks of nodes in memory. A test can let time pass without running the timers, and set the wall clock of a node wrong. */
export class SkewedClocks {
  /** By node: how far its wall clock is ahead. */
  readonly aheadMs = new Map<string, number>()
  #passedMs = 0

  /** Advances the wall clocks and the monotonic clocks of all nodes. */
  pass(ms: number): void {
    this.#passedMs += ms
  }

  of(node: string): Clock {
    return {
      after: (delayMs, task) => virtualTime.after(delayMs, task),
      every: (intervalMs, task) => virtualTime.every(intervalMs, task),
      defer: task => virtualTime.defer(task),
      now: () => virtualTime.now() + this.#passedMs + (this.aheadMs.get(node) ?? 0),
      monotonicMs: () => virtualTime.monotonicMs() + this.#passedMs
    }
  }
}
