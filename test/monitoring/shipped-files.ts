import { readFileSync } from 'node:fs'
import { parse } from 'yaml'

export const root = new URL('../../../', import.meta.url)

export function readShipped(path: string): string {
  return readFileSync(new URL(path, root), 'utf8')
}

interface AlertRule {
  readonly alert: string
  readonly expr: string
  readonly annotations: { readonly runbook: string }
}

export function alertRules(): AlertRule[] {
  const { groups } = parse(readShipped('deploy/monitoring/alerts.yml')) as {
    groups: { rules: AlertRule[] }[]
  }
  return groups.flatMap(({ rules }) => rules)
}

interface Panel {
  readonly id: number
  readonly type: string
  readonly title: string
  readonly gridPos: Readonly<Record<'x' | 'y' | 'w' | 'h', number>>
  readonly datasource?: object
  readonly fieldConfig: { readonly defaults: object }
  readonly targets?: readonly { expr: string; legendFormat?: string; instant?: boolean }[]
}

export function dashboardPanels(): Panel[] {
  return JSON.parse(readShipped('deploy/monitoring/grafana-dashboard.json')).panels
}

export function panelQueries(): { title: string; expr: string }[] {
  return dashboardPanels().flatMap(({ title, targets = [] }) => targets.map(({ expr }) => ({ title, expr })))
}

interface DocumentedMetric {
  readonly actuatorName: string
  readonly type: string
  readonly labels: readonly string[]
}

/** Returns the metrics in the reference, by their Prometheus names. */
export function documentedMetrics(): Map<string, DocumentedMetric> {
  const rows = readShipped('docs/reference/metrics.md').matchAll(
    /^\| `(\w+)` \| `(\S+)` \| (\w+) \|[^|]*\|([^|]*)\|/gm
  )
  return new Map(
    [...rows].map(([, name, actuatorName, type, labels]) => [
      name!,
      { actuatorName: actuatorName!, type: type!, labels: labels!.match(/\w+/g) ?? [] }
    ])
  )
}

/** Returns the name of the metric that a sample belongs to. */
export function metricOf(sample: string, known: ReadonlyMap<string, unknown>): string {
  return known.has(sample) ? sample : sample.replace(/_(bucket|count|sum|max)$/, '')
}
