import type { Administration, Finding } from '../../src/cluster/index.js'
import { gauge, type MetricsSource, type Tags } from '../../src/kernel/index.js'

const STATUS_VALUES = { works: 0, degraded: 1, broken: 2 }
const SEVERITY_LABELS = { degraded: 'warning', broken: 'critical' }

/** Creates the metrics of the health report. Every node reports the whole cluster, as it sees it. */
export function statusMetrics(administration: Administration): MetricsSource {
  return {
    *measurements() {
      const { severity, findings } = administration.health()
      yield gauge(
        'myelin.status',
        'The result of myelin status on this node: 0 for OK, 1 for WARNING, 2 for CRITICAL',
        STATUS_VALUES[administration.isInitialised ? severity : 'broken']
      )
      const labelSets = new Map(findings.flatMap(labelsOf).map(tags => [JSON.stringify(tags), tags]))
      for (const tags of labelSets.values())
        yield gauge(
          'myelin.status.finding',
          '1 while a finding of this kind exists; absent otherwise',
          1,
          tags
        )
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

/** Returns one set of labels per affected node and context. None of them comes from a client, so clients cannot add series. */
function labelsOf({ kind, severity, nodes, contexts }: Finding): Tags[] {
  const byNode = nodes.length === 0 ? [{}] : nodes.map(node => ({ node }))
  const byContext = contexts.length === 0 ? [{}] : contexts.map(context => ({ context }))
  return byNode.flatMap(node =>
    byContext.map(context => ({ kind, severity: SEVERITY_LABELS[severity], ...node, ...context }))
  )
}
