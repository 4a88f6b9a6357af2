import type { Cluster } from '../../src/cluster/index.js'
import {
  diagnostic,
  gauge,
  type HealthCheck,
  healthOf,
  type MetricsSource,
  type Problem
} from '../../src/kernel/index.js'

/** Creates the `retention` component of /actuator/health. */
export function retentionHealth({ retention }: Cluster): HealthCheck {
  return {
    name: 'retention',
    check: () => {
      const contexts = retention.status()
      const details: Record<string, unknown> = {}
      for (const { context, firstToken, offloadedSegments, problem } of contexts) {
        if (firstToken > 0) details[`${context}.firstEvent`] = firstToken
        if (offloadedSegments > 0) details[`${context}.droppedSegments`] = offloadedSegments
        if (problem !== undefined) details[`${context}.problem`] = problem
      }
      const problems = contexts.flatMap(({ context, problem }) =>
        problem === undefined ? [] : blocked(context, problem)
      )
      return healthOf(problems, details)
    }
  }
}

function blocked(context: string, reason: string): Problem {
  return {
    kind: 'changeFailing',
    severity: 'degraded',
    context,
    symptomOf: {},
    title: `Retention of ${context} is blocked`,
    meaning: reason,
    remedy: 'Fix the cause. The node keeps retrying'
  }
}

/** Creates the metrics for tiered storage and deletion by age. */
export function retentionMetrics({ retention }: Cluster): MetricsSource {
  const prefix = 'myelin.retention'
  return {
    *measurements() {
      for (const { context, firstToken, offloadedBytes, problem } of retention.status()) {
        const tags = { context }
        yield diagnostic(
          gauge(`${prefix}.deleted`, 'Number of events that have been permanently deleted', firstToken, tags)
        )
        yield gauge(
          `${prefix}.dropped`,
          'Total size of the offloaded segments',
          offloadedBytes,
          tags,
          'bytes'
        )
        yield gauge(
          `${prefix}.problem`,
          '1 if the retention health check reports a problem, otherwise 0',
          Number(problem !== undefined),
          tags
        )
      }
      const { active } = retention.reads.stats
      yield diagnostic(
        gauge(`${prefix}.read.active`, 'Reads of offloaded events currently waiting for another node', active)
      )
    }
  }
}
