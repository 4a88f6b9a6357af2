import { OutlierDetector } from './outlier-detector.js'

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
