import { BUCKET_BOUNDS_MS, groupBy, type Measurement } from '../../../src/kernel/index.js'
import { hasPercentiles, percentilesSeconds, QUANTILES } from './percentiles.js'

/**
 * Renders measurements in the Prometheus text exposition format 0.0.4. This is a generator so that the caller can yield to the event loop;
 * `prom-client` renders all series in one tick, which would delay heartbeats.
 */
export function* prometheusLines(measurements: readonly Measurement[]): Iterable<string> {
  for (const [name, family] of groupBy(measurements, prometheusName)) yield* lines(name, family)
}

function lines(name: string, family: readonly Measurement[]): string[] {
  const { kind, description } = family[0]!
  if (kind === 'histogram')
    return [head(name, kind, description), ...family.flatMap(one => buckets(name, one))]
  if (kind !== 'timer') {
    return [
      head(name, kind, description),
      ...family.map(measurement => sample(name, measurement, measurement.value))
    ]
  }
  return [
    head(name, 'summary', description),
    ...family.flatMap(timer => [
      ...quantiles(name, timer),
      sample(`${name}_count`, timer, timer.value),
      sample(`${name}_sum`, timer, timer.totalSeconds ?? 0)
    ]),
    head(`${name}_max`, 'gauge', `${description} (maximum)`),
    ...family.map(timer => sample(`${name}_max`, timer, timer.maxSeconds ?? 0))
  ]
}

function buckets(name: string, histogram: Measurement): string[] {
  const bucket = (le: number, count: number) =>
    sample(`${name}_bucket`, { ...histogram, tags: { le: number(le), ...histogram.tags } }, count)
  return [
    ...(histogram.buckets ?? []).map((count, index) => bucket(BUCKET_BOUNDS_MS[index]! / 1000, count)),
    bucket(Number.POSITIVE_INFINITY, histogram.value),
    sample(`${name}_count`, histogram, histogram.value),
    sample(`${name}_sum`, histogram, histogram.totalSeconds ?? 0)
  ]
}

function quantiles(name: string, timer: Measurement): string[] {
  if (!hasPercentiles(timer)) return []
  return percentilesSeconds([timer]).map((seconds, index) =>
    sample(name, { ...timer, tags: { quantile: QUANTILES[index]!, ...timer.tags } }, seconds)
  )
}

function head(name: string, type: string, description: string): string {
  const text = description.replace(/\\/g, '\\\\').replace(/\n/g, '\\n')
  return `# HELP ${name} ${text}\n# TYPE ${name} ${type}\n`
}

function sample(name: string, measurement: Measurement, value: number): string {
  return `${name}${labels(measurement)} ${number(value)}\n`
}

function prometheusName({ name, kind, unit }: Measurement): string {
  let result = name.replace(/[^a-zA-Z0-9_:]/g, '_').replace(/^(?=\d)/, '_')
  const baseUnit = kind === 'timer' ? 'seconds' : unit
  if (baseUnit !== undefined) result = withSuffix(result, `_${baseUnit}`)
  return kind === 'counter' ? withSuffix(result, '_total') : result
}

function withSuffix(name: string, suffix: string): string {
  return name.endsWith(suffix) ? name : name + suffix
}

function labels({ tags }: Measurement): string {
  const pairs = Object.entries(tags ?? {})
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .map(([key, value]) => `${labelName(key)}="${quoted(value)}"`)
  return pairs.length === 0 ? '' : `{${pairs.join(',')}}`
}

function labelName(key: string): string {
  return key.replace(/[^a-zA-Z0-9_]/g, '_').replace(/^(?=\d)/, '_')
}

function quoted(value: string): string {
  return value.replace(/\\/g, '\\\\').replace(/"/g, '\\"').replace(/\n/g, '\\n')
}

function number(value: number): string {
  if (Number.isFinite(value) || Number.isNaN(value)) return String(value)
  return value > 0 ? '+Inf' : '-Inf'
}
