/** The metrics that benchmarks report, with their column titles. CPU times in µs are per operation, or per event where a row says so. */
export const METRICS = {
  perSecond: 'per s',
  p50Ms: 'p50 ms',
  p99Ms: 'p99 ms',
  /** All threads of all server processes. */
  cpuMicros: 'CPU µs',
  /** The main thread of the leader. */
  mainMicros: 'main thread µs',
  /** The main threads of the other nodes together. */
  otherMainMicros: 'other main threads µs',
  clientMicros: 'client µs',
  /** The rate of a load that runs beside the measured one. */
  backgroundPerSecond: 'background per s',
  /** The latencies of commands that are sent beside the measured appends. */
  commandP50Ms: 'command p50 ms',
  commandP99Ms: 'command p99 ms',
  elapsedMs: 'ms',
  cpuMs: 'CPU ms',
  cpuPercent: '% of a core',
  megabytes: 'MB'
} as const
export type Metric = keyof typeof METRICS
export type Sample = { readonly [metric in Metric]?: number }

/** One side of a comparison. */
export interface Subject {
  readonly name: string
  measure(seconds: number): Promise<Sample>
}

export interface Schedule {
  readonly rounds: number
  /** The length of one measurement. */
  readonly seconds: number
  /** The length of one discarded measurement before the first round, or 0 for none. */
  readonly warmUpSeconds: number
}

/** The samples of one subject, one for each round. */
export interface Series {
  readonly name: string
  readonly samples: readonly Sample[]
}

/** Measures subjects alternately, in reverse order every other round, so that changes in the machine's speed affect all of them equally. */
export async function alternate(subjects: readonly Subject[], schedule: Schedule): Promise<Series[]> {
  const all = subjects.map(subject => ({ subject, samples: [] as Sample[] }))
  if (schedule.warmUpSeconds > 0)
    for (const subject of subjects) await subject.measure(schedule.warmUpSeconds)
  for (let round = 0; round < schedule.rounds; round++)
    for (const { subject, samples } of round % 2 === 0 ? all : all.toReversed())
      samples.push(await subject.measure(schedule.seconds))
  return all.map(({ subject, samples }) => ({ name: subject.name, samples }))
}

/** Returns a metric's value in each round, or NaN where it was not measured. */
export function valuesOf({ samples }: Series, metric: Metric): number[] {
  return samples.map(sample => sample[metric] ?? Number.NaN)
}

export function medianOf(series: Series, metric: Metric): number {
  return quantile(valuesOf(series, metric), 0.5)
}

/** Returns the median of the ratios within each round, which varies less than the ratio of the medians. */
export function ratioOf(series: Series, base: Series, metric: Metric): number {
  const bases = valuesOf(base, metric)
  const ratios = valuesOf(series, metric).map((value, round) => value / bases[round]!)
  return quantile(ratios, 0.5)
}

/** Returns a quantile, interpolated between the two nearest values, or NaN if there are none. */
export function quantile(values: readonly number[], fraction: number): number {
  if (values.length === 0) return Number.NaN
  const sorted = Float64Array.from(values).sort()
  const rank = fraction * (sorted.length - 1)
  const [below, above] = [sorted[Math.floor(rank)]!, sorted[Math.ceil(rank)]!]
  return below + (above - below) * (rank % 1)
}
