import { DurationWindow, type Measurement } from '../../../src/kernel/index.js'

/** The reported quantiles, as they appear in the `phi` and `quantile` labels. */
export const QUANTILES: readonly string[] = ['0.5', '0.95', '0.99']

/** The percentiles of a timer named `x` are published as the metric `x.percentile`. */
export const PERCENTILE_SUFFIX = '.percentile'

export function hasPercentiles({ durations }: Measurement): boolean {
  return durations !== undefined
}

/** Returns the percentiles over the combined durations of `timers`, in seconds, one for each of `QUANTILES`. */
export function percentilesSeconds(timers: readonly Measurement[]): number[] {
  const windows = timers.flatMap(({ durations = [] }) => durations)
  return DurationWindow.percentilesMs(windows, QUANTILES.map(Number)).map(ms => ms / 1000)
}
