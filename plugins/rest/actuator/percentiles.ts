import { DurationWindow, type Measurement } from '../../../src/kernel/index.js'

/** The percentiles that are offered, as tools write them. */
export const PHIS: readonly string[] = ['0.5', '0.95', '0.99']

/** The percentiles of a timer `x` are the metric `x.percentile`. */
export const PERCENTILE_SUFFIX = '.percentile'

export function hasPercentiles({ durations }: Measurement): boolean {
  return durations !== undefined
}

/** The percentiles of the durations of all these timers together, one for each of `phis`. */
export function percentilesSeconds(timers: readonly Measurement[]): number[] {
  const windows = timers.flatMap(({ durations = [] }) => durations)
  return DurationWindow.percentilesMs(windows, PHIS.map(Number)).map(ms => ms / 1000)
}
