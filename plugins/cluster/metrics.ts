import type {
  Administration,
  ClusterRepair,
  Finding,
  FollowerStatus,
  QuarantineManager
} from '../../src/cluster/index.js'
import type { EventStore } from '../../src/eventstore/index.js'
import { counter, gauge, type Measurement, type MetricsSource, maxGauge } from '../../src/kernel/index.js'

const STATUS_VALUES = { works: 0, degraded: 1, broken: 2 }
const SEVERITY_LABELS = { degraded: 'warning', broken: 'critical' }

/** Creates the cluster metrics as seen by this node. They include the replication lag of each context that this node leads. */
export function clusterMetrics(administration: Administration): MetricsSource {
  return {
    *measurements() {
      const nodes = administration.nodes()
      const contexts = administration.contexts()
      const count = (name: string, description: string, entries: readonly unknown[]) =>
        gauge(`myelin.cluster.${name}`, description, entries.length)
      yield count('nodes', 'Number of nodes in the cluster', nodes)
      yield count(
        'nodes.silent',
        'Number of nodes that are not connected to this node',
        nodes.filter(({ connected }) => !connected)
      )
      yield count('contexts', 'Number of contexts known to this node', contexts)
      yield count(
        'contexts.leaderless',
        'Number of contexts without a leader',
        contexts.filter(({ leader }) => leader === null)
      )
      yield count(
        'changes.pending',
        'Number of contexts with a pending membership change',
        contexts.filter(({ changePending }) => changePending)
      )
      for (const { context, followers } of administration.replicas()) {
        for (const follower of followers) yield* lag(context, follower)
      }
    }
  }
}

function* lag(context: string, follower: FollowerStatus): Generator<Measurement> {
  const { node, behindEntries, behindBytes, behindMs } = follower
  const tags = { context, node }
  const what = 'that the member has not replicated yet'
  yield gauge('myelin.replication.lag.entries', `Log entries ${what}`, behindEntries, tags)
  yield gauge('myelin.replication.lag.bytes', `Bytes ${what}`, behindBytes, tags, 'bytes')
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
export function scrubMetrics({ integrity, detachedReader }: ClusterRepair): MetricsSource {
  return {
    *measurements() {
      const { stats, progress } = integrity.scrubber
      const { bytesDone, bytesTotal, completedAtMs = 0 } = progress
      yield counter('myelin.scrub.bytes', 'Bytes read by scrubs', stats.bytes)
      yield counter('myelin.scrub.passes', 'Completed scrubs of the whole node', stats.passes)
      yield gauge(
        'myelin.scrub.progress',
        'Fraction of the event files verified in the current pass',
        bytesDone / (bytesTotal || 1)
      )
      yield gauge(
        'myelin.scrub.completed',
        'Unix time at which the last full scrub completed, or 0 if none has',
        completedAtMs / 1000,
        {},
        'seconds'
      )
      const { found, repaired, failedAttempts, waitingReads } = integrity.repairer.stats
      yield counter('myelin.repair.found', 'Event files found to be corrupt', found)
      yield counter('myelin.repair.repaired', 'Event files repaired', repaired)
      yield counter('myelin.repair.failures', 'Failed attempts to repair an event file', failedAttempts)
      yield counter(
        'myelin.repair.checks',
        'Event files checked for suspected corruption outside a scrub',
        integrity.stats.checks
      )
      yield counter(
        'myelin.repair.spare.bytes',
        'Bytes read from quarantine, preserved stores and restored files',
        detachedReader.stats.bytes
      )
      yield gauge('myelin.repair.waiting', 'Reads currently waiting for a repair', waitingReads)
      const ranges = integrity.corrupt.flatMap(({ segments }) => segments.flatMap(({ ranges }) => ranges))
      const events = ranges.reduce((sum, [from, to]) => sum + to - from, 0)
      yield gauge('myelin.repair.corrupt.events', 'Events that are currently corrupt on this node', events)
    }
  }
}
