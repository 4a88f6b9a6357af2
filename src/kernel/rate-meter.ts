import type { Clock } from './clock.js'

const WINDOW_SECONDS = 15 * 60

/** Counts occurrences in one-second buckets and computes their rate over up to 15 minutes. */
export class RateMeter {
  readonly #buckets = new Uint32Array(WINDOW_SECONDS)
  readonly #startSecond: number
  #second: number
  #count = 0

  constructor(private readonly clock: Clock) {
    this.#second = this.#startSecond = this.#now()
  }

  get count(): number {
    return this.#count
  }

  mark(count = 1): void {
    this.#advance()
    this.#buckets[this.#second % WINDOW_SECONDS]! += count
    this.#count += count
  }

  /** Returns the rate per second over the last `minutes` (at most 15), rounded down. A younger meter averages over its lifetime instead. */
  rate(minutes: number): number {
    this.#advance()
    const seconds = Math.max(1, Math.min(minutes * 60, this.#second - this.#startSecond + 1, WINDOW_SECONDS))
    let sum = 0
    for (let back = 0; back < seconds; back++) {
      sum += this.#buckets[(this.#second - back + WINDOW_SECONDS) % WINDOW_SECONDS]!
    }
    return Math.floor(sum / seconds)
  }

  #advance(): void {
    const now = this.#now()
    if (now === this.#second) return
    if (now - this.#second >= WINDOW_SECONDS) this.#buckets.fill(0)
    else
      for (let second = this.#second + 1; second <= now; second++) this.#buckets[second % WINDOW_SECONDS] = 0
    this.#second = now
  }

  #now(): number {
    return Math.floor(this.clock.monotonicMs() / 1000)
  }
}
