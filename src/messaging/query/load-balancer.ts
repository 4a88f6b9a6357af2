import { type InstanceGroup, InstanceLoad, movingAverage } from './instance-load.js'

/** One in this many queries probes an instance that has been passed over for that long. Otherwise its recovery would go unnoticed. */
const PROBE_EVERY = 20
/** Two instances count as equal if their costs are within this factor. They are then used alternately. */
const SLACK_FACTOR = 1.25
/** Latencies that differ by at most this much count as equal. */
const SLACK_MS = 1
/** A query is overdue after this multiple of the average latency of all instances, but not before `OVERDUE_MS_MIN`. */
const OVERDUE_FACTOR = 10
const OVERDUE_MS_MIN = 250
/** If all other instances fail more often than this, ejections are ignored, as in Envoy's panic mode. */
const PANIC_FAILURE_RATE = 0.8

export interface Candidate {
  readonly stream: { readonly clientId: string; readonly node: string | undefined }
  /** Set by the balancer once the candidate has had a competitor. Call `load.start` when the selected candidate receives its query. */
  load: InstanceLoad | undefined
}

export interface LoadBalancerDeps {
  /** Latency is ignored until the instances have responded to this many queries each, on average. */
  readonly requestsMin: number
  /** Returns the monotonic time in milliseconds. */
  now(): number
  /** Returns a number in [0, 1). */
  random(): number
  ejected(clientId: string, durationMs: number): void
}

/** Selects among the instances of one component for one query name, by the power of two choices and with outlier ejection (ADR 33). */
export class LoadBalancer implements InstanceGroup {
  overdueMs = Number.POSITIVE_INFINITY
  #selections = 0
  #samples = 0
  #latencyMs: number | undefined

  constructor(private readonly deps: LoadBalancerDeps) {}

  /** Returns the selected candidate, or undefined if the list is empty. */
  next<C extends Candidate>(candidates: readonly C[]): C | undefined {
    if (candidates.length <= 1 && candidates[0]?.load === undefined) return candidates[0]
    const nowMs = this.now()
    const peers = candidates.map(candidate => this.#loadOf(candidate))
    for (const load of peers) load.expire(nowMs)
    const eligible = withoutEjected(candidates, nowMs)
    const probed = ++this.#selections % PROBE_EVERY === 0 ? this.#longestUnused(eligible) : undefined
    const selected = probed ?? this.#choose(eligible)
    const load = selected.load!
    load.lastSelection = this.#selections
    load.peers = peers
    load.isProbed = probed !== undefined
    return selected
  }

  now(): number {
    return this.deps.now()
  }

  recordLatency(latencyMs: number): void {
    this.#samples++
    this.#latencyMs = movingAverage(this.#latencyMs, latencyMs)
    this.overdueMs = Math.max(OVERDUE_MS_MIN, OVERDUE_FACTOR * this.#latencyMs)
  }

  outlierDetected({ clientId, outlier, peers }: InstanceLoad, nowMs: number): void {
    const ejected = peers.filter(peer => peer.outlier.isEjected(nowMs)).length
    // At least half of the instances remain, so that ejections cannot overload the rest one after another.
    if (!outlier.isEjected(nowMs) && ejected + 1 <= peers.length / 2)
      this.deps.ejected(clientId, outlier.eject(nowMs))
  }

  #loadOf(candidate: Candidate): InstanceLoad {
    candidate.load ??= new InstanceLoad(candidate.stream.clientId, this)
    return candidate.load
  }

  #longestUnused<C extends Candidate>(candidates: readonly C[]): C | undefined {
    const limit = this.#selections - PROBE_EVERY
    return candidates
      .filter(({ load }) => load!.outstanding === 0 && load!.lastSelection <= limit)
      .sort((a, b) => a.load!.lastSelection - b.load!.lastSelection)[0]
  }

  /**
   * Compares two random candidates. A local candidate, which a pair among many would rarely include, then replaces a remote winner if it is
   * clearly cheaper. If it also won ties, this second chance would give it far more than its share under load.
   */
  #choose<C extends Candidate>(candidates: readonly C[]): C {
    const { length } = candidates
    if (length === 1) return candidates[0]!
    const usesLatency = this.#samples >= this.deps.requestsMin * length
    const first = this.#randomIndex(length)
    const second = (first + 1 + this.#randomIndex(length - 1)) % length
    const winner = cheaper(candidates[first]!, candidates[second]!, usesLatency)
    if (isLocal(winner)) return winner
    const locals = candidates.filter(isLocal)
    if (locals.length === 0) return winner
    const local = locals[this.#randomIndex(locals.length)]!
    return costRatio(winner, local, usesLatency) > SLACK_FACTOR ? local : winner
  }

  #randomIndex(length: number): number {
    return Math.floor(this.deps.random() * length)
  }
}

/** Never returns an empty list: ejections apply only while some other candidate works. */
function withoutEjected<C extends Candidate>(candidates: readonly C[], nowMs: number): readonly C[] {
  const remaining = candidates.filter(({ load }) => !load!.outlier.isEjected(nowMs))
  return remaining.some(({ load }) => load!.failureRate < PANIC_FAILURE_RATE) ? remaining : candidates
}

function cheaper<C extends Candidate>(a: C, b: C, usesLatency: boolean): C {
  const ratio = costRatio(a, b, usesLatency)
  if (ratio > SLACK_FACTOR) return b
  if (ratio < 1 / SLACK_FACTOR) return a
  return a.load!.lastSelection <= b.load!.lastSelection ? a : b
}

/**
 * Returns the cost of sending a query to `a`, divided by that of sending it to `b`. The success rate is cubed, so that an idle instance
 * that fails at once still loses against a busy one that works.
 */
function costRatio(a: Candidate, b: Candidate, usesLatency: boolean): number {
  let ratio = delayRatio(a, b, usesLatency)
  // An instance that fails its expensive queries looks fast and idle because of those failures, so that must not count in its favour.
  if (ratio < 1 ? a.load!.failsMoreOftenThan(b.load!) : b.load!.failsMoreOftenThan(a.load!)) ratio = 1
  return ratio * (successRate(b) / successRate(a)) ** 3
}

/** Returns how long one more query is expected to take at `a`, divided by how long it would take at `b`. */
function delayRatio(a: Candidate, b: Candidate, usesLatency: boolean): number {
  const aMs = a.load!.latencyMs
  const bMs = b.load!.latencyMs
  // A new instance is assumed to be as fast as its competitor.
  const latencyRatio =
    usesLatency && aMs !== undefined && bMs !== undefined && Math.abs(aMs - bMs) > SLACK_MS
      ? (aMs + SLACK_MS) / (bMs + SLACK_MS)
      : 1
  return (latencyRatio * queueLength(a)) / queueLength(b)
}

/**
 * Returns the outstanding queries, including the next one. Another node counts as one more, so locality decides between idle instances and
 * hardly matters under load.
 */
function queueLength(candidate: Candidate): number {
  return candidate.load!.outstanding + (isLocal(candidate) ? 1 : 2)
}

/** Returns the recent success rate plus 0.01, which avoids a division by zero if every query fails. */
function successRate({ load }: Candidate): number {
  return 1.01 - load!.failureRate
}

function isLocal({ stream }: Candidate): boolean {
  return stream.node === undefined
}
