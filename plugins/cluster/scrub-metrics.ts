import type { ClusterRepair } from '../../src/cluster/index.js'
import { counter, gauge, type MetricsSource } from '../../src/kernel/index.js'

/** Creates the metrics for scrubbing and repair on this node. */
export function scrubMetrics({ integrity, spare }: ClusterRepair): MetricsSource {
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
        spare.stats.bytes
      )
      yield gauge('myelin.repair.waiting', 'Reads currently waiting for a repair', waitingReads)
      const ranges = integrity.corrupt.flatMap(({ segments }) => segments.flatMap(({ ranges }) => ranges))
      const events = ranges.reduce((sum, [from, to]) => sum + to - from, 0)
      yield gauge('myelin.repair.corrupt.events', 'Events that are currently corrupt on this node', events)
    }
  }
}
