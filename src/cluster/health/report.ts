/** `degraded`: everything works, and the next failure may stop something. `broken`: something does not work. */
export type Severity = 'works' | 'degraded' | 'broken'

export type FindingKind =
  /** This node is to enter a cluster by itself, and is in none yet. */
  | 'notJoined'
  /** Too few primaries answer, so that there is no leader. */
  | 'noMajority'
  /** Too many replicas are lost, and the remaining ones do not form a quorum. */
  | 'copiesLost'
  /** Enough primaries answer, and have no leader yet. */
  | 'noLeader'
  /** An active backup is missing that has to confirm every append. */
  | 'backupMissing'
  /** Too many disks are full. */
  | 'disksFull'
  /** There is no connection to the node. */
  | 'nodeSilent'
  /** The node runs without its data, and is in no cluster. */
  | 'nodeEmpty'
  /** The node answers, and its replica does not follow the leader. */
  | 'copyStopped'
  /** The replica of the node is far behind the leader. */
  | 'copyLate'
  /** The node still fetches the events, and counts for no majority yet. */
  | 'copyIncomplete'
  /** The preserved event store of the node is being checked, or was refused. */
  | 'storeHeld'
  /** Every replica that answers lacks events that were offloaded. */
  | 'oldEventsMissing'
  /** A node cannot carry out a change of a context, such as its creation, removal or erasure. */
  | 'changeFailing'
  /** An I/O error in the event storage of the node has stopped its replica. */
  | 'storageFailed'
  /** A node is a member of this cluster according to some nodes, and of another one according to the rest. */
  | 'splitCluster'
  /** The configuration of the node leaves a way around a protection that it asks for. */
  | 'insecureConfiguration'
  /** A context is to delete old events, and cannot. */
  | 'deletionSuspended'
  /** Events are corrupt on some replicas, and intact on others. */
  | 'corruptEvents'
  /** Events are corrupt, and no replica that answers has them intact. */
  | 'eventsUnreadable'
  /** The scrub of the node fails, or is overdue. */
  | 'scrubFailing'
  /** The nodes and other members have committed different entries, because a node was restored from an older copy. */
  | 'historyForked'
  /** The node has lost entries that it had acknowledged. */
  | 'replicaRolledBack'
  /** The node has applied the same log as the leader with another result. */
  | 'stateDiffers'

/** Something that operators should know, with its texts. */
export interface Finding {
  readonly kind: FindingKind
  readonly severity: Exclude<Severity, 'works'>
  /** The affected contexts. Empty: none. */
  readonly contexts: readonly string[]
  /** The nodes that cause it. */
  readonly nodes: readonly string[]
  /** Since when this node has seen it, in milliseconds since the epoch. */
  readonly since: number
  /** What does not work, or what is missing. */
  readonly title: string
  /** Why, and what it means for applications. */
  readonly meaning: string
  /** What to do. */
  readonly remedy: string
}

/** Whether all is well in the cluster, as one node sees it. */
export interface HealthReport {
  /** The worst one of the findings. */
  readonly severity: Severity
  /** What is broken comes first. */
  readonly findings: readonly Finding[]
}
