import type { ClusterRepair } from '../../src/cluster/index.js'
import { counter, gauge, type MetricsSource } from '../../src/kernel/index.js'

export function scrubMetrics({ integrity, spare }: ClusterRepair): MetricsSource {
  return {
    *measurements() {
      const { stats, progress } = integrity.scrubber
      const { bytesDone, bytesTotal, completedAtMs = 0 } = progress
      yield counter('myelin.scrub.bytes', 'Bytes that scrubs have read', stats.bytes)
      yield counter('myelin.scrub.passes', 'Completed scrubs of the whole node', stats.passes)
      yield gauge(
        'myelin.scrub.progress',
        'Share of the event files that the present pass has verified',
        bytesDone / (bytesTotal || 1)
      )
      yield gauge(
        'myelin.scrub.completed',
        'When the last whole scrub ended, since the epoch; 0: never',
        completedAtMs / 1000,
        {},
        'seconds'
      )
      const { found, repaired, failedAttempts, waitingReads } = integrity.repairer.stats
      yield counter('myelin.repair.found', 'Event files that were found corrupt', found)
      yield counter('myelin.repair.repaired', 'Event files that were repaired', repaired)
      yield counter(
        'myelin.repair.failures',
        'Attempts to repair an event file that have failed',
        failedAttempts
      )
      yield counter(
        'myelin.repair.checks',
        'Event files that were checked on suspicion, outside a scrub',
        integrity.stats.checks
      )
      yield counter(
        'myelin.repair.spare.bytes',
        'Bytes that were read from quarantine, preserved stores and restored files',
        spare.stats.bytes
      )
      yield gauge('myelin.repair.waiting', 'Reads that wait for a repair', waitingReads)
      const ranges = integrity.corrupt.flatMap(({ segments }) => segments.flatMap(({ ranges }) => ranges))
      const events = ranges.reduce((sum, [from, to]) => sum + to - from, 0)
      yield gauge('myelin.repair.corrupt.events', 'Events that are corrupt on this node now', events)
    }
  }
}
