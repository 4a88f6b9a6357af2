import type { Consensus } from '../../src/consensus/index.js'
import { counter, gauge, type MetricsSource } from '../../src/kernel/index.js'

/** Creates the Raft metrics, which cover all replication groups of this node. */
export function raftMetrics({ metrics, transfers }: Consensus): MetricsSource {
  return {
    measurements: () => [
      counter('myelin.raft.leader.changes', 'Leader changes seen by this node', metrics.leaderChanges),
      gauge('myelin.raft.states.sending', 'Outgoing state transfers in progress', transfers.stats.sending),
      gauge(
        'myelin.raft.states.waiting',
        'Groups waiting to start an outgoing state transfer',
        transfers.waiting
      )
    ]
  }
}
