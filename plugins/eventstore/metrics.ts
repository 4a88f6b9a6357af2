import {
  type ContextStore,
  type EventStore,
  type OperationStats,
  scheduleFeature,
  snapshotFeature
} from '../../src/eventstore/index.js'
import {
  counter,
  diagnostic,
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
  yield diagnostic(
    counter(
      'myelin.event.storage.failures',
      'Number of times that an I/O error has stopped a replica',
      unavailable.failureCount
    )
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
  const { cache, readScheduler } = eventStore.readResources
  const { stats, bytesMax } = cache.shared
  const prefix = 'myelin.read.cache'
  yield gauge(`${prefix}.used`, 'Memory used by the read cache', stats.bytes, {}, 'bytes')
  yield gauge(
    `${prefix}.limit`,
    'Size to which the read cache may grow (myelin.event.read-cache-size)',
    bytesMax,
    {},
    'bytes'
  )
  yield counter(`${prefix}.hits`, 'Lookups served from the read cache', stats.hits)
  yield counter(`${prefix}.misses`, 'Lookups that missed the read cache', stats.misses)
  const { waiting, inProcess } = readScheduler.stats
  for (const [kind, jobs] of Object.entries(waiting))
    yield gauge('myelin.read.jobs.waiting', 'Read jobs that are waiting for their turn', jobs, { kind })
  yield diagnostic(
    counter(
      'myelin.read.jobs.in.process',
      'Read jobs that ran on the main thread, not in a worker',
      inProcess
    )
  )
}

function* indexes({ indexMemory: { stats } }: EventStore): Iterable<Measurement> {
  const prefix = 'myelin.event.index'
  yield gauge(
    `${prefix}.filter`,
    'Memory used by the Bloom filters that detect new aggregates and tags',
    stats.filterBytes,
    {},
    'bytes'
  )
  yield diagnostic(
    gauge(`${prefix}.filter.ready`, 'Contexts whose aggregate Bloom filter is complete', stats.filtersReady)
  )
}

function* storage(store: ContextStore, tags: Tags): Iterable<Measurement> {
  const { stats } = store.state.segments
  yield gauge('axon.event.lastToken', 'Token of the last event', store.lastToken(), tags)
  yield gauge(
    'axon.snapshot.lastToken',
    'Token of the last snapshot',
    store.feature(snapshotFeature).count - 1,
    tags
  )
  yield diagnostic(gauge('myelin.event.trackers', 'Open event streams', store.trackers.size, tags))
  yield gauge(
    'myelin.event.schedule.waiting',
    'Pending scheduled events',
    store.feature(scheduleFeature).count,
    tags
  )
  yield gauge('myelin.event.bytes', 'Total size of the segment files', stats.bytes, tags, 'bytes')
}
