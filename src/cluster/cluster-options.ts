import type { NodeCalls } from '../peers/index.js'
import type { FormationStatus } from './membership/autocluster.js'
import type { RecoveryFile } from './membership/recovery-file.js'
import type { NodeServices } from './metadata/cluster-deps.js'
import type { FieldVersions } from './metadata/schema.js'
import type { LastBackup } from './repair/last-backup.js'
import type { HttpEndpoint, ProblemReport } from './rpc/protocol.js'
import type { RetentionOptions } from './tiering/retention-options.js'

export interface ClusterOptions
  extends NodeServices,
    Pick<RetentionOptions, 'retentionMs' | 'secondaryTimeoutMs'> {
  readonly calls: NodeCalls
  /** The metadata changes that this node supports. Defaults to `CHANGE_SCHEMA`. */
  readonly schema?: FieldVersions | undefined
  /** Whether the node is configured to bootstrap or join a cluster without an operator command. */
  readonly formsByItself?: boolean
  readonly formation?: Readonly<FormationStatus>
  readonly lastBackup?: LastBackup
  readonly recoveryFile?: RecoveryFile | undefined
  /** The id of a cluster that has permanently lost its quorum. If set, this node recovers the cluster and becomes its only member. */
  readonly continueAlone?: string | undefined
  /** Returns the problems of this node's health components, which it reports to the other nodes. */
  readonly problems?: () => readonly ProblemReport[]
  /** For the commands in remedies. Defaults to plain HTTP. */
  readonly http?: HttpEndpoint
  /** The release of Myelin that this node runs. */
  readonly version?: string | undefined
}
