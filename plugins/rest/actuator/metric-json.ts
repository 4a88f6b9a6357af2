import type { Measurement } from '../../../src/kernel/index.js'
import { PERCENTILE_SUFFIX, percentilesSeconds, QUANTILES } from './series.js'

/** Returns the JSON of one metric in `/actuator/metrics`. Its value is the sum of `measurements`, which differ only in their tags. */
export function metricJson(measurements: readonly Measurement[]): string {
  return describe(measurements[0]!, statistics(measurements), availableTags(measurements))
}

/** Returns the JSON of one percentile over the combined durations of `timers`. `phi` defaults to the highest reported quantile. */
export function percentileJson(timers: readonly Measurement[], phi = QUANTILES.at(-1)!): string {
  const { name, description } = timers[0]!
  const value = percentilesSeconds(timers)[QUANTILES.indexOf(phi)]!
  const head = { name: name + PERCENTILE_SUFFIX, description: `${description}: percentiles`, unit: 'seconds' }
  return describe(head, statistic('VALUE', value), [
    ...availableTags(timers),
    { tag: 'phi', values: QUANTILES }
  ])
}

interface Tag {
  readonly tag: string
  readonly values: readonly string[]
}

function describe(
  { name, description, unit }: { name: string; description: string; unit?: string },
  measurements: string,
  tags: readonly Tag[]
): string {
  const head = JSON.stringify({ name, description, baseUnit: unit })
  return `${head.slice(0, -1)},"measurements":[${measurements}],"availableTags":${JSON.stringify(tags)}}`
}

function availableTags(measurements: readonly Measurement[]): Tag[] {
  const tags = new Map<string, Set<string>>()
  for (const measurement of measurements) {
    for (const [key, value] of Object.entries(measurement.tags ?? {})) {
      const values = tags.get(key) ?? new Set()
      tags.set(key, values.add(value))
    }
  }
  return [...tags].map(([tag, values]) => ({ tag, values: [...values] }))
}

function statistics(measurements: readonly Measurement[]): string {
  const { kind } = measurements[0]!
  const sum = (read: (measurement: Measurement) => number | undefined) =>
    measurements.reduce((total, measurement) => total + (read(measurement) ?? 0), 0)
  const count = sum(({ value }) => value)
  if (kind === 'counter' || kind === 'gauge') return statistic(kind === 'counter' ? 'COUNT' : 'VALUE', count)
  const maxSeconds = measurements.reduce((max, measurement) => Math.max(max, measurement.maxSeconds ?? 0), 0)
  const totalSeconds = sum(({ totalSeconds }) => totalSeconds)
  const totals = `${statistic('COUNT', count)},${statistic('TOTAL_TIME', totalSeconds)}`
  return kind === 'histogram' ? totals : `${totals},${statistic('MAX', maxSeconds)}`
}

function statistic(name: string, value: number): string {
  return `{"statistic":"${name}","value":${decimal(value)}}`
}

/**
 * Formats a number so that it always has a decimal point. Clients expect one even in exponent notation (`1.0e+21`). NaN and infinity
 * become strings, because JSON cannot represent them.
 */
function decimal(value: number): string {
  if (!Number.isFinite(value)) return `"${value}"`
  const text = String(value)
  if (text.includes('.')) return text
  const exponent = text.indexOf('e')
  return exponent < 0 ? `${text}.0` : `${text.slice(0, exponent)}.0${text.slice(exponent)}`
}
