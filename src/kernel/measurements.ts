import type { DurationHistogram } from './duration-histogram.js'
import type { DurationTimer } from './duration-timer.js'
import type { Measurement } from './observability.js'
import type { RateMeter } from './rate-meter.js'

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
