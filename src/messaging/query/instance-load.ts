/** Weights of the latest sample in the exponential moving averages. They count samples, not time, and so also work at very low traffic. */
const LATENCY_WEIGHT = 0.1
const FAILURE_WEIGHT = 0.2
const LONG_TERM_FAILURE_WEIGHT = 0.01
/** The z-score above which two long-term failure rates differ. Compared with an instance that never fails, a rate of about 5% reaches it. */
const STANDARD_ERRORS_MIN = 3

/** What an instance needs from its `LoadBalancer`. */
export interface InstanceGroup {
  now(): number
  /** How long a query may wait for its first response before it counts as failed. */
  readonly overdueMs: number
  recordLatency(latencyMs: number): void
  /** Ejects an outlier, unless too many of its peers are ejected already. */
  outlierDetected(instance: InstanceLoad, atMs: number): void
}

/** One query at one instance, until the first response. Later responses do not count, so a long stream is not mistaken for a slow one. */
export class Attempt {
  #isEnded = false

  constructor(
    private readonly instance: InstanceLoad,
    readonly startedAtMs: number,
    readonly isProbe: boolean
  ) {}

  /** Records the outcome; only the first call has an effect. `abandoned` means that the caller stopped waiting, or the handler left. */
  end(outcome: 'succeeded' | 'failed' | 'abandoned'): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.instance.record(this, outcome)
  }
}

/** What this node has observed of one instance for one query name: its outstanding queries, latency and failure rate. */
export class InstanceLoad {
  readonly outlier = new OutlierDetector()
  /** Moving average of the time to a successful first response. Failures are left out, because failing fast must not look attractive. */
  latencyMs: number | undefined
  /** Moving average of the fraction of queries that failed. */
  failureRate = 0
  /** The balancer's number of the last selection that chose this instance. */
  lastSelection = 0
  /** The candidates of that selection, including this instance. */
  peers: readonly InstanceLoad[] = []
  /** Whether that selection was a probe. */
  isProbed = false
  /** In the order in which they started. */
  readonly #outstanding = new Set<Attempt>()
  /** Moving average of the failure rate over about the last hundred queries. Unlike `failureRate`, a successful probe does not reset it. */
  #longTermFailureRate = 0

  constructor(
    readonly clientId: string,
    private readonly group: InstanceGroup
  ) {}

  get outstanding(): number {
    return this.#outstanding.size
  }

  /** Returns whether this instance has failed significantly more often than `other` in the long term (a two-proportion z-test). */
  failsMoreOftenThan(other: InstanceLoad): boolean {
    const difference = this.#longTermFailureRate - other.#longTermFailureRate
    const rate = other.#longTermFailureRate + difference / 2
    return difference > STANDARD_ERRORS_MIN * Math.sqrt(LONG_TERM_FAILURE_WEIGHT * rate * (1 - rate))
  }

  start(): Attempt {
    const attempt = new Attempt(this, this.group.now(), this.isProbed)
    this.#outstanding.add(attempt)
    return attempt
  }

  /** Counts overdue queries as failed. They may never end, and would otherwise count as load long after the instance has recovered. */
  expire(nowMs: number): void {
    if (this.#outstanding.size === 0) return
    for (const attempt of this.#outstanding) {
      if (nowMs - attempt.startedAtMs <= this.group.overdueMs) return
      this.#outstanding.delete(attempt)
      // At low traffic this runs much later, and an ejection that started now could hit an instance that has long recovered.
      this.#failed(attempt, attempt.startedAtMs + this.group.overdueMs)
    }
  }

  record(attempt: Attempt, outcome: Parameters<Attempt['end']>[0]): void {
    const nowMs = this.group.now()
    const waitedMs = nowMs - attempt.startedAtMs
    const isUncounted = this.#outstanding.delete(attempt)
    const isOverdue = waitedMs > this.group.overdueMs
    if (isUncounted && (outcome === 'failed' || isOverdue)) this.#failed(attempt, nowMs)
    else if (isUncounted && outcome === 'succeeded') this.#succeeded(attempt)
    if (outcome === 'succeeded') {
      this.group.recordLatency(waitedMs)
      this.latencyMs = movingAverage(attempt.isProbe ? undefined : this.latencyMs, waitedMs)
    } else if (outcome === 'abandoned' && waitedMs > (this.latencyMs ?? 0) && !isOverdue) {
      // The latency is at least as long as the caller waited. An earlier cancellation says nothing about the instance.
      this.latencyMs = movingAverage(this.latencyMs, waitedMs)
    }
  }

  #succeeded({ isProbe, startedAtMs }: Attempt): void {
    // A probed instance has had little traffic, so its averages are stale. The probe replaces them.
    this.failureRate = isProbe ? 0 : this.failureRate * (1 - FAILURE_WEIGHT)
    this.#longTermFailureRate *= 1 - LONG_TERM_FAILURE_WEIGHT
    this.outlier.succeeded(startedAtMs)
  }

  #failed({ startedAtMs }: Attempt, nowMs: number): void {
    this.failureRate += FAILURE_WEIGHT * (1 - this.failureRate)
    this.#longTermFailureRate += LONG_TERM_FAILURE_WEIGHT * (1 - this.#longTermFailureRate)
    const others = () => this.peers.filter(peer => peer !== this).map(({ outlier }) => outlier)
    if (this.outlier.failed(startedAtMs, nowMs, others)) this.group.outlierDetected(this, nowMs)
  }
}

export function movingAverage(averageMs: number | undefined, sampleMs: number): number {
  return averageMs === undefined ? sampleMs : averageMs + LATENCY_WEIGHT * (sampleMs - averageMs)
}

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
class OutlierDetector {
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
