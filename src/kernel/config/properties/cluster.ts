import { dataSize, duration, flag, group, int, list, text } from '../property.js'

const THREADS = { accepted: 'Messages between nodes are sent without threads of their own.' }

export const CLUSTER_PROPERTIES = group('Cluster', 'axoniq.axonserver', [
  text(
    '.autocluster.first',
    null,
    'Internal host[:port] of the node that forms the cluster, the same on all nodes. It must be what that node has as internal-hostname (unless set: hostname) and internal-port. Every other empty node joins the cluster through it.'
  ),
  list(
    '.autocluster.contexts',
    null,
    'Contexts that the first node creates and the other nodes join. With _admin in the list, they join _admin too.'
  ),
  list(
    '.autocluster.dcb',
    null,
    'Which of these contexts are created as DCB contexts: true for all, or their names.'
  ),
  flag('.cluster.enabled', false, 'Old switch for clustering.', {
    accepted: 'Every node can be part of a cluster.'
  }),
  duration('.cluster.connection-check-delay', 1000, 'Pause before connections to nodes are first checked.'),
  duration('.cluster.connection-check-interval', 1000, 'How often connections to nodes are checked.'),
  duration('.cluster.connection-wait-time', 3000, 'How long connecting to a node may take.'),
  duration(
    '.cluster.metrics-distribute-delay',
    1000,
    'Delay after the start before nodes first exchange their load.'
  ),
  duration('.cluster.metrics-distribute-interval', 1000, 'How often nodes exchange their load.'),
  duration(
    '.cluster.rebalance-delay',
    7,
    'Delay after the start before a node first checks whether to move clients to other nodes.',
    { unit: 's' }
  ),
  duration(
    '.cluster.rebalance-interval',
    15,
    'How often a node checks whether to move clients to other nodes.',
    { unit: 's' }
  ),
  flag(
    '.cluster.auto-balancing',
    true,
    'Move clients to nodes that have fewer clients or whose tags fit them better.'
  ),
  duration(
    '.cluster.balancing-rate',
    15_000,
    'Shortest time between two rounds in which a node moves clients.'
  ),
  int('.cluster.query-threads', 1, 'Threads that forward queries to one node.', THREADS),
  int('.cluster.command-threads', 1, 'Threads that forward commands to one node.', THREADS),
  duration(
    '.enterprise.context-configuration-sync-rate',
    3_600_000,
    'How often unfinished changes of replication groups are checked.'
  ),
  duration(
    '.context-validation.rate',
    5000,
    'How often the server checks whether contexts are ready for clients.'
  ),
  duration(
    '.context-validation.initial-delay',
    5000,
    'Delay after the start before the server first checks whether contexts are ready for clients.'
  ),
  ...flowControl('command'),
  ...flowControl('query')
])

function flowControl(kind: 'command' | 'query') {
  const prefix = `.${kind}-flow-control` as const
  return [
    int(`${prefix}.initial-nr-of-permits`, 10_000, `Permits for ${kind} messages that a node starts with.`, {
      min: 1,
      aliases: [`${prefix}.initial-permits`]
    }),
    int(
      `${prefix}.nr-of-new-permits`,
      5000,
      `Permits for ${kind} messages that a node gets with each renewal.`,
      {
        min: 1,
        aliases: [`${prefix}.new-permits`]
      }
    ),
    int(
      `${prefix}.new-permits-threshold`,
      5000,
      `A node gets new ${kind} permits when it has only this many left.`,
      {
        min: 0,
        aliases: [`${prefix}.threshold`]
      }
    )
  ]
}

const MAPPED = { accepted: 'Files are not mapped into memory.' }
const TRIMMED = {
  accepted: 'The journal deletes entries when no checkpoint and no follower needs them any more.'
}
const SYNCED = { accepted: 'Data is synced to disk before it is confirmed.' }

export const REPLICATION_PROPERTIES = group('Replication', 'axoniq.axonserver.replication', [
  dataSize('.segment-size', '16MB', 'Size of a replication log file.', {
    accepted: 'All groups share one journal, see myelin.journal.segment-size.'
  }),
  int('.max-indexes-in-memory', 10, 'Indexes of the replication log that stay open.', {
    accepted: 'The journal keeps its index in memory.'
  }),
  int(
    '.flow-buffer',
    1000,
    'Append messages that the leader may send to a node before the node confirms the first of them.',
    { min: 1 }
  ),
  int(
    '.snapshot-flow-buffer',
    50,
    'Snapshot messages that the leader may send to a node before the node confirms the first of them.',
    {
      min: 1
    }
  ),
  duration('.force-interval', 1000, 'How often the replication log is forced to disk.', SYNCED),
  duration('.sync-interval', 1000, 'How often full replication log files are closed.', SYNCED),
  flag(
    '.force-snapshot-on-join',
    true,
    'Send a new member a snapshot first, even when the log alone would be enough.'
  ),
  duration(
    '.heartbeat-timeout',
    300,
    'Time without any message to a follower after which the leader sends it a heartbeat.',
    {
      min: 1
    }
  ),
  duration(
    '.min-election-timeout',
    1000,
    'Shortest time without a message from the leader after which a follower starts an election.',
    {
      min: 1
    }
  ),
  duration(
    '.max-election-timeout',
    2500,
    'Longest time without a message from the leader after which a follower starts an election. A leader that loses contact with the majority steps down after this time.',
    { min: 1 }
  ),
  duration('.initial-election-timeout', 0, 'Added to the first election time-out after a start.'),
  duration(
    '.wait-for-leader-timeout',
    -1,
    'How long a request waits for a leader; -1: max-election-timeout.',
    {
      min: -1
    }
  ),
  flag('.log-compaction-enabled', true, 'Delete old replication log files.', TRIMMED),
  int('.log-retention-hours', 1, 'How long replication log files are kept once applied.', TRIMMED),
  int('.max-entries-per-batch', 10, 'Messages sent to one node before the next node has its turn.', {
    accepted: 'The size of a batch is limited in bytes.'
  }),
  int(
    '.max-replication-round',
    10,
    'Rounds of replication in which a new member must catch up with the leader; otherwise joining fails.',
    {
      min: 1
    }
  ),
  int('.max-snapshot-chunks-per-batch', 1000, 'Objects in one snapshot message.', {
    accepted: 'The size of a snapshot message is limited in bytes.'
  }),
  int('.min-active-backups', 1, 'ACTIVE_BACKUP nodes that must hold an entry before it is committed.', {
    min: 0
  }),
  duration('.primary-cleanup-delay', 5, 'Pause before buffers of the current log file are freed.', {
    unit: 's',
    ...MAPPED
  }),
  duration('.secondary-cleanup-delay', 30, 'Pause before buffers of older log files are freed.', {
    unit: 's',
    ...MAPPED
  }),
  flag('.use-mmap-index', null, 'Map indexes of the replication log into memory.', MAPPED),
  flag('.force-clean-mmap-index', null, 'Unmap indexes of the replication log when they are closed.', MAPPED)
])
