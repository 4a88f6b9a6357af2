/** The invariants that must hold in every run. */
export type Invariant =
  /** No term has two leaders. */
  | 'one leader per term'
  /** Entries with the same index and term are identical and have the same predecessor, so logs that agree at one index agree below it. */
  | 'log matching'
  /** A new leader's log has every entry that was committed in earlier terms. */
  | 'leader completeness'
  /** All nodes commit the same entry at each index, and apply committed entries in order, without gaps or repeats. */
  | 'state machine safety'
  /** A node's term, commit index, applied index and first index never decrease, nor do the term and commit index on its disk. */
  | 'monotonicity'
  /** The disk of a node never has two different votes for the same term. */
  | 'one vote per term'
  /** A leader waits for exactly the active backups in the current configuration. */
  | 'commit gate'
  /** A read index is never below the commit index at the time the read started. */
  | 'current read index'
  /** Membership changes follow Raft's rules, one at a time. All nodes have the same configuration at each index, and only voters lead. */
  | 'configuration'
  /** Nodes that have applied the same entries have the same state. */
  | 'equal states'
  /** A leader commits only what a quorum has acknowledged, and counts only entries of its own term (Raft §5.4.2). */
  | 'commit by quorum'
  /** A committed entry is durable on a majority of both halves of the configuration, and on the required number of backups. */
  | 'durable commit'
  /** The votes that elected a leader are durable on a majority of both halves of the configuration. */
  | 'durable election'
  /** A node applies only entries that are on its own disk. */
  | 'durable before apply'
  /** A leader's progress tracking is consistent, and the data in flight to each peer stays within the limits. */
  | 'progress tracking'
  /** A message has a term if it needs one, is addressed to a peer, and promises only what is durable. */
  | 'valid messages'
  /** The indexes of a node's log are in order: first, applied, applying, committed, last. */
  | 'ordered indexes'
  /** A log on disk has no gaps. Nothing is written below its first index, and no checkpoint is beyond its last index. */
  | 'gapless log'
  /** A disk has at most one configuration entry above its commit index: otherwise a restarted node could miss two changes of voters. */
  | 'one uncommitted change on disk'
  /** A client that can reach a quorum gets its appends acknowledged, and its streams continue. */
  | 'client progress'
  /** A persistent stream passes an event only if it is handled, parked or discarded, and parks only those that have failed. */
  | 'parked events'
  /** Nodes send and install only snapshots that they have. */
  | 'valid snapshots'
  /** After a restart, a log has everything that it had acknowledged. */
  | 'recovery'
  /** Once the faults stop, everything in progress completes within a bounded time. */
  | 'liveness'
  /** A context keeps working on the nodes that make it available, even if all others stay silent. */
  | 'quorum liveness'
  /** No group fails on a node whose disk is intact. */
  | 'no failed group'
  /** No member reports a forked history, because no disk is rolled back. */
  | 'no fork without a rollback'
  /** No member reports that its state differs from the leader's. */
  | 'equal state digests'
  /** An acknowledged append is in the log exactly once, and a rejected one is not in it. */
  | 'appended once'
  | 'definite refusals'
  /** The token of an acknowledged append is its position in the log. */
  | 'token matches position'
  /** An append that started after another one was acknowledged follows it in the log. */
  | 'linearizable appends'
  /** A read sees everything that was acknowledged before it started, and nothing that is not in the log. */
  | 'linearizable reads'
  /** A scan returns a contiguous range of the log. */
  | 'gapless scans'
  /** The sequence numbers of an aggregate are 0, 1, 2 and so on. */
  | 'gapless sequence numbers'
  /** Every acknowledged event has an intact, durable copy on some disk, unless an operator's command or a policy allows its deletion. */
  | 'last copy'
  /** After a restart, a node has all metadata that it had applied before. */
  | 'durable metadata'
  /** Only one cluster acknowledges writes. */
  | 'no split brain'
  /** A read either fails or returns everything that was requested, with the content that was stored. */
  | 'complete reads'
  /** Content that was erased is not served, and is on no member's disk. */
  | 'erasure'
  /** Masking an event changes the result of no condition. */
  | 'stable conditions'
  /** At most one attempt of a request is stored, and a repeat gets its tokens. */
  | 'one transaction per key'
  /** Events are deleted soon after their retention time has passed. */
  | 'timely deletion'
  /** While the status is healthy, every replica has its events intact. */
  | 'accurate status'
  /** A member whose events the leader lacks keeps them, and reports the fork. */
  | 'fork detection'
  /** A backup contains the metadata and every event acknowledged before it started, or reports what is missing. */
  | 'current backup'
  /** A complete backup is never modified, and pruning removes only data that is intact in other backups. */
  | 'backup retention'
  /** An intact backup can be used to restore or repair its events. A corrupt one is rejected. */
  | 'restorable backup'
  /** The status recommends quorum-loss recovery only when a quorum has been lost. */
  | 'correct remedies'
  /** An event that is stored after the activation of a plugin has passed its interceptor, with the configuration of that activation. */
  | 'intercepted writes'
  /** A context that keeps failing does not block metadata checkpoints. */
  | 'failure isolation'
  /** No process exits, fails to start or throws an internal error, unless a fault explains it. */
  | 'no unexpected error'

/** Thrown when an invariant is violated. */
export class InvariantViolation extends Error {
  override readonly name = 'InvariantViolation'

  constructor(
    readonly invariant: Invariant,
    message: string
  ) {
    super(`${invariant}: ${message}`)
  }
}

/** Throws an `InvariantViolation` unless `holds` is true. The message is built only on failure. */
export function demand(holds: boolean, invariant: Invariant, message: () => string): asserts holds {
  if (!holds) throw new InvariantViolation(invariant, message())
}
