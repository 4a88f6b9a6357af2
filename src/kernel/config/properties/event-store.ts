import { choice, dataSize, duration, durationList, flag, float, group, int, type Row } from '../property.js'

const INDEX_FORMATS = ['JUMP_SKIP_INDEX', 'BLOOM_FILTER_INDEX']
const RETRIED = {
  accepted: 'Aggregates are read from the local disk, where a retry would give the same result.'
}
const LED = {
  accepted:
    'Requests that need a leader wait for one, see axoniq.axonserver.replication.wait-for-leader-timeout.'
}

export const EVENT_STORE_PROPERTIES = group('Event store', 'axoniq.axonserver', [
  dataSize('.event.segment-size', '256MB', 'Size of a new event segment.', { min: 1, max: 2_147_483_647 }),
  int('.query.limit', 200, 'Rows that a search returns when its query has no limit.', { min: 0 }),
  duration('.query.timeout', 300_000, 'How long a search may run.', { min: 1, max: 2_147_483_647 }),
  duration('.new-permits-timeout', 120_000, 'An event stream that has no permits for this long is closed.'),
  duration('.event-processor-permits-check', 2000, 'How often streams without permits are looked for.', {
    accepted: 'Each stream has a timer of its own.'
  }),
  int(
    '.blacklisted-send-after',
    1000,
    'An event stream leaves out events that its client does not want. After this many it sends one anyway, so that the token of the client advances.',
    {
      min: 1
    }
  ),
  int('.max-events-per-transaction', 32_767, 'Largest number of events in one append.', { min: 1 }),
  choice('.enterprise.default-index-type', INDEX_FORMATS, 'JUMP_SKIP_INDEX', 'Index type of new contexts.', {
    accepted: 'There is one kind of index.'
  }),
  choice(
    '.read-sequence-validation-strategy',
    ['LOG', 'FAIL'],
    'LOG',
    'What happens when a read finds a gap in the events of an aggregate: a log record (LOG) or an error (FAIL).',
    { accepted: 'The server never stores a gap. A gap therefore means damage, and is always an error.' }
  ),
  flag(
    '.check-sequence-nr-for-snapshots',
    true,
    'Refuse a snapshot whose sequence number is higher than that of the last event of its aggregate.'
  ),
  int('.event.aggregate.prefetch', 5, 'Events of an aggregate that are read ahead.', {
    accepted: 'HTTP/2 flow control decides how many events are read ahead.'
  }),
  int('.event.aggregate.retry.attempts', 3, 'Attempts to read an aggregate when reading fails.', RETRIED),
  duration('.event.aggregate.retry.delay', 100, 'Pause between attempts to read an aggregate.', RETRIED),
  duration(
    '.event.aggregate.timeout',
    30_000,
    'An aggregate read fails when the client accepts no events for this long.'
  ),
  int('.event.leader.retry.attempts', 3, 'Attempts to find the leader of a context.', {
    min: 0,
    ...LED
  }),
  duration('.event.leader.retry.delay', 100, 'Pause between two attempts to find the leader.', LED),
  flag('.event-transformation.enabled', true, 'Offer event transformations.')
])

export const EVENT_FILE_PROPERTIES = storeProperties(
  'event',
  [],
  ['axoniq.axonserver.storage.event.max-indexes-in-memory']
)

export const SNAPSHOT_FILE_PROPERTIES = storeProperties('snapshot', [
  dataSize('.segment-size', '256MB', 'Size of a new snapshot segment.', {
    accepted: 'Snapshots are kept in the state store.',
    min: 1,
    max: 2_147_483_647
  })
])

function storeProperties<Kind extends 'event' | 'snapshot', More extends Row<string>>(
  kind: Kind,
  more: readonly More[],
  indexAliases: readonly string[] = []
) {
  const index = { accepted: 'Indexes are kept in the state store.' }
  const mapped = { accepted: 'Files are not mapped into memory.' }
  const synced = { accepted: 'Data is synced to disk before it is confirmed.' }
  const tiers = { accepted: 'There is one storage tier.' }
  const searched = { accepted: 'The whole index is always searched.' }
  return group(`Files of the ${kind} store`, `axoniq.axonserver.${kind}`, [
    ...more,
    float('.bloom-index-fpp', 0.03, `Share of wrong hits of a bloom filter for ${kind}s.`, index),
    duration('.force-interval', 1000, `How often written ${kind}s are forced to disk.`, synced),
    duration('.sync-interval', 1000, `How often full ${kind} segments are closed.`, synced),
    int('.validation-segments', 10, `Number of ${kind} segments that are checked after an unclean stop.`, {
      accepted: 'Everything that was written after the last checkpoint is checked.'
    }),
    int('.memory-mapped-segments', 5, `Number of ${kind} segments that are mapped into memory.`, mapped),
    duration('.primary-cleanup-delay', 15, `Pause before buffers of open ${kind} segments are freed.`, {
      unit: 's',
      ...mapped
    }),
    duration('.secondary-cleanup-delay', 15, `Pause before buffers of closed ${kind} segments are freed.`, {
      unit: 's',
      ...mapped
    }),
    int('.events-per-segment-prefetch', 10, `Number of ${kind}s that a stream reads ahead from a segment.`, {
      accepted: 'Streams read ahead in bytes, see myelin.event.read-cache-size.'
    }),
    flag('.use-mmap-index', null, `Map ${kind} indexes into memory.`, mapped),
    flag('.force-clean-mmap-index', null, `Unmap ${kind} indexes when they are closed.`, mapped),
    int('.max-indexes-in-memory', 50, `Number of ${kind} indexes that stay open.`, {
      aliases: indexAliases,
      ...index
    }),
    int('.max-bloom-filters-in-memory', 100, `Bloom filters for ${kind}s that stay in memory.`, index),
    dataSize('.read-buffer-size', 32_768, `Buffer of one reader of ${kind} segments.`, {
      accepted: 'Readers share myelin.event.read-cache-size.'
    }),
    int(
      '.segments-for-sequence-number-check',
      10,
      `Number of ${kind} segments that are searched for an aggregate that seems new.`,
      searched
    ),
    kind === 'event'
      ? durationList(
          '.retention-time',
          '7d',
          'How long primaries keep the events of a context that has a SECONDARY, and no `event.retention-time` of its own. A list counts as its sum.'
        )
      : durationList('.retention-time', '7d', `How long ${kind}s stay in each storage tier.`, tiers),
    choice('.index-format', INDEX_FORMATS, null, `Index type for ${kind}s.`, {
      accepted: 'There is one kind of index.'
    }),
    int('.flags', 0, `Flags for the transformer of stored ${kind}s.`, {
      accepted: 'There is no such transformer.'
    }),
    int('.global-index-segments-check', null, `Global index segments searched for a new aggregate.`, {
      min: 2,
      ...searched
    })
  ])
}
