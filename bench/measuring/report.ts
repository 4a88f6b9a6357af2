import { METRICS, type Metric, medianOf, ratioOf, type Series } from './rounds.js'

/** Formats a number with three significant digits, but without rounding its whole digits. NaN becomes an empty string. */
export function numberText(value: number): string {
  if (!Number.isFinite(value)) return ''
  if (value > 0 && value < 0.095) return value.toFixed(3)
  return value >= 99.95 ? Math.round(value).toLocaleString('en') : value.toFixed(value >= 9.995 ? 1 : 2)
}

/** Formats the medians of a comparison for a terminal, each with its ratio to the first subject in parentheses. */
export function comparisonText(title: string, all: readonly Series[]): string {
  const metrics = (Object.keys(METRICS) as Metric[]).filter(metric =>
    all.some(series => !Number.isNaN(medianOf(series, metric)))
  )
  const cell = (series: Series, metric: Metric) => {
    const ratio = series === all[0] ? '' : numberText(ratioOf(series, all[0]!, metric))
    return `${numberText(medianOf(series, metric))} ${(ratio && `(${ratio})`).padEnd(6)}`
  }
  const lines = [
    ['', ...metrics.map(metric => METRICS[metric])],
    ...all.map(series => [series.name, ...metrics.map(metric => cell(series, metric))])
  ]
  const pad = (text: string, column: number) => {
    const width = Math.max(...lines.map(line => line[column]!.length))
    return column === 0 ? text.padEnd(width) : text.padStart(width)
  }
  return [title, ...lines.map(line => `  ${line.map(pad).join('  ')}`.trimEnd())].join('\n')
}
