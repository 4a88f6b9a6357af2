import type { Administration, Finding } from '../../src/cluster/index.js'
import { gauge, type Measurement, type MetricsSource, maxGauge } from '../../src/kernel/index.js'

const STATUS_VALUES = { works: 0, degraded: 1, broken: 2 }
const SEVERITY_LABELS = { degraded: 'warning', broken: 'critical' }

/** Creates the metrics of the health report. Every node reports the whole cluster, as it sees it. */
export function statusMetrics(administration: Administration): MetricsSource {
  return {
    *measurements() {
      const { severity, findings } = administration.health()
      yield gauge(
        'myelin.status',
        'The result of myelin status on this node, over all contexts: 0 for OK, 1 for WARNING, 2 for CRITICAL',
        STATUS_VALUES[administration.contexts().length > 0 ? severity : 'broken']
      )
      for (const finding of findings) yield* findingSeries(finding)
      for (const { context, intact, desired } of administration.replicaCounts()) {
        const intactHelp = 'Number of reachable, intact replicas of the worst-protected event of the context'
        yield gauge('myelin.replicas.intact', intactHelp, intact, { context })
        yield gauge('myelin.replicas.desired', 'Number of replicas that the context should have', desired, {
          context
        })
      }
    }
  }
}

/** Yields one series per affected node and context. The actuator merges the series of findings that have the same labels. */
function* findingSeries({ kind, severity, nodes, contexts }: Finding): Iterable<Measurement> {
  for (const node of nodes.length === 0 ? [undefined] : nodes)
    for (const context of contexts.length === 0 ? [undefined] : contexts)
      yield maxGauge('myelin.status.finding', '1 while a finding of this kind exists; absent otherwise', 1, {
        kind,
        severity: SEVERITY_LABELS[severity],
        ...(node !== undefined && { node }),
        ...(context !== undefined && { context })
      })
}
