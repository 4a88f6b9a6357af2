/** The rules that every run must keep. */
export type Rule =
  /** No term has two leaders. */
  | 'one leader per term'
  /** Entries with the same index and term are the same, and follow the same entry: logs that agree at one index agree below it. */
  | 'log matching'
  /** The log of a new leader has everything that was committed in earlier terms. */
  | 'leader completeness'
  /** All nodes commit the same entry at an index, and apply committed entries in order, without a gap or a repetition. */
  | 'state machine safety'
  /** Term, commit index, applied index and first index of a node never decrease, and neither do term and commit index on its disk. */
  | 'no way back'
  /** The disk of a node never has two different votes for the same term. */
  | 'one vote per term'
  /** A leader waits for exactly the active backups among the members in force. */
  | 'commit gate'
  /** The index that a read gets is not below what was committed when the read began. */
  | 'current read index'
  /** Members change as Raft allows, one change at a time; all nodes have the same members at the same index, and only voters lead. */
  | 'configuration'
  /** Nodes that have applied the same entries have the same state. */
  | 'equal states'
  /** A leader commits only what a quorum has acknowledged, and counts only entries of its own term (Raft §5.4.2). */
  | 'commit by quorum'
  /** What a leader commits is on the disks of a majority of each half of the voters, and of as many backups as required. */
  | 'committed on disk'
  /** A leader has the votes of a majority of each half of the voters on their disks. */
  | 'elected on disk'
  /** A node applies only entries that are on its own disk. */
  | 'applied from disk'
  /** What a leader knows about its peers is consistent, and the data under way to them keeps the limits. */
  | 'progress of peers'
  /** A message has a term where it needs one, goes to another node, and promises only what is on disk. */
  | 'honest messages'
  /** The positions in a node's log are in order: first, applied, handed out to be applied, committed, last. */
  | 'ordered positions'
  /** A log on disk has no gap, and nothing is written below its beginning or covered beyond its end. */
  | 'log without gaps'
  /** A disk has at most one configuration entry above its commit index: otherwise a restarted node could miss two changes of voters. */
  | 'one open change on disk'
  /** Nodes send and install only snapshots that they have. */
  | 'existing snapshots'
  /** After a restart a log has everything that it had confirmed. */
  | 'recovery'
  /** Without faults, everything that was begun is finished within a bounded time. */
  | 'liveness'
  /** No group fails on a node with an undamaged disk. */
  | 'no failed group'
  /** No member reports a forked history, because no disk is rolled back. */
  | 'no fork without a rollback'
  /** No member reports that its state differs from the leader's. */
  | 'equal state digests'
  /** An acknowledged append is in the log once, and a refused one never. */
  | 'appended once'
  /** The token of an acknowledged append is its place in the log. */
  | 'token is place'
  /** An append that began after another one was acknowledged comes after it in the log. */
  | 'appends in real time'
  /** A read sees everything that was acknowledged before it began, and nothing that is not in the log. */
  | 'reads in real time'
  /** A scan returns a piece of the log without a hole. */
  | 'scan without holes'
  /** The sequence numbers of an aggregate are 0, 1, 2 and so on. */
  | 'sequence without holes'
  /** An acknowledged event keeps an intact durable copy on some disk, unless an operator's order or policy covers it. */
  | 'last copy'
  /** After a restart, a node has all metadata that it had applied before. */
  | 'durable metadata'
  /** Only one cluster acknowledges writes. */
  | 'one cluster'
  /** A read fails, or returns everything that it asks for, with the content that was stored. */
  | 'complete answers'
  /** Content that was erased is not served, and is on no member's disk. */
  | 'erasure'
  /** Events are deleted soon after their retention time. */
  | 'timely deletion'
  /** While the status is healthy, every replica has its events intact. */
  | 'truthful status'
  /** A member whose events the leader lacks keeps them, and reports the fork. */
  | 'detected fork'
  /** A backup holds the metadata and every event that was acknowledged before it began, or says that it does not. */
  | 'current backup'
  /** Nothing harms a complete backup, and pruning removes only what other backups hold intact. */
  | 'kept backups'
  /** An intact backup gives its events back, in a restore and in a repair. A corrupt one is refused. */
  | 'restorable backup'
  /** The status advises quorum-loss recovery only when a quorum is lost. */
  | 'sound advice'
  /** One context that keeps failing does not block the checkpoints of the metadata. */
  | 'failure isolation'
  /** No process exits, fails to start or throws an internal error, unless a fault explains it. */
  | 'no unexpected error'

/** A rule was broken that every run must keep. */
export class Violation extends Error {
  override readonly name = 'Violation'

  constructor(
    readonly rule: Rule,
    words: string
  ) {
    super(`${rule}: ${words}`)
  }
}

export function demand(holds: boolean, rule: Rule, words: () => string): asserts holds {
  if (!holds) throw new Violation(rule, words())
}
