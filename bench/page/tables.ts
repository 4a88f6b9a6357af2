import { numberText } from '../measuring/report.js'
import { METRICS, type Metric, medianOf, ratioOf, type Series, valuesOf } from '../measuring/rounds.js'
import type { Row } from '../measuring/run.js'
import type { BarGroup } from './chart.js'

const OWN = 'Myelin'

const median = (series: Series, metric: Metric) => numberText(medianOf(series, metric))
const has = (row: Row, metric: Metric) => row.series[0]!.samples[0]![metric] !== undefined
const own = (row: Row) => row.series.find(({ name }) => name === OWN)!
const others = (row: Row) => row.series.filter(({ name }) => !name.startsWith(OWN))
const latencies = (series: Series, p50: Metric = 'p50Ms', p99: Metric = 'p99Ms') =>
  `${median(series, p50)} / ${median(series, p99)}`

/** Whether a row compares Myelin with another system, and not two setups of Myelin. */
export function hasPeer(row: Row): boolean {
  return row.series.some(({ name }) => name === OWN) && others(row).length > 0
}

/** Myelin's rate relative to each other system, for the rows that have one. */
export function rateRatios(rows: readonly Row[]): BarGroup[] {
  return rows
    .filter(row => has(row, 'perSecond') && hasPeer(row))
    .map(row => ({
      title: row.title,
      bars: others(row).map(other => ({ name: other.name, ratio: ratioOf(own(row), other, 'perSecond') }))
    }))
}

/** Lists the rows in which Myelin is slower than another system, worst first. */
export function lossesTable(sections: Readonly<Record<string, readonly Row[]>>): string {
  const losses = Object.entries(sections)
    .flatMap(([section, rows]) =>
      rateRatios(rows).flatMap(({ title, bars }) => bars.map(bar => ({ ...bar, section, title })))
    )
    .filter(({ ratio }) => isLoss(ratio))
    .sort((a, b) => a.ratio - b.ratio)
  if (losses.length === 0) return 'Myelin was not slower than a peer in any row that was measured.'
  const lines = losses.map(({ section, title, name, ratio }) => [title, section, name, numberText(ratio)])
  return table(['Operation', 'Setup', 'Peer', "Myelin's rate ÷ the peer's"], lines, 3)
}

/** One line for each system in each row, followed by the memory of the systems. */
export function peersTable(rows: readonly Row[]): string {
  const lines = rows
    .filter(row => has(row, 'perSecond'))
    .flatMap(row =>
      row.series.map(series => {
        const isOwn = series.name === OWN
        const ratio = ratioOf(own(row), series, 'perSecond')
        const cpu = `${median(series, 'cpuMicros')}${isOwn ? ` (${median(series, 'mainMicros')})` : ''}`
        const numbers = [
          median(series, 'perSecond'),
          isOwn ? '' : marked(ratio, isLoss(ratio)),
          latencies(series),
          cpu
        ]
        return [isOwn ? row.title : '', series.name, ...numbers, median(series, 'clientMicros')]
      })
    )
  const head = [
    'Operation',
    'System',
    'Per second',
    'Myelin ÷ peer',
    'p50 / p99 ms',
    'Server µs (main thread)',
    'Client µs'
  ]
  const memory = rows
    .filter(row => has(row, 'megabytes'))
    .map(
      row =>
        `Resident memory after these rows: ${row.series.map(one => `${one.name} ${median(one, 'megabytes')} MB`).join(', ')}.`
    )
  return [table(head, lines, 2), ...memory].join('\n\n')
}

/** For rows of two series: each of these metrics before and after, with its ratio. A ratio that is a change for the worse is bold. */
export function changeTable(rows: readonly Row[], metrics: readonly Metric[]): string {
  const cell = ({ series: [before, after] }: Row, metric: Metric) => {
    const ratio = ratioOf(after!, before!, metric)
    if (Number.isNaN(ratio)) return ''
    const isWorse = isLoss(metric === 'perSecond' ? ratio : 1 / ratio)
    return `${median(before!, metric)} → ${median(after!, metric)} (${marked(ratio, isWorse)})`
  }
  const shown = rows.filter(row => metrics.some(metric => has(row, metric)))
  const lines = shown.map(row => [row.title, ...metrics.map(metric => cell(row, metric))])
  return table(['', ...metrics.map(metric => METRICS[metric])], lines, 1)
}

/** One line for each series, with these metrics and their ratios to the first series of the row. */
export function seriesTable(
  rows: readonly Row[],
  head: readonly [string, string],
  metrics: Partial<Record<Metric, string>>
): string {
  const lines = rows.flatMap(({ title, series: all }) =>
    all.map((series, i) => [
      i === 0 ? title : '',
      series.name,
      ...(Object.keys(metrics) as Metric[]).map(metric => {
        const hasRatio = i > 0 && metric !== 'otherMainMicros' && median(series, metric) !== ''
        return `${median(series, metric)}${hasRatio ? ` (${numberText(ratioOf(series, all[0]!, metric))})` : ''}`
      })
    ])
  )
  return table([...head, ...Object.values(metrics)], lines, 2)
}

export function failoverTable([row]: readonly Row[]): string {
  const lines = row!.series.map(series => {
    const times = valuesOf(series, 'elapsedMs')
    return [
      series.name,
      median(series, 'elapsedMs'),
      ...[Math.min(...times), Math.max(...times)].map(numberText),
      `${times.length}`
    ]
  })
  return table(['System', 'Median ms', 'Best ms', 'Worst ms', 'Kills'], lines, 1)
}

/** Whether a ratio is still below 1 when it is printed. */
function isLoss(ratio: number): boolean {
  return ratio < 0.995
}

function marked(ratio: number, isBold: boolean): string {
  return isBold ? `**${numberText(ratio)}**` : numberText(ratio)
}

/** Formats a Markdown table whose columns hold numbers from `firstNumber` on. */
function table(head: readonly string[], lines: readonly (readonly string[])[], firstNumber: number): string {
  const rule = `|${head.map((_, column) => (column < firstNumber ? '---' : '--:')).join('|')}|`
  const line = (cells: readonly string[]) => `| ${cells.join(' | ')} |`
  return [line(head), rule, ...lines.map(line)].join('\n')
}
