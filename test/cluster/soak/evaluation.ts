/** The kinds of operations whose latency is compared. A read is a source or an aggregate read, and a message is a command or a query. */
export const KINDS = ['append', 'read', 'replay', 'message'] as const
export type Kind = (typeof KINDS)[number]

export interface NodeUsage {
  readonly pid: number
  /** The peak over the whole interval. */
  readonly residentBytes: number
  /** The median near the end of the interval. */
  readonly descriptors: number
}

/** What the clients have seen in a period. */
export interface LoadStats {
  readonly succeeded: number
  /** Operations that failed, or were not started because too many were in flight. */
  readonly failed: number
  /** NaN for a kind of which no operation succeeded. */
  readonly p99Ms: Readonly<Record<Kind, number>>
}

/** What was measured in one interval of a soak test. */
export interface Interval {
  /** The first half, in which a node is killed and restarted. Its p99 is that of a few seconds around these events, and is not compared. */
  readonly recovery: LoadStats
  /** The second half. */
  readonly steady: LoadStats
  /** By node name. */
  readonly usage: Readonly<Record<string, NodeUsage>>
  /** By name, counts of work that must go on beside the load. They count from the start of the run. */
  readonly counters: Readonly<Record<string, number>>
}

/** The first interval is for warming up, and the second is the baseline. */
export const BASELINE_INDEX = 1
const GROWTH_MAX = 1.2
/** A kill may fail the commands and queries that are in flight. Without a limit, a cluster that rejects its load would pass. */
const FAILED_SHARE_MAX = 0.01

/** Returns the reasons why a soak test has failed, or nothing if it has passed. A missing measurement is a failure. */
export function evaluate(intervals: readonly Interval[]): string[] {
  const baseline = intervals[BASELINE_INDEX]
  const last = intervals.slice(BASELINE_INDEX + 1).at(-1)
  if (baseline === undefined || last === undefined)
    return ['the run ended before there was an interval to compare']
  const overloaded = intervals.flatMap(({ recovery, steady }, i) => {
    const failed = recovery.failed + steady.failed
    const total = failed + recovery.succeeded + steady.succeeded
    return failed / total <= FAILED_SHARE_MAX
      ? []
      : [`${failed} of ${total} operations failed in interval ${i + 1}`]
  })
  const idle = Object.entries(baseline.counters).flatMap(([name, before]) =>
    last.counters[name]! > before ? [] : [`there were no ${name} after interval ${BASELINE_INDEX + 1}`]
  )
  // A client that lags skips operations, and a lighter load would hide growth.
  const [initialLoad, finalLoad] = [baseline.steady.succeeded, last.steady.succeeded]
  const lightened =
    finalLoad * GROWTH_MAX >= initialLoad
      ? []
      : [`the load fell from ${initialLoad} to ${finalLoad} operations`]
  const final = comparedStats(intervals.at(-2)!, last)
  const grown = [...comparedStats(intervals[BASELINE_INDEX - 1]!, baseline)].flatMap(([name, before]) => {
    const after = final.get(name) ?? Number.NaN
    return after <= before * GROWTH_MAX ? [] : [`${name} went from ${format(before)} to ${format(after)}`]
  })
  return [...overloaded, ...idle, ...lightened, ...grown]
}

/**
 * Memory rises and falls by 20 % between full collections, which can be minutes apart. It is therefore the peak of two intervals, unless
 * the node was restarted in the second one. The process before that restart is older at the end of a run than at the baseline.
 */
function comparedStats(previous: Interval, { steady, usage }: Interval): Map<string, number> {
  const peaks = Object.entries(usage).map(([node, own]) => {
    const earlier = previous.usage[node] ?? { pid: own.pid, residentBytes: Number.NaN }
    const residentBytes = Math.max(own.residentBytes, earlier.pid === own.pid ? earlier.residentBytes : 0)
    return [node, { ...own, residentBytes }] as const
  })
  return statsOf(steady, Object.fromEntries(peaks))
}

/** Returns the figures that must not grow, by name. */
export function statsOf({ p99Ms }: LoadStats, usage: Interval['usage']): Map<string, number> {
  const nodes = Object.entries(usage)
  return new Map([
    ...KINDS.map(kind => [`${kind} p99`, p99Ms[kind]] as const),
    ...nodes.map(([node, { residentBytes }]) => [`${node} MiB`, residentBytes / 2 ** 20] as const),
    ...nodes.map(([node, { descriptors }]) => [`${node} fds`, descriptors] as const)
  ])
}

export function format(figure: number): string {
  return String(Math.round(figure * 10) / 10)
}

/** Returns the nearest-rank quantile, or NaN if there are no values. */
export function quantile(values: readonly number[], fraction: number): number {
  return values.toSorted((a, b) => a - b)[Math.ceil(fraction * values.length) - 1] ?? Number.NaN
}
