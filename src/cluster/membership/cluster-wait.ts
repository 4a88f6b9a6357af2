import { token } from '../../kernel/index.js'

/** Tells operators why a node that is to enter a cluster by itself is not in it yet. */
export interface ClusterWait {
  /** Undefined: the node is in a cluster, or waits for a command. */
  reason?: string | undefined
  /** Says that the node had a cluster template at its start and has not applied it. */
  unusedTemplate?: string | undefined
}

export const ClusterWait = token<ClusterWait>('cluster/ClusterWait@1')
