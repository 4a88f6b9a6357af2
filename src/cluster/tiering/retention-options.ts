import type { Consensus } from '../../consensus/index.js'
import type { EventStore, Sequencer } from '../../eventstore/index.js'
import type { Clock, Logger } from '../../kernel/index.js'
import type { RpcClient } from '../../peers/index.js'
import type { ClusterMetadata } from '../metadata/cluster-metadata.js'

export interface RetentionOptions {
  /** Name of this node. */
  readonly node: string
  readonly metadata: () => ClusterMetadata
  readonly eventStore: EventStore
  readonly sequencer: Sequencer
  readonly consensus: Pick<Consensus, 'status' | 'membershipOf'>
  readonly rpc: RpcClient
  readonly connected: () => readonly string[]
  readonly clock: Clock
  readonly log: Logger
  /** axoniq.axonserver.event.retention-time, for contexts with a SECONDARY and without a time of their own. Absent: for ever. */
  readonly retentionMs?: number
  /** myelin.event.secondary-timeout */
  readonly secondaryTimeoutMs?: number
}
