/** Counters since the start, and gauges, as plain numbers. */
export class ConsensusMetrics {
  proposals = 0
  refusedProposals = 0
  appliedEntries = 0
  leaderChanges = 0
  /** Messages that told a peer nothing but a commit index. */
  commitNotices = 0
  failedGroups = 0
  /** At the last tick. */
  restingGroups = 0
  droppedMessages = 0
  misdirectedMessages = 0
  receivedMessages = 0
  /** Ticks that were skipped because the process had been blocked. */
  missedTicks = 0
  stalls = 0
  longestStallMs = 0
  transfersStarted = 0
  transfersFailed = 0
  snapshotsSent = 0
  snapshotsReceived = 0
  snapshotsFailed = 0
  /** Replicas that have stopped because their history is not the leader's. */
  forks = 0
  /** Comparisons of a replica's applied state with the leader's, and those that failed. */
  digestComparisons = 0
  digestMismatches = 0
}
