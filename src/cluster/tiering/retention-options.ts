import type { Consensus } from '../../consensus/index.js'
import type { EventStore, Sequencer } from '../../eventstore/index.js'
import type { Clock, Logger } from '../../kernel/index.js'
import type { RpcClient } from '../../peers/index.js'
import type { ClusterMetadata } from '../metadata/cluster-metadata.js'

export interface RetentionOptions {
  /** The name of this node. */
  readonly node: string
  readonly metadata: () => ClusterMetadata
  readonly eventStore: EventStore
  readonly sequencer: Sequencer
  readonly consensus: Pick<Consensus, 'status' | 'membershipOf'>
  readonly rpc: RpcClient
  readonly connected: () => readonly string[]
  readonly clock: Clock
  readonly log: Logger
  /** The default retention time of contexts that have a SECONDARY (`axoniq.axonserver.event.retention-time`). Unlimited if absent. */
  readonly retentionMs?: number
  /** How long a read of offloaded events waits for a source (`myelin.event.secondary-timeout`). */
  readonly secondaryTimeoutMs?: number
}
