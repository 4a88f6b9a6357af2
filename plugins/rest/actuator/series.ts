import { DurationWindow, type Measurement, type Tags } from '../../../src/kernel/index.js'

/** Returns the context that a series belongs to, or undefined if it belongs to the node. */
export function contextOf({ context, tags }: Measurement): string | undefined {
  return context ?? tags?.context
}

/** Returns the labels that `isKept` accepts. */
export function pickLabels(
  tags: Tags | undefined,
  isKept: (label: string) => boolean
): Record<string, string> {
  const kept: Record<string, string> = {}
  for (const label in tags) if (isKept(label)) kept[label] = tags[label]!
  return kept
}

/** Returns a text that identifies a series within its metric. */
export function seriesKey(tags: Tags): string {
  let key = ''
  for (const label of Object.keys(tags).sort()) key += `${label}=${tags[label]!.length}:${tags[label]}`
  return key
}

/** Combines series of one metric into a single series, in constant memory. */
export class SeriesSum {
  readonly #sum: { -readonly [Member in keyof Measurement]: Measurement[Member] }
  #window: DurationWindow | undefined

  constructor(first: Measurement, tags: Tags) {
    this.#sum = { ...first, tags }
  }

  get measurement(): Measurement {
    return this.#sum
  }

  add({ value, totalSeconds = 0, maxSeconds = 0, buckets = [], durations = [] }: Measurement): void {
    const sum = this.#sum
    sum.value = sum.aggregation === 'max' ? Math.max(sum.value, value) : sum.value + value
    if (sum.totalSeconds !== undefined) sum.totalSeconds += totalSeconds
    if (sum.maxSeconds !== undefined) sum.maxSeconds = Math.max(sum.maxSeconds, maxSeconds)
    if (sum.buckets !== undefined) sum.buckets = sum.buckets.map((count, at) => count + (buckets[at] ?? 0))
    if (sum.durations === undefined) return
    if (this.#window === undefined) {
      this.#window = new DurationWindow()
      for (const window of sum.durations) this.#window.add(window)
      sum.durations = [this.#window]
    }
    for (const window of durations) this.#window.add(window)
  }
}

/** Adds a measurement to the series with these labels, which is created if necessary. */
export function addToSeries(series: Map<string, SeriesSum>, measurement: Measurement, tags: Tags): void {
  const key = seriesKey(tags)
  const known = series.get(key)
  if (known === undefined) series.set(key, new SeriesSum(measurement, tags))
  else known.add(measurement)
}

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
