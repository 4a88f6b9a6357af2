import type { Clock } from '../../../src/kernel/index.js'
import { virtualTime } from './virtual-time.js'

/** The clocks of in-memory nodes. A test can advance time without running timers, and can skew a node's wall clock. */
export class SkewedClocks {
  /** How far each node's wall clock is ahead, by node name. */
  readonly aheadMs = new Map<string, number>()
  #passedMs = 0

  /** Advances the wall clocks and the monotonic clocks of all nodes. */
  pass(ms: number): void {
    this.#passedMs += ms
  }

  of(node: string, clock: Clock = virtualTime): Clock {
    return {
      after: (delayMs, task) => clock.after(delayMs, task),
      every: (intervalMs, task) => clock.every(intervalMs, task),
      defer: task => clock.defer(task),
      now: () => clock.now() + this.#passedMs + (this.aheadMs.get(node) ?? 0),
      monotonicMs: () => clock.monotonicMs() + this.#passedMs
    }
  }
}
