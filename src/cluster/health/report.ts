/** The overall health: `works` if there are no findings, `degraded` if service is at risk, and `broken` if something is failing. */
export type Severity = 'works' | 'degraded' | 'broken'

/** The kinds of finding. The values are part of the HTTP API. */
export type FindingKind =
  /** This node is configured to join a cluster automatically, but has not joined yet. */
  | 'notJoined'
  /** Too few primaries are reachable to elect a leader. */
  | 'noMajority'
  /** So many replicas are lost that the remaining replicas cannot form a quorum. */
  | 'copiesLost'
  /** A quorum of the primaries is reachable, but has not elected a leader yet. */
  | 'noLeader'
  /** An active backup that must acknowledge every append is unavailable. */
  | 'backupMissing'
  /** A node's disk is full. The finding is `broken` if the primaries that can still write do not form a quorum. */
  | 'disksFull'
  /** The node is unreachable. */
  | 'nodeSilent'
  /** The node is running without its data, and is not in a cluster. */
  | 'nodeEmpty'
  /** The node is reachable, but its replica is not following the leader. */
  | 'copyStopped'
  /** The node's replica is far behind the leader. */
  | 'copyLate'
  /** The node is still receiving the events, and does not count towards the quorum yet. */
  | 'copyIncomplete'
  /** The node's preserved event store is being verified or has been rejected. */
  | 'storeHeld'
  /** Every reachable replica is missing some offloaded events. */
  | 'oldEventsMissing'
  /** A node keeps failing to apply a change to a context, such as its creation, removal or erasure. */
  | 'changeFailing'
  /** An I/O error in the node's event storage has stopped its replica. */
  | 'storageFailed'
  /** Split brain: a node belongs to one cluster while another cluster lists it as a member. */
  | 'splitCluster'
  /** The node's configuration enables a security feature but leaves a way to bypass it. */
  | 'insecureConfiguration'
  /** A context is configured to delete expired events, but currently cannot. */
  | 'deletionSuspended'
  /** Events are corrupt on some replicas but intact on others. */
  | 'corruptEvents'
  /** Events are corrupt, and no reachable replica has them intact. */
  | 'eventsUnreadable'
  /** The node's scrub is failing or overdue. */
  | 'scrubFailing'
  /** Members have committed different entries, because a node was restored from an older copy. */
  | 'historyForked'
  /** The node has lost entries that it had acknowledged. */
  | 'replicaRolledBack'
  /** The node applied the same log as the leader but reached a different state. */
  | 'stateDiffers'

/** A health problem, with an explanation and a remedy for operators. */
export interface Finding {
  readonly kind: FindingKind
  readonly severity: Exclude<Severity, 'works'>
  /** The affected contexts, if any. */
  readonly contexts: readonly string[]
  /** The nodes that cause the problem. */
  readonly nodes: readonly string[]
  /** When this node first saw the problem, in milliseconds since the epoch. */
  readonly since: number
  /** A one-line summary of what is wrong. */
  readonly title: string
  /** The cause, and the impact on applications. */
  readonly meaning: string
  /** What the operator should do. */
  readonly remedy: string
}

/** The health of the cluster, as seen from one node. */
export interface HealthReport {
  /** The highest severity among the findings. */
  readonly severity: Severity
  /** The findings, with the `broken` ones first. */
  readonly findings: readonly Finding[]
}
