import type { Consensus, ConsensusMetrics, GroupStatus } from '../../src/consensus/index.js'
import { counter, gauge, type Measurement, type MetricsSource } from '../../src/kernel/index.js'

const ROLES = ['follower', 'candidate', 'leader', 'preCandidate', 'fatal', 'removed']

const COUNTERS: readonly (readonly [keyof ConsensusMetrics, string, string])[] = [
  ['proposals', 'proposals', 'Entries proposed on this node'],
  ['refusedProposals', 'proposals.refused', 'Proposals rejected immediately'],
  ['appliedEntries', 'applied', 'Entries applied'],
  ['leaderChanges', 'leader.changes', 'Leader changes seen by this node'],
  ['commitNotices', 'commit.notices', 'Messages sent only to announce the commit index'],
  ['failedGroups', 'groups.failed', 'Replication groups that have failed on this node'],
  ['droppedMessages', 'messages.dropped', 'Incoming messages dropped because a queue was full'],
  ['misdirectedMessages', 'messages.misdirected', 'Messages addressed to an unknown group or member'],
  ['missedTicks', 'ticks.missed', 'Ticks skipped because the event loop was blocked'],
  ['stalls', 'stalls', 'Number of times the event loop was blocked'],
  ['failovers', 'failovers', 'Times that a group lost its leader because the leader’s process had exited'],
  [
    'failoverCampaigns',
    'failovers.campaigns',
    'Pre-votes started to replace a leader whose process had exited'
  ],
  [
    'failoversExpired',
    'failovers.expired',
    'Failovers that elected no leader in time, and were left to the election timeout'
  ],
  ['transfersStarted', 'transfers', 'Leadership transfers started by this node'],
  ['transfersFailed', 'transfers.failed', 'Failed leadership transfers'],
  [
    'balancingTransfers',
    'transfers.balancing',
    'Leadership transfers that this node started to balance leadership'
  ],
  ['forks', 'forks', 'Replicas stopped because their history diverged from the leader’s'],
  ['digestComparisons', 'digest.comparisons', 'Comparisons of a replica’s state digest with the leader’s'],
  [
    'digestMismatches',
    'digest.mismatches',
    'Comparisons in which the state digest differed from the leader’s'
  ]
]

/** Creates the Raft metrics: per replication group, per peer, and for the whole process. */
export function raftMetrics(consensus: Consensus): MetricsSource {
  return {
    *measurements() {
      for (const group of consensus.groups()) {
        const status = consensus.status(group)
        if (status !== undefined) yield* groupMeasurements(status)
      }
      for (const [field, name, description] of COUNTERS) {
        yield counter(`myelin.raft.${name}`, description, consensus.metrics[field] as number)
      }
      yield* transferMeasurements(consensus.transfers.stats)
      yield gauge(
        'myelin.raft.states.waiting',
        'Groups waiting to start an outgoing state transfer',
        consensus.transfers.waiting
      )
      yield gauge(
        'myelin.raft.groups.resting',
        'Quiescent groups, which are idle and send fewer heartbeats',
        consensus.metrics.quiescentGroups
      )
      yield gauge(
        'myelin.raft.failovers.pending',
        'Groups that are waiting to replace a leader whose process has exited',
        consensus.metrics.failoversPending
      )
      yield gauge(
        'myelin.raft.groups.led',
        'Replicated contexts that this node leads, which is the number that leader balancing evens out',
        consensus.metrics.ledGroups
      )
      const { queuedBytes } = consensus
      yield gauge('myelin.raft.proposals.queued', 'Total size of pending proposals', queuedBytes, {}, 'bytes')
    }
  }
}

function* groupMeasurements(status: GroupStatus): Generator<Measurement> {
  const tags = { group: String(status.group) }
  yield gauge(
    'myelin.raft.role',
    'Role: 0 follower, 1 candidate, 2 leader, 3 preCandidate, 4 fatal, 5 removed',
    ROLES.indexOf(status.role),
    tags
  )
  yield gauge('myelin.raft.term', 'Term', status.term, tags)
  yield gauge('myelin.raft.commit', 'Index of the last committed entry', status.commit, tags)
  yield gauge('myelin.raft.applied.index', 'Index of the last applied entry', status.applied, tags)
  yield gauge('myelin.raft.proposals.pending', 'Proposals awaiting a result', status.pendingProposals, tags)
  for (const { id, node = String(id), match } of status.peers) {
    yield gauge('myelin.raft.lag', 'Replication lag of a peer, in entries', status.last - match, {
      ...tags,
      node
    })
  }
}

function* transferMeasurements(stats: Consensus['transfers']['stats']): Generator<Measurement> {
  const { sending, receiving, sentBytes, receivedBytes, completed, failures } = stats
  yield gauge('myelin.raft.states.sending', 'Outgoing state transfers in progress', sending)
  yield gauge('myelin.raft.states.receiving', 'Incoming state transfers in progress', receiving)
  yield counter('myelin.raft.states.sent.bytes', 'Bytes sent in state transfers', sentBytes, {}, 'bytes')
  yield counter(
    'myelin.raft.states.received.bytes',
    'Bytes received in state transfers',
    receivedBytes,
    {},
    'bytes'
  )
  yield counter('myelin.raft.states.completed', 'Successful state transfers', completed)
  const failed = Object.values(failures).reduce((sum, count) => sum + count, 0)
  yield counter('myelin.raft.states.failed', 'Failed state transfers', failed)
}
