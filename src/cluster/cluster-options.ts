import type { Consensus } from '../consensus/index.js'
import type { EventStore, Sequencer } from '../eventstore/index.js'
import type { Clock, Logger } from '../kernel/index.js'
import type { NodeCalls, PeerLink } from '../peers/index.js'
import type { RecoveryFile } from './membership/recovery-file.js'
import type { MarkerFiles } from './metadata/marker-files.js'
import type { NodeDescription } from './metadata/records.js'
import type { ChangeSchema } from './metadata/schema.js'
import type { RetentionOptions } from './tiering/retention-options.js'

/** The dependencies and settings of a `Cluster`. */
export interface ClusterOptions extends Pick<RetentionOptions, 'retentionMs' | 'secondaryTimeoutMs'> {
  /** Returns this node's current description. Ports assigned by the operating system are known only after startup. */
  readonly describe: () => NodeDescription
  readonly eventStore: EventStore
  readonly sequencer: Sequencer
  readonly consensus: Pick<
    Consensus,
    | 'resign'
    | 'status'
    | 'groups'
    | 'leaderOf'
    | 'membershipOf'
    | 'isStuck'
    | 'subscribe'
    | 'proposeMembership'
    | 'transferLeadership'
    | 'forceSingleMember'
    | 'stop'
    | 'halt'
    | 'observed'
    | 'campaign'
    | 'checkpointed'
    | 'recoveredLog'
    | 'locateMembers'
  >
  readonly calls: NodeCalls
  readonly link: PeerLink
  /** Disconnects the clients of a context that this node no longer serves. `isElsewhere` says whether other nodes still serve it. */
  readonly messaging: { closeContext(name: string, isElsewhere: boolean): void }
  readonly clock: Clock
  readonly log: Logger
  /** The metadata changes that this node supports. Defaults to `CHANGE_SCHEMA`. */
  readonly schema?: ChangeSchema | undefined
  /** Generates the id of a new cluster. */
  readonly randomId: () => string
  /** Resolves a host name, and rejects if the lookup fails. */
  readonly resolve: (host: string) => Promise<unknown>
  /** The value of `replication.wait-for-leader-timeout`. */
  readonly waitForLeaderMs: number
  readonly backupsServeMessages: boolean
  /** Whether the node is configured to bootstrap or join a cluster without an operator command. */
  readonly formsByItself?: boolean
  readonly recoveryFile?: RecoveryFile | undefined
  readonly markers: MarkerFiles
  /** Terminates the process with a fatal error. */
  readonly exit: (reason: string, error: unknown) => void
  /** The id of a cluster that has permanently lost its quorum, and that this node should recover as the sole survivor. */
  readonly continueAlone?: string | undefined
}
