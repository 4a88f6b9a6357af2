import type { Administration, FollowerStatus, QuarantineManager } from '../../src/cluster/index.js'
import type { EventStore } from '../../src/eventstore/index.js'
import { gauge, type Measurement, type MetricsSource, maxGauge } from '../../src/kernel/index.js'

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
