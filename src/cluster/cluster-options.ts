import type { Consensus } from '../consensus/index.js'
import type { EventStore, Sequencer } from '../eventstore/index.js'
import type { Clock, Logger } from '../kernel/index.js'
import type { NodeCalls, PeerLink } from '../peers/index.js'
import type { RecoveryFile } from './membership/recovery-file.js'
import type { Markers } from './metadata/markers.js'
import type { NodeDescription } from './metadata/records.js'
import type { ChangeSchema } from './metadata/schema.js'
import type { RetentionOptions } from './tiering/retention-options.js'

export interface ClusterOptions extends Pick<RetentionOptions, 'retentionMs' | 'secondaryTimeoutMs'> {
  /** Describes this node as it was started. Ports that the system chooses are known only after the start. */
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
  /** Drops the handlers of a context that this node does not serve any more; `isElsewhere`: other nodes serve it. */
  readonly messaging: { closeContext(name: string, isElsewhere: boolean): void }
  readonly clock: Clock
  readonly log: Logger
  /** The changes of the configuration that this node knows; absent: those of this version. */
  readonly schema?: ChangeSchema | undefined
  /** Gives a new cluster its name. */
  readonly randomId: () => string
  /** Rejects where the name of the host cannot be resolved. */
  readonly resolve: (host: string) => Promise<unknown>
  /** replication.wait-for-leader-timeout */
  readonly waitForLeaderMs: number
  readonly backupsTakeMessages: boolean
  /** The properties let this node begin or join a cluster without a command. */
  readonly formsByItself?: boolean
  readonly recoveryFile?: RecoveryFile | undefined
  readonly markers: Markers
  /** Ends the process. */
  readonly end: (reason: string, error: unknown) => void
  /** Name of a cluster whose majority is lost for good, and which this node is to continue alone. */
  readonly continueAlone?: string | undefined
}
