import {
  type ContextStore,
  type EventStore,
  type OperationStats,
  scheduleFeature,
  snapshotFeature
} from '../../src/eventstore/index.js'
import {
  counter,
  gauge,
  histogram,
  type Measurement,
  type MetricsSource,
  rateGauges,
  type Tags,
  timer
} from '../../src/kernel/index.js'

/** Creates the metrics source for each context and for the components that all contexts share. */
export function eventStoreMetrics(eventStore: EventStore, withLegacyNames: boolean): MetricsSource {
  return {
    *measurements() {
      for (const store of eventStore.stores()) {
        const tags = { context: store.name }
        yield* operations(store, tags)
        const latency =
          'Latency of the append transactions that this node has proposed, including rejected ones'
        yield histogram('myelin.append.duration', latency, store.stats.appends.histogram, tags)
        if (withLegacyNames) yield* legacyMetrics(store, tags)
        yield* storage(store, tags)
      }
      yield* indexes(eventStore)
      yield* readCache(eventStore)
      yield* storageFailures(eventStore)
      yield gauge(
        'myelin.state.iterations.waiting',
        'Range reads waiting for an iterator, excluding index lookups',
        eventStore.waitingRangeReads
      )
      const { stats } = eventStore.checkpointer
      yield counter('myelin.checkpoint.count', 'Checkpoints written', stats.checkpoints)
      yield counter('myelin.checkpoint.failures', 'Checkpoints postponed', stats.failures)
      yield gauge(
        'myelin.checkpoint.duration',
        'Duration of the last checkpoint, in milliseconds',
        stats.lastDurationMs
      )
    }
  }
}

function* storageFailures(eventStore: EventStore): Iterable<Measurement> {
  const { unavailable } = eventStore
  const what = '1 while the replica is stopped because of an I/O error'
  for (const { name: context } of eventStore.stores())
    yield gauge('myelin.event.storage.failed', what, 0, { context })
  for (const context of unavailable.list('failed').keys())
    yield gauge('myelin.event.storage.failed', what, 1, { context })
  yield counter(
    'myelin.event.storage.failures',
    'Number of times that an I/O error has stopped a replica',
    unavailable.failureCount
  )
}

/** Yields the client request metrics, under the names that Axon Server has used since 2023.2. */
function* operations({ stats }: ContextStore, tags: Tags): Iterable<Measurement> {
  yield* operation('axon.events.append', 'Event appends', stats.appends, tags)
  yield* operation('axon.events.read.aggregate', 'Aggregate reads', stats.aggregateReads, tags)
  yield* operation('axon.snapshots.append', 'Snapshot appends', stats.snapshotAppends, tags)
  yield* operation('axon.snapshots.read', 'Snapshot reads', stats.snapshotReads, tags)
  const what = "Latency of looking up an aggregate's highest sequence number"
  yield timer('local.lastsequence.readtime', what, stats.sequenceReads, { ...tags, type: 'EVENT' })
}

function* operation(
  prefix: string,
  what: string,
  { rate, timer: durations, errors, active }: OperationStats,
  tags: Tags
): Iterable<Measurement> {
  yield counter(`${prefix}.throughput.count`, `${what}: total since startup`, rate.count, tags)
  yield* rateGauges(`${prefix}.throughput.rate`, what, rate, tags)
  yield timer(`${prefix}.duration`, `${what}: latency`, durations, tags)
  yield counter(`${prefix}.error.count`, `${what}: failures`, errors, tags)
  yield gauge(`${prefix}.saturation.active.count`, `${what}: in progress`, active, tags)
}

function* legacyMetrics({ stats }: ContextStore, tags: Tags): Iterable<Measurement> {
  const kinds = [
    ['axon.event', 'Events', stats.appends.rate],
    ['axon.snapshot', 'Snapshots', stats.snapshotAppends.rate]
  ] as const
  for (const [name, what, rate] of kinds) {
    yield counter(`${name}.count`, `${what} appended since startup`, rate.count, tags)
    yield counter(`${name}.rate.count`, `${what} appended since startup`, rate.count, tags)
    yield* rateGauges(`${name}.rate`, `${what} appended`, rate, tags)
  }
}

function* readCache(eventStore: EventStore): Iterable<Measurement> {
  const { cache, openFiles, readSlots, readScheduler } = eventStore.readResources
  const { stats, bytesMax } = cache.shared
  const prefix = 'myelin.read.cache'
  yield gauge(`${prefix}.used`, 'Memory used by the read cache', stats.bytes, {}, 'bytes')
  yield gauge(
    `${prefix}.limit`,
    'Capacity of the read cache (myelin.event.read-cache-size)',
    bytesMax,
    {},
    'bytes'
  )
  yield gauge(
    `${prefix}.entries`,
    'Index entries, blocks and pages of events in the read cache',
    stats.entries
  )
  yield counter(`${prefix}.hits`, 'Lookups served from the read cache', stats.hits)
  yield counter(`${prefix}.misses`, 'Lookups that missed the read cache', stats.misses)
  yield counter(
    `${prefix}.prefetches`,
    'Blocks read into the read cache before they were needed',
    stats.readsAhead
  )
  yield gauge(`${prefix}.files`, 'Segment files that are open for reading', openFiles.open)
  yield gauge(`${prefix}.waiting`, 'Disk reads waiting for the thread pool', readSlots.waiting)
  const { waiting, inProcess } = readScheduler.stats
  for (const [kind, jobs] of Object.entries(waiting))
    yield gauge('myelin.read.jobs.waiting', 'Read jobs that are waiting for their turn', jobs, { kind })
  yield counter(
    'myelin.read.jobs.in.process',
    'Read jobs that ran on the main thread, not in a worker',
    inProcess
  )
}

function* indexes({
  indexMemory: { aggregateCacheBudget: known, searchSlots, stats }
}: EventStore): Iterable<Measurement> {
  const prefix = 'myelin.event.index'
  yield counter(
    `${prefix}.cache.hits`,
    'Aggregate reads that found the positions of older events in the read cache',
    stats.cacheHits
  )
  yield counter(`${prefix}.cache.misses`, 'Aggregate reads that queried the state store', stats.cacheMisses)
  yield gauge(
    `${prefix}.known`,
    "Cache entries that hold an aggregate's sequence number or whether it has a snapshot",
    known.used
  )
  yield gauge(`${prefix}.filter`, 'Memory used by aggregate Bloom filters', stats.filterBytes, {}, 'bytes')
  yield gauge(
    `${prefix}.filter.ready`,
    'Contexts whose aggregate Bloom filter is complete',
    stats.filtersReady
  )
  yield counter(`${prefix}.absent`, 'Lookups of aggregates that do not exist', stats.storeMisses)
  yield gauge(`${prefix}.waiting`, 'Index lookups waiting to read the state store', searchSlots.waiting)
}

function* storage(store: ContextStore, tags: Tags): Iterable<Measurement> {
  const { segments, overlay } = store.state
  const { stats } = segments
  yield gauge('axon.event.lastToken', 'Token of the last event', store.lastToken(), tags)
  yield gauge(
    'axon.snapshot.lastToken',
    'Token of the last snapshot',
    store.feature(snapshotFeature).count - 1,
    tags
  )
  yield gauge('myelin.event.trackers', 'Open event streams', store.trackers.size, tags)
  yield gauge(
    'myelin.event.schedule.waiting',
    'Pending scheduled events',
    store.feature(scheduleFeature).count,
    tags
  )
  yield gauge('myelin.event.segments', 'Segment files', stats.segments, tags)
  yield gauge('myelin.event.bytes', 'Total size of the segment files', stats.bytes, tags, 'bytes')
  const unwritten = 'Bytes of applied events not yet written to the segment file'
  yield gauge('myelin.event.unwritten', unwritten, stats.unwrittenBytes, tags, 'bytes')
  yield gauge(
    'myelin.event.tail',
    'Memory used by the cache of newest events',
    stats.tailBytes,
    tags,
    'bytes'
  )
  yield gauge(
    'myelin.state.overlay',
    'Size of the state changes since the last checkpoint',
    overlay.bytes,
    tags,
    'bytes'
  )
}
