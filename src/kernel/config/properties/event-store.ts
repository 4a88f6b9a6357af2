import {
  choice,
  dataSize,
  duration,
  durationList,
  flag,
  float,
  group,
  int,
  type UngroupedProperty
} from '../property.js'

const INDEX_FORMATS = ['JUMP_SKIP_INDEX', 'BLOOM_FILTER_INDEX']
const NO_RETRIES = {
  noEffect: 'Aggregates are read from the local disk, so a retry would give the same result.'
}
const WAITS_FOR_LEADER = {
  noEffect:
    'Requests that need a leader wait for one; see axoniq.axonserver.replication.wait-for-leader-timeout.'
}

export const EVENT_STORE_PROPERTIES = group('Event store', 'axoniq.axonserver', [
  dataSize('.event.segment-size', '256MB', 'Size of a new event segment.', { min: 1, max: 2_147_483_647 }),
  duration(
    '.new-permits-timeout',
    120_000,
    'An event stream is closed if its client grants no permits for this long.'
  ),
  duration(
    '.event-processor-permits-check',
    2000,
    'Interval between checks for event streams that have run out of permits.',
    {
      noEffect: 'Each stream has its own timer.'
    }
  ),
  int(
    '.blacklisted-send-after',
    1000,
    "An event stream skips the payload types that its client has blacklisted. After skipping this many events, it sends one anyway so that the client's tracking token advances.",
    {
      min: 1
    }
  ),
  int('.max-events-per-transaction', 32_767, 'Maximum number of events in one append transaction.', {
    min: 1
  }),
  choice('.enterprise.default-index-type', INDEX_FORMATS, 'JUMP_SKIP_INDEX', 'Index type of new contexts.', {
    noEffect: 'Myelin has only one index type.'
  }),
  choice(
    '.read-sequence-validation-strategy',
    ['LOG', 'FAIL'],
    'LOG',
    'Whether a gap in the sequence numbers of an aggregate is logged (`LOG`) or fails the read (`FAIL`).',
    { noEffect: 'Myelin never stores a gap, so a gap indicates corruption and always fails the read.' }
  ),
  flag(
    '.check-sequence-nr-for-snapshots',
    true,
    "Reject a snapshot whose sequence number is higher than that of the aggregate's last event."
  ),
  int('.event.aggregate.prefetch', 5, 'Number of events to prefetch when reading an aggregate.', {
    noEffect: 'HTTP/2 flow control determines how many events are prefetched.'
  }),
  int('.event.aggregate.retry.attempts', 3, 'Maximum number of attempts to read an aggregate.', NO_RETRIES),
  duration('.event.aggregate.retry.delay', 100, 'Delay between attempts to read an aggregate.', NO_RETRIES),
  duration(
    '.event.aggregate.timeout',
    30_000,
    'An aggregate read fails if the client consumes no events for this long.'
  ),
  int('.event.leader.retry.attempts', 3, 'Maximum number of attempts to find the leader of a context.', {
    min: 0,
    ...WAITS_FOR_LEADER
  }),
  duration(
    '.event.leader.retry.delay',
    100,
    'Delay between attempts to find the leader of a context.',
    WAITS_FOR_LEADER
  ),
  flag('.event-transformation.enabled', true, 'Enable event transformations.')
])

export const EVENT_FILE_PROPERTIES = storeProperties(
  'event',
  [],
  ['axoniq.axonserver.storage.event.max-indexes-in-memory']
)

export const SNAPSHOT_FILE_PROPERTIES = storeProperties('snapshot', [
  dataSize('.segment-size', '256MB', 'Size of a new snapshot segment.', {
    noEffect: 'Snapshots are stored in the state store.',
    min: 1,
    max: 2_147_483_647
  })
])

function storeProperties<Kind extends 'event' | 'snapshot', More extends UngroupedProperty<string>>(
  kind: Kind,
  more: readonly More[],
  indexAliases: readonly string[] = []
) {
  const index = { noEffect: 'Indexes are not stored in per-segment files.' }
  const mapped = { noEffect: 'Myelin does not memory-map files.' }
  const synced = { noEffect: 'Data is always fsynced before it is acknowledged.' }
  const tiers = { noEffect: 'Snapshots have only one storage tier.' }
  const searched = { noEffect: 'The whole index is always searched.' }
  return group('Event store', `axoniq.axonserver.${kind}`, [
    ...more,
    float('.bloom-index-fpp', 0.03, `False positive probability of the Bloom filters for ${kind}s.`, index),
    duration('.force-interval', 1000, `Interval between fsyncs of ${kind} segments.`, synced),
    duration('.sync-interval', 1000, `Interval at which full ${kind} segments are closed.`, synced),
    int('.validation-segments', 10, `Number of ${kind} segments to validate after an unclean shutdown.`, {
      noEffect: 'Everything written since the last checkpoint is validated.'
    }),
    int('.memory-mapped-segments', 5, `Number of ${kind} segments to memory-map.`, mapped),
    duration(
      '.primary-cleanup-delay',
      15,
      `Delay before the buffers of active ${kind} segments are released.`,
      {
        unit: 's',
        ...mapped
      }
    ),
    duration(
      '.secondary-cleanup-delay',
      15,
      `Delay before the buffers of closed ${kind} segments are released.`,
      {
        unit: 's',
        ...mapped
      }
    ),
    int('.events-per-segment-prefetch', 10, `Number of ${kind}s that a stream prefetches from a segment.`, {
      noEffect: 'Read-ahead is measured in bytes; see myelin.event.read-cache-size.'
    }),
    flag('.use-mmap-index', null, `Memory-map ${kind} indexes.`, mapped),
    flag('.force-clean-mmap-index', null, `Unmap ${kind} indexes when they are closed.`, mapped),
    int('.max-indexes-in-memory', 50, `Maximum number of ${kind} indexes to keep open.`, {
      aliases: indexAliases,
      ...index
    }),
    int(
      '.max-bloom-filters-in-memory',
      100,
      `Maximum number of ${kind} Bloom filters to keep in memory.`,
      index
    ),
    dataSize('.read-buffer-size', 32_768, `Buffer size for each reader of ${kind} segments.`, {
      noEffect: 'All readers share one cache; see myelin.event.read-cache-size.'
    }),
    int(
      '.segments-for-sequence-number-check',
      10,
      `Number of ${kind} segments to search when checking whether an aggregate is new.`,
      searched
    ),
    kind === 'event'
      ? durationList(
          '.retention-time',
          '7d',
          'How long `PRIMARY` nodes retain events before offloading them to a `SECONDARY` (tiered storage). Applies to contexts that have a `SECONDARY` and no `event.retention-time` of their own. If several durations are listed, their sum is used.'
        )
      : durationList('.retention-time', '7d', `How long ${kind}s stay in each storage tier.`, tiers),
    choice('.index-format', INDEX_FORMATS, null, `Index type for ${kind}s.`, {
      noEffect: 'Myelin has only one index type.'
    }),
    int('.flags', 0, `Flags passed to the storage transformer for ${kind}s.`, {
      noEffect: 'Myelin has no storage transformers.'
    }),
    int(
      '.global-index-segments-check',
      null,
      'Number of global index segments to search when checking whether an aggregate is new.',
      {
        min: 2,
        ...searched
      }
    )
  ])
}
