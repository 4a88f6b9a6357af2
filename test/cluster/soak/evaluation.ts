/** The kinds of operations whose latency is compared. A read is a source or an aggregate read, and a message is a command or a query. */
export const KINDS = ['append', 'read', 'replay', 'message'] as const
export type Kind = (typeof KINDS)[number]

export type Percentiles = Readonly<Record<'p50' | 'p90' | 'p99', number>>

export interface NodeUsage {
  readonly pid: number
  /** The peak over the whole interval, less `cacheGrowthBytes`. */
  readonly residentBytes: number
  /** What the read cache holds beyond its initial size, at the end of the interval. */
  readonly cacheGrowthBytes: number
  /** The median near the end of the interval. */
  readonly descriptors: number
}

/** What the clients have seen in a period. */
export interface LoadStats {
  readonly succeeded: number
  /** Operations that failed, or were not started because too many were in flight. */
  readonly failed: number
  /** NaN for a kind of which no operation succeeded. */
  readonly latencyMs: Readonly<Record<Kind, Percentiles>>
}

/** What was measured in one interval of a soak test. */
export interface Interval {
  /** The first half, in which a node is killed and restarted. */
  readonly recovery: LoadStats
  /** The second half. */
  readonly steady: LoadStats
  /** By node name. */
  readonly usage: Readonly<Record<string, NodeUsage>>
  /** By name, counts of work that must go on beside the load. They count from the start of the run. */
  readonly counters: Readonly<Record<string, number>>
}

/** Measurements that must not grow, by name. */
type Stats = ReadonlyMap<string, number>

/** The first interval is for warming up, and the second is the baseline. */
const BASELINE_INDEX = 1
const GROWTH_MAX = 1.2
/** A few pauses decide a p99, so that even two identical clusters can differ by more than `GROWTH_MAX`. */
const P99_GROWTH_MAX = 1.5
/** A kill may fail the commands and queries that are in flight. Without a limit, a cluster that rejects its load would pass. */
const FAILED_SHARE_MAX = 0.01

/** Returns the reasons why the intervals fail the test, or nothing if they pass. A missing measurement is a failure. */
export function evaluateIntervals(intervals: readonly Interval[]): string[] {
  const baseline = intervals[BASELINE_INDEX]
  const last = intervals.slice(BASELINE_INDEX + 1).at(-1)
  if (baseline === undefined || last === undefined)
    return ['the run ended before there was an interval to compare']
  const overloaded = intervals.flatMap(({ recovery, steady }, i) =>
    checkFailures(`in interval ${i + 1}`, recovery, steady)
  )
  const idle = Object.entries(baseline.counters).flatMap(([name, before]) =>
    last.counters[name]! > before ? [] : [`there were no ${name} after interval ${BASELINE_INDEX + 1}`]
  )
  // A client that lags skips operations, and a lighter load would hide growth.
  const [initialLoad, finalLoad] = [baseline.steady.succeeded, last.steady.succeeded]
  const lightened =
    finalLoad * GROWTH_MAX >= initialLoad
      ? []
      : [`the load fell from ${initialLoad} to ${finalLoad} operations`]
  const grown = checkGrowth(
    comparedUsage(intervals[BASELINE_INDEX - 1]!, baseline),
    comparedUsage(intervals.at(-2)!, last)
  )
  return [...overloaded, ...idle, ...lightened, ...grown]
}

/**
 * Returns the reasons why the aged cluster fails the comparison with a fresh one, or nothing if it passes. Both must have been measured
 * over the same period, because a shared host can change a p99 tenfold within minutes.
 */
export function evaluateLatency(fresh: LoadStats, aged: LoadStats): string[] {
  return [
    ...checkFailures('on the fresh cluster', fresh),
    ...checkFailures('on the aged cluster', aged),
    ...checkGrowth(latencyStats(fresh, 'p50'), latencyStats(aged, 'p50')),
    ...checkGrowth(latencyStats(fresh, 'p90'), latencyStats(aged, 'p90')),
    ...checkGrowth(latencyStats(fresh, 'p99'), latencyStats(aged, 'p99'), P99_GROWTH_MAX)
  ]
}

function checkFailures(where: string, ...periods: readonly LoadStats[]): string[] {
  const failed = periods.reduce((sum, period) => sum + period.failed, 0)
  const total = periods.reduce((sum, period) => sum + period.succeeded, failed)
  return failed / total <= FAILED_SHARE_MAX ? [] : [`${failed} of ${total} operations failed ${where}`]
}

function checkGrowth(initial: Stats, final: Stats, growthMax = GROWTH_MAX): string[] {
  return [...initial].flatMap(([name, before]) => {
    const after = final.get(name) ?? Number.NaN
    return after <= before * growthMax ? [] : [`${name} went from ${format(before)} to ${format(after)}`]
  })
}

/**
 * Memory rises and falls by 20 % between full collections, which can be minutes apart. It is therefore the peak of two intervals, unless
 * the node was restarted in the second one. The process before that restart is older at the end of a run than at the baseline.
 */
function comparedUsage(previous: Interval, { usage }: Interval): Stats {
  const peaks = Object.entries(usage).map(([node, own]) => {
    const earlier = previous.usage[node] ?? { pid: own.pid, residentBytes: Number.NaN }
    const residentBytes = Math.max(own.residentBytes, earlier.pid === own.pid ? earlier.residentBytes : 0)
    return [node, { ...own, residentBytes }] as const
  })
  return usageStats(Object.fromEntries(peaks))
}

function latencyStats({ latencyMs }: LoadStats, percentile: keyof Percentiles): Stats {
  return new Map(KINDS.map(kind => [`${kind} ${percentile}`, latencyMs[kind][percentile]]))
}

export function usageStats(usage: Interval['usage']): Stats {
  const nodes = Object.entries(usage)
  return new Map([
    ...nodes.map(([node, { residentBytes }]) => [`${node} MiB`, residentBytes / 2 ** 20] as const),
    ...nodes.map(([node, { descriptors }]) => [`${node} fds`, descriptors] as const)
  ])
}

export function format(figure: number): string {
  return String(Math.round(figure * 10) / 10)
}

export function percentilesOf(values: readonly number[]): Percentiles {
  return { p50: quantile(values, 0.5), p90: quantile(values, 0.9), p99: quantile(values, 0.99) }
}

/** Returns the nearest-rank quantile, or NaN if there are no values. */
export function quantile(values: readonly number[], fraction: number): number {
  return values.toSorted((a, b) => a - b)[Math.ceil(fraction * values.length) - 1] ?? Number.NaN
}
