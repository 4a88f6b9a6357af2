import { BUCKET_BOUNDS_MS, type Measurement } from '../../../src/kernel/index.js'
import { hasPercentiles, percentilesSeconds, QUANTILES } from './series.js'

const BUCKET_BOUNDS = BUCKET_BOUNDS_MS.map(boundMs => String(boundMs / 1000))

/**
 * Renders measurements in the Prometheus text exposition format 0.0.4. This is a generator so that the caller can yield to the event loop;
 * `prom-client` renders all series in one tick, which would delay heartbeats.
 */
export function* prometheusLines(measurements: readonly Measurement[]): Iterable<string> {
  for (const [name, family] of Map.groupBy(measurements, prometheusName)) yield* lines(name, family)
}

function* lines(name: string, family: readonly Measurement[]): Iterable<string> {
  const { kind, description } = family[0]!
  yield head(name, kind === 'timer' ? 'summary' : kind, description)
  for (const measurement of family) {
    const pairs = labelPairs(measurement)
    if (kind === 'histogram') yield buckets(name, pairs, measurement) + totals(name, pairs, measurement)
    else if (kind === 'timer') yield quantiles(name, pairs, measurement) + totals(name, pairs, measurement)
    else yield sample(name, pairs, measurement.value)
  }
  if (kind !== 'timer') return
  yield head(`${name}_max`, 'gauge', `${description} (maximum)`)
  for (const timer of family) yield sample(`${name}_max`, labelPairs(timer), timer.maxSeconds ?? 0)
}

function buckets(name: string, pairs: readonly string[], { buckets = [], value }: Measurement): string {
  const sampleAt = samplesBy(`${name}_bucket`, pairs, 'le')
  const finite = buckets.map((count, index) => sampleAt(BUCKET_BOUNDS[index]!, count))
  return finite.join('') + sampleAt('+Inf', value)
}

function quantiles(name: string, pairs: readonly string[], timer: Measurement): string {
  if (!hasPercentiles(timer)) return ''
  const sampleAt = samplesBy(name, pairs, 'quantile')
  return percentilesSeconds([timer])
    .map((seconds, index) => sampleAt(QUANTILES[index]!, seconds))
    .join('')
}

function totals(name: string, pairs: readonly string[], { value, totalSeconds = 0 }: Measurement): string {
  return sample(`${name}_count`, pairs, value) + sample(`${name}_sum`, pairs, totalSeconds)
}

/** Returns a function that renders a sample with one more label, in its alphabetical position. */
function samplesBy(name: string, pairs: readonly string[], label: string) {
  const before = pairs
    .filter(pair => pair < label)
    .map(pair => `${pair},`)
    .join('')
  const after = pairs
    .filter(pair => pair >= label)
    .map(pair => `,${pair}`)
    .join('')
  return (text: string, value: number) => `${name}{${before}${label}="${text}"${after}} ${number(value)}\n`
}

function head(name: string, type: string, description: string): string {
  const text = description.replace(/\\/g, '\\\\').replace(/\n/g, '\\n')
  return `# HELP ${name} ${text}\n# TYPE ${name} ${type}\n`
}

function sample(name: string, pairs: readonly string[], value: number): string {
  return `${name}${pairs.length === 0 ? '' : `{${pairs.join(',')}}`} ${number(value)}\n`
}

/** Returns the name of a metric in Prometheus. */
export function prometheusName({ name, kind, unit }: Pick<Measurement, 'name' | 'kind' | 'unit'>): string {
  let result = name.replace(/[^a-zA-Z0-9_:]/g, '_').replace(/^(?=\d)/, '_')
  const baseUnit = kind === 'timer' ? 'seconds' : unit
  if (baseUnit !== undefined) result = withSuffix(result, `_${baseUnit}`)
  return kind === 'counter' ? withSuffix(result, '_total') : result
}

function withSuffix(name: string, suffix: string): string {
  return name.endsWith(suffix) ? name : name + suffix
}

function labelPairs({ tags }: Measurement): string[] {
  return Object.entries(tags ?? {})
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .map(([key, value]) => `${labelName(key)}="${quoted(value)}"`)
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
