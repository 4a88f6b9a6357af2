import type { Clock } from '../../../src/kernel/index.js'

const STEP_MS_MIN = 500
const SMOOTHING_MS = 5000
const SAMPLE_AGE_MS_MAX = 15_000

interface Sample {
  readonly count: number
  readonly atMs: number
  readonly perSecond?: number
}

/** Derives rates from counters when they are read, so the message path has no overhead. Each sample lives only as long as its counter. */
export class RateTracker {
  readonly #samples = new WeakMap<object, Sample>()

  constructor(private readonly clock: Pick<Clock, 'monotonicMs'>) {}

  /** Returns the rate, averaged over about five seconds, or 0 on the first reading. `counter` is any object that identifies the counter. */
  perSecond(counter: object, count: number): number {
    const atMs = this.clock.monotonicMs()
    const last = this.#samples.get(counter)
    if (last === undefined || atMs - last.atMs > SAMPLE_AGE_MS_MAX || count < last.count) {
      this.#samples.set(counter, { count, atMs })
      return 0
    }
    const stepMs = atMs - last.atMs
    if (stepMs < STEP_MS_MIN) return last.perSecond ?? 0
    const current = ((count - last.count) * 1000) / stepMs
    const weight = Math.min(1, stepMs / SMOOTHING_MS)
    // Round down, so that the average eventually reaches 0.
    const perSecond = Math.floor(100 * (weight * current + (1 - weight) * (last.perSecond ?? current))) / 100
    this.#samples.set(counter, { count, atMs, perSecond })
    return perSecond
  }
}
