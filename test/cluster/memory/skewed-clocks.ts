import { type Clock, systemClock } from '../../../src/kernel/index.js'

/** The clocks of nodes in memory. Timers run in real time, but a test can let time pass at once, and set the wall clock of a node wrong. */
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
      ...systemClock,
      now: () => systemClock.now() + this.#passedMs + (this.aheadMs.get(node) ?? 0),
      monotonicMs: () => systemClock.monotonicMs() + this.#passedMs
    }
  }
}
