import { token } from '../../kernel/index.js'

/** The status of automatic cluster formation on this node, for health reports. */
export interface FormationStatus {
  /** Why the node has not joined yet. Undefined if it is in a cluster, or is waiting for an operator command. */
  reason?: string | undefined
  /** Explains why the configured cluster template was not applied. */
  unusedTemplate?: string | undefined
}

export const FormationStatus = token<FormationStatus>('cluster/ClusterWait@1')
