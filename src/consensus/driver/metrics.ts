/** Process-wide consensus statistics: counters since startup, and a few gauges. */
export class ConsensusMetrics {
  refusedProposals = 0
  leaderChanges = 0
  /** Messages sent only to announce the commit index. */
  commitNotices = 0
  failedGroups = 0
  /** Number of quiescent groups as of the last tick. */
  quiescentGroups = 0
  droppedMessages = 0
  misdirectedMessages = 0
  /** Ticks skipped because the event loop was blocked. */
  missedTicks = 0
  stalls = 0
  /** Groups whose leader's process was reported to have exited, and the pre-votes that this node started because of that. */
  failovers = 0
  failoverCampaigns = 0
  /** Failovers that are in progress, and those that were left to the election timeout. */
  failoversPending = 0
  failoversExpired = 0
  transfersStarted = 0
  transfersFailed = 0
  balancingTransfers = 0
  /** Number of groups that this node led as of the last tick, as counted for balancing. It is reported to the other nodes. */
  ledGroups = 0
  snapshotsSent = 0
  snapshotsReceived = 0
  snapshotsFailed = 0
  /** Replicas stopped because their history diverged from the leader's. */
  forks = 0
  /** Comparisons of a replica's state digest with the leader's, and how many of them were mismatches. */
  digestComparisons = 0
  digestMismatches = 0
}
