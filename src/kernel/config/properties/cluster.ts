import { dataSize, duration, flag, group, int, list, text } from '../property.js'

const THREADS = { noEffect: 'Myelin does not use dedicated threads for messages between nodes.' }
const UNUSED = { noEffect: 'Myelin does not use this setting.' }

export const CLUSTER_PROPERTIES = group('Cluster', 'axoniq.axonserver', [
  text(
    '.autocluster.first',
    null,
    "Internal `host[:port]` of the node that bootstraps the cluster. Use the same value on all nodes. The value must match that node's `internal-hostname` (or `hostname`, if that is unset) and `internal-port`. Every other node that starts without data joins the cluster through that node."
  ),
  list(
    '.autocluster.contexts',
    null,
    'Contexts that the first node creates and the other nodes join. Include `_admin` to make them admin nodes as well.'
  ),
  list(
    '.autocluster.dcb',
    null,
    'Which of the `autocluster.contexts` to create as DCB contexts: a list of names, or `true` for all.'
  ),
  flag('.cluster.enabled', false, 'Legacy flag that enables clustering.', {
    noEffect: 'Clustering is always available.'
  }),
  duration(
    '.cluster.connection-check-delay',
    1000,
    'Delay after startup before the first check of the connections to other nodes.',
    UNUSED
  ),
  duration(
    '.cluster.connection-check-interval',
    1000,
    'Interval between checks of the connections to other nodes.',
    UNUSED
  ),
  duration('.cluster.connection-wait-time', 3000, 'Timeout for connecting to another node.', UNUSED),
  duration(
    '.cluster.metrics-distribute-delay',
    1000,
    'Delay after startup before nodes first exchange load metrics.'
  ),
  duration(
    '.cluster.metrics-distribute-interval',
    1000,
    'Interval at which nodes exchange load metrics, and learn which of them are cut off from a leader.'
  ),
  duration(
    '.cluster.rebalance-delay',
    7,
    'Delay after startup before a node first checks whether to rebalance clients across nodes.',
    { unit: 's' }
  ),
  duration(
    '.cluster.rebalance-interval',
    15,
    'Interval at which a node checks whether to rebalance clients across nodes.',
    { unit: 's' }
  ),
  flag(
    '.cluster.auto-balancing',
    true,
    "Automatically move idle clients to nodes that have fewer clients or that better match the clients' tags. Busy clients move only if the imbalance is large."
  ),
  duration(
    '.cluster.balancing-rate',
    15_000,
    'Minimum time between two rounds of client rebalancing on a node.'
  ),
  int('.cluster.query-threads', 1, 'Number of threads that forward queries to another node.', THREADS),
  int('.cluster.command-threads', 1, 'Number of threads that forward commands to another node.', THREADS),
  duration(
    '.enterprise.context-configuration-sync-rate',
    3_600_000,
    'Interval between checks for pending replication group changes.',
    UNUSED
  ),
  duration(
    '.context-validation.rate',
    5000,
    'Interval between checks of whether contexts are ready for clients.',
    UNUSED
  ),
  duration(
    '.context-validation.initial-delay',
    5000,
    'Delay after startup before the first check of whether contexts are ready for clients.',
    UNUSED
  ),
  ...flowControl('command'),
  ...flowControl('query')
])

function flowControl(kind: 'command' | 'query') {
  const prefix = `.${kind}-flow-control` as const
  return [
    int(
      `${prefix}.initial-nr-of-permits`,
      10_000,
      `Initial number of permits for ${kind} messages between two nodes.`,
      {
        min: 1,
        aliases: [`${prefix}.initial-permits`]
      }
    ),
    int(`${prefix}.nr-of-new-permits`, 5000, `Number of ${kind} permits granted to a node in each refill.`, {
      min: 1,
      aliases: [`${prefix}.new-permits`]
    }),
    int(
      `${prefix}.new-permits-threshold`,
      5000,
      `Number of remaining ${kind} permits at which a node is granted more.`,
      {
        min: 0,
        aliases: [`${prefix}.threshold`]
      }
    )
  ]
}

const MAPPED = { noEffect: 'Myelin does not memory-map files.' }
const TRIMMED = {
  noEffect: 'The journal deletes entries once no checkpoint or follower needs them.'
}
const SYNCED = { noEffect: 'Data is always fsynced before it is acknowledged.' }

export const REPLICATION_PROPERTIES = group('Replication', 'axoniq.axonserver.replication', [
  dataSize('.segment-size', '16MB', 'Size of a replication log segment.', {
    noEffect: 'All replication groups share one journal; see myelin.journal.segment-size.'
  }),
  int('.max-indexes-in-memory', 10, 'Maximum number of replication log indexes to keep open.', {
    noEffect: 'The journal keeps its index in memory.'
  }),
  int(
    '.flow-buffer',
    1000,
    'Maximum number of unacknowledged append messages from the leader to one follower.',
    { min: 1 }
  ),
  int(
    '.snapshot-flow-buffer',
    50,
    'Maximum number of unacknowledged Raft snapshot (state transfer) messages from the leader to one follower.',
    {
      min: 1
    }
  ),
  duration('.force-interval', 1000, 'Interval between fsyncs of the replication log.', SYNCED),
  duration('.sync-interval', 1000, 'Interval at which full replication log segments are closed.', SYNCED),
  flag(
    '.force-snapshot-on-join',
    true,
    'Initialize a new member with a Raft snapshot (state transfer), even if it could catch up from the log alone.'
  ),
  duration(
    '.heartbeat-timeout',
    300,
    'Heartbeat interval. The leader sends a heartbeat to any follower that it has sent nothing to for this long.',
    {
      min: 1
    }
  ),
  duration(
    '.min-election-timeout',
    1000,
    'Lower bound of the election timeout. A follower starts an election if it receives nothing from the leader within the timeout.',
    {
      min: 1
    }
  ),
  duration(
    '.max-election-timeout',
    2500,
    'Upper bound of the election timeout. A leader also steps down after this long without contact with a quorum.',
    { min: 1 }
  ),
  duration('.initial-election-timeout', 0, 'Extra time added to the first election timeout after startup.'),
  duration(
    '.wait-for-leader-timeout',
    -1,
    'How long a request waits for a leader to be elected. `-1` means `max-election-timeout`.',
    {
      min: -1
    }
  ),
  flag('.log-compaction-enabled', true, 'Delete old replication log segments.', TRIMMED),
  int(
    '.log-retention-hours',
    1,
    'Hours to retain replication log segments after they have been applied.',
    TRIMMED
  ),
  int(
    '.max-entries-per-batch',
    10,
    'Maximum number of entries that the leader sends to one follower before it serves the next follower.',
    {
      noEffect: 'Batches are limited by size in bytes.'
    }
  ),
  int(
    '.max-replication-round',
    10,
    'Maximum number of replication rounds that a new member may take to catch up with the leader. After that, the attempt to add the member fails.',
    {
      min: 1
    }
  ),
  int('.max-snapshot-chunks-per-batch', 1000, 'Maximum number of objects in one Raft snapshot message.', {
    noEffect: 'Snapshot messages are limited by size in bytes.'
  }),
  int(
    '.min-active-backups',
    1,
    'Number of `ACTIVE_BACKUP` nodes that must store an entry before it is committed.',
    {
      min: 0
    }
  ),
  duration('.primary-cleanup-delay', 5, 'Delay before the buffers of the active log segment are released.', {
    unit: 's',
    ...MAPPED
  }),
  duration('.secondary-cleanup-delay', 30, 'Delay before the buffers of closed log segments are released.', {
    unit: 's',
    ...MAPPED
  }),
  flag('.use-mmap-index', null, 'Memory-map the indexes of the replication log.', MAPPED),
  flag(
    '.force-clean-mmap-index',
    null,
    'Unmap the indexes of the replication log when they are closed.',
    MAPPED
  )
])
