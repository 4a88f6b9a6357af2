import type { QuarantineKeeper } from '../../src/cluster/index.js'
import type { EventStore } from '../../src/eventstore/index.js'
import { gauge, type MetricsSource } from '../../src/kernel/index.js'

/** Measures the data on this node that belongs to no replica: what is in quarantine, and what is still to be erased. */
export function quarantineMetrics(quarantine: QuarantineKeeper, { erasure }: EventStore): MetricsSource {
  return {
    *measurements() {
      const { entries, bytes } = quarantine.totals
      yield gauge('myelin.quarantine.entries', 'Entries in the quarantine of this node', entries)
      yield gauge('myelin.quarantine.size', 'Size of the event files in quarantine', bytes, {}, 'bytes')
      yield gauge(
        'myelin.erasure.pending',
        'Deleted contexts of which this node may still have bytes',
        erasure.pendingCount
      )
    }
  }
}
