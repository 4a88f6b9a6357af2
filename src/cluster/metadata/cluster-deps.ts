import type { Consensus } from '../../consensus/index.js'
import type { EventStore, Sequencer } from '../../eventstore/index.js'
import type { Clock, Logger } from '../../kernel/index.js'
import type { CutOff } from '../../messaging/index.js'
import type { PeerConnectivity, RpcClient } from '../../peers/index.js'
import type { AdminGroup } from './admin-group.js'
import type { ClusterMetadata } from './cluster-metadata.js'
import type { MarkerFiles } from './marker-files.js'
import type { NodeDescription } from './records.js'

/** The services and settings that the rest of the server provides to the cluster components. */
export interface NodeServices {
  /** Returns this node's current description. Ports assigned by the operating system are known only after startup. */
  readonly describe: () => NodeDescription
  readonly eventStore: EventStore
  readonly sequencer: Sequencer
  readonly consensus: Consensus
  readonly link: PeerConnectivity
  readonly markers: MarkerFiles
  readonly clock: Clock
  readonly log: Logger
  /** Generates the id of a new cluster. */
  readonly randomId: () => string
  /** Resolves a host name, and rejects if the lookup fails. */
  readonly resolve: (host: string) => Promise<unknown>
  /** Terminates the process with a fatal error. */
  readonly exit: (reason: string, error: unknown) => void
  /** How long a change or a leadership transfer waits for a leader (`replication.wait-for-leader-timeout`). */
  readonly waitForLeaderMs: number
  /** The default retention time of contexts that have a SECONDARY (`axoniq.axonserver.event.retention-time`). Unlimited if absent. */
  readonly retentionMs?: number
  /** How long a read of offloaded events waits for a source (`myelin.event.secondary-timeout`). */
  readonly secondaryTimeoutMs?: number
  /** Returns whether calls to a context are waiting for memory on this node. */
  readonly isShortOfMemory?: (context: string) => boolean
  /** Whether the node is configured to bootstrap or join a cluster without an operator command. */
  readonly formsByItself?: boolean
  /** Returns whether this node or a connected one is cut off from the leader of a context. */
  readonly cutOff?: ((node: string, context: string) => CutOff | undefined) | undefined
  /** The ways in which this node restricts its callers. All nodes should have the same, or callers can choose the most lenient one. */
  readonly restrictions?: readonly string[]
  readonly hasBackupSchedule?: () => boolean
  /** The release of Myelin that this node runs. */
  readonly version?: string | undefined
}

/** What every cluster component is created with: the node's services, the cluster metadata, and a way to call the other nodes. */
export interface ClusterDeps extends NodeServices {
  /** The name of this node. */
  readonly node: string
  readonly admin: AdminGroup
  /** Returns the current `admin.metadata`. */
  readonly metadata: () => ClusterMetadata
  readonly rpc: RpcClient
  /** Returns the names of the nodes that this node is connected to. */
  readonly connected: () => readonly string[]
}
