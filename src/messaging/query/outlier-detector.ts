/** A streak needs this many failures before it can eject an instance. */
const STREAK_MIN = 5
/** A streak that has proved nothing by this length starts over, so that an outage of all instances does not mask a later outlier. */
const STREAK_MAX = 20
/** The test runs after every failure, perhaps thousands of times per second, so its false positive rate must be tiny. */
const SIGNIFICANCE = 1e-9
/** The first ejection lasts this long. The time doubles with each ejection that follows without a success in between. */
const EJECTION_MS = 2000
const EJECTION_MS_MAX = 30_000

interface Streak {
  length: number
  lastFailureAtMs: number
  /** The counts of the other instances when the streak began. */
  readonly baseline: readonly { peer: OutlierDetector; successes: number; failures: number }[]
}

/**
 * Decides whether one instance is an outlier, and for how long it is ejected. Like Envoy, it looks for consecutive failures. But a query
 * error can be the caller's fault, so a streak counts only if the other instances did significantly better during the same period.
 */
export class OutlierDetector {
  #successes = 0
  #failures = 0
  #streak: Streak | undefined
  #ejectedAtMs = Number.NEGATIVE_INFINITY
  /** Length of the last ejection, or 0 if the instance has succeeded since. */
  #ejectionMs = 0

  isEjected(nowMs: number): boolean {
    return nowMs < this.#ejectedAtMs + this.#ejectionMs
  }

  /** Ejects the instance, and returns for how many milliseconds. */
  eject(nowMs: number): number {
    this.#streak = undefined
    this.#ejectedAtMs = nowMs
    this.#ejectionMs = Math.min(2 * this.#ejectionMs || EJECTION_MS, EJECTION_MS_MAX)
    return this.#ejectionMs
  }

  succeeded(startedAtMs: number): void {
    this.#successes++
    this.#streak = undefined
    if (startedAtMs >= this.#ejectedAtMs) this.#ejectionMs = 0
  }

  /** Records a failure. Returns true if the instance should be ejected. */
  failed(startedAtMs: number, nowMs: number, others: () => readonly OutlierDetector[]): boolean {
    this.#failures++
    if (this.#ejectionMs > 0) return !this.isEjected(startedAtMs)
    if (this.#streak === undefined || this.#streak.length === STREAK_MAX) {
      const baseline = others().map(peer => ({ peer, successes: peer.#successes, failures: peer.#failures }))
      this.#streak = { length: 1, lastFailureAtMs: nowMs, baseline }
      return false
    }
    const streak = this.#streak
    // Concurrent failures count once. Errors often return sooner than results, so any burst of queries could look like a streak.
    if (startedAtMs < streak.lastFailureAtMs) return false
    streak.lastFailureAtMs = nowMs
    return ++streak.length >= STREAK_MIN && OutlierDetector.#chanceOf(streak) < SIGNIFICANCE
  }

  /** Returns the probability of the streak if failures were independent of the instance (Fisher's exact test, one-sided). */
  static #chanceOf({ length, baseline }: Streak): number {
    let successes = 0
    let failures = 0
    for (const before of baseline) {
      successes += before.peer.#successes - before.successes
      failures += before.peer.#failures - before.failures
    }
    let chance = 1
    for (let n = 1; n <= length; n++) chance *= (failures + n) / (successes + failures + n)
    return chance
  }
}
