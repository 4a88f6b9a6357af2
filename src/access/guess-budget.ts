import { type Clock, lruCache } from '../kernel/index.js'

export interface GuessRate {
  /** How many wrong passwords are checked without delay. */
  readonly burst: number
  /** Once the burst is spent, one more password is checked per interval. */
  readonly intervalMs: number
}

const KEYS_MAX = 10_000

/** Limits the rate of wrong passwords, with one token bucket per key. Unlike a backoff, a successful login does not reset it. */
export class GuessBudget {
  /** For each key, the monotonic time at which its bucket is full again. */
  readonly #fullMs = lruCache<string, number>(KEYS_MAX)

  constructor(
    private readonly clock: Pick<Clock, 'monotonicMs'>,
    private readonly rate: GuessRate
  ) {}

  /** Returns the time until the key may try again, or 0 if it may try now. */
  waitMs(key: string): number {
    const { burst, intervalMs } = this.rate
    return Math.max(0, this.#refillMs(key) - (burst - 1) * intervalMs)
  }

  spend(key: string): void {
    this.#fullMs.set(key, this.clock.monotonicMs() + this.#refillMs(key) + this.rate.intervalMs)
  }

  /** Undoes one `spend`. */
  refund(key: string): void {
    const refillMs = this.#refillMs(key) - this.rate.intervalMs
    if (refillMs > 0) this.#fullMs.set(key, this.clock.monotonicMs() + refillMs)
    else this.#fullMs.delete(key)
  }

  #refillMs(key: string): number {
    const nowMs = this.clock.monotonicMs()
    return Math.max(0, (this.#fullMs.peek(key) ?? nowMs) - nowMs)
  }
}
