import type { ClusterDeps } from '../metadata/cluster-deps.js'

export interface RetentionOptions extends ClusterDeps {
  /** The default retention time of contexts that have a SECONDARY (`axoniq.axonserver.event.retention-time`). Unlimited if absent. */
  readonly retentionMs?: number
  /** How long a read of offloaded events waits for a source (`myelin.event.secondary-timeout`). */
  readonly secondaryTimeoutMs?: number
}
