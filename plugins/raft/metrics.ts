import type { Consensus, ConsensusMetrics, GroupStatus } from '../../src/consensus/index.js'
import { counter, gauge, type Measurement, type MetricsSource } from '../../src/kernel/index.js'

const ROLES = ['follower', 'candidate', 'leader', 'preCandidate', 'fatal', 'removed']

const COUNTERS: readonly (readonly [keyof ConsensusMetrics, string, string])[] = [
  ['proposals', 'proposals', 'Entries proposed on this node'],
  ['refusedProposals', 'proposals.refused', 'Proposals that were refused at once'],
  ['appliedEntries', 'applied', 'Entries applied'],
  ['leaderChanges', 'leader.changes', 'Changes of leader that this node has seen'],
  ['commitNotices', 'commit.notices', 'Messages that told another node only the commit index'],
  ['failedGroups', 'groups.failed', 'Groups that have stopped on this node'],
  [
    'droppedMessages',
    'messages.dropped',
    'Messages of other nodes that were dropped because a queue was full'
  ],
  ['misdirectedMessages', 'messages.misdirected', 'Messages for groups or members that are not on this node'],
  ['missedTicks', 'ticks.missed', 'Ticks that were skipped because the process was blocked'],
  ['stalls', 'stalls', 'Times that the process was blocked'],
  ['transfersStarted', 'transfers', 'Leadership transfers that this node has started'],
  ['transfersFailed', 'transfers.failed', 'Leadership transfers that have failed'],
  ['forks', 'forks', 'Replicas that stopped because their history is not the leader’s'],
  ['digestComparisons', 'digest.comparisons', 'Comparisons of a replica’s applied state with the leader’s'],
  [
    'digestMismatches',
    'digest.mismatches',
    'Comparisons in which the applied state differed from the leader’s'
  ]
]

/** Metrics per replication group, per other node, and of the whole process. */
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
        'Groups that wait until they may send their state',
        consensus.transfers.waiting
      )
      yield gauge(
        'myelin.raft.groups.resting',
        'Idle groups with fewer heartbeats',
        consensus.metrics.restingGroups
      )
      const { queuedBytes } = consensus
      yield gauge('myelin.raft.proposals.queued', 'Proposals without an answer', queuedBytes, {}, 'bytes')
    }
  }
}

function* groupMeasurements(status: GroupStatus): Generator<Measurement> {
  const tags = { group: String(status.group) }
  yield gauge(
    'myelin.raft.role',
    `Role: ${ROLES.map((role, i) => `${i} ${role}`).join(', ')}`,
    ROLES.indexOf(status.role),
    tags
  )
  yield gauge('myelin.raft.term', 'Term', status.term, tags)
  yield gauge('myelin.raft.commit', 'Index of the last committed entry', status.commit, tags)
  yield gauge('myelin.raft.applied.index', 'Index of the last applied entry', status.applied, tags)
  yield gauge('myelin.raft.proposals.pending', 'Proposals without an answer', status.pendingProposals, tags)
  for (const { id, node = String(id), match } of status.peers) {
    yield gauge('myelin.raft.lag', 'Entries that another member does not have yet', status.last - match, {
      ...tags,
      node
    })
  }
}

function* transferMeasurements(stats: Consensus['transfers']['stats']): Generator<Measurement> {
  const { sending, receiving, sentBytes, receivedBytes, completed, failures } = stats
  yield gauge('myelin.raft.states.sending', 'States that are being sent to other nodes', sending)
  yield gauge('myelin.raft.states.receiving', 'States that this node is receiving', receiving)
  yield counter('myelin.raft.states.sent.bytes', 'Bytes of states sent', sentBytes, {}, 'bytes')
  yield counter('myelin.raft.states.received.bytes', 'Bytes of states received', receivedBytes, {}, 'bytes')
  yield counter('myelin.raft.states.completed', 'State transfers that have succeeded', completed)
  const failed = Object.values(failures).reduce((sum, count) => sum + count, 0)
  yield counter('myelin.raft.states.failed', 'State transfers that have failed', failed)
}
