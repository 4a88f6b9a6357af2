import { extensionPoint } from './di/token.js'
import type { DurationHistogram } from './duration-histogram.js'
import type { DurationTimer, DurationWindow } from './duration-timer.js'
import type { RateMeter } from './rate-meter.js'

/** The current value of one metric with one set of tags. */
export interface Measurement {
  /** The dotted metric name, such as `axon.commands.active`. */
  readonly name: string
  readonly kind: 'counter' | 'gauge' | 'timer' | 'histogram'
  readonly description: string
  readonly unit?: 'seconds' | 'bytes' | 'files'
  readonly tags?: Readonly<Record<string, string>>
  /** The context that the series belongs to. Needed only if it has no `context` tag. */
  readonly context?: string
  /** The current value of a gauge, the total of a counter, or the number of observations of a timer or histogram. */
  readonly value: number
  /** How series are combined when a tag is hidden or dropped. Use `max` for a gauge such as a lag. Default: `sum`. */
  readonly aggregation?: 'sum' | 'max'
  /** Whether the metric is reported only on request. See `diagnostic`. */
  readonly isDiagnostic?: boolean
  /** The sum of all durations. Timers and histograms only. */
  readonly totalSeconds?: number
  readonly maxSeconds?: number
  /** The histograms from which percentiles are computed. Timers only. */
  readonly durations?: readonly DurationWindow[]
  /** The cumulative count of each bucket of a `DurationHistogram`. Histograms only. */
  readonly buckets?: readonly number[]
}

/** Supplies measurements when metrics are scraped. Hot paths only increment plain fields, which `measurements` then reports. */
export interface MetricsSource {
  measurements(): Iterable<Measurement>
}

export const MetricsSource = extensionPoint<MetricsSource>('kernel/MetricsSource@1')

export type Tags = Readonly<Record<string, string>>

export const counter = measurementFactory('counter')
export const gauge = measurementFactory('gauge')

function measurementFactory(kind: 'counter' | 'gauge') {
  return (
    name: string,
    description: string,
    value: number,
    tags: Tags = {},
    unit?: Measurement['unit']
  ): Measurement => ({ name, kind, description, value, tags, ...(unit && { unit }) })
}

/** Creates a gauge whose series are combined by their maximum, because their sum means nothing. Lags and ages are such gauges. */
export function maxGauge(...parameters: Parameters<typeof gauge>): Measurement {
  return { ...gauge(...parameters), aggregation: 'max' }
}

/**
 * Marks a metric that only tests, benchmarks and bug reports need. The actuator reports it only to a request with `?diagnostic=true`, the
 * reference leaves it out, and any release may change it.
 */
export function diagnostic(measurement: Measurement): Measurement {
  return { ...measurement, isDiagnostic: true }
}

/** Creates a timer measurement from a `DurationTimer`, converting milliseconds to seconds. */
export function timer(
  name: string,
  description: string,
  { count, totalMs, durations }: Pick<DurationTimer, 'count' | 'totalMs' | 'durations'>,
  tags: Tags = {}
): Measurement {
  return {
    name,
    kind: 'timer',
    unit: 'seconds',
    description,
    tags,
    value: count,
    totalSeconds: totalMs / 1000,
    maxSeconds: durations.maxMs / 1000,
    durations: [durations]
  }
}

/** Creates a histogram measurement, converting milliseconds to seconds. */
export function histogram(
  name: string,
  description: string,
  durations: DurationHistogram,
  tags: Tags = {}
): Measurement {
  return {
    name,
    kind: 'histogram',
    unit: 'seconds',
    description,
    tags,
    value: durations.count,
    totalSeconds: durations.totalMs / 1000,
    buckets: durations.cumulativeCounts()
  }
}

/** Yields gauges for the per-second rate over the last 1, 5 and 15 minutes, named `<prefix>.oneMinuteRate` and so on. */
export function* rateGauges(
  prefix: string,
  what: string,
  meter: RateMeter,
  tags: Tags
): Iterable<Measurement> {
  yield gauge(`${prefix}.oneMinuteRate`, `${what} per second, last minute`, meter.rate(1), tags)
  yield gauge(`${prefix}.fiveMinuteRate`, `${what} per second, last five minutes`, meter.rate(5), tags)
  yield gauge(`${prefix}.fifteenMinuteRate`, `${what} per second, last fifteen minutes`, meter.rate(15), tags)
}
