import type { QuarantineManager } from '../../src/cluster/index.js'
import type { EventStore } from '../../src/eventstore/index.js'
import { gauge, type MetricsSource } from '../../src/kernel/index.js'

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
