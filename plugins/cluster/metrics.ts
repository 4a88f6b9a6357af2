import type {
  Administration,
  ClusterRepair,
  Finding,
  FollowerStatus,
  QuarantineManager
} from '../../src/cluster/index.js'
import type { EventStore } from '../../src/eventstore/index.js'
import {
  counter,
  diagnostic,
  gauge,
  type Measurement,
  type MetricsSource,
  maxGauge
} from '../../src/kernel/index.js'

const STATUS_VALUES = { works: 0, degraded: 1, broken: 2 }
const SEVERITY_LABELS = { degraded: 'warning', broken: 'critical' }

/** Creates the metrics of the replication lag in each context that this node leads. */
export function replicationMetrics(administration: Administration): MetricsSource {
  return {
    *measurements() {
      for (const { context, followers } of administration.replicas()) {
        for (const follower of followers) yield* lag(context, follower)
      }
    }
  }
}

function* lag(context: string, follower: FollowerStatus): Generator<Measurement> {
  const { node, behindEntries, behindMs } = follower
  const tags = { context, node }
  const what = 'that the member has not replicated yet'
  yield gauge('myelin.replication.lag.entries', `Log entries ${what}`, behindEntries, tags)
  yield maxGauge(
    'myelin.replication.lag.time',
    `Age of the oldest entry ${what}`,
    behindMs / 1000,
    tags,
    'seconds'
  )
}

/** Creates the metrics for local data that belongs to no replica: quarantined files, and files that are waiting to be erased. */
export function quarantineMetrics(quarantine: QuarantineManager, { erasure }: EventStore): MetricsSource {
  return {
    *measurements() {
      const { entries, bytes } = quarantine.totals
      yield gauge('myelin.quarantine.entries', 'Number of quarantine entries on this node', entries)
      yield gauge('myelin.quarantine.size', 'Total size of the quarantined event files', bytes, {}, 'bytes')
      yield gauge(
        'myelin.erasure.pending',
        'Number of deleted contexts whose data may still be on this node',
        erasure.pendingCount
      )
    }
  }
}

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

/** Creates the metrics for scrubbing and repair on this node. */
export function scrubMetrics({ integrity }: ClusterRepair): MetricsSource {
  return {
    *measurements() {
      const { found, repaired } = integrity.repairer.stats
      yield counter('myelin.repair.found', 'Event files found to be corrupt', found)
      yield diagnostic(counter('myelin.repair.repaired', 'Event files repaired', repaired))
      yield diagnostic(
        counter('myelin.scrub.passes', 'Completed scrubs of the whole node', integrity.scrubber.stats.passes)
      )
    }
  }
}
